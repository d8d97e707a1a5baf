/**
 * Watches for flushes that add runs faster than merges remove them. The store's runs are counted whenever flushes have
 * added as many as one step can take. If they exceed the bound, a round starts early. Beyond twice the bound, the flush
 * waits until merges have removed as many runs as were flushed since the previous count, but only while rounds keep
 * running, and no longer than the option `maxFlushDelay` allows. It does not wait if the user's options hold merges
 * back.
 *
 * `maxFlushDelay` is 0 by default. While a flush waits, the ring fills up and appends have to queue, and they fail once
 * that queue is full. So waiting can turn slow merges into failed appends.
 */
import type { Coordinator } from '../coordinator/coordinator.ts';
import { warn } from '../errors/warnings.ts';
import { type JobLimits, runBound } from './common/job-limits.ts';
import type { Sleep } from './common/pace.ts';
import type { CompactionSettings } from './common/settings.ts';

export interface BacklogParts {
  readonly coordinator: Pick<Coordinator, 'stats'>;
  readonly limits: JobLimits;
  readonly settings: Pick<CompactionSettings, 'maxFlushDelay'>;
  readonly sleep: Sleep;
  /** Starts a round now, and returns whether flushes may wait for it. */
  readonly wake: () => boolean;
  readonly failed: (error: unknown) => void;
}

export class RunBacklog {
  readonly #parts: BacklogParts;
  /** The number of runs that were flushed since the store's runs were last counted. */
  #added = 0;
  #hasWarned = false;
  #waiting: { owed: number; readonly end: AbortController } | undefined;

  constructor(parts: BacklogParts) {
    this.#parts = parts;
  }

  /**
   * A flush calls this with its number of runs before it commits. If it gets a promise, it must wait for it. The
   * promise never rejects.
   */
  admit(runs: number): Promise<void> | undefined {
    const added = this.#added + runs;
    this.#added = added < this.#parts.limits.stepRuns ? added : 0;
    const checked = this.#added === 0 ? this.#check(added).catch(this.#parts.failed) : undefined;
    return this.#parts.settings.maxFlushDelay > 0 ? checked : undefined;
  }

  /**
   * Notes that a step has removed this many runs. `Infinity` releases the waiting flush, because no more steps follow
   * for now.
   */
  removed(runs: number): void {
    if (this.#waiting === undefined) return;
    this.#waiting.owed -= runs;
    if (this.#waiting.owed <= 0) this.#waiting.end.abort();
  }

  async #check(added: number): Promise<void> {
    const { coordinator, limits, settings, sleep, wake } = this.#parts;
    const { runs, streams, liveBytes } = await coordinator.stats();
    const bound = runBound(streams, liveBytes, limits);
    if (runs <= bound || !wake() || runs <= 2 * bound) return;
    if (runs > 3 * bound) this.#warn(runs);
    if (settings.maxFlushDelay === 0) return;
    this.#waiting = { owed: added, end: new AbortController() };
    await sleep(settings.maxFlushDelay, this.#waiting.end.signal);
  }

  #warn(runs: number): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const advice = 'if their number keeps growing, raise compaction.maxFlushDelay so that appends wait for merges';
    warn('MILLRACE_MERGES_BEHIND', `millrace has ${runs} runs, more than three times its bound: ${advice}`);
  }
}
