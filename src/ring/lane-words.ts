/**
 * The words that a lane's producer and the WAL worker share, in the first page of the ring. Each word has a cache
 * line of its own and ONE writer, except that the WAL worker may close a parked block. All accesses are sequentially
 * consistent (`Atomics`). `docs/internals/threads.md` gives their order.
 *
 * Counters are the low 32 bits of a sequence that never goes back; `widen` restores the rest.
 */

import { assert } from '../base/assert.ts';
import { alignUp, PAGE_BYTES } from '../base/bytes.ts';
import { FLUSH_REASONS, type FlushReason } from '../base/channels.ts';
import { SLOT_BYTES_MAX, SLOTS_MAX } from '../limits/limits.ts';

/** 128 bytes apart: processors fetch cache lines in pairs, and a shared pair would still ping-pong. */
const WORD_STRIDE = 32;

const CLOSED_BLOCKS = 0 * WORD_STRIDE;
const DURABLE_BLOCKS = 1 * WORD_STRIDE;
const FAILED = 2 * WORD_STRIDE;
const COMMIT_TIME = 3 * WORD_STRIDE;
const BACKLOG = 4 * WORD_STRIDE;
const WATCHED = 5 * WORD_STRIDE;
const BUDGET_LIMIT = 6 * WORD_STRIDE;
const SLOT_ENDS = 7 * WORD_STRIDE;
const SLOT_LIMITS = SLOT_ENDS + WORD_STRIDE * SLOTS_MAX;
const TOUCHED = SLOT_LIMITS + WORD_STRIDE * SLOTS_MAX;
/** A bit for each stream id, modulo 32,768. */
const BACKLOG_STREAMS = TOUCHED + SLOTS_MAX;
const BACKLOG_WORDS = 1_024;
/** New words go last, because a producer thread may run another release. */
const REASONS = BACKLOG_STREAMS + BACKLOG_WORDS;
const WORDS = REASONS + SLOTS_MAX;
export const LANE_WORDS_BYTES: number = WORDS * Int32Array.BYTES_PER_ELEMENT;

/** `CLOSED_BLOCKS` counts in fours. The remainder is the state of the open block, or 0 if it was never parked. */
const STATES = 4;
const PARKED = 1;
const RESUMED = 2;

const TWO_POW_32 = 2 ** 32;
const MICROSECONDS = 1_000;
const COMMIT_TIME_MAX: number = 2 ** 31 - 2;

/** The end of a slot is counted in pages; the low bits of its word are those of the slot generation's sequence. */
const SLOT_GENERATION_BITS = 14;
const SLOT_GENERATIONS: number = 2 ** SLOT_GENERATION_BITS;

/** As the end of a slot generation: it still takes blocks. */
export const NOT_ENDED = 0;
/** As the end of a slot generation: it ended, and all of it was durable, since its slot was given to another. */
export const RECYCLED = -1;

assert(SLOT_BYTES_MAX / PAGE_BYTES < 2 ** (32 - SLOT_GENERATION_BITS), 'the end of the largest slot fits its word');

/** The smallest number not below `last` whose low 32 bits are `word`. */
export function widen(last: number, word: number): number {
  return last + ((word - last) >>> 0);
}

function closedWord(nextBlock: number, state: number): number {
  return ((nextBlock % TWO_POW_32) * STATES + state) | 0;
}

function backlogWordOf(streamId: number): number {
  return BACKLOG_STREAMS + ((streamId >>> 5) % BACKLOG_WORDS);
}

export class LaneWords {
  readonly #words: Int32Array;
  /** The words of `BACKLOG_STREAMS` that this producer has set. */
  readonly #marked: number[] = [];

  constructor(ring: SharedArrayBuffer) {
    this.#words = new Int32Array(ring, 0, WORDS);
  }

