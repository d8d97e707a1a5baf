/**
 * The trackers of the open streams, each made on first use. A subclass decides where they persist: `LogTrackers` in the
 * stream's log, `SharedTrackers` in the coordinator.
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
  /** Log start, for a tracker that is made later. */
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
  /** Keeps a stream open until all that the store's own lane holds now is in segments. */
  keepUntilFlushed(stream: TrackedStream): void;
  /** Without a WAL, offsets are written after this. See `ConsumerMoves`. */
  flagMoves(): Promise<void> | undefined;
}

/** What trackers tell the time by, and wait with. */
export interface TimeSource {
  readonly clock: Clock;
  readonly timers: Timers;
}

export abstract class Trackers<Kind extends Tracker = Tracker> {
  #streams: TrackedStreams | undefined;
  /** By stream id. They keep their streams open. */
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

  /** The store calls it before it opens a stream. */
  attach(streams: TrackedStreams): void {
    this.#streams = streams;
  }

  /**
   * Reads a stream's tracking. Returns what puts it to use once the stream can be found. `recovered`: what the WAL held
   * of it when the store was opened.
   */
  abstract load(
    stream: TrackedStream,
    segments: SegmentAccess,
    recovered: readonly TrackingEntry[],
  ): Promise<(() => void) | undefined>;

  /** The log of the stream starts at `firstOffset` now. */
  abstract trimmed(streamId: number, firstOffset: number): Promise<void>;

  /** Who decides a batch. Throws when the store cannot commit one. */
  abstract judge(appends: readonly BatchAppend[], offsets?: BatchOffsets): BatchJudge;

  /** Where other processes may append: the stream's end, if the coordinator tells it soon. */
  committedEnd?(streamId: number): Promise<number | undefined>;

  /** The tracker of a stream in which `load` found nothing. */
  protected abstract make(stream: TrackedStream): Kind;

  of(stream: TrackedStream): Kind {
    return (stream.tracker as Kind | undefined) ?? this.adopt(stream, this.make(stream));
  }

  /** Makes all buffered offsets durable. Waits for every stream before it reports a failure. */
  async flush(): Promise<void> {
    const written = await Promise.allSettled([...this.#buffering.values()].map((tracker) => tracker.flush()));
    for (const outcome of written) if (outcome.status === 'rejected') throw outcome.reason;
  }

  /** The stream was released or deleted. */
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

  /** The stream's tracker has changed. Returns false for a deleted stream, whose writes may still be under way. */
  protected changed(stream: TrackedStream): boolean {
    if (this.streams.find(stream.streamId) !== stream) return false;
    const tracker = this.of(stream);
    if (tracker.isBuffering) this.#buffering.set(stream.streamId, tracker);
    else this.#buffering.delete(stream.streamId);
    this.#totals.changed(stream);
    return true;
  }
}
