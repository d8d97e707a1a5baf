/**
 * What consumer offsets and publishers share. Both are small maps from a reference to a number, which must survive a
 * restart together with the stream's records. One *tracker* for each open stream keeps both, and is created on first
 * use. `StreamReferences` is its interface, and `Trackers` manages the trackers of a store.
 *
 * The two implementations are in `src/offsets`. `SharedTrackers`, in a store without a WAL, keeps tracking in the
 * coordinator. `LogTrackers`, in a store with one, keeps it in the stream's own log:
 *
 * 1. Changes enter the ring as *frames*, the unit in which records enter it too. A *delta* holds changed offsets, and
 *    the frame of a publisher's records holds its id.
 * 2. When a *slot generation* (one use of a slot) ends, `UnsnapshottedTracking` decides whether a *snapshot* of the
 *    whole state is due.
 * 3. The flush stores the changes or the snapshot with the stream's run.
 * 4. When the stream is next opened, `loadTracking` replays the newest snapshot and the changes after it.
 *
 * Replay must always find the whole state. So a trim keeps the runs that replay needs until a newer snapshot exists,
 * and the segment that commits a truncation contains a snapshot. A stream stays open while its tracker buffers offsets.
 *
 * A *batch* is an atomic `store.batch()`, and its *judge* decides whether its conditions hold.
 */
import type { BatchAppend, BatchJudge } from '../append/atomic-batch.ts';
import type { WritableStreamState } from '../append/frame-appender.ts';
import { required } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import type { Timers } from '../base/timers.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import type { TrackingEntry } from '../record/tracking-format.ts';
import type { StreamReferences } from './stream-references.ts';
import { type TrackerStats, type TrackingStats, TrackingTotals } from './tracking-totals.ts';

export type { TrackingStats };

interface Tracker extends StreamReferences {
  /** Whether `flush` has anything to write, to wait for or to report. */
  readonly isBuffering: boolean;
  flush(): Promise<void>;
  discard(): void;
  stats(): TrackerStats;
}

/** An open stream. */
export interface TrackedStream extends WritableStreamState {
  readonly name: string;
  /** The log start. It is kept here for a tracker that is created later. */
  firstOffset: number;
  tracker: Tracker | undefined;
}

/** The consumer offsets of a batch, by stream and reference. */
export type BatchOffsets = ReadonlyMap<TrackedStream, ReadonlyMap<string, number>>;

/** What trackers need of the open streams. */
export interface TrackedStreams {
  find(streamId: number): TrackedStream | undefined;
  /** Opens a stream in the background. */
  reopen(streamId: number): void;
  /** Keeps a stream open until everything that is now in the store's own lane has been flushed. */
  keepUntilFlushed(stream: TrackedStream): void;
  /**
   * Flags the consumers of `millrace/consume` whose offsets somebody else has stored (see `ConsumerMoves`). A store
   * without a WAL awaits this before it writes offsets.
   */
  flagMoves(): Promise<void> | undefined;
}

/** The clock and the timers that trackers use. */
export interface TimeSource {
  readonly clock: Clock;
  readonly timers: Timers;
}

export abstract class Trackers<Kind extends Tracker = Tracker> {
  #streams: TrackedStreams | undefined;
  /** The trackers that have something to write or to report, by stream id. Their streams stay open. */
  readonly #buffering = new Map<number, Kind>();
  /** Ids of the open streams that have a tracker. */
  readonly #made = new Set<number>();
  readonly #totals = new TrackingTotals((streamId) => this.streams.find(streamId));

  get size(): number {
    return this.#made.size;
  }

  get streamIds(): Iterable<number> {
    return this.#made;
  }

  /** The store calls this once, before it opens any stream. */
  attach(streams: TrackedStreams): void {
    this.#streams = streams;
  }

  /**
   * Reads a stream's tracking while the stream is being opened. `recovered` has the stream's tracking entries that
   * recovery found in the WAL. If this returns a function, the caller runs it once the stream is among the open
   * streams.
   */
  abstract load(
    stream: TrackedStream,
    segments: SegmentAccess,
    recovered: readonly TrackingEntry[],
  ): Promise<(() => void) | undefined>;

  /** Called after a trim, with the stream's new log start. */
  abstract trimmed(streamId: number, firstOffset: number): Promise<void>;

  /** Returns the judge of a batch. Throws if this store cannot commit the batch. */
  abstract judge(appends: readonly BatchAppend[], offsets?: BatchOffsets): BatchJudge;

  /**
   * Only in a store without a WAL: asks the coordinator where the stream ends, because other processes may have
   * appended. Resolves with `undefined` if the coordinator does not answer soon.
   */
  committedEnd?(streamId: number): Promise<number | undefined>;

  /** Creates an empty tracker, for a stream in which `load` found no tracking. */
  protected abstract make(stream: TrackedStream): Kind;

  of(stream: TrackedStream): Kind {
    return (stream.tracker as Kind | undefined) ?? this.adopt(stream, this.make(stream));
  }

  /** Makes all buffered offsets durable. Waits for every stream before it reports a failure. */
  async flush(): Promise<void> {
    const written = await Promise.allSettled([...this.#buffering.values()].map((tracker) => tracker.flush()));
    for (const outcome of written) if (outcome.status === 'rejected') throw outcome.reason;
  }

  /** Drops the tracker of a stream that was deleted or is no longer open. */
  close(streamId: number): void {
    this.#buffering.get(streamId)?.discard();
    this.#buffering.delete(streamId);
    this.#made.delete(streamId);
    this.#totals.remove(streamId);
  }

  discard(): void {
    for (const tracker of [...this.#buffering.values()]) tracker.discard();
  }

  stats(): TrackingStats {
    return this.#totals.stats();
  }

  protected get streams(): TrackedStreams {
    return required(this.#streams, 'trackers are attached to the open streams');
  }

  protected adopt(stream: TrackedStream, tracker: Kind): Kind {
    stream.tracker = tracker;
    this.#made.add(stream.streamId);
    return tracker;
  }

  /** The tracker of an open stream, if it has one. */
  protected find(streamId: number): Kind | undefined {
    return this.#streams?.find(streamId)?.tracker as Kind | undefined;
  }

  /**
   * Called when the stream's tracker has changed. Returns false and does nothing if the stream was deleted, which can
   * happen while its tracker still has a write in progress.
   */
  protected changed(stream: TrackedStream): boolean {
    if (this.streams.find(stream.streamId) !== stream) return false;
    const tracker = this.of(stream);
    if (tracker.isBuffering) this.#buffering.set(stream.streamId, tracker);
    else this.#buffering.delete(stream.streamId);
    this.#totals.changed(stream);
    return true;
  }
}