  /** Sets both counters to the sequence of the next block, before any other thread sees the ring. */
  reset(nextBlock: number): void {
    this.publishClosed(nextBlock);
    Atomics.store(this.#words, DURABLE_BLOCKS, (nextBlock % TWO_POW_32) | 0);
    Atomics.store(this.#words, FAILED, 0);
    Atomics.store(this.#words, COMMIT_TIME, 0);
    Atomics.store(this.#words, BACKLOG, 0);
    this.#words.fill(0, BACKLOG_STREAMS);
  }

  /** Writer: a producer thread. Whether it may have appends that are in no closed or parked block yet. */
  publishBacklog(hasBacklog: boolean): void {
    Atomics.store(this.#words, BACKLOG, hasBacklog ? 1 : 0);
    while (!hasBacklog && this.#marked.length > 0) Atomics.store(this.#words, this.#marked.pop() as number, 0);
  }

  /** Writer: a producer thread, before an append. The stream is part of the backlog until there is none. */
  markBacklog(streamId: number): void {
    const at = backlogWordOf(streamId);
    // The only writer needs no atomic read.
    const word = this.#words[at] as number;
    const marked = word | (1 << streamId);
    if (marked === word) return;
    if (word === 0) this.#marked.push(at);
    Atomics.store(this.#words, at, marked);
  }

  /** Reader: the store's thread, before it reads `promisedBlocks`. */
  hasBacklog(streamId: number): boolean {
    const word = Atomics.load(this.#words, backlogWordOf(streamId));
    return (word & (1 << streamId)) !== 0 && Atomics.load(this.#words, BACKLOG) !== 0;
  }

  /** Writer: producer. One past the sequence of the last closed block. Publishes the block's bytes. */
  publishClosed(nextBlock: number): void {
    Atomics.store(this.#words, CLOSED_BLOCKS, closedWord(nextBlock, 0));
  }

  /** Reader: WAL worker. `last` is any earlier value. */
  closedBlocks(last: number): number {
    return Math.floor(this.#progress(last));
  }

  /** As `closedBlocks`, with an open block that has been parked: it is written whatever its thread does. */
  promisedBlocks(last: number): number {
    return Math.ceil(this.#progress(last));
  }

  #progress(last: number): number {
    return widen(last * STATES, Atomics.load(this.#words, CLOSED_BLOCKS)) / STATES;
  }

  /** Writer: producer. Publishes the open block's bytes so far. Returns whether the WAL worker will look unasked. */
  park(block: number): boolean {
    Atomics.store(this.#words, CLOSED_BLOCKS, closedWord(block, PARKED));
    return Atomics.load(this.#words, WATCHED) !== 0;
  }

  /** Writer: producer. Takes the parked block back. Returns false if the WAL worker has closed it. */
  resume(block: number): boolean {
    const parked = closedWord(block, PARKED);
    return Atomics.compareExchange(this.#words, CLOSED_BLOCKS, parked, closedWord(block, RESUMED)) === parked;
  }

  /** Reader: WAL worker. The low bits of its sequence. */
  get parkedBlock(): number | undefined {
    const word = Atomics.load(this.#words, CLOSED_BLOCKS);
    return (word & PARKED) === 0 ? undefined : (word - PARKED) / STATES;
  }

  /** Writer: WAL worker. Does nothing if the producer has taken the block back. */
  closeParked(block: number): void {
    Atomics.compareExchange(this.#words, CLOSED_BLOCKS, closedWord(block, PARKED), closedWord(block + 1, 0));
  }

  /** Writer: WAL worker, which reads `parkedBlock` again after it clears this. */
  publishWatched(isWatched: boolean): void {
    Atomics.store(this.#words, WATCHED, isWatched ? 1 : 0);
  }

  /** Writer: WAL worker. One past the sequence of the last durable block; wakes the producer. */
  publishDurable(nextBlock: number): void {
    Atomics.store(this.#words, DURABLE_BLOCKS, (nextBlock % TWO_POW_32) | 0);
    Atomics.notify(this.#words, DURABLE_BLOCKS);
  }

  /** Readers: producer, flush. */
  durableBlocks(last: number): number {
    return widen(last, Atomics.load(this.#words, DURABLE_BLOCKS));
  }

  /** Reader: producer. Whether all blocks before `nextBlock`, the last that was closed included, are durable. */
  allDurable(nextBlock: number): boolean {
    return ((Atomics.load(this.#words, DURABLE_BLOCKS) - nextBlock) | 0) >= 0;
  }

  /**
   * Resolves when more than `seen` is durable, or the worker failed. Measured against a message port: 15-25 us for the
   * round trip instead of 56-62.
   */
  waitDurable(seen: number): Promise<unknown> | undefined {
    const wait = Atomics.waitAsync(this.#words, DURABLE_BLOCKS, (seen % TWO_POW_32) | 0);
    return wait.async ? wait.value : undefined;
  }

  /** Blocks the producer until what it has published is durable, or a write takes over `patience` milliseconds. */
  blockUntilDurable(patience: number): void {
    for (;;) {
      const durable = Atomics.load(this.#words, DURABLE_BLOCKS);
      if (this.closedBlocks(durable) === durable || this.failed) return;
      if (Atomics.wait(this.#words, DURABLE_BLOCKS, durable, patience) === 'timed-out') return;
    }
  }

  /** Wakes whoever waits, though nothing has changed: they have something else to look at. */
  wake(): void {
    Atomics.notify(this.#words, DURABLE_BLOCKS);
  }

  /** Writer: WAL worker. Set once, before the last wake-up: nothing more will become durable. */
  publishFailed(): void {
    Atomics.store(this.#words, FAILED, 1);
    Atomics.notify(this.#words, DURABLE_BLOCKS);
  }

  get failed(): boolean {
    return Atomics.load(this.#words, FAILED) !== 0;
  }

  /** Writer: WAL worker. Milliseconds that a small commit takes; to the microsecond. */
  publishCommitTime(milliseconds: number): void {
    Atomics.store(this.#words, COMMIT_TIME, 1 + Math.min(Math.round(milliseconds * MICROSECONDS), COMMIT_TIME_MAX));
  }

  /** Reader: producer. `Infinity` while nothing was committed, as for good where there is no WAL worker. */
  get commitTime(): number {
    const word = Atomics.load(this.#words, COMMIT_TIME);
    return word === 0 ? Infinity : (word - 1) / MICROSECONDS;
  }

  /** Writer: producer. Position in the slot where its slot generation ended. */
  publishSlotEnd(slotIndex: number, slotSequence: number, position: number): void {
    const pages = position / PAGE_BYTES;
    assert(
      Number.isInteger(pages) && pages < 2 ** (32 - SLOT_GENERATION_BITS),
      'a slot generation ends at a page of its slot',
    );
    Atomics.store(
      this.#words,
      slotEndWord(slotIndex),
      (pages * SLOT_GENERATIONS + (slotSequence % SLOT_GENERATIONS)) | 0,
    );
  }

  /**
   * Reader: WAL worker. Where generation `slotSequence` of the slot ended; `NOT_ENDED`, or `RECYCLED` when a
   * younger generation of the slot has ended since. The word names its slot generation: while the worker rests at the
   * end of one, the producer may go all around the ring, and the end of another must not pass for this one's.
   */
  slotEnd(slotIndex: number, slotSequence: number): number {
    const word = Atomics.load(this.#words, slotEndWord(slotIndex)) >>> 0;
    const pages = word >>> SLOT_GENERATION_BITS;
    const ahead = (word - slotSequence) & (SLOT_GENERATIONS - 1);
    if (pages === 0 || ahead >= SLOT_GENERATIONS / 2) return NOT_ENDED;
    return ahead === 0 ? pages * PAGE_BYTES : RECYCLED;
  }

  /** Writer: producer, before the slot's end, which publishes it. */
  setReason(slotIndex: number, reason: FlushReason): void {
    this.#words[REASONS + slotIndex] = FLUSH_REASONS.indexOf(reason);
  }

  /** Reader: the store's thread, until it releases the slot. */
  reason(slotIndex: number): FlushReason {
    return FLUSH_REASONS[this.#words[REASONS + slotIndex] as number] as FlushReason;
  }

  /** Writer: the store's thread. The size that the slot's file should not outgrow; rounded down to pages. */
  publishSlotLimit(slotIndex: number, bytes: number): void {
    Atomics.store(this.#words, SLOT_LIMITS + slotIndex * WORD_STRIDE, Math.floor(bytes / PAGE_BYTES));
  }

  /** Readers: producer, WAL worker. At most `slotBytes`, as where nobody sets one. */
  slotLimit(slotIndex: number, slotBytes: number): number {
    return this.#limit(SLOT_LIMITS + slotIndex * WORD_STRIDE, slotBytes);
  }

  /** Writer: the store's thread. The limit of all slots by the memory budget, or 0; rounded down to pages. */
  publishBudgetLimit(bytes: number): void {
    Atomics.store(this.#words, BUDGET_LIMIT, Math.floor(bytes / PAGE_BYTES));
  }

  /** Reader: producer. `Infinity` where the budget leaves slots whole. A slot generation may outgrow it. */
  get budgetLimit(): number {
    return this.#limit(BUDGET_LIMIT, Infinity);
  }

  /** Writer: recovery, and then the producer, before either writes the slot up to `end`. It orders nothing. */
  touch(slotIndex: number, end: number): void {
    if (end > this.touchedBytes(slotIndex)) this.#words[TOUCHED + slotIndex] = alignUp(end, PAGE_BYTES);
  }

  /** Behind these, the slot has never been written. */
  touchedBytes(slotIndex: number): number {
    return this.#words[TOUCHED + slotIndex] as number;
  }

  #limit(word: number, slotBytes: number): number {
    const pages = Atomics.load(this.#words, word);
    return pages > 0 ? Math.min(pages * PAGE_BYTES, slotBytes) : slotBytes;
  }
}

function slotEndWord(slotIndex: number): number {
  return SLOT_ENDS + slotIndex * WORD_STRIDE;
}
