/**
 * The words that a lane's producer, the WAL worker and the store's thread share at the start of the ring. Each word has
 * one writer at a time, except that the WAL worker may close a parked block. Words that change often have cache lines
 * of their own. Accesses use `Atomics`, and so are sequentially consistent, unless a method says otherwise.
 *
 * A diskless store has no WAL worker, so these words never show its blocks as durable.
 *
 * A counter holds only the low bits of a sequence that never decreases, and `widen` restores the rest.
 */

import { assert } from '../base/assert.ts';
import { alignUp, PAGE_BYTES } from '../base/bytes.ts';
import { FLUSH_REASONS, type FlushReason } from '../base/channels.ts';
import { SLOT_BYTES_MAX, SLOTS_MAX } from '../limits/limits.ts';

/**
 * Words that change often lie 128 bytes apart, because processors fetch cache lines in pairs. Two words in one pair
 * would make it move back and forth between the cores that write them.
 */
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
/** These words have a bit for each stream id, modulo 32,768, which `markBacklog` sets. */
const BACKLOG_STREAMS = TOUCHED + SLOTS_MAX;
const BACKLOG_WORDS = 1_024;
/**
 * Add new words at the end, because a worker thread that appends may have loaded another version of millrace, which
 * expects the existing words where they are.
 */
const REASONS = BACKLOG_STREAMS + BACKLOG_WORDS;
const WORDS = REASONS + SLOTS_MAX;
export const LANE_WORDS_BYTES: number = WORDS * Int32Array.BYTES_PER_ELEMENT;

/**
 * `CLOSED_BLOCKS` holds four times the sequence of the next block to close, plus the state of that block: `PARKED`,
 * `RESUMED`, or 0 if it was never parked.
 */
const STATES = 4;
const PARKED = 1;
const RESUMED = 2;

const TWO_POW_32 = 2 ** 32;
const MICROSECONDS = 1_000;
const COMMIT_TIME_MAX: number = 2 ** 31 - 2;

/**
 * A word of `SLOT_ENDS` holds the end of a slot generation, in pages, in its high bits. This many low bits hold the low
 * bits of that slot generation's sequence.
 */
const SLOT_GENERATION_BITS = 14;
const SLOT_GENERATIONS: number = 2 ** SLOT_GENERATION_BITS;

