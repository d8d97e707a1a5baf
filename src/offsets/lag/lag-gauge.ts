/**
 * Supplies the metrics of consumer lag. A *survey* collects the lags of all consumers, from a `LagSource` (in this
 * file, the *source*), and the `LagGauge` keeps the largest. A survey may read the tracking of every stream, so it runs
 * only when somebody asks for the lags. The longer a survey takes, the longer the gauge rests before the next one.
 */
import type { Background } from '../../base/background.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { unlessCoded } from '../../coordinator/expiry-markers.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Metric } from '../../metrics/exposition.ts';
import { INDEX_NAME_PREFIX, isIndexName } from '../../record/feed-definition.ts';
import type { ConsumerOffset } from '../../stream/stream-offsets.ts';
import type { UnreadTime } from './unread-times.ts';

export const LAG_SERIES_MAX = 1_000;
/** A survey that takes at most this many milliseconds may be repeated at once. */
const SHORT_SURVEY = 250;
const REST_FACTOR = 20;
/** The milliseconds that a request for metrics waits for a survey, before it uses the previous lags. */
const PATIENCE = 2_000;
const SECOND = 1_000;

/**
 * The name of a stream or of a feed's index, its consumers, and a function that finds the timestamp of a consumer's
 * oldest unread record.
 */
export type StreamLags = readonly [string, readonly ConsumerOffset[], UnreadTime?];

export interface LagSource {
  /**
   * Returns the *revision*, a text that changes whenever any lag may have changed, or `undefined` if the source cannot
   * tell.
   */
  revision?(): Promise<string | undefined>;
  /**
   * Yields every stream and feed that has consumers, unless it is deleted meanwhile. If one cannot be read, this
   * throws, except that the purpose `'gauge'` skips it after an error that is not retryable.
   */
  all(purpose: 'gauge' | 'list'): AsyncIterable<StreamLags>;
  /** Yields recently used streams whose current lags can be computed from memory, without any read. */
  atHand(): Iterable<StreamLags>;
}

interface Lag extends ConsumerOffset {
  readonly stream: string;
  readonly unreadTime: UnreadTime | undefined;
}

/**
 * `oldestUnreadAge` is in milliseconds. It is 0 if the consumer has no unread record, and absent if that record's
 * timestamp has not been read.
 */
export type NamedLag = ConsumerOffset & { readonly oldestUnreadAge?: number } & (
    | { readonly stream: string }
    | { readonly feed: string }
  );

/** The age of each consumer's oldest unread record, in milliseconds. The keys come from `keyOf`. */
type Ages = ReadonlyMap<string, number>;

export class LagGauge {
  readonly #source: LagSource;
  readonly #background: Background;
  #largest: readonly Lag[] = [];
  #failing: readonly Lag[] = [];
  #ages: Ages = new Map();
  #surveyedAt: number | undefined;
  #surveying: Promise<boolean> | undefined;
  #restsUntil = -Infinity;
  /** Milliseconds that the last complete survey took. */
  #duration = 0;
  /**
   * The source's revisions at the last two complete surveys. A survey is skipped only if both equal the current one, so
   * each revision is surveyed twice. A survey also uses what this process has in memory, which during the first one may
   * not yet have reflected the change behind the new revision.
   */
  #revisions: readonly (string | undefined)[] = [undefined, undefined];

  constructor(source: LagSource, background: Background) {
    this.#source = source;
    this.#background = background;
  }

