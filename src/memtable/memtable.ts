/**
 * The memtable of a lane: per stream an index of the frames that are in the ring and in no segment yet. The bytes exist
 * once, in the ring. Owned and written by the thread that owns the lane; it outlives every slot, and flushed entries
 * are deleted from it.
 */
import { assert } from '../base/assert.ts';
import { NumberPool } from '../base/number-pool.ts';
import { startSlices, visit } from '../base/slices.ts';
import type { LogPositions } from '../ring/log-positions.ts';
import { viewOf } from '../base/bytes.ts';
import { truncatedFrame } from '../record/frame-truncation.ts';
import { type FrameHeader, readFrameHeader } from '../record/frame-reader.ts';
import { frameTimes, type TimeRange } from '../record/frame-times.ts';
import { numberAt } from '../record/run-columns.ts';
import { StreamIndex } from './stream-index.ts';

/** Streams whose new frames somebody waits for. */
export interface Followed {
  readonly size: number;
  has(streamId: number): boolean;
}

/** Is shown a frame, which is valid only during the call. It returns whether it wants more. */
export type FrameVisitor = (view: DataView, at: number) => boolean;

/** Memory, and a position in it. */
export interface FramePlace {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly at: number;
}

/** Finds the frame at a log position. */
type Locate = (position: number) => FramePlace;

const NOBODY: Followed = new Set<number>();

/** Frames are indexed in batches: between two appends, copying records evicts the indexes from the CPU's cache. */
const RECENT_FRAMES_MAX = 8_192;
/** The time range of a frame with fewer records is not worth keeping. */
const TIMED_RECORDS_MIN = 16;

export class Memtable {
  readonly #positions: LogPositions;
  readonly #locate: Locate;
  readonly #streams = new Map<number, StreamIndex>();
  /** Those with frames in each slot generation, so that dropping one touches no other stream. */
  readonly #slots = new Map<number, StreamIndex[]>();
  /** Streams with a truncation that is in no segment yet, and the slot generation of their last. */
  readonly #truncated = new Map<number, number>();
  readonly #followed: Followed;
  /** Of followed streams, the first frame that nobody was told to be durable: its log position. */
  readonly #untold = new Map<number, number>();
  /** Stream, first offset and log position of the frames that are in no index yet. */
  readonly #recent = new Float64Array(3 * RECENT_FRAMES_MAX);
  #recentEnd = 0;
  readonly #pool: NumberPool = new NumberPool();
  /** Frames before this log position are flushed. While a sweep is under way, an index may still have some. */
  #flushedEnd: number = -Infinity;
  #sweeps: number = 0;
  /** Indexes that the last flush has emptied. They stay in `#streams` until the next, for streams that go on. */
  #emptied: StreamIndex[] = [];
  /** Those in `#streams` that are not idle. */
  #active: number = 0;
  /** Of the durable frames that `totals` has walked since the last flush, by log position. */
  readonly #times = new Map<number, TimeRange>();

  /** `frames`: the ring, or else how to find them. */
  constructor(frames: SharedArrayBuffer | Locate, positions: LogPositions, followed: Followed = NOBODY) {
    this.#followed = followed;
    this.#positions = positions;
    this.#locate = typeof frames === 'function' ? frames : inRing(frames, positions);
  }

