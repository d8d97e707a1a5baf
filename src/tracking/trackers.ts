/**
 * The registry of the trackers of all open streams. A subclass decides where they persist: `LogTrackers` in the
 * stream's log, `SharedTrackers` in the coordinator.
 */
import type { WritableStreamState } from '../append/frame-appender.ts';
import type { Clock } from '../base/clock.ts';
import type { Timers } from '../base/timers.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import type { TrackingEntry } from '../record/tracking-format.ts';
import type { StreamReferences } from './stream-references.ts';
import type { TrackerStats } from './tracker.ts';

interface Tracker extends StreamReferences {
  flush(): Promise<void>;
  discard(): void;
  stats(): TrackerStats;
}

interface OpenTracker<Kind> {
  readonly name: string;
  readonly stream: WritableStreamState;
  readonly tracker: Kind;
}

/** What trackers tell the time by, and wait with. */
export interface TimeSource {
  readonly clock: Clock;
  readonly timers: Timers;
}

/** Of all open streams together. */
export interface TrackingStats {
  /** Sums over the streams. */
  readonly references: number;
  readonly publishers: number;
  readonly deltas: number;
  readonly snapshots: number;
  readonly bytes: number;
  /** The largest of any stream: milliseconds that a delta gathers, and tracking as a share of recent bytes. */
  readonly interval: number;
  readonly share: number;
  /** By name, those with any tracking. */
  readonly streams: Readonly<Record<string, TrackerStats>>;
}

export abstract class Trackers<Kind extends Tracker = Tracker> {
  /** By stream id. */
  protected readonly opened: Map<number, OpenTracker<Kind>> = new Map();

  /** Loads and registers a stream's tracker. `recovered`: what the WAL held of it when the store was opened. */
  abstract open(
    name: string,
    stream: WritableStreamState,
    segments: SegmentAccess,
    recovered: readonly TrackingEntry[],
  ): Promise<Kind>;

  /** The log of the stream starts at `firstOffset` now. */
  abstract trimmed(streamId: number, firstOffset: number): Promise<void>;

  /** Makes all buffered offsets durable. Waits for every stream before it reports a failure. */
  async flush(): Promise<void> {
    const written = await Promise.allSettled([...this.opened.values()].map(({ tracker }) => tracker.flush()));
    for (const outcome of written) if (outcome.status === 'rejected') throw outcome.reason;
  }

  close(streamId: number): void {
    this.opened.get(streamId)?.tracker.discard();
    this.opened.delete(streamId);
  }

  discard(): void {
    for (const { tracker } of this.opened.values()) tracker.discard();
  }

  stats(): TrackingStats {
    const total = { references: 0, publishers: 0, deltas: 0, snapshots: 0, bytes: 0, interval: 0, share: 0 };
    const streams: [string, TrackerStats][] = [];
    for (const { name, tracker } of this.opened.values()) {
      const stats = tracker.stats();
      if (stats.references + stats.publishers + stats.deltas + stats.bytes === 0) continue;
      streams.push([name, stats]);
      total.references += stats.references;
      total.publishers += stats.publishers;
      total.deltas += stats.deltas;
      total.snapshots += stats.snapshots;
      total.bytes += stats.bytes;
      total.interval = Math.max(total.interval, stats.interval);
      total.share = Math.max(total.share, stats.share);
    }
    return { ...total, streams: Object.fromEntries(streams) };
  }
}
