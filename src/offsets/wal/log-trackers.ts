/**
 * The trackers of all open streams in a store with a WAL. They write deltas into each stream's log, and supply
 * snapshots to the flush.
 */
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

/**
 * What the trackers need of the lanes. A stream is written either by the store's *own lane*, that of the thread that
 * opened the store, or by a producer's lane.
 */
export interface TrackingLanes {
  /** Whether the store's own lane has nothing to flush. */
  ownIsEmpty(): boolean;
  /** Whether a producer's lane currently writes the stream. */
  holds(streamId: number): boolean;
  /** Writes tracking frames into the stream's lane; resolves when they are durable. */
  track(stream: WritableStreamState, source: TrackingSource): Promise<void>;
}

export class LogTrackers extends Trackers<StreamTracker> {
  readonly #coordinator: RunCoordinator & StatusCoordinator;
  readonly #lanes: TrackingLanes;
  /** The members of `TrackerHost` that are the same for every stream. */
  readonly #host: Required<Pick<TrackerHost, 'clock' | 'settings' | 'later' | 'time'>>;
  /** Ids of the streams that may need a snapshot as the open slot generation ends. */
  readonly #logged = new Set<number>();
  /**
   * The streams that need a write only to get a snapshot (`StreamTracker.touch`), while `holdBehind` postpones such
   * writes. Otherwise absent.
   */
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
    // `#log` does not keep open a stream that a producer writes. But if that producer died, the frames went to the
    // store's own lane instead, and the stream must stay open after all. So call `#log` again.
    this.#log(stream);
  }

  /**
   * Notes that the stream may need a snapshot, and keeps it open until its tracking is flushed, because reopening it
   * would read tracking only from segments. Returns false, and does not keep it open, if the stream was deleted or a
   * producer writes it.
   */
  #log(stream: TrackedStream): boolean {
    if (!this.changed(stream)) return false;
    this.#logged.add(stream.streamId);
    if (this.#lanes.holds(stream.streamId)) return false;
    this.streams.keepUntilFlushed(stream);
    return true;
  }

  /** Called when a slot generation of the store's own lane ends. Returns the snapshots that are due, by stream id. */
  takeSnapshots(): Map<number, TrackingSnapshot> {
    const snapshots = new Map<number, TrackingSnapshot>();
    for (const streamId of this.#logged) {
      // A snapshot must match the stream's log up to the end of the segment that holds it. The records of a stream that
      // a producer writes are flushed from another lane, so its snapshot has to wait.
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
      // `held` means that trimmed runs stay on disk because tracking is still loaded from them. Open the stream in the
      // background: `load` then forces a snapshot, which makes those runs unnecessary.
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

  /**
   * Forces a snapshot, and makes sure that a slot generation ends even if nobody appends. Otherwise trimmed runs that
   * hold tracking would stay on disk for ever.
   */
  #wantSnapshot({ streamId }: TrackedStream, tracker: StreamTracker): void {
    tracker.wantSnapshot();
    if (this.#untouched !== undefined) this.#untouched.add(streamId);
    else if (this.#lanes.ownIsEmpty()) tracker.touch();
  }

  /**
   * Postpones the writes that force snapshots until `gate` first opens. A replica is written by one store at a time,
   * and `gate` keeps this store's changes off the disk until it has claimed that role. Any write starts the claim,
   * which stops another store that still writes the same replica. Only a change by the user should cause that.
   */
  holdBehind(gate: ChangeGate): void {
    const untouched = (this.#untouched = new Set());
    gate.whenOpened(() => {
      this.#untouched = undefined;
      for (const streamId of untouched) if (this.#lanes.ownIsEmpty()) this.find(streamId)?.touch();
      untouched.clear();
    });
  }

  /** Called when a publisher's record has become durable in a producer's lane. */
  published(streamId: number, reference: string, publishingId: number, offset: number): void {
    const stream = this.streams.find(streamId);
    if (stream !== undefined) this.of(stream).published(reference, publishingId, offset);
  }

  /** Returns the publishing id and the offset of a publisher's latest record. */
  publisher(streamId: number, reference: string): LastPublished | undefined {
    return this.find(streamId)?.publisher(reference);
  }
}
