/** How the appends of a lane become durable, and who is told. */
import { nextTick } from '../base/event-loop.ts';
import type { LaneWords } from '../ring/lane-words.ts';
import { AckQueue } from './ack-queue.ts';

/** Where a group continues in another object: its records from `index` on have the offsets from `offset` on. */
export interface GroupSplit {
  readonly index: number;
  readonly offset: number;
}

/** In place of the offset of a published record that another process stored first. Adding to it does not change it. */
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
   * Adds an append whose last byte is in the block that is open now. If its offsets may not be consecutive, `splits`
   * is filled, in order, before it resolves.
   */
  add(streamId: number, offset: number, splits?: GroupSplit[]): Promise<number>;
  /** As `add`, for an append that has its promise already. */
  push(
    resolve: (offset: number) => void,
    reject: (error: unknown) => void,
    streamId: number,
    offset: number,
    splits?: GroupSplit[],
  ): void;
  /** The open block was published. */
  closed(nextBlock: number, logEnd: number): void;
  /** Resolves when everything before `logEnd` is durable; rejects when it never will be. */
  whenDurable(logEnd: number): Promise<void>;
  /** Nothing more becomes durable: rejects everything that waits and everything to come. */
  fail(error: Error): void;
}

export interface DurabilityObserver {
  /** More of the log is durable. */
  durable(): void;
  /** Whether any append waits for durability. */
  waiting(waits: boolean): void;
  /** What the acknowledgements of a WAL write are to wait for, if anything. It never rejects. */
  delay?(): Promise<void> | undefined;
}

interface DurableWait {
  readonly logEnd: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Those who wait for log positions, in log order. */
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

/** Resolves when more than `seen` blocks are durable, and may when none will be; `undefined` when they are already. */
export type WaitDurable = (words: LaneWords, seen: number) => Promise<unknown> | undefined;

const waitOnWord: WaitDurable = (words, seen) => words.waitDurable(seen);

/** Durable when the WAL worker says so. */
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

  /** `nextBlock` and `logEnd`: where the log of the lane begins. */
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

  /** Takes over what the WAL worker has published. */
  poll(): void {
    const { durableBlocks, nextBlock } = this.#acks;
    // It may have written a parked block that is still open here.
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
