/**
 * The tracker of one stream in a store with a WAL. It buffers the latest offset of each consumer, and writes the buffer
 * to the log as one delta at intervals that `waitBeforeDelta` chooses so that tracking stays a small share of the
 * stream's bytes. Publishing ids need no delta, because the frames of their records carry them.
 *
 * `state` holds the tracking that has entered the log, and never a buffered offset. So a snapshot of `state` contains
 * no consumer's offset that the log up to that point lacks.
 *
 * A *Kafka publisher* is a publisher that millrace's Kafka server makes for a client with idempotent writes. Each start
 * of a client makes a new one, so they *expire*: about once a day, as long as any of them writes, the tracker forgets
 * those that have been idle for a day or more.
 */
import { assert } from '../../base/assert.ts';
import { type Clock, SteadyTime } from '../../base/clock.ts';
import type { LastPublished, TrackedOffsets } from '../../coordinator/coordinator.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { REFERENCES_MAX, TRACKING_FRAME_BYTES_MAX } from '../../limits/limits.ts';
import { expiredProducers, EXPIRY_MARKER } from '../../record/producer-expiry.ts';
import { crowdedOut, isTransientPublisher } from '../../record/tracking-eviction.ts';
import { encodeTracking, TRACKING_ENTRY, trackingBytes, type TrackingEntry } from '../../record/tracking-format.ts';
import { frameContent, trackingFrameBytes } from '../../record/tracking-frames.ts';
import type { TrackingState } from '../../record/tracking-state.ts';
import type { WritableStreamState } from '../../append/frame-appender.ts';
import type { TrackingSource } from '../../append/control-frames.ts';
import { BatchedOffsets, type BatchedSet } from './batched-offsets.ts';
import { applyOffsets, entryOf, PendingOffsets } from '../pending-offsets.ts';
import type { LoadedTracking } from '../../tracking/tracking-loader.ts';
import { RecentBytes, TRACKING_MIN_INTERVAL, type TrackingSettings, waitBeforeDelta } from '../tracking-policy.ts';
import type { ConsumerPosition, StreamReferences } from '../../tracking/stream-references.ts';
import { UnsnapshottedTracking } from '../../tracking/unsnapshotted-tracking.ts';
import type { TrackerStats } from '../../tracking/tracking-totals.ts';

/** In a stream without consumers, `touch` writes the removal of this made-up consumer, which changes nothing. */
const NOBODY = '-';

export interface TrackerHost {
  readonly clock: Clock;
  readonly settings: TrackingSettings;
  /** Writes tracking frames; resolves when they are durable. */
  write(source: TrackingSource): Promise<void>;
  /** Calls `callback` after the delay. Returns a function that cancels the timer. */
  later(milliseconds: number, callback: () => void): () => void;
  /** The clock that measures how long Kafka publishers have been idle. By default, the tracker creates its own. */
  readonly time?: SteadyTime;
  /** Tells the host that the result of `stats` or `isBuffering` may have changed. */
  changed?(): void;
  /**
   * Does what `changed` does, and asks the host to call `takeSnapshot` when the open slot generation ends. Returns true
   * if the tracker need not repeat the call before that `takeSnapshot`.
   */
  logged?(): boolean;
}

export class StreamTracker implements StreamReferences {
  readonly state: TrackingState;
  /**
   * The publisher of the latest record, provided that `published` has done two things for it in the open slot
   * generation: added it to `#unsnapshotted`, the measure of the tracking since the last snapshot, and made sure that
   * the host will call `takeSnapshot`. Further records of this publisher then skip both.
   */
  #notedPublisher: string | undefined;
  /** Whether a Kafka publisher has written to the open slot generation. */
  #hasProducer = false;
  /** Whether `published` has called `host.changed` since the last call of `stats`. One such call is enough. */
  #isChangeTold = false;
  readonly #stream: WritableStreamState;
  readonly #host: TrackerHost;
  readonly #recent: RecentBytes;
  readonly #unsnapshotted: UnsnapshottedTracking;
  readonly #pending = new PendingOffsets();
  /** The offsets of batches that are being committed. Absent while there is no such batch. */
  #batched: BatchedOffsets | undefined;
  /** The log start. */
  #firstOffset: number;
  /** When the oldest of `#pending` was stored. */
  #pendingSince = 0;
  /**
   * Counts the consumers in `state` and `#pending` together: those whose offset is below the log start, and the rest.
   */
  #references = { belowStart: 0, inLog: 0 };
  readonly #time: SteadyTime;
  /** The write of a delta that is waiting for room in the ring. It resolves when the delta is durable. */
  #turn: Promise<void> | undefined;
  /** The latest write of a delta, as long as it is not durable. */
  #underWay: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #countedUserBytes = 0;
  #countedTrackingBytes = 0;
  #lastDeltaAt: number;
  #interval = 0;
  #deltas = 0;
  #snapshots = 0;
  #snapshotBytes = 0;