  /**
   * Starts a survey unless one is running or the gauge is resting. Resolves when the survey ends, or after `PATIENCE`.
   * Never rejects.
   */
  async refresh(): Promise<void> {
    if (this.#surveying === undefined && this.#background.clock.monotonic() >= this.#restsUntil)
      this.#surveying = finishesWithin(this.#survey(), PATIENCE, this.#background.timers);
    await this.#surveying;
  }

  /** When the last survey began that either collected all lags or found by the revision that none had changed. */
  get surveyedAt(): number | undefined {
    return this.#surveyedAt;
  }

  /**
   * Returns the largest lags, in descending order. Lags that the source has in memory replace those of the last survey,
   * because they are newer.
   */
  largest(): NamedLag[] {
    const current = new Map(Array.from(this.#source.atHand(), ([stream, consumers]) => [stream, consumers]));
    const lags = this.#largest.filter(({ stream }) => !current.has(stream));
    for (const stream of current) add(lags, stream);
    return keepLargest(lags).map((lag) => named(lag, this.#ages));
  }

  /**
   * The *failing* consumers: those that are overtaken, have a retry of a record scheduled or have dead letters,
   * whatever their lag. The overtaken ones come first, then those with most dead letters.
   */
  failing(): NamedLag[] {
    return this.#failing.slice(0, LAG_SERIES_MAX).map((lag) => named(lag, this.#ages));
  }

  /** The number of failing consumers, including those that `failing` leaves out beyond `LAG_SERIES_MAX`. */
  get failingCount(): number {
    return this.#failing.length;
  }

  /**
   * Lists every consumer, sorted by name. This runs a separate survey, even while the gauge is resting, and rejects if
   * a stream's consumers cannot be read.
   */
  async list(signal?: AbortSignal): Promise<NamedLag[]> {
    const lags: Lag[] = [];
    for await (const [stream, consumers, unreadTime] of this.#source.all('list')) {
      signal?.throwIfAborted();
      for (const consumer of consumers) lags.push({ stream, unreadTime, ...consumer });
    }
    const ages = await this.#agesOf(lags, signal);
    return lags.sort(byName).map((lag) => named(lag, ages));
  }

  metrics(): Metric[] {
    const largest = this.largest();
    const listed = new Set(largest.map(labelOf));
    const withFailing = [...largest, ...this.failing().filter((lag) => !listed.has(labelOf(lag)))];
    type Field = 'lag' | 'waiting' | 'deadLetters' | 'oldestUnreadAge';
    const samplesOf = (field: Field, lags = largest): { labels: Record<string, string>; value: number }[] =>
      lags.flatMap((lag) => {
        const value = lag[field];
        const source = 'feed' in lag ? { feed: lag.feed } : { stream: lag.stream };
        return value === undefined ? [] : { labels: { ...source, consumer: lag.reference }, value };
      });
    const samples = samplesOf('lag');
    return [
      {
        name: 'millrace_consumer_lag_records',
        type: 'gauge',
        help: `Records after a consumer's stored offset that can still be read; the ${LAG_SERIES_MAX} largest.`,
        samples: samples.filter(({ labels }) => 'stream' in labels),
      },
      {
        name: 'millrace_feed_consumer_lag_positions',
        type: 'gauge',
        help: "Positions from a consumer's next record to the end of its feed.",
        samples: samples.filter(({ labels }) => 'feed' in labels),
      },
      {
        name: 'millrace_consumer_waiting_records',
        type: 'gauge',
        help: 'Records that consume() has taken from a stream or a feed and not finished. The lag includes them.',
        samples: samplesOf('waiting', withFailing),
      },
      {
        name: 'millrace_consumer_dead_letters_total',
        type: 'counter',
        help: 'Records that consume() has made dead letters since the consumer began.',
        samples: samplesOf('deadLetters', withFailing),
      },
      {
        name: 'millrace_consumer_oldest_unread_age_seconds',
        type: 'gauge',
        help: "Age of the first record that a consumer's lag counts, at the last survey; 0 without one.",
        samples: samplesOf('oldestUnreadAge').map(({ labels, value }) => ({ labels, value: value / SECOND })),
      },
      {
        name: 'millrace_consumer_lag_timestamp_seconds',
        type: 'gauge',
        help: 'Start of the last complete survey of consumer lag.',
        samples: this.#surveyedAt === undefined ? [] : [{ value: this.#surveyedAt / SECOND }],
      },
    ];
  }

  async #survey(): Promise<void> {
    const { clock } = this.#background;
    const startedAt = clock.now();
    const begun = clock.monotonic();
    const usual = this.#duration;
    const lags: Lag[] = [];
    try {
      const revision = this.#source.revision && (await this.#source.revision());
      const mayHaveChanged = revision === undefined || this.#revisions.some((earlier) => earlier !== revision);
      if (mayHaveChanged) {
        const failing: Lag[] = [];
        for await (const found of this.#source.all('gauge')) {
          const [stream, consumers, unreadTime] = found;
          add(lags, found);
          failing.push(...consumers.filter(isFailing).map((consumer) => ({ stream, unreadTime, ...consumer })));
        }
        this.#failing = failing.sort(worstFirst);
        this.#largest = keepLargest(lags);
        this.#revisions = [this.#revisions[1], revision];
      }
      this.#surveyedAt = startedAt;
      // The ages are read last, because they need records from the object store. If that store is down, the new lags
      // above are still reported.
      const listed = [...this.#largest, ...this.#failing.slice(0, LAG_SERIES_MAX)];
      this.#ages = (await this.#agesOf(listed).catch(unlessCoded)) ?? new Map();
      if (mayHaveChanged) this.#duration = clock.monotonic() - begun;
    } catch (error) {
      // After a failure the old lags stay. The metric with the time of the last survey shows that they are stale.
      this.#background.task('statistics').failed(error);
    }
    const ended = clock.monotonic();
    // The rest depends on the shorter of this survey and the previous complete one. Otherwise a survey that waited
    // through an outage would be followed by a rest many times as long as the outage.
    this.#restsUntil = ended + REST_FACTOR * (Math.min(ended - begun, usual) - SHORT_SURVEY);
    this.#surveying = undefined;
  }

  async #agesOf(lags: readonly Lag[], signal?: AbortSignal): Promise<Ages> {
    const ages = new Map<string, number>();
    const find = async (lag: Lag): Promise<void> => {
      signal?.throwIfAborted();
      const timestamp = lag.lag === 0 ? undefined : await lag.unreadTime?.(lag);
      ages.set(keyOf(lag), Math.max(0, this.#background.clock.now() - (timestamp ?? Infinity)));
    };
    await sideBySide(lags, (lag) => find(lag).catch(unlessOutage));
    return ages;
  }
}

/**
 * Swallows a `MillraceError` that is not retryable, as for a deleted or corrupt stream, so that the other streams are
 * still reported. Rethrows any other error.
 */
export function unlessOutage(error: unknown): undefined {
  if (isMillraceError(error) && !error.retryable) return undefined;
  throw error;
}

function keyOf({ stream, reference }: Lag): string {
  return JSON.stringify([stream, reference]);
}

function labelOf(lag: NamedLag): string {
  return JSON.stringify(['feed' in lag ? [lag.feed] : lag.stream, lag.reference]);
}

function named(lag: Lag, ages: Ages): NamedLag {
  const { stream, unreadTime: _unreadTime, ...consumer } = lag;
  const source = isIndexName(stream) ? { feed: stream.slice(INDEX_NAME_PREFIX.length) } : { stream };
  const oldestUnreadAge = consumer.lag === 0 ? 0 : ages.get(keyOf(lag));
  return { ...source, ...consumer, ...(oldestUnreadAge !== undefined && { oldestUnreadAge }) };
}

function add(lags: Lag[], [stream, consumers, unreadTime]: StreamLags): void {
  for (const consumer of consumers) {
    if (lags.push({ stream, unreadTime, ...consumer }) === 2 * LAG_SERIES_MAX) keepLargest(lags);
  }
}

/**
 * Sorts `lags` in place and keeps the largest. Ties are broken by name, so that successive requests for metrics report
 * the same consumers.
 */
function keepLargest(lags: Lag[]): Lag[] {
  lags.sort((a, b) => b.lag - a.lag || byName(a, b));
  lags.splice(LAG_SERIES_MAX);
  return lags;
}

function isFailing({ overtaken, deadLetters = 0, nextRetryAt }: ConsumerOffset): boolean {
  return overtaken === true || deadLetters > 0 || nextRetryAt !== undefined;
}

function worstFirst(a: Lag, b: Lag): number {
  if (a.overtaken !== b.overtaken) return a.overtaken === true ? -1 : 1;
  return (b.deadLetters ?? 0) - (a.deadLetters ?? 0) || b.lag - a.lag || byName(a, b);
}

function byName(a: Lag, b: Lag): number {
  const order = (left: string, right: string): number => Number(left > right) - Number(left < right);
  return order(a.stream, b.stream) || order(a.reference, b.reference);
}
