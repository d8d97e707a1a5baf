/** Tracking with a WAL: deltas go into each stream's log, and the flush asks for snapshots. */
import type { ChangeGate } from '../../base/change-gate.ts';
import { SteadyTime } from '../../base/clock.ts';
import type { RunCoordinator, StatusCoordinator } from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import type { TrackingSnapshot } from '../../flush/flush-job.ts';
import type { TrackingEntry } from '../../record/tracking-format.ts';
import { type LastPublished, TrackingState } from '../../record/tracking-state.ts';
import type { BatchAppend, BatchJudge } from '../../append/atomic-batch.ts';
import type { WritableStreamState } from '../../append/frame-appender.ts';
import type { TrackingSource } from '../../append/control-frames.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';
import { LogBatchJudge } from './log-batch-judge.ts';
import { holdsBelow, type LoadedTracking, loadTracking } from '../../tracking/tracking-loader.ts';
import type { TrackingSettings } from '../tracking-policy.ts';
import { StreamTracker, type TrackerHost } from './tracker.ts';
import { type BatchOffsets, type TimeSource, type TrackedStream, Trackers } from '../../tracking/trackers.ts';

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
  readonly #coordinator: RunCoordinator & StatusCoordinator;
  readonly #lanes: TrackingLanes;
  /** What the hosts of all trackers share. */
  readonly #host: Required<Pick<TrackerHost, 'clock' | 'settings' | 'later' | 'time'>>;
  /** Ids of the streams that may need a snapshot as the open slot generation ends. */
  readonly #logged = new Set<number>();
  /** While the lane is held behind a gate: the streams that would have begun a slot generation. */
  #untouched: Set<number> | undefined;

  constructor(
    coordinator: RunCoordinator & StatusCoordinator,
    lanes: TrackingLanes,
    { clock, timers }: TimeSource,
    settings: TrackingSettings,
  ) {
    super();
    this.#coordinator = coordinator;
    this.#lanes = lanes;
    const later: TrackerHost['later'] = (milliseconds, callback) => timers.after(milliseconds, callback);
    this.#host = { clock, settings, later, time: new SteadyTime(clock) };
  }

  async load(
    stream: TrackedStream,
    segments: SegmentAccess,
    recovered: readonly TrackingEntry[],
  ): Promise<(() => void) | undefined> {
    const loaded = await loadTracking(this.#coordinator, segments, stream.streamId, recovered);
    stream.firstOffset = loaded.firstOffset;
    if (loaded.state.isEmpty && loaded.debt.runs === 0 && !loaded.held) return undefined;
    const tracker = this.adopt(stream, this.#trackerOf(stream, loaded));
    return () => {
      this.changed(stream);
      if (loaded.debt.runs > 0) this.#logged.add(stream.streamId);
      if (loaded.held) this.#wantSnapshot(stream, tracker);
    };
  }

  judge(appends: readonly BatchAppend[], offsets?: BatchOffsets): BatchJudge {
    const streams = [...(offsets ?? [])].map(([stream, stored]) => ({
      stream,
      tracker: this.of(stream),
      offsets: stored,
    }));
    return new LogBatchJudge(appends, streams);
  }

  protected make(stream: TrackedStream): StreamTracker {
    const { firstOffset } = stream;
    return this.#trackerOf(stream, { state: new TrackingState(), debt: { bytes: 0, runs: 0 }, firstOffset });
  }

  #trackerOf(stream: TrackedStream, loaded: Omit<LoadedTracking, 'held'>): StreamTracker {
    const { clock, settings, later, time } = this.#host;
    return new StreamTracker(loaded, stream, {
      clock,
      settings,
      later,
      time,
      write: (source) => this.#write(stream, source),
      changed: () => void this.changed(stream),
      logged: () => this.#log(stream),
    });
  }

  async #write(stream: TrackedStream, source: TrackingSource): Promise<void> {
    await this.#lanes.track(stream, source);
    // What a producer that died had been sent has entered the store's own lane since.
    this.#log(stream);
  }

  /** A stream that is opened again reads its tracking from segments alone. Returns whether it is kept open. */
  #log(stream: TrackedStream): boolean {
    if (!this.changed(stream)) return false;
    this.#logged.add(stream.streamId);
    if (this.#lanes.holds(stream.streamId)) return false;
    this.streams.keepUntilFlushed(stream);
    return true;
  }

  /** Snapshots that are worth writing, as of now. */
  takeSnapshots(): Map<number, TrackingSnapshot> {
    const snapshots = new Map<number, TrackingSnapshot>();
    for (const streamId of this.#logged) {
      // A slot generation of one lane cannot say where streams of another one are.
      if (this.#lanes.holds(streamId)) continue;
      this.#logged.delete(streamId);
      const stream = this.streams.find(streamId);
      const entries = stream && this.of(stream).takeSnapshot();
      if (stream === undefined || entries === undefined) continue;
      snapshots.set(streamId, { entries, nextOffset: stream.nextOffset, epoch: stream.epoch });
    }
    return snapshots;
  }

  async trimmed(streamId: number, firstOffset: number): Promise<void> {
    const runs = await unlessGone(this.#coordinator.findTrackingRuns(streamId), []);
    const held = holdsBelow(runs, firstOffset);
    const stream = this.streams.find(streamId);
    if (stream === undefined) {
      // Opening it asks for the snapshot.
      if (held) this.streams.reopen(streamId);
      return;
    }
    stream.firstOffset = firstOffset;
    this.find(streamId)?.trimmed(firstOffset);
    if (held) this.#wantSnapshot(stream, this.of(stream));
  }

  override close(streamId: number): void {
    super.close(streamId);
    this.#logged.delete(streamId);
  }

  /** Also of a stream that nobody writes to any more: else what retention lets go would stay on disk for ever. */
  #wantSnapshot({ streamId }: TrackedStream, tracker: StreamTracker): void {
    tracker.wantSnapshot();
    if (this.#untouched !== undefined) this.#untouched.add(streamId);
    else if (this.#lanes.ownIsEmpty()) tracker.touch();
  }

  /** Upkeep writes nothing to the WAL until the gate first opens, because that would ask for it. */
  holdBehind(gate: ChangeGate): void {
    const untouched = (this.#untouched = new Set());
    gate.whenOpened(() => {
      this.#untouched = undefined;
      for (const streamId of untouched) if (this.#lanes.ownIsEmpty()) this.find(streamId)?.touch();
      untouched.clear();
    });
  }

  /** A publisher's record is durable in the lane of another thread. */
  published(streamId: number, reference: string, publishingId: number, offset: number): void {
    const stream = this.streams.find(streamId);
    if (stream !== undefined) this.of(stream).published(reference, publishingId, offset);
  }

  /** The latest record of a publisher. */
  publisher(streamId: number, reference: string): LastPublished | undefined {
    return this.find(streamId)?.publisher(reference);
  }
}
