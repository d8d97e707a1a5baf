/** The statistics of all trackers, as running totals: asking for them costs the same however many streams are open. */
import { lru } from '../base/lru.ts';
import { STREAMS_LISTED } from '../limits/limits.ts';

export interface TrackerStats {
  /** The milliseconds for which the offsets of the last delta were buffered, and so could have been lost in a crash. */
  readonly interval: number;
  /** Tracking as a share of the bytes written lately: 0 to 1. */
  readonly share: number;
  readonly references: number;
  readonly publishers: number;
  readonly deltas: number;
  readonly snapshots: number;
  /** Bytes of tracking that entered the log, and of snapshots. */
  readonly bytes: number;
}

/** The tracking statistics of all streams together. */
export interface TrackingStats {
  /** Sums over the open streams. */
  readonly references: number;
  readonly publishers: number;
  /** Sums since the store was opened. */
  readonly deltas: number;
  readonly snapshots: number;
  readonly bytes: number;
  /**
   * `interval` and `share` are the largest values among the 1,024 streams whose tracking changed last. `interval` is
   * the milliseconds for which a delta's offsets were buffered, and `share` is tracking as a share of recent bytes.
   */
  readonly interval: number;
  readonly share: number;
  /** The number of open streams with any tracking. */
  readonly streamCount: number;
  /**
   * The statistics of those streams, by name. If there are more than 1,024, they are only collected when this property
   * is first read.
   */
  readonly streams: Readonly<Record<string, TrackerStats>>;
}

interface CountedStream {
  readonly streamId: number;
  readonly name: string;
  readonly tracker: { stats(): TrackerStats } | undefined;
}

const SUMS = ['references', 'publishers', 'deltas', 'snapshots', 'bytes'] as const;
type Sums = Record<(typeof SUMS)[number], number>;

export class TrackingTotals {
  readonly #find: (streamId: number) => CountedStream | undefined;
  readonly #total = noSums();
  /** What each open stream has contributed, by its id. */
  readonly #counted = new Map<number, Sums>();
  /** The streams whose trackers have changed since they were last added to the totals. */
  readonly #uncounted = new Map<number, CountedStream>();
  readonly #listed = lru<number, true>(STREAMS_LISTED);

  constructor(find: (streamId: number) => CountedStream | undefined) {
    this.#find = find;
  }

  changed(stream: CountedStream): void {
    if (this.#uncounted.has(stream.streamId)) return;
    if (this.#uncounted.size === STREAMS_LISTED) this.#countChanged();
    this.#uncounted.set(stream.streamId, stream);
  }

  /**
   * Called when a stream is no longer open. Its consumers and publishers leave the totals, but its deltas, snapshots
   * and bytes stay.
   */
  remove(streamId: number): void {
    const changed = this.#uncounted.get(streamId);
    if (changed !== undefined) this.#count(changed);
    const counted = this.#counted.get(streamId);
    if (counted === undefined) return;
    this.#total.references -= counted.references;
    this.#total.publishers -= counted.publishers;
    this.#counted.delete(streamId);
    this.#listed.delete(streamId);
  }

  stats(): TrackingStats {
    this.#countChanged();
    const isFew = this.#counted.size <= STREAMS_LISTED;
    const listed = this.#byName(isFew ? this.#counted.keys() : this.#listed.keys());
    const largest = (of: 'interval' | 'share'): number => Math.max(0, ...Object.values(listed).map((one) => one[of]));
    const totals = { ...this.#total, interval: largest('interval'), share: largest('share') };
    const stats = { ...totals, streamCount: this.#counted.size, streams: listed };
    if (isFew) return stats;
    let all: TrackingStats['streams'] | undefined;
    return Object.defineProperty(stats, 'streams', { get: () => (all ??= this.#byName(this.#counted.keys())) });
  }

  #byName(streamIds: Iterable<number>): TrackingStats['streams'] {
    const streams: [string, TrackerStats][] = [];
    for (const streamId of [...streamIds].sort((left, right) => left - right)) {
      const stream = this.#find(streamId);
      const stats = stream && this.#count(stream);
      if (stream !== undefined && stats !== undefined) streams.push([stream.name, stats]);
    }
    return Object.fromEntries(streams);
  }

  #countChanged(): void {
    for (const stream of this.#uncounted.values()) {
      if (this.#count(stream) !== undefined) this.#listed.set(stream.streamId, true);
    }
  }

  /**
   * Brings the stream's share of the totals up to date. Returns its statistics, or `undefined` if it has no tracking.
   */
  #count({ streamId, tracker }: CountedStream): TrackerStats | undefined {
    this.#uncounted.delete(streamId);
    const stats = tracker?.stats();
    const counted = this.#counted.get(streamId) ?? noSums();
    for (const sum of SUMS) {
      this.#total[sum] += (stats?.[sum] ?? 0) - counted[sum];
      counted[sum] = stats?.[sum] ?? 0;
    }
    if (SUMS.some((sum) => counted[sum] > 0)) {
      this.#counted.set(streamId, counted);
      return stats;
    }
    this.#counted.delete(streamId);
    this.#listed.delete(streamId);
    return undefined;
  }
}

function noSums(): Sums {
  return { references: 0, publishers: 0, deltas: 0, snapshots: 0, bytes: 0 };
}
