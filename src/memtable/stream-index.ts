/**
 * Where one stream's unflushed frames lie: first offset -> log position, in order. As pairs of numbers outside
 * the heap: a busy stream adds a frame per append, and there may be many streams.
 */
import { assert } from '../base/assert.ts';
import { NO_BLOCK, NumberPool } from '../base/number-pool.ts';

/** A block is given back when it has room for more than this, and for four times the frames that are left. */
const ROOM_KEPT = 64;

export class StreamIndex {
  readonly streamId: number;
  /** The last slot generation that a frame was added in. */
  latestSlot = -1;
  /** All its frames were flushed, and it only waits to be used again. */
  isIdle = true;
  /** Records below it are trimmed; their frames stay until they are flushed. */
  logStart = 0;
  /** First offset of the oldest frame, if there is one. Every read asks for it, and the pool would be a cache miss. */
  oldestOffset = 0;
  readonly #pool: NumberPool;
  #block: number = NO_BLOCK;
  /** The frames present lie from here to `#end`. What lies around them in the block is old, and overwritten. */
  #start = 0;
  #end = 0;
  /** Frames that a truncation shortened: log position -> offset where they end. Few streams have any. */
  #truncations: Map<number, number> | undefined;

  constructor(streamId: number, pool: NumberPool = new NumberPool()) {
    this.#pool = pool;
    this.streamId = streamId;
  }

  /** Frames present. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Adds the stream's next frame. */
  add(firstOffset: number, position: number): void {
    const last = this.#end - 1;
    assert(last < this.#start || position > this.#pool.get(this.#block, 2 * last + 1), 'frames are added in log order');
    if (this.length === 0) this.oldestOffset = firstOffset;
    if (2 * this.#end === this.#pool.capacity(this.#block)) this.#resize(Math.floor(1.5 * this.length) + 1);
    this.#pool.set(this.#block, 2 * this.#end, firstOffset);
    this.#pool.set(this.#block, 2 * this.#end + 1, position);
    this.#end += 1;
  }

  /** Log position of frame `index`. */
  position(index: number): number {
    assert(index >= 0 && index < this.length, 'frame index out of range');
    return this.#pool.get(this.#block, 2 * (this.#start + index) + 1);
  }

  /** First offset of frame `index`. */
  firstOffset(index: number): number {
    assert(index >= 0 && index < this.length, 'frame index out of range');
    return this.#pool.get(this.#block, 2 * (this.#start + index));
  }

  /** Offset where frame `index` was truncated; `Infinity` when it is whole. */
  truncatedAt(index: number): number {
    return this.#truncations?.get(this.position(index)) ?? Infinity;
  }

  /** The stream goes on at `nextOffset`: later frames are forgotten, one across it is truncated. */
  truncate(nextOffset: number): void {
    while (this.length > 0 && this.firstOffset(this.length - 1) >= nextOffset) {
      this.#end -= 1;
      this.#truncations?.delete(this.#pool.get(this.#block, 2 * this.#end + 1));
    }
    if (this.length === 0) return;
    const last = this.length - 1;
    const end = Math.min(nextOffset, this.truncatedAt(last));
    this.#truncations ??= new Map();
    this.#truncations.set(this.position(last), end);
  }

  /** Index of the last frame whose first offset is at or below `offset`; -1 when every frame begins above it. */
  floor(offset: number): number {
    if (this.length > 0 && this.#pool.get(this.#block, 2 * this.#end - 2) <= offset) return this.length - 1;
    let low = this.#start;
    let high = this.#end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#pool.get(this.#block, 2 * middle) <= offset) low = middle + 1;
      else high = middle;
    }
    return low - 1 - this.#start;
  }

  /** Number of frames that begin before log position `end`. */
  countBefore(end: number): number {
    if (this.length > 0 && this.#pool.get(this.#block, 2 * this.#end - 1) < end) return this.length;
    let low = this.#start;
    let high = this.#end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#pool.get(this.#block, 2 * middle + 1) < end) low = middle + 1;
      else high = middle;
    }
    return low - this.#start;
  }

  /** Forgets the frames before a log position. */
  dropBefore(end: number): void {
    if (this.#truncations !== undefined) {
      for (const position of this.#truncations.keys()) if (position < end) this.#truncations.delete(position);
    }
    this.#start += this.countBefore(end);
    if (this.length > 0) this.oldestOffset = this.firstOffset(0);
    const room = this.#pool.capacity(this.#block) / 2;
    if (this.length === 0 || (room > ROOM_KEPT && room > 4 * this.length)) this.#resize(this.length);
  }

  #resize(frames: number): void {
    this.#block = this.#pool.resize(this.#block, 2 * this.#start, 2 * this.#end, 2 * frames);
    this.#end -= this.#start;
    this.#start = 0;
  }
}