  /** Streams with unflushed frames. */
  get streamCount(): number {
    this.#indexRecent();
    if (this.#sweeps === 0) return this.#active;
    // Until the sweep ends, a stream may count once for each unflushed slot generation.
    return Math.min(
      this.#active,
      [...this.#slots.values()].reduce((sum, { length }) => sum + length, 0),
    );
  }

  /** Their ids. */
  *streamIds(): Iterable<number> {
    this.#indexRecent();
    for (const streamId of this.#streams.keys()) if (this.#find(streamId) !== undefined) yield streamId;
  }

  /** Streams with frames in a slot generation. */
  streamsIn(slotSequence: number): number {
    this.#indexRecent();
    return this.streamsAtMostIn(slotSequence);
  }

  /** As `streamsIn`, but each frame that is not indexed yet counts as a stream: cheap enough for every tick. */
  streamsAtMostIn(slotSequence: number): number {
    return (this.#slots.get(slotSequence)?.length ?? 0) + this.#recentEnd / 3;
  }

  /** Adds a frame with offsets that was just started at log position `position`. */
  add(streamId: number, firstOffset: number, position: number): void {
    if (this.#recentEnd === this.#recent.length) this.#indexRecent();
    const at = this.#recentEnd;
    this.#recent[at] = streamId;
    this.#recent[at + 1] = firstOffset;
    this.#recent[at + 2] = position;
    this.#recentEnd = at + 3;
    if (this.#followed.size === 0 || this.#untold.has(streamId) || !this.#followed.has(streamId)) return;
    this.#untold.set(streamId, position);
  }

  /** How many of the newest frames can be taken back, because they are in no index yet. */
  get retractable(): number {
    return this.#recentEnd / 3;
  }

  /** Takes back the newest frame, which will be added again further on in its block. */
  retract(streamId: number): void {
    this.#recentEnd -= 3;
    assert(this.#recent[this.#recentEnd] === streamId, 'only the newest frame is retracted');
  }

  /** Somebody follows the stream from now on, and has seen what lies before `durableEnd`. */
  follow(streamId: number, durableEnd: number): void {
    const index = this.#indexOf(streamId);
    if (index === undefined || this.#untold.has(streamId) || !this.#followed.has(streamId)) return;
    const durable = index.countBefore(durableEnd);
    if (durable < index.length) this.#untold.set(streamId, index.position(durable));
  }

  /** Followed streams that have durable frames since they were told last. */
  takeDurable(durableEnd: number): number[] {
    const taken: number[] = [];
    for (const [streamId, position] of this.#untold) {
      if (position >= durableEnd) continue;
      this.#untold.delete(streamId);
      taken.push(streamId);
      // Behind the durable ones there may be more by now, and no later frame would tell of them.
      this.follow(streamId, durableEnd);
    }
    return taken;
  }

  /** The stream goes on at `nextOffset`; the frame that says so lies at `position`. */
  truncate(streamId: number, nextOffset: number, position: number): void {
    this.#indexOf(streamId)?.truncate(nextOffset);
    this.#truncated.set(streamId, this.#positions.slotOf(position));
  }

  /** The stream starts at `firstOffset`, which no frame that is added later lies below. */
  trim(streamId: number, firstOffset: number): void {
    const index = this.#indexOf(streamId);
    if (index !== undefined) index.logStart = Math.max(index.logStart, firstOffset);
  }

  /** Log position of the last frame that begins at or below `offset`; `undefined` when none does. */
  positionOf(streamId: number, offset: number): number | undefined {
    const index = this.#indexOf(streamId);
    const frame = index?.floor(offset) ?? -1;
    return frame < 0 ? undefined : index?.position(frame);
  }

  /** Whether the stream, or any, has a truncation that is in no segment yet. */
  hasTruncations(streamId?: number): boolean {
    return streamId === undefined ? this.#truncated.size > 0 : this.#truncated.has(streamId);
  }

  #indexOf(streamId: number): StreamIndex | undefined {
    this.#indexRecent();
    return this.#find(streamId);
  }

  #find(streamId: number): StreamIndex | undefined {
    const index = this.#streams.get(streamId);
    if (index === undefined || index.isIdle) return undefined;
    return this.#sweeps === 0 ? index : this.#dropFlushed(index);
  }

  /** Returns the index if it has frames left. */
  #dropFlushed(index: StreamIndex): StreamIndex | undefined {
    index.dropBefore(this.#flushedEnd);
    if (index.length > 0) return index;
    // It may have been replaced since it became empty, while a slot generation still lists it.
    if (index.isIdle || this.#streams.get(index.streamId) !== index) return undefined;
    index.isIdle = true;
    this.#active -= 1;
    this.#emptied.push(index);
    return undefined;
  }

  #activate(streamId: number): StreamIndex {
    let index = this.#streams.get(streamId);
    if (index === undefined) this.#streams.set(streamId, (index = new StreamIndex(streamId, this.#pool)));
    index.isIdle = false;
    index.latestSlot = -1;
    index.logStart = 0;
    this.#active += 1;
    return index;
  }

  #forgetIdle(): void {
    const forget = ({ streamId }: StreamIndex): boolean =>
      this.#streams.get(streamId)?.isIdle === true && this.#streams.delete(streamId);
    void startSlices(visit(this.#emptied, 0.25, forget), () => undefined);
    this.#emptied = [];
  }

  #indexRecent(): void {
    const recent = this.#recent;
    const end = this.#recentEnd;
    this.#recentEnd = 0;
    for (let at = 0; at < end; at += 3) {
      const streamId = numberAt(recent, at);
      const position = recent[at + 2] as number;
      const index = this.#find(streamId) ?? this.#activate(streamId);
      index.add(numberAt(recent, at + 1), position);
      const slotSequence = this.#positions.slotOf(position);
      if (index.latestSlot !== slotSequence) this.#enlist(index, slotSequence);
    }
  }

  #enlist(index: StreamIndex, slotSequence: number): void {
    index.latestSlot = slotSequence;
    const members = this.#slots.get(slotSequence);
    if (members === undefined) this.#slots.set(slotSequence, [index]);
    else members.push(index);
  }

  /** The slot generation is in a segment: forgets its frames, and those of any older one. */
  dropThrough(slotSequence: number): void {
    this.#indexRecent();
    this.#times.clear();
    this.#forgetIdle();
    this.#flushedEnd = Math.max(this.#flushedEnd, this.#positions.of(slotSequence + 1, 0));
    for (const [sequence, members] of this.#slots) {
      if (sequence > slotSequence) continue;
      this.#sweeps += 1;
      const sweep = visit(members, 0.5, (index) => this.#dropFlushed(index));
      void startSlices(sweep, () => (this.#sweeps -= 1));
      this.#slots.delete(sequence);
    }
    for (const [streamId, last] of this.#truncated) if (last <= slotSequence) this.#truncated.delete(streamId);
  }

  /** Forgets a deleted stream. */
  dropStream(streamId: number): void {
    this.#indexRecent();
    if (this.#streams.get(streamId)?.isIdle === false) this.#active -= 1;
    this.#streams.delete(streamId);
    this.#truncated.delete(streamId);
    this.#untold.delete(streamId);
  }

  /** First offset of the stream that is read from the memtable; `undefined` when it holds no frame. */
  firstOffset(streamId: number): number | undefined {
    const index = this.#indexOf(streamId);
    return index === undefined || index.length === 0 ? undefined : Math.max(index.oldestOffset, index.logStart);
  }

  /**
   * One past the last offset of the stream that lies before `durableEnd`, a log position; `undefined` when none does.
   */
  durableNextOffset(streamId: number, durableEnd: number): number | undefined {
    const index = this.#indexOf(streamId);
    if (index === undefined) return undefined;
    const count = index.countBefore(durableEnd);
    if (count === 0) return undefined;
    const { view, at } = this.#locate(index.position(count - 1));
    const header = readFrameHeader(view, at);
    return Math.min(header.firstOffset + header.offsetSpan, index.truncatedAt(count - 1));
  }

  /**
   * User records and bytes of the stream in frames before `durableEnd`, without those that segments hold: what lies
   * below their end in an epoch that they know. The bytes and times of a frame that the log start cuts count whole.
   */
  totals(
    streamId: number,
    stored: { readonly firstOffset: number; readonly nextOffset: number; readonly epoch: number },
    durableEnd: number,
  ): { records: number; userBytes: number } & TimeRange {
    const index = this.#indexOf(streamId);
    const totals = { records: 0, userBytes: 0, firstTimestamp: Infinity, lastTimestamp: -Infinity };
    const durable = index?.countBefore(durableEnd) ?? 0;
    const first = Math.max(0, index?.floor(stored.firstOffset) ?? 0);
    for (let frame = first; index !== undefined && frame < durable; frame += 1) {
      const copy = this.#frame(index, frame);
      const header = readFrameHeader(copy.view, copy.at);
      if (header.epoch <= stored.epoch && header.firstOffset < stored.nextOffset) continue;
      const trimmed = Math.max(0, stored.firstOffset - header.firstOffset);
      if (trimmed >= header.recordCount) continue;
      totals.records += header.recordCount - trimmed;
      totals.userBytes += header.userBytes;
      const times = this.#timesOf(index, frame, copy, header);
      totals.firstTimestamp = Math.min(totals.firstTimestamp, times.firstTimestamp);
      totals.lastTimestamp = Math.max(totals.lastTimestamp, times.lastTimestamp);
    }
    return totals;
  }

  #timesOf(index: StreamIndex, frame: number, { view, at }: FramePlace, header: FrameHeader): TimeRange {
    const [position, isTruncated] = [index.position(frame), index.truncatedAt(frame) !== Infinity];
    if (isTruncated || header.recordCount < TIMED_RECORDS_MIN) return frameTimes(view, at, header);
    let times = this.#times.get(position);
    if (times === undefined) this.#times.set(position, (times = frameTimes(view, at, header)));
    return times;
  }

  /**
   * Copies durable frames of the stream, from the one that holds `offset` on, at least one and then up to `maxBytes`.
   * `undefined` when no durable frame reaches `offset`. A copy, because the slot is reused once it is flushed.
   */
  read(streamId: number, offset: number, durableEnd: number, maxBytes: number): Uint8Array | undefined {
    const index = this.#indexOf(streamId);
    if (index === undefined) return undefined;
    const durable = index.countBefore(durableEnd);
    const frames: Uint8Array[] = [];
    let total = 0;
    for (let frame = Math.max(0, index.floor(offset)); frame < durable; frame += 1) {
      const { bytes, view, at } = this.#frame(index, frame);
      const header = readFrameHeader(view, at);
      if (header.firstOffset + header.offsetSpan <= offset) continue;
      if (total > 0 && total + header.frameBytes > maxBytes) break;
      frames.push(bytes.subarray(at, at + header.frameBytes));
      total += header.frameBytes;
    }
    return joined(frames, total);
  }

  /** Shows the durable frames that may hold offsets in [`from`, `to`), without a copy. */
  visit(streamId: number, from: number, to: number, durableEnd: number, visitor: FrameVisitor): void {
    const index = this.#indexOf(streamId);
    if (index === undefined) return;
    const end = Math.min(index.countBefore(durableEnd), index.floor(to - 1) + 1);
    for (let frame = Math.max(0, index.floor(from)); frame < end; frame += 1) {
      const { view, at } = this.#frame(index, frame);
      if (!visitor(view, at)) return;
    }
  }

  /** As `read`, of the last durable frames that begin below `end`, in their order. */
  readBefore(streamId: number, end: number, durableEnd: number, maxBytes: number): Uint8Array | undefined {
    const index = this.#indexOf(streamId);
    if (index === undefined) return undefined;
    const frames: Uint8Array[] = [];
    let total = 0;
    for (let frame = Math.min(index.floor(end - 1), index.countBefore(durableEnd) - 1); frame >= 0; frame -= 1) {
      const { bytes, view, at } = this.#frame(index, frame);
      const { frameBytes } = readFrameHeader(view, at);
      if (total > 0 && total + frameBytes > maxBytes) break;
      frames.push(bytes.subarray(at, at + frameBytes));
      total += frameBytes;
    }
    return joined(frames.reverse(), total);
  }

  /** Where a frame's bytes are: in the ring, or in a copy that ends where a truncation shortened it. */
  #frame(index: StreamIndex, frame: number): FramePlace {
    const whole = this.#locate(index.position(frame));
    const truncatedAt = index.truncatedAt(frame);
    if (truncatedAt === Infinity) return whole;
    const bytes = truncatedFrame(whole.bytes, whole.at, truncatedAt);
    return { bytes, view: viewOf(bytes), at: 0 };
  }
}

function inRing(ring: SharedArrayBuffer, positions: LogPositions): Locate {
  const [bytes, view] = [new Uint8Array(ring), new DataView(ring)];
  return (position) => ({ bytes, view, at: positions.inRing(position) });
}

function joined(frames: readonly Uint8Array[], total: number): Uint8Array | undefined {
  if (total === 0) return undefined;
  // Not from Node's buffer pool, which a reader could not transfer to another thread.
  const copy = new Uint8Array(total);
  let at = 0;
  for (const frame of frames) {
    copy.set(frame, at);
    at += frame.length;
  }
  return copy;
}
