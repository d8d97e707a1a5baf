/** Surveys the target's own consumers during a test, and through the *drain* after it, in which they catch up. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../base/any-error.ts';
import { isInFeed } from '../../internal.ts';
import type { Warn } from '../../text/input-forms.ts';
import { ConsumerTally, type Survey, type SurveyPhase } from './consumer-tally.ts';
import type { LoadConsumers } from './result.ts';
import type { LoadSettings } from './settings.ts';
import { preciseNow } from './stamp.ts';
import type { Source, Target } from './targets.ts';
import { isOnConsumers, type Threshold } from './thresholds.ts';

/** The least milliseconds between two surveys under load, and the most in the drain, unless surveys are slow. */
const REST = 100;
/** Surveys load the target too, so under load they take at most about a tenth of the time. */
const REST_FACTOR = 9;
/** In the drain, the rest is this share of the time so far, which is then the precision of the figure. */
const DRAIN_PRECISION = 0.05;
const POLL = 5;
const DRAIN_MAX = 30_000;
/** What one trial of a search leaves would count against the next, so a search waits longer. */
export const TRIAL_DRAIN_MAX = 300_000;
/** More than the 5 s for which a store, or a Kafka client, buffers an offset by default. */
const STILL_MAX = 6_000;

/** How long the test waits for the drain, in milliseconds. */
export interface DrainLimits {
  /** It does not give up before this time. */
  readonly least: number;
  /** After `least`, it gives up when no record was finished for this long, or at the time `most`. */
  readonly still: number;
  readonly most: number;
  /** Whether it waits for a first consumer to appear. */
  readonly expectsConsumers: boolean;
}

export function drainLimitsOf(thresholds: readonly Threshold[], settings: LoadSettings, isTrial: boolean): DrainLimits {
  // The test holds the lock of a directory, so no consumer runs there.
  if (settings.target === 'directory') return { least: 0, still: 0, most: DRAIN_MAX, expectsConsumers: false };
  const limits = thresholds.flatMap(({ metric, limit }) => (metric === 'consumer.drain' ? limit : []));
  // The count of failures is complete only after the last retry, which can follow a long pause.
  const countsFailures = thresholds.some(({ metric }) => metric === 'consumer.failures');
  const least = limits.length === 0 && countsFailures ? DRAIN_MAX : Math.max(0, ...limits);
  const most = Math.max(least, isTrial ? TRIAL_DRAIN_MAX : DRAIN_MAX);
  return { least, still: STILL_MAX, most, expectsConsumers: thresholds.some(isOnConsumers) };
}

interface WatchParts {
  readonly target: Target;
  /** Of the test's streams. */
  readonly prefix: string;
  readonly limits: DrainLimits;
  readonly signal: AbortSignal;
  readonly warn: Warn;
}

export class ConsumerWatch {
  readonly #parts: WatchParts;
  readonly #tally = new ConsumerTally();
  readonly #waking = new AbortController();
  #isWatching = false;
  /** The milliseconds of the fastest survey. Slower ones have also waited for a busy target. */
  #cost = Infinity;
  #lastLag = 0;
  #lagSinceSample = 0;
  /** When the load ended, by `preciseNow`. */
  #loadEnd: number | undefined;
  /** The tally's count at the last survey of the drain. */
  #unfinished = Infinity;
  /** The milliseconds into the drain at which that count last fell. */
  #advancedAt = 0;
  #drain: number | null = null;

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** Call it before the warm-up. */
  async prepare(): Promise<void> {
    await this.#survey('before');
  }

  /** Call it after the warm-up. If this survey fails, there is nothing to count from, and the figures stay unknown. */
  async start(): Promise<void> {
    this.#isWatching = await this.#survey('start');
    void this.#watch();
  }

  /** The highest lag since the last call. It is `undefined` until a consumer has appeared. */
  takeLag(): number | undefined {
    const lag = Math.max(this.#lagSinceSample, this.#lastLag);
    this.#lagSinceSample = 0;
    return this.#tally.hasConsumers ? lag : undefined;
  }

  /** Call it when the last record is answered. It keeps its time limit even if the target never answers a survey. */
  async drain(signal: AbortSignal): Promise<LoadConsumers> {
    const { limits } = this.#parts;
    const loadEnd = preciseNow();
    this.#loadEnd = loadEnd;
    this.#waking.abort();
    while (this.#isWatching && !signal.aborted && preciseNow() - loadEnd < limits.most) await sleep(POLL);
    this.stop();
    return this.#tally.figures(this.#drain, preciseNow() - loadEnd);
  }

  /** It does not wait for a survey that is under way, whose result is dropped. */
  stop(): void {
    this.#isWatching = false;
    this.#waking.abort();
  }

  async #watch(): Promise<void> {
    while (this.#isWatching) {
      const loadEnd = this.#loadEnd;
      if (loadEnd === undefined) {
        await this.#survey('load');
        const rest = Math.max(REST, REST_FACTOR * this.#cost);
        await sleep(rest, undefined, { signal: this.#waking.signal }).catch(() => undefined);
      } else {
        const isSeen = await this.#survey('drain');
        const elapsed = preciseNow() - loadEnd;
        if (isSeen) this.#noteProgress(elapsed);
        if (this.#endsDrain(elapsed)) this.stop();
        else await sleep(Math.max(POLL, this.#cost, Math.min(REST, elapsed * DRAIN_PRECISION)));
      }
    }
  }

  #noteProgress(elapsed: number): void {
    const { left, unfinished } = this.#tally;
    if (left === 0) this.#drain = elapsed;
    if (unfinished < this.#unfinished) this.#advancedAt = elapsed;
    this.#unfinished = unfinished;
  }

  #endsDrain(elapsed: number): boolean {
    const { least, still, expectsConsumers } = this.#parts.limits;
    if (this.#drain !== null || !(this.#tally.hasConsumers || expectsConsumers)) return true;
    return elapsed >= least && elapsed - this.#advancedAt >= still;
  }

  /** Resolves with whether the survey has counted. */
  async #survey(phase: SurveyPhase): Promise<boolean> {
    const { signal, warn } = this.#parts;
    const isWanted = (): boolean => !signal.aborted && (this.#isWatching || phase === 'before' || phase === 'start');
    const begun = preciseNow();
    const survey = await this.#sources().catch((error: unknown) => {
      if (isWanted()) warn(`the consumers could not be listed: ${messageOf(error)}`);
    });
    if (survey === undefined || !isWanted()) return false;
    this.#cost = Math.min(this.#cost, preciseNow() - begun);
    this.#lastLag = this.#tally.add(survey, phase);
    this.#lagSinceSample = Math.max(this.#lagSinceSample, this.#lastLag);
    return true;
  }

  /** The feeds are listed each time, because a service that starts late declares its feed late. */
  async #sources(): Promise<Survey> {
    const { target, prefix } = this.#parts;
    const streams = await target.ownStreams(prefix);
    const feeds: Source[] = [];
    for (const feed of await target.feeds()) {
      if (isInFeed(prefix, feed.prefix)) feeds.push(await target.feed(feed.name));
    }
    return { streams, feeds };
  }
}
