/**
 * The words through which the WAL worker hands a lane to the compressor and takes it back. While the compressor has the
 * lane, it *passes on* each closed block after compressing or skipping it, and the WAL worker writes only such blocks.
 * A slot is reused only after all of its blocks are written, so the producer cannot overwrite a block while the
 * compressor reads it. The lane also returns to the WAL worker if the compressor exits or dies.
 */
import { assert } from '../base/assert.ts';
import { CONTROL_BYTES } from './geometry.ts';
import { LANE_WORDS_BYTES } from './lane-words.ts';

/** The byte index of this file's words, which follow those of `LaneWords`. */
const WORDS_AT: number = (3 * CONTROL_BYTES) / 8;
assert(LANE_WORDS_BYTES <= WORDS_AT, 'the words of the last slot end in front of these');
/** Groups of words lie 128 bytes apart, so that they share no cache line. */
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

  /**
   * Whether a compressor serves this lane. The compressor sets the word when it receives the lane. If `wal.compression`
   * is `always`, the store's thread already sets it when it sends the lane, so that blocks wait for the compressor to
   * start. Both threads clear it when the compressor exits.
   */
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
   * The WAL worker calls this when it wants a compressor to be started. Returns whether it is this lane's first request
   * since the last compressor exited. The flag is shared, and cleared with `served`, because a compressor may start and
   * exit between two WAL writes, and the WAL worker would not notice that it must ask again.
   */
  ask(): boolean {
    return Atomics.exchange(this.#words, ASKED, 1n) === 0n;
  }

  /** Whether the compressor may begin another block. Only the WAL worker writes this word. */
  get wanted(): boolean {
    return this.#load(WANTED) !== 0;
  }

  set wanted(wanted: boolean) {
    this.#store(WANTED, Number(wanted));
  }

  /**
   * Whether the compressor may be working on a block. It sets this word before it reads `wanted`, and the WAL worker
   * reads this word after it clears `wanted`. So the two never both think that they have the lane.
   */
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

  /**
   * `nextBlock` with its slot generation and position. Only the thread that has the lane may use this, because the
   * three words are not read or written in one step.
   */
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
