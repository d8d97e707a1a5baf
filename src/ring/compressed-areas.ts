/**
 * The memory in which the compressed blocks of a slot generation stay until it has been flushed, so that the flush can
 * copy their data into its segment without compressing it again. These *areas* follow the ring's slots. A slot
 * generation takes the first free area, so that no more memory is touched than the unflushed slots need. The compressor
 * writes the areas, and the WAL worker and the flush read them.
 */
import { SLOTS_MAX } from '../limits/limits.ts';
import { areaBytes, CONTROL_BYTES, type RingGeometry, ringBytes } from './geometry.ts';

/** The byte index of this file's words. They follow those of `LaneWords` and `HandoverWords`. */
const WORDS_AT: number = CONTROL_BYTES / 2;

/**
 * The word `FLUSHED` names the newest flushed slot generation, and `OWNERS` the one that last took each area. Both
 * store the sequence plus one, so that zeroed memory names none.
 */
const FLUSHED = 0;
const OWNERS = 1;
const USED_BYTES: number = OWNERS + SLOTS_MAX;
const REUSED_BYTES: number = USED_BYTES + SLOTS_MAX;
const TOUCHED_BYTES: number = REUSED_BYTES + SLOTS_MAX;

/** The part of an area that holds whole blocks, as indexes into the ring. */
export interface Area {
  readonly index: number;
  readonly start: number;
  readonly end: number;
  /** The index up to which `end` may grow. */
  readonly limit: number;
  /** Estimates the uncompressed size of the data that the flush can take from here without compressing it again. */
  readonly reusedBytes: number;
}

export class CompressedAreas {
  readonly #words: BigInt64Array;
  readonly #start: number;
  readonly #bytes: number;
  /** The number of areas, which is 0 in a ring that was allocated without them. */
  readonly count: number;

  constructor(ring: SharedArrayBuffer, geometry: RingGeometry) {
    this.#words = new BigInt64Array(ring, WORDS_AT, TOUCHED_BYTES + SLOTS_MAX);
    this.#start = ringBytes(geometry, false);
    this.#bytes = areaBytes(geometry);
    this.count = this.#bytes > 0 && ring.byteLength >= ringBytes(geometry, true) ? geometry.slots : 0;
  }

  /** The area of a slot generation that is not flushed yet; `undefined` when it has none. */
  of(slotSequence: number): Area | undefined {
    for (let index = 0; index < this.count; index += 1) {
      if (this.#load(OWNERS + index) === slotSequence + 1) return this.#area(index);
    }
    return undefined;
  }

  /** The compressor calls this. Like `of`, but gives the first free area to a slot generation that has none. */
  take(slotSequence: number): Area | undefined {
    const own = this.of(slotSequence);
    if (own !== undefined) return own;
    const flushed = this.#load(FLUSHED);
    for (let index = 0; index < this.count; index += 1) {
      if (this.#load(OWNERS + index) > flushed) continue;
      // The owner is stored last, so that a thread which sees the new owner cannot see the previous owner's blocks.
      this.#store(USED_BYTES + index, 0);
      this.#store(REUSED_BYTES + index, 0);
      this.#store(OWNERS + index, slotSequence + 1);
      return this.#area(index);
    }
    return undefined;
  }

  /** The compressor calls this to publish the area's bytes up to `end`. */
  extend({ index, start, reusedBytes }: Area, end: number, addedReusedBytes = 0): void {
    this.#store(REUSED_BYTES + index, reusedBytes + addedReusedBytes);
    this.#store(USED_BYTES + index, end - start);
  }

  /**
   * The store's thread calls this when a slot generation's flush is committed. It frees the areas of that slot
   * generation and of all older ones.
   */
  release(slotSequence: number): void {
    this.#store(FLUSHED, slotSequence + 1);
  }

  /** Returns, for each area, the range of the ring that may have been written. The rest of the area is still zero. */
  touched(): (readonly [start: number, end: number])[] {
    return Array.from({ length: this.count }, (_, index) => {
      const start = this.#start + index * this.#bytes;
      return [start, start + this.#load(TOUCHED_BYTES + index)];
    });
  }

  /** The compressor calls this before it writes the area up to `end`, so that `touched` covers those bytes. */
  touch({ index, start, limit }: Area, end: number): void {
    this.#store(TOUCHED_BYTES + index, Math.max(this.#load(TOUCHED_BYTES + index), Math.min(end, limit) - start));
  }

  #area(index: number): Area {
    const start = this.#start + index * this.#bytes;
    const end = start + this.#load(USED_BYTES + index);
    return { index, start, end, limit: start + this.#bytes, reusedBytes: this.#load(REUSED_BYTES + index) };
  }

  #load(word: number): number {
    return Number(Atomics.load(this.#words, word));
  }

  #store(word: number, value: number): void {
    Atomics.store(this.#words, word, BigInt(value));
  }
}