  constructor(loaded: Omit<LoadedTracking, 'held'>, stream: WritableStreamState, host: TrackerHost) {
    const { state, debt, firstOffset } = loaded;
    this.state = state;
    this.#firstOffset = firstOffset;
    this.#stream = stream;
    this.#host = host;
    this.#unsnapshotted = new UnsnapshottedTracking(debt);
    const now = host.clock.monotonic();
    this.#recent = new RecentBytes(now);
    this.#lastDeltaAt = now - TRACKING_MIN_INTERVAL;
    this.#time = host.time ?? new SteadyTime(host.clock);
    this.#recount();
  }

  get isBuffering(): boolean {
    return this.#pending.size > 0 || this.#turn !== undefined;
  }

  /** The stored offset, written or not; `undefined` when there is none. */
  offset(reference: string): number | undefined {
    return this.#pending.has(reference) ? this.#pending.get(reference) : this.state.offsets.get(reference);
  }

  position(reference: string): ConsumerPosition {
    const latest = this.offset(reference);
    const offset = this.#batched === undefined ? latest : this.#batched.visible(reference, latest);
    return { offset, firstOffset: this.#firstOffset };
  }

  /** All references and their offsets. */
  offsets(): Map<string, number> {
    return applyOffsets(new Map(this.state.offsets), this.#pending);
  }

  async tracked(durableEnd: () => number): Promise<TrackedOffsets> {
    const offsets = this.offsets();
    this.#batched?.hideIn(offsets);
    return { offsets, firstOffset: this.#firstOffset, nextOffset: durableEnd() };
  }

  /**
   * Buffers an offset, or the deletion of the consumer if `offset` is undefined. Resolves at once, unless `durable` is
   * set or the offset is a step back: then it resolves when the change is durable.
   */
  async store(reference: string, offset: number | undefined, durable: boolean): Promise<void> {
    if (this.#joinsLog(reference, offset) && this.#references.inLog >= REFERENCES_MAX) throw this.#noRoom();
    const isBack = offset !== undefined && offset < (this.offset(reference) ?? 0);
    this.#batched?.stored(reference);
    this.#set(reference, offset);
    this.#evict();
    this.#host.changed?.();
    if (durable || isBack) await this.flush();
    else this.#arm();
  }

  written(): Promise<unknown> | undefined {
    return this.isBuffering ? this.flush() : this.#underWay;
  }

  isBatched(reference: string): boolean {
    return this.#batched?.has(reference) === true;
  }

  get batched(): BatchedOffsets {
    return (this.#batched ??= new BatchedOffsets());
  }

  /** Returns an error if the batch's offsets would take the stream over its limit of consumers. */
  refusalOf(offsets: BatchedSet): MillraceError | undefined {
    let count = this.#references.inLog;
    for (const [reference, offset] of offsets) if (this.#joinsLog(reference, offset)) count += 1;
    return count > Math.max(REFERENCES_MAX, this.#references.inLog) ? this.#noRoom() : undefined;
  }

  /**
   * Writes a batch's offsets to the log through `write`. They replace the buffered offsets of the same consumers,
   * except that an offset stored after the batch's `commit` was called is written instead of the batch's.
   */
  placeBatch(offsets: BatchedSet, write: (entry: TrackingEntry) => void): void {
    for (const [reference, offset] of this.batched.placed(offsets, (reference) => this.offset(reference))) {
      const entry = entryOf(reference, offset);
      this.#set(reference, offset);
      write(entry);
      this.#logged([entry]);
    }
    this.#evict();
    if (this.#pending.size > 0) this.#arm();
    this.#host.changed?.();
  }

  batchEnded(offsets: BatchedSet): void {
    this.batched.ended(offsets);
    if (this.batched.isIdle) this.#batched = undefined;
  }

  /** Writes the buffered offsets, and resolves when they are durable. */
  flush(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#turn !== undefined) return this.#turn;
    if (this.#pending.size === 0) return Promise.resolve();
    const written = this.#host.write(this.#delta());
    // If offsets are still buffered, the write is waiting for room in the ring. It will also take the offsets that are
    // stored until then, so later calls of `flush` share it.
    if (this.#pending.size > 0) this.#turn = written;
    const settled = (): void => {
      if (this.#underWay === written) this.#underWay = undefined;
    };
    (this.#underWay = written).then(settled, settled);
    return written;
  }

  /**
   * Called when the stream was truncated to end at `nextOffset`. Consumers beyond the new end move back to the last
   * remaining offset, or are deleted if `nextOffset` is 0.
   */
  truncate(nextOffset: number, firstOffset: number): void {
    this.state.truncate(nextOffset);
    this.#batched?.truncate(nextOffset);
    // The truncation removes the newest runs, and with them the tracking that they hold. So the flush that reports the
    // truncation to the coordinator must also write a snapshot.
    this.#unsnapshotted.wantSnapshot();
    for (const [reference, offset] of this.#pending) {
      if (offset === undefined || offset < nextOffset) continue;
      this.#pending.set(reference, nextOffset === 0 ? undefined : nextOffset - 1);
    }
    this.trimmed(firstOffset);
    this.#host.logged?.();
  }

  /** Called after a trim or a truncation, with the current log start. */
  trimmed(firstOffset: number): void {
    this.#firstOffset = firstOffset;
    this.#recount();
    this.#host.changed?.();
  }

  /**
   * Forces a snapshot at the end of the open slot generation, whatever its size. The caller has found trimmed runs that
   * are kept only because they hold tracking, and a snapshot lets them be deleted.
   */
  wantSnapshot(): void {
    this.#unsnapshotted.wantSnapshot();
    this.#host.logged?.();
  }

  /**
   * Buffers an entry that changes nothing, so that something gets written. Snapshots are only taken when a slot
   * generation ends, and an idle store starts no slot generation.
   */
  touch(): void {
    if (this.#pending.size > 0) return;
    const [reference = NOBODY] = this.state.offsets.keys();
    this.#set(reference, this.state.offsets.get(reference));
    this.#host.changed?.();
    this.#arm();
  }

  /** A publisher need not wait for its last id, because all last ids were loaded when the stream was opened. */
  ready(): undefined {
    return undefined;
  }

  publisher(reference: string): LastPublished | undefined {
    return this.state.publisher(reference);
  }

  forget(): void {
    // No other process publishes to this stream, so the last ids in memory cannot be out of date.
  }

  /** Called when a publisher's record has entered the log. */
  published(reference: string, publishingId: number, offset: number): void {
    this.state.published(reference, publishingId, offset);
    if (reference !== this.#notedPublisher) {
      this.#unsnapshotted.published(reference);
      this.#hasProducer ||= isTransientPublisher(reference);
      if (this.#notedPublisher !== undefined || this.#host.logged?.() === true) this.#notedPublisher = reference;
    }
    if (this.#isChangeTold) return;
    this.#isChangeTold = true;
    this.#host.changed?.();
  }

  /**
   * Returns an encoded snapshot if one is due: if it was forced, or if the tracking written since the last snapshot is
   * larger than a new snapshot or is spread over too many runs. It is called when a slot generation ends, so the
   * snapshot covers that slot generation and all earlier ones.
   */
  takeSnapshot(): Uint8Array | undefined {
    this.#notedPublisher = undefined;
    if (this.#hasProducer) this.#expireProducers();
    if (!this.#unsnapshotted.endSlotGeneration()) return undefined;
    const entries = this.state.snapshot();
    const bytes = trackingBytes(entries);
    if (!this.#unsnapshotted.outweighs(bytes)) return undefined;
    this.#unsnapshotted.snapshotTaken();
    this.#recent.addTracking(this.#host.clock.monotonic(), bytes);
    this.#snapshots += 1;
    this.#snapshotBytes += bytes;
    this.#host.changed?.();
    return encodeTracking(entries);
  }

  /**
   * Forgets the Kafka publishers that have expired. No delta records this, only the next snapshot. If a crash loses
   * that snapshot, they merely expire later.
   */
  #expireProducers(): void {
    this.#hasProducer = false;
    const { publishers } = this.state;
    const now = Math.floor(this.#time.now());
    const expired = expiredProducers(publishers, publishers.size, now);
    if (expired === undefined) return;
    this.state.apply(expired.map((reference) => ({ type: TRACKING_ENTRY.publisherRemoved, reference })));
    this.state.published(EXPIRY_MARKER, now, this.#stream.nextOffset - 1);
    this.#unsnapshotted.wantSnapshot();
  }

  stats(): TrackerStats {
    this.#isChangeTold = false;
    const now = this.#host.clock.monotonic();
    this.#count(now);
    return {
      interval: this.#interval,
      share: this.#recent.share(now),
      references: this.#references.belowStart + this.#references.inLog,
      publishers: this.state.publishers.size - Number(this.state.publishers.has(EXPIRY_MARKER)),
      deltas: this.#deltas,
      snapshots: this.#snapshots,
      bytes: this.#stream.trackingBytes + this.#snapshotBytes,
    };
  }

  /** Drops the buffered offsets without writing them. */
  discard(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#pending.clear();
    this.#recount();
    this.#host.changed?.();
  }

  #set(reference: string, offset: number | undefined): void {
    if (this.#pending.size === 0) this.#pendingSince = this.#host.clock.monotonic();
    this.#tally(this.offset(reference), -1);
    this.#tally(offset, 1);
    this.#pending.set(reference, offset);
  }

  #tally(offset: number | undefined, change: number): void {
    if (offset === undefined) return;
    if (offset >= this.#firstOffset) this.#references.inLog += change;
    else this.#references.belowStart += change;
  }

  #recount(): void {
    this.#references = { belowStart: 0, inLog: 0 };
    for (const offset of this.offsets().values()) this.#tally(offset, 1);
  }

  /**
   * Deletes consumers below the log start if the stream has too many. Only storing an offset adds a consumer, so this
   * runs only then, and an idle stream never has to write an eviction.
   */
  #evict(): void {
    if (this.#references.belowStart + this.#references.inLog <= REFERENCES_MAX) return;
    for (const reference of crowdedOut(this.offsets(), this.#firstOffset)) this.#set(reference, undefined);
  }

  #arm(): void {
    if (this.#cancelTimer !== undefined || this.#turn !== undefined) return;
    this.#cancelTimer = this.#host.later(this.#waitBeforeDelta(), () => {
      this.#cancelTimer = undefined;
      if (this.#pending.size === 0) return;
      // Nobody awaits this delta. Its error can be ignored, because a failed write stops the lane, which reports the
      // failure to all its callers.
      if (this.#waitBeforeDelta() === 0) this.flush().catch(() => undefined);
      else this.#arm();
    });
  }

  #waitBeforeDelta(): number {
    const now = this.#host.clock.monotonic();
    this.#count(now);
    const bytes = trackingFrameBytes(this.#pending.bytes);
    return waitBeforeDelta(this.#recent, this.#host.settings, now, now - this.#lastDeltaAt, bytes);
  }

  /**
   * Returns the source of a delta's frames. The lane pulls frames from it when the ring has room, so the delta holds
   * the offsets that are buffered at that later time.
   */
  #delta(): TrackingSource {
    let taken: TrackingEntry[] = [];
    let frames = 0;
    return {
      next: () => {
        taken = this.#pending.first(TRACKING_FRAME_BYTES_MAX);
        if (taken.length > 0) return frameContent(taken);
        if (frames > 0) this.#deltaWritten();
        this.#turn = undefined;
        this.#host.changed?.();
        return undefined;
      },
      placed: () => {
        frames += 1;
        this.#logged(taken);
      },
    };
  }

  /** Moves entries from the buffer to `state`, once they have entered the log. */
  #logged(entries: readonly TrackingEntry[]): void {
    this.state.apply(entries);
    this.#pending.remove(entries);
    for (const entry of entries) this.#unsnapshotted.stored(entry);
    this.#host.logged?.();
  }

  #deltaWritten(): void {
    const now = this.#host.clock.monotonic();
    this.#count(now);
    this.#interval = now - this.#pendingSince;
    this.#lastDeltaAt = now;
    this.#deltas += 1;
  }

  /** Adds to `#recent` the bytes that the lane has written for this stream since the last call. */
  #count(now: number): void {
    const { userBytes, trackingBytes: tracking } = this.#stream;
    assert(userBytes >= this.#countedUserBytes && tracking >= this.#countedTrackingBytes, 'counters only grow');
    this.#recent.addUser(now, userBytes - this.#countedUserBytes);
    this.#recent.addTracking(now, tracking - this.#countedTrackingBytes);
    this.#countedUserBytes = userBytes;
    this.#countedTrackingBytes = tracking;
  }

  /**
   * Whether storing the offset adds a consumer at or above the log start. Only those consumers count against
   * `REFERENCES_MAX`, because the others can be evicted.
   */
  #joinsLog(reference: string, offset: number | undefined): boolean {
    const isInLog = (at: number | undefined): boolean => at !== undefined && at >= this.#firstOffset;
    return isInLog(offset) && !isInLog(this.offset(reference));
  }

  #noRoom(): MillraceError {
    const count = this.#references.inLog;
    return new MillraceError(
      'ERR_MILLRACE_TOO_MANY_REFERENCES',
      `the stream already has ${count} references, and the maximum is ${REFERENCES_MAX}: delete some first`,
      { details: { count, limit: REFERENCES_MAX } },
    );
  }
}
