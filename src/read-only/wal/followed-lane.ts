/**
 * Indexes the frames of a lane that another process writes: its records in a memtable, and its consumers' offsets by
 * stream. A *log position* is a number that locates a frame within all of the lane's slot generations, and rises with
 * each frame.
 */
import type { Sliced } from '../../base/slices.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { type FramePlace, Memtable } from '../../memtable/memtable.ts';
import { FRAME_KIND } from '../../record/frame-format.ts';
import { type FrameHeader, walkFrames } from '../../record/frame-reader.ts';
import type { TrackingEntry } from '../../record/tracking-format.ts';
import { trackingIn } from '../../record/tracking-frames.ts';
import { coalesce } from '../../record/tracking-state.ts';
import { BLOCK_HEADER_BYTES } from '../../ring/block-format.ts';
import type { RingGeometry } from '../../ring/geometry.ts';
import { LogPositions } from '../../ring/log-positions.ts';
import type { LaneStart } from '../../ring/producer.ts';
import type { LaneFollower } from './lane-follower.ts';
import type { FoundBlock } from '../../wal/scan.ts';

/** The most frames that are indexed without a chance to pause. One block of an atomic batch may fill a whole slot. */
const FRAMES_AT_ONCE = 256;

/**
 * Checks a frame before it is indexed. Returns the log start of its stream, or `undefined` if the stream is deleted.
 * Throws if the frame does not continue what is known of the stream, so that a later pass tries it again.
 */
export type Admit = (header: FrameHeader, slotGeneration: number) => number | undefined;

/**
 * Computes log positions as if every slot generation filled its slot, because a reader may never read the last blocks
 * of one that is flushed, and so cannot know its true length.
 */
class SlotPositions extends LogPositions {
  readonly #slotBytes: number;
  readonly #first: number;

  constructor(geometry: RingGeometry, first: number) {
    super(geometry, first);
    this.#slotBytes = geometry.slotBytes;
    this.#first = first;
  }

  override of(slotSequence: number, position: number): number {
    return (slotSequence - this.#first) * this.#slotBytes + position;
  }

  override slotOf(log: number): number {
    return this.#first + Math.floor(log / this.#slotBytes);
  }
}

/**
 * A stream's tracking entries in one slot generation. When there are more than `limit`, superseded ones are removed.
 */
interface Tracked {
  entries: TrackingEntry[];
  limit: number;
}

export class FollowedLane {
  readonly blocks: LaneFollower;
  readonly memtable: Memtable;
  /** Frames before this log position are visible. It never lies inside an atomic batch. */
  durableEnd: number = 0;
  readonly #positions: LogPositions;
  /** For each slot generation, oldest first, the streams that have frames in it, with their tracking entries. */
  readonly #slotGenerations = new Map<number, Map<number, Tracked | undefined>>();
  /** The tracking of frames that are indexed, but not visible yet. */
  #hidden: [Tracked, TrackingEntry[]][] = [];
  /** The log position at which the last indexed frame ends. */
  #indexedEnd = 0;

  constructor(blocks: LaneFollower, followed: ConstructorParameters<typeof Memtable>[2]) {
    this.blocks = blocks;
    this.#positions = new SlotPositions(blocks.live.geometry, blocks.flushed.slotSequence);
    this.memtable = new Memtable((position) => this.#locate(position), this.#positions, followed);
  }

  /** Makes the new blocks visible. After it throws, the next call goes on at the same frame. */
  *index(admit: Admit): Sliced<void> {
    for (let block = this.blocks.next(); block !== undefined; block = this.blocks.next()) {
      yield* this.#indexBlock(block, admit);
      this.#show();
      this.blocks.pass();
    }
  }

  /** What the stream's visible frames say about its consumers, in log order. */
  tracking(streamId: number): TrackingEntry[] {
    return [...this.#slotGenerations.values()].flatMap((streams) => streams.get(streamId)?.entries ?? []);
  }

  /** Forgets the slot generations that are flushed. Returns, for each of them, the ids of the streams that it held. */
  release(flushed: LaneStart): Iterable<number>[] {
    this.blocks.release(flushed);
    this.memtable.dropThrough(flushed.slotSequence);
    const dropped = [...this.#slotGenerations].filter(([slotGeneration]) => slotGeneration <= flushed.slotSequence);
    for (const [slotGeneration] of dropped) this.#slotGenerations.delete(slotGeneration);
    return dropped.map(([, streams]) => streams.keys());
  }

  #locate(position: number): FramePlace {
    const slotGeneration = this.#positions.slotOf(position);
    const { bytes, view } = this.blocks.imageOf(slotGeneration);
    return { bytes, view, at: position - this.#positions.of(slotGeneration, 0) };
  }

  *#indexBlock({ slotSequence, position, payloadBytes }: FoundBlock, admit: Admit): Sliced<void> {
    const { view } = this.blocks.imageOf(slotSequence);
    const toLog = this.#positions.of(slotSequence, 0);
    const from = position + BLOCK_HEADER_BYTES;
    const end = from + payloadBytes;
    const corrupt = (problem: string, at: number): MillraceError =>
      new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `${this.blocks.pathOf(slotSequence)}: ${problem} at ${at}`);
    const streams = this.#slotGenerations.getOrInsertComputed(slotSequence, () => new Map());
    this.#indexedEnd = Math.max(this.#indexedEnd, from + toLog);
    while (this.#indexedEnd < end + toLog) {
      let walked = 0;
      walkFrames(view, this.#indexedEnd - toLog, end, corrupt, (header, at) => {
        const logStart = admit(header, slotSequence);
        if (logStart !== undefined) this.#add(view, header, at, logStart, streams);
        this.#indexedEnd += header.frameBytes;
        return ++walked < FRAMES_AT_ONCE;
      });
      yield 1 + walked;
    }
  }

  #add(
    view: DataView,
    header: FrameHeader,
    at: number,
    logStart: number,
    streams: Map<number, Tracked | undefined>,
  ): void {
    const { kind, streamId, firstOffset } = header;
    let tracked = streams.get(streamId);
    if (kind !== FRAME_KIND.records) {
      tracked ??= { entries: [], limit: 0 };
      this.#hidden.push([tracked, trackingIn(view, at, header)]);
    }
    streams.set(streamId, tracked);
    if (kind === FRAME_KIND.truncation) {
      // The memtable applies a truncation at once, so the frames before it must become visible now too. That cannot
      // show half of an atomic batch, because no batch contains a truncation.
      this.memtable.truncate(streamId, firstOffset, this.#indexedEnd);
      this.#show();
    } else if (header.offsetSpan > 0) {
      this.memtable.add(streamId, firstOffset, this.#indexedEnd);
      if (firstOffset < logStart) this.memtable.trim(streamId, logStart);
    }
  }

  #show(): void {
    this.durableEnd = this.#indexedEnd;
    for (const [tracked, entries] of this.#hidden) {
      for (const entry of entries) tracked.entries.push(entry);
      if (tracked.entries.length <= tracked.limit) continue;
      tracked.entries = coalesce(tracked.entries);
      tracked.limit = 2 * tracked.entries.length + 8;
    }
    this.#hidden = [];
  }
}
