/**
 * Where the compressed blocks of a slot generation stay from their compression until its flush is committed. The areas
 * lie behind the ring's slots. A slot generation takes the first free one, so that no more memory is touched than the
 * backlog needs. The compressor writes them; the WAL worker and the flush read.
 */
import { SLOTS_MAX } from '../limits/limits.ts';
import { areaBytes, CONTROL_BYTES, type RingGeometry, ringBytes } from './geometry.ts';

/** Behind the other words of the ring's first page. */
const WORDS_AT: number = CONTROL_BYTES / 2;

/** Slot generations are stored plus one, so that zeroed memory names none. */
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
  /** How far it may grow. */
  readonly limit: number;
  /** Bytes of the slot generation that its flush need not compress again. */
  readonly reusedBytes: number;
}

export class CompressedAreas {
  readonly #words: BigInt64Array;
  readonly #start: number;
  readonly #bytes: number;
  /** 0 in a ring that was allocated without areas. */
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

  /** Writer: compressor. As `of`, but gives a slot generation without an area the first free one. */
  take(slotSequence: number): Area | undefined {
    const own = this.of(slotSequence);
    if (own !== undefined) return own;
    const flushed = this.#load(FLUSHED);
    for (let index = 0; index < this.count; index += 1) {
      if (this.#load(OWNERS + index) > flushed) continue;
      // In this order: who finds the new owner must not find the blocks of the last one.
      this.#store(USED_BYTES + index, 0);
      this.#store(REUSED_BYTES + index, 0);
      this.#store(OWNERS + index, slotSequence + 1);
      return this.#area(index);
    }
    return undefined;
  }

  /** Writer: compressor. Publishes the area's bytes up to `end`. */
  extend({ index, start, reusedBytes }: Area, end: number, addedReusedBytes = 0): void {
    this.#store(REUSED_BYTES + index, reusedBytes + addedReusedBytes);
    this.#store(USED_BYTES + index, end - start);
  }

  /**
   * Writer: the store's thread. Frees the areas of a slot generation whose flush is committed, and of all older ones.
   */
  release(slotSequence: number): void {
    this.#store(FLUSHED, slotSequence + 1);
  }

  /** The ranges of the ring outside of which no area was ever written. */
  touched(): (readonly [start: number, end: number])[] {
    return Array.from({ length: this.count }, (_, index) => {
      const start = this.#start + index * this.#bytes;
      return [start, start + this.#load(TOUCHED_BYTES + index)];
    });
  }

  /** Writer: compressor, before it writes the area up to `end`. */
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
