/** Tracking with a WAL: deltas go into each stream's log, and the flush asks for snapshots. */
import type { Clock } from '../base/clock.ts';
import type { Timers } from '../base/timers.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import type { TrackingSnapshot } from '../flush/flush-job.ts';
import type { TrackingEntry } from '../record/tracking-format.ts';
import type { PublisherMark } from '../record/tracking-state.ts';
import type { WritableStreamState } from '../append/frame-appender.ts';
import type { TrackingSource } from '../append/lane.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import { holdsBelow, loadTracking } from './tracking-loader.ts';
import type { TrackingSettings } from './tracking-policy.ts';
import { StreamTracker, type TrackerHost } from './tracker.ts';
import { type TimeSource, Trackers } from './trackers.ts';

/** The lanes that streams are in. */
export interface TrackingLanes {
  /** Whether the store's own lane has nothing to flush. */
  ownIsEmpty(): boolean;
  /** Whether another lane than the store's own has the stream. */
  holds(streamId: number): boolean;
  /** Writes tracking frames into the stream's lane; resolves when they are durable. */
  track(stream: WritableStreamState, source: TrackingSource): Promise<void>;
}

export class LogTrackers extends Trackers<StreamTracker> {
  readonly #coordinator: Coordinator;
  readonly #lanes: TrackingLanes;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #settings: TrackingSettings;

  constructor(
    coordinator: Coordinator,
    lanes: TrackingLanes,
    { clock, timers }: TimeSource,
    settings: TrackingSettings,
  ) {
    super();
    this.#coordinator = coordinator;
    this.#lanes = lanes;
    this.#clock = clock;
    this.#timers = timers;
    this.#settings = settings;
  }

  async open(
    name: string,
    stream: WritableStreamState,
    segments: SegmentAccess,
    recovered: readonly TrackingEntry[],
  ): Promise<StreamTracker> {
    const loaded = await loadTracking(this.#coordinator, segments, stream.streamId, recovered);
    const host: TrackerHost = {
      clock: this.#clock,
      settings: this.#settings,
      write: (source) => this.#lanes.track(stream, source),
      later: (milliseconds, callback) => this.#timers.after(milliseconds, callback),
    };
    const tracker = new StreamTracker(loaded, stream, host);
    this.opened.set(stream.streamId, { name, stream, tracker });
    if (loaded.held) this.#wantSnapshot(tracker);
    return tracker;
  }

  /** Snapshots that are worth writing, as of now. */
  takeSnapshots(): Map<number, TrackingSnapshot> {
    const snapshots = new Map<number, TrackingSnapshot>();
    for (const [streamId, { stream, tracker }] of this.opened) {
      // A filling of one lane cannot say where streams of another one are.
      if (this.#lanes.holds(streamId)) continue;
      const entries = tracker.takeSnapshot();
      if (entries === undefined) continue;
      snapshots.set(streamId, { entries, nextOffset: stream.nextOffset, epoch: stream.epoch });
    }
    return snapshots;
  }

  async trimmed(streamId: number, firstOffset: number): Promise<void> {
    if (!this.opened.has(streamId)) return;
    const runs = await unlessGone(this.#coordinator.findTrackingRuns(streamId), []);
    const held = holdsBelow(runs, firstOffset);
    const open = this.opened.get(streamId);
    open?.tracker.trimmed(firstOffset);
    if (open !== undefined && held) this.#wantSnapshot(open.tracker);
  }

  /** Also of a stream that nobody writes to any more: else what retention lets go would stay on disk for ever. */
  #wantSnapshot(tracker: StreamTracker): void {
    tracker.wantSnapshot();
    if (this.#lanes.ownIsEmpty()) tracker.touch();
  }

  /** A publisher's record is durable in the lane of another thread. */
  published(streamId: number, reference: string, publishingId: number, offset: number): void {
    this.opened.get(streamId)?.tracker.published(reference, publishingId, offset);
  }

  /** The latest record of a publisher. */
  publisher(streamId: number, reference: string): PublisherMark | undefined {
    return this.opened.get(streamId)?.tracker.publisher(reference);
  }
}
