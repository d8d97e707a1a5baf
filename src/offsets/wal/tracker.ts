/**
 * A stream's consumer offsets and publishers on the writing side. Stored offsets gather in memory, last write wins, and
 * reach the log as one delta when the policy lets them; publishers reach it inside their records' frames. `state` is
 * what the log says up to its last frame, never more: a snapshot of it claims nothing that a crash could lose.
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

/** The removal of a consumer that is not there says nothing. */
const NOBODY = '-';

export interface TrackerHost {
  readonly clock: Clock;
  readonly settings: TrackingSettings;
  /** Writes tracking frames; resolves when they are durable. */
  write(source: TrackingSource): Promise<void>;
  /** Calls back after some milliseconds, unless cancelled. */
  later(milliseconds: number, callback: () => void): () => void;
  /** Default: one that starts with the tracker. */
  readonly time?: SteadyTime;
  /** What `stats` or `isBuffering` say may have changed. */
  changed?(): void;
  /**
   * As `changed`, and the end of the open slot generation may call for a snapshot. Returns whether this holds until the
   * next `takeSnapshot`, without being said again.
   */
  logged?(): boolean;
}

export class StreamTracker implements StreamReferences {
  readonly state: TrackingState;
  /**
   * The last publisher, if the open slot generation is known to name it and the host has been told of that slot
   * generation.
   */
  #notedPublisher: string | undefined;
  /** Whether a Kafka producer has written to the open slot generation. */
  #hasProducer = false;
  /** Whether the host has been told of a publisher's record since it last asked for `stats`. */
  #isChangeTold = false;
  readonly #stream: WritableStreamState;
  readonly #host: TrackerHost;
  readonly #recent: RecentBytes;
  readonly #unsnapshotted: UnsnapshottedTracking;
  readonly #pending = new PendingOffsets();
  /** Absent while no batch is under way. */
  #batched: BatchedOffsets | undefined;
  /** Of the log. */
  #firstOffset: number;
  /** When the oldest of `#pending` was stored. */
  #pendingSince = 0;
  /** Consumers of `state` and `#pending` together, by where their offset is. */
  #references = { belowStart: 0, inLog: 0 };
  readonly #time: SteadyTime;
  /** What waits for its turn in the log: resolves when it is durable. */
  #turn: Promise<void> | undefined;
  /** The last write, until it is durable. */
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

  /** Stores an offset, or removes the reference; resolves at once, or when it is durable, as a step back always is. */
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

  /** Why a batch's offsets cannot be taken now. */
  refusalOf(offsets: BatchedSet): MillraceError | undefined {
    let count = this.#references.inLog;
    for (const [reference, offset] of offsets) if (this.#joinsLog(reference, offset)) count += 1;
    return count > Math.max(REFERENCES_MAX, this.#references.inLog) ? this.#noRoom() : undefined;
  }

  /** A batch's offsets enter the log through `write`, in place of those that were gathered for their references. */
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

  /** Writes what has gathered; resolves when it is durable. */
  flush(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#turn !== undefined) return this.#turn;
    if (this.#pending.size === 0) return Promise.resolve();
    const written = this.#host.write(this.#delta());
    // The ring is full: what is stored until there is room shares the turn.
    if (this.#pending.size > 0) this.#turn = written;
    const settled = (): void => {
      if (this.#underWay === written) this.#underWay = undefined;
    };
    (this.#underWay = written).then(settled, settled);
    return written;
  }

  /**
   * The stream was truncated to end at `nextOffset`: consumers go back to its end, or go where that is no longer there.
   */
  truncate(nextOffset: number, firstOffset: number): void {
    this.state.truncate(nextOffset);
    this.#batched?.truncate(nextOffset);
    // The runs behind the truncation go, with the tracking in them: the segment that commits the truncation has to hold
    // all of it.
    this.#unsnapshotted.wantSnapshot();
    for (const [reference, offset] of this.#pending) {
      if (offset === undefined || offset < nextOffset) continue;
      this.#pending.set(reference, nextOffset === 0 ? undefined : nextOffset - 1);
    }
    this.trimmed(firstOffset);
    this.#host.logged?.();
  }

  /** The log starts at `firstOffset` now. */
  trimmed(firstOffset: number): void {
    this.#firstOffset = firstOffset;
    this.#recount();
    this.#host.changed?.();
  }

  /**
   * Records below the log start are kept in objects for the tracking beside them alone: the next snapshot sets them
   * free, and is due whatever it weighs.
   */
  wantSnapshot(): void {
    this.#unsnapshotted.wantSnapshot();
    this.#host.logged?.();
  }

  /**
   * Lets an entry enter the log that changes nothing: a snapshot is taken as a slot generation ends, and where nothing
   * is written no slot generation begins.
   */
  touch(): void {
    if (this.#pending.size > 0) return;
    const [reference = NOBODY] = this.state.offsets.keys();
    this.#set(reference, this.state.offsets.get(reference));
    this.#host.changed?.();
    this.#arm();
  }

  /** Everything is known from the start. */
  ready(): undefined {
    return undefined;
  }

  publisher(reference: string): LastPublished | undefined {
    return this.state.publisher(reference);
  }

  forget(): void {
    // This process alone publishes: what it knows is right.
  }

  /** A publisher's record entered the log. */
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
   * The whole state, when what came since the last snapshot outweighs it or takes too many reads; `undefined`
   * otherwise. Called as a slot generation ends, so that the snapshot holds what that slot generation and all before it
   * say.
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

  /** Only the snapshot says so. If a crash loses that, the producers expire later. */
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

  /** Forgets what has not been written. */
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

  /** Only storing adds references, so evicting along with it is enough, and an idle stream writes nothing. */
  #evict(): void {
    if (this.#references.belowStart + this.#references.inLog <= REFERENCES_MAX) return;
    for (const reference of crowdedOut(this.offsets(), this.#firstOffset)) this.#set(reference, undefined);
  }

  #arm(): void {
    if (this.#cancelTimer !== undefined || this.#turn !== undefined) return;
    this.#cancelTimer = this.#host.later(this.#waitBeforeDelta(), () => {
      this.#cancelTimer = undefined;
      if (this.#pending.size === 0) return;
      // A failure poisons the lane, which tells everybody who waits; nobody waits for this delta.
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

  /** What is pending when its turn comes, in as many frames as it takes. */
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

  /** Pending entries have entered the log. */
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

  /** Takes over what the lane has written of the stream. */
  #count(now: number): void {
    const { userBytes, trackingBytes: tracking } = this.#stream;
    assert(userBytes >= this.#countedUserBytes && tracking >= this.#countedTrackingBytes, 'counters only grow');
    this.#recent.addUser(now, userBytes - this.#countedUserBytes);
    this.#recent.addTracking(now, tracking - this.#countedTrackingBytes);
    this.#countedUserBytes = userBytes;
    this.#countedTrackingBytes = tracking;
  }

  /** Whether storing the offset adds to the references that count against the limit. */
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