/** A result of `slotEnd`: the slot generation has not been sealed, and may get more blocks. */
export const NOT_ENDED = 0;
/**
 * A result of `slotEnd`: the slot has been reused since, so the slot generation was sealed and all of it was durable.
 */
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

  /**
   * Sets the counters of closed and of durable blocks to `nextBlock`, and clears the failure, the commit time and the
   * backlog. Call it before the lane's first append.
   */
  reset(nextBlock: number): void {
    this.publishClosed(nextBlock);
    Atomics.store(this.#words, DURABLE_BLOCKS, (nextBlock % TWO_POW_32) | 0);
    Atomics.store(this.#words, FAILED, 0);
    Atomics.store(this.#words, COMMIT_TIME, 0);
    Atomics.store(this.#words, BACKLOG, 0);
    this.#words.fill(0, BACKLOG_STREAMS);
  }

  /**
   * A lane's thread, unless it is the store's, tells here whether it has a *backlog*: appends that may be in no closed
   * or parked block yet. Clearing the flag also clears the bits that `markBacklog` has set.
   */
  publishBacklog(hasBacklog: boolean): void {
    Atomics.store(this.#words, BACKLOG, hasBacklog ? 1 : 0);
    while (!hasBacklog && this.#marked.length > 0) Atomics.store(this.#words, this.#marked.pop() as number, 0);
  }

  /**
   * A lane's thread, unless it is the store's, calls this before an append, to mark the stream as part of the backlog.
   * A trim must wait for its stream's earlier appends, and has to ask the lane's thread for them only if the stream is
   * marked.
   */
  markBacklog(streamId: number): void {
    const at = backlogWordOf(streamId);
    // This thread is the word's only writer, so it needs no atomic read.
    const word = this.#words[at] as number;
    const marked = word | (1 << streamId);
    if (marked === word) return;
    if (word === 0) this.#marked.push(at);
    Atomics.store(this.#words, at, marked);
  }

  /**
   * Whether the stream may have appends in the backlog. The store's thread reads this before `promisedBlocks`, so that
   * it cannot miss an append that moves from the backlog into a block.
   */
  hasBacklog(streamId: number): boolean {
    const word = Atomics.load(this.#words, backlogWordOf(streamId));
    return (word & (1 << streamId)) !== 0 && Atomics.load(this.#words, BACKLOG) !== 0;
  }

  /**
   * The producer publishes all blocks before `nextBlock`. It stores this word after the blocks' bytes, and the WAL
   * worker loads it before it reads them.
   */
  publishClosed(nextBlock: number): void {
    Atomics.store(this.#words, CLOSED_BLOCKS, closedWord(nextBlock, 0));
  }

  /**
   * Returns the sequence after that of the last closed block. `last` is any earlier result, which supplies the high
   * bits.
   */
  closedBlocks(last: number): number {
    return Math.floor(this.#progress(last));
  }

  /**
   * Like `closedBlocks`, but also counts an open block that has been parked, even if it was resumed since. That block
   * will be written even if the application blocks the producer's thread, or the thread dies.
   */
  promisedBlocks(last: number): number {
    return Math.ceil(this.#progress(last));
  }

  #progress(last: number): number {
    return widen(last * STATES, Atomics.load(this.#words, CLOSED_BLOCKS)) / STATES;
  }

  /**
   * The producer parks the open block, which publishes its bytes so far. Returns whether the WAL worker is watching for
   * parked blocks. If not, the caller must ring the doorbell.
   */
  park(block: number): boolean {
    Atomics.store(this.#words, CLOSED_BLOCKS, closedWord(block, PARKED));
    return Atomics.load(this.#words, WATCHED) !== 0;
  }

  /**
   * The producer takes the parked block back. Returns false if the WAL worker has closed it. This and `closeParked`
   * both use compare-and-exchange, so only one of them succeeds.
   */
  resume(block: number): boolean {
    const parked = closedWord(block, PARKED);
    return Atomics.compareExchange(this.#words, CLOSED_BLOCKS, parked, closedWord(block, RESUMED)) === parked;
  }

  /** The low bits of the parked block's sequence, or `undefined` if no block is parked. The WAL worker reads this. */
  get parkedBlock(): number | undefined {
    const word = Atomics.load(this.#words, CLOSED_BLOCKS);
    return (word & PARKED) === 0 ? undefined : (word - PARKED) / STATES;
  }

  /** The WAL worker closes the parked block. This does nothing if the producer has resumed the block. */
  closeParked(block: number): void {
    Atomics.compareExchange(this.#words, CLOSED_BLOCKS, closedWord(block, PARKED), closedWord(block + 1, 0));
  }

  /**
   * The WAL worker tells whether it checks for parked blocks without being woken. After clearing the flag, it must read
   * `parkedBlock` again, because a block may just have been parked without the doorbell.
   */
  publishWatched(isWatched: boolean): void {
    Atomics.store(this.#words, WATCHED, isWatched ? 1 : 0);
  }

  /**
   * The WAL worker reports, after its write has returned, that all blocks before `nextBlock` are durable. This wakes
   * the threads that wait for them.
   */
  publishDurable(nextBlock: number): void {
    Atomics.store(this.#words, DURABLE_BLOCKS, (nextBlock % TWO_POW_32) | 0);
    Atomics.notify(this.#words, DURABLE_BLOCKS);
  }

  /**
   * Returns the sequence after that of the last durable block. `last` is any earlier result, which supplies the high
   * bits.
   */
  durableBlocks(last: number): number {
    return widen(last, Atomics.load(this.#words, DURABLE_BLOCKS));
  }

  /** Whether all blocks before `nextBlock` are durable. */
  allDurable(nextBlock: number): boolean {
    return ((Atomics.load(this.#words, DURABLE_BLOCKS) - nextBlock) | 0) >= 0;
  }

  /**
   * Returns a promise that resolves at the next call of `publishDurable`, `publishFailed` or `wake`. Returns
   * `undefined` if `durableBlocks` already differs from `seen`. A round trip takes 15 to 25 microseconds this way, and
   * 56 to 62 through a message port.
   */
  waitDurable(seen: number): Promise<unknown> | undefined {
    const wait = Atomics.waitAsync(this.#words, DURABLE_BLOCKS, (seen % TWO_POW_32) | 0);
    return wait.async ? wait.value : undefined;
  }

  /**
   * Blocks the calling thread until all closed blocks are durable, the WAL worker fails, or no block has become durable
   * for `patience` milliseconds.
   */
  blockUntilDurable(patience: number): void {
    for (;;) {
      const durable = Atomics.load(this.#words, DURABLE_BLOCKS);
      if (this.closedBlocks(durable) === durable || this.failed) return;
      if (Atomics.wait(this.#words, DURABLE_BLOCKS, durable, patience) === 'timed-out') return;
    }
  }

  /**
   * Wakes the callers of `waitDurable` although no block became durable, so that they notice a change of other state.
   */
  wake(): void {
    Atomics.notify(this.#words, DURABLE_BLOCKS);
  }

  /**
   * The WAL worker reports that nothing more will become durable. It stores the flag before it wakes the waiting
   * threads, so that they see it.
   */
  publishFailed(): void {
    Atomics.store(this.#words, FAILED, 1);
    Atomics.notify(this.#words, DURABLE_BLOCKS);
  }

  get failed(): boolean {
    return Atomics.load(this.#words, FAILED) !== 0;
  }

  /**
   * The WAL worker reports how long a small commit takes, as a hint for `RingProducer.offer`. The word holds
   * microseconds plus one, so that 0 means unknown.
   */
  publishCommitTime(milliseconds: number): void {
    Atomics.store(this.#words, COMMIT_TIME, 1 + Math.min(Math.round(milliseconds * MICROSECONDS), COMMIT_TIME_MAX));
  }

  /**
   * Milliseconds that a small commit takes. It is `Infinity` until the WAL worker has reported a time, and always in a
   * diskless store.
   */
  get commitTime(): number {
    const word = Atomics.load(this.#words, COMMIT_TIME);
    return word === 0 ? Infinity : (word - 1) / MICROSECONDS;
  }

  /**
   * The producer reports the position at which a slot generation ended, after its last block has closed. The WAL worker
   * loads this word after `closedBlocks`, to decide when to go on to the next slot's WAL file.
   */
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
   * Returns the position at which the slot generation `slotSequence` ended. Returns `NOT_ENDED` if it is not sealed,
   * and `RECYCLED` if a later generation of the same slot has been sealed. The word names its slot generation because
   * the producer may go all around the ring while the WAL worker is idle, and the worker must not mistake a later end
   * for this one.
   */
  slotEnd(slotIndex: number, slotSequence: number): number {
    const word = Atomics.load(this.#words, slotEndWord(slotIndex)) >>> 0;
    const pages = word >>> SLOT_GENERATION_BITS;
    const ahead = (word - slotSequence) & (SLOT_GENERATIONS - 1);
    if (pages === 0 || ahead >= SLOT_GENERATIONS / 2) return NOT_ENDED;
    return ahead === 0 ? pages * PAGE_BYTES : RECYCLED;
  }

  /**
   * The producer notes why it seals the slot. This write is not atomic: the `publishSlotEnd` that follows makes it
   * visible.
   */
  setReason(slotIndex: number, reason: FlushReason): void {
    this.#words[REASONS + slotIndex] = FLUSH_REASONS.indexOf(reason);
  }

  /** Tells the store's thread why the slot was sealed. The result is valid until the slot is released. */
  reason(slotIndex: number): FlushReason {
    return FLUSH_REASONS[this.#words[REASONS + slotIndex] as number] as FlushReason;
  }

  /**
   * The store's thread sets a size at which the slot counts as full and its WAL file, if any, should stop growing, for
   * example because the disk is small. The size is rounded down to pages. The producer reads it when it begins a slot
   * generation, whose first block may still exceed it.
   */
  publishSlotLimit(slotIndex: number, bytes: number): void {
    Atomics.store(this.#words, SLOT_LIMITS + slotIndex * WORD_STRIDE, Math.floor(bytes / PAGE_BYTES));
  }

  /** Returns the slot's size limit, which is at most `slotBytes`. Without a limit, it returns `slotBytes`. */
  slotLimit(slotIndex: number, slotBytes: number): number {
    return this.#limit(SLOT_LIMITS + slotIndex * WORD_STRIDE, slotBytes);
  }

  /**
   * The *memory budget* is an optional total for millrace's buffers. The store's thread sets each slot's share of it
   * here, or 0 for no limit. The share is rounded down to pages.
   */
  publishBudgetLimit(bytes: number): void {
    Atomics.store(this.#words, BUDGET_LIMIT, Math.floor(bytes / PAGE_BYTES));
  }

  /**
   * Each slot's share of the memory budget, or `Infinity` if the budget does not limit slots. The producer uses it to
   * decide when to seal, and a slot generation may grow beyond it.
   */
  get budgetLimit(): number {
    return this.#limit(BUDGET_LIMIT, Infinity);
  }

  /**
   * Notes that the slot is about to be written up to `end`, so that those bytes are zeroed before another store reuses
   * the ring. Recovery calls this, and later the producer. The access is not atomic, because no other access depends on
   * its order.
   */
  touch(slotIndex: number, end: number): void {
    if (end > this.touchedBytes(slotIndex)) this.#words[TOUCHED + slotIndex] = alignUp(end, PAGE_BYTES);
  }

  /** Returns the position from which the slot has not been written since the ring was allocated or zeroed. */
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
