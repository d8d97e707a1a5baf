/**
 * The words by which the WAL worker hands a lane's closed blocks to the compressor, and takes them back. While the
 * compressor has the lane, the WAL worker writes no block that it has not passed on, so a block is never recycled under
 * it.
 */
import { assert } from '../base/assert.ts';
import { CONTROL_BYTES } from './geometry.ts';
import { LANE_WORDS_BYTES } from './lane-words.ts';

/** Behind the lane's words in the ring's first page. */
const WORDS_AT: number = (3 * CONTROL_BYTES) / 8;
assert(LANE_WORDS_BYTES <= WORDS_AT, 'the words of the last slot end in front of these');
/** 128 bytes apart, as the lane's words. */
const WORD_STRIDE = 16;

const SERVED = 0 * WORD_STRIDE;
const ASKED: number = SERVED + 1;
const WANTED = 1 * WORD_STRIDE;
const BUSY = 2 * WORD_STRIDE;
const BLOCK = 3 * WORD_STRIDE;
const SLOT_SEQUENCE: number = BLOCK + 1;
const POSITION: number = BLOCK + 2;

/** A block, and where it lies. */
export interface BlockPlace {
  readonly block: number;
  readonly slotSequence: number;
  readonly position: number;
}

export class HandoverWords {
  readonly #words: BigInt64Array;

  constructor(ring: SharedArrayBuffer) {
    this.#words = new BigInt64Array(ring, WORDS_AT, 4 * WORD_STRIDE);
  }

  /** Whether a compressor looks after the lane. Written by it, and by the store's thread while there is none. */
  get served(): boolean {
    return this.#load(SERVED) !== 0;
  }

  set served(served: boolean) {
    if (!served) {
      this.#store(BUSY, 0);
      this.#store(ASKED, 0);
    }
    this.#store(SERVED, Number(served));
  }

  /**
   * Called by the WAL worker. Whether this is its first request for a compressor since the last one left: one may come
   * and go between two writes.
   */
  ask(): boolean {
    return Atomics.exchange(this.#words, ASKED, 1n) === 0n;
  }

  /** Writer: WAL worker. Whether the compressor may begin another block. */
  get wanted(): boolean {
    return this.#load(WANTED) !== 0;
  }

  set wanted(wanted: boolean) {
    this.#store(WANTED, Number(wanted));
  }

  /** Writer: compressor, which sets it before it reads `wanted`. The WAL worker reads it after it clears `wanted`. */
  get busy(): boolean {
    return this.#load(BUSY) !== 0;
  }

  set busy(busy: boolean) {
    this.#store(BUSY, Number(busy));
  }

  /** The first block that the compressor has not passed on. */
  get nextBlock(): number {
    return this.#load(BLOCK);
  }

  /** The same with its place. Only for whoever has the lane: the words are not read or written as one. */
  get next(): BlockPlace {
    return { block: this.nextBlock, slotSequence: this.#load(SLOT_SEQUENCE), position: this.#load(POSITION) };
  }

  set next({ block, slotSequence, position }: BlockPlace) {
    this.#store(SLOT_SEQUENCE, slotSequence);
    this.#store(POSITION, position);
    this.#store(BLOCK, block);
  }

  #load(word: number): number {
    return Number(Atomics.load(this.#words, word));
  }

  #store(word: number, value: number): void {
    Atomics.store(this.#words, word, BigInt(value));
  }
}
