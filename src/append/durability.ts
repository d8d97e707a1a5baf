/**
 * Tells callers when their appends are durable. `WalDurability` does so for a lane with a WAL, and `CommitDurability`
 * for a diskless one.
 *
 * `WalDurability` waits with `Atomics.waitAsync` on the counter of durable blocks that the WAL worker keeps in shared
 * memory. Such a wait does not keep a process alive, so the lane tells its owner while appends are pending, and the
 * owner keeps the process alive for that time.
 */
import { nextTick } from '../base/event-loop.ts';
import type { LaneWords } from '../ring/lane-words.ts';
import { AckQueue } from './ack-queue.ts';

/**
 * A jump in the offsets of a group, as when a diskless store commits it in two objects. The group's records from
 * `index` on have the offsets from `offset` on.
 */
export interface GroupSplit {
  readonly index: number;
  readonly offset: number;
}

/**
 * Stands for the offset of a published record that another process stored first. It is `NaN`, so that it survives
 * arithmetic on offsets.
 */
export const DUPLICATE: number = NaN;

export function isDuplicate(offset: number): boolean {
  return Number.isNaN(offset);
}

export function offsetAt(index: number, firstOffset: number, splits: readonly GroupSplit[]): number {
  if (splits.length === 0) return firstOffset + index;
  const split = splits.findLast((each) => each.index <= index);
  return split === undefined ? firstOffset + index : split.offset + index - split.index;
}

export interface Durability {
  /** Log position up to which everything is durable. */
  readonly durableEnd: number;
  /**
   * Registers an append whose last byte is in the open block, and resolves with its first offset once it is durable.
   * With a WAL, that is `offset`. In a diskless store, it is the offset that the commit assigned, or `DUPLICATE`. If
   * the append's offsets turn out not to be consecutive, `splits` is filled, in order, before that.
   */
  add(streamId: number, offset: number, splits?: GroupSplit[]): Promise<number>;
  /** Like `add`, for an append that already has a promise. */
  push(
    resolve: (offset: number) => void,
    reject: (error: unknown) => void,
    streamId: number,
    offset: number,
    splits?: GroupSplit[],
  ): void;
  /**
   * Called when the open block has been closed. `nextBlock` numbers the next block, and `logEnd` is where this one
   * ends.
   */
  closed(nextBlock: number, logEnd: number): void;
  /** Resolves when everything before `logEnd` is durable; rejects when it never will be. */
  whenDurable(logEnd: number): Promise<void>;
  /** Called when nothing more can become durable. Rejects all current waits and all later calls of `whenDurable`. */
  fail(error: Error): void;
}

export interface DurabilityObserver {
  /** Called when more of the log is durable, and after a failure. */
  durable(): void;
  /** Reports whether any append waits to become durable. With a WAL, an append counts once its block is closed. */
  waiting(waits: boolean): void;
  /**
   * Returns a promise if callers must be slowed down to save memory. The acknowledgements of a finished WAL write then
   * wait until it resolves. It never rejects.
   */
  delay?(): Promise<void> | undefined;
}

interface DurableWait {
  readonly logEnd: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Promises that each wait for the log to be durable up to some position, sorted by that position. */
export class DurableWaits {
  readonly #waits: DurableWait[] = [];

  add(logEnd: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const at = this.#waits.findLastIndex((wait) => wait.logEnd <= logEnd) + 1;
      this.#waits.splice(at, 0, { logEnd, resolve, reject });
    });
  }

  settle(durableEnd: number): void {
    while (this.#waits[0] !== undefined && this.#waits[0].logEnd <= durableEnd) this.#waits.shift()?.resolve();
  }

  rejectAll(error: Error): void {
    for (const { reject } of this.#waits.splice(0)) reject(error);
  }
}

/**
 * Returns a promise that resolves when more than `seen` blocks are durable, or `undefined` if they already are. The
 * promise may also resolve without progress, as after a failure.
 */
export type WaitDurable = (words: LaneWords, seen: number) => Promise<unknown> | undefined;

const waitOnWord: WaitDurable = (words, seen) => words.waitDurable(seen);

/** Acknowledges appends when the WAL worker reports their block as durable. */
export class WalDurability implements Durability {
  readonly #words: LaneWords;
  readonly #observer: DurabilityObserver;
  readonly #waitDurable: WaitDurable;
  readonly #acks: AckQueue;
  readonly #waits = new DurableWaits();
  #durableEnd: number;
  #waiting = false;
  #isDelayed = false;
  #failure: Error | undefined;

  /** The lane's log begins with the block numbered `nextBlock`, at the log position `logEnd`. */
  constructor(
    words: LaneWords,
    nextBlock: number,
    logEnd: number,
    observer: DurabilityObserver,
    waitDurable: WaitDurable = waitOnWord,
  ) {
    this.#words = words;
    this.#observer = observer;
    this.#waitDurable = waitDurable;
    this.#acks = new AckQueue(nextBlock, logEnd);
    this.#durableEnd = logEnd;
  }

  get durableEnd(): number {
    return this.#durableEnd;
  }

  add(_streamId: number, offset: number): Promise<number> {
    return this.#acks.add(offset);
  }

  push(resolve: (offset: number) => void, reject: (error: unknown) => void, _streamId: number, offset: number): void {
    this.#acks.push(resolve, reject, offset);
  }

  closed(nextBlock: number, logEnd: number): void {
    this.#acks.publish(nextBlock, logEnd);
    if (this.#waiting || this.#failure !== undefined) return;
    this.#waiting = true;
    this.#observer.waiting(true);
    this.#wait();
  }

  whenDurable(logEnd: number): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return logEnd <= this.#durableEnd ? Promise.resolve() : this.#waits.add(logEnd);
  }

  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    if (this.#isDelayed) this.poll();
    this.#acks.rejectAll(error);
    this.#waits.rejectAll(error);
    this.#observer.waiting(false);
    this.#observer.durable();
  }

  /** Reads how many blocks the WAL worker has made durable, and resolves the appends in them. */
  poll(): void {
    const { durableBlocks, nextBlock } = this.#acks;
    // The WAL worker may have closed and written a parked block that this thread still counts as open. That block is
    // left for a later poll.
    const logEnd = this.#acks.settle(Math.min(this.#words.durableBlocks(durableBlocks), nextBlock));
    if (logEnd === undefined) return;
    this.#durableEnd = logEnd;
    this.#waits.settle(logEnd);
    this.#observer.durable();
  }

  #wait(): void {
    const wait = this.#waitDurable(this.#words, this.#acks.durableBlocks);
    if (wait === undefined) nextTick(this.#onDurable);
    else void wait.then(this.#onDurable);
  }

  readonly #onDurable = (): void => {
    const delay = this.#failure === undefined ? this.#observer.delay?.() : undefined;
    this.#isDelayed = delay !== undefined;
    if (delay === undefined) this.#acknowledge();
    else void delay.then(this.#acknowledge);
  };

  readonly #acknowledge = (): void => {
    this.#isDelayed = false;
    if (this.#failure !== undefined) return;
    this.poll();
    if (this.#acks.hasPendingBlocks) {
      this.#wait();
      return;
    }
    this.#waiting = false;
    this.#observer.waiting(false);
  };
}
