/** Records one by one out of batches. */
import type { StreamRecord } from '../record/record-batch.ts';
import { readAborted } from './batch-cursor.ts';

type Result<Item> = IteratorResult<Item, undefined>;

interface Batch<Item> {
  /** Read anew before each record. */
  readonly length: number;
  record(index: number): Item;
}

interface Batches<Item> {
  next(): Promise<Result<Batch<Item>>>;
  return(): Promise<unknown>;
}

const END: Result<never> = { value: undefined, done: true };

/**
 * Written by hand: an async generator costs three turns of the microtask queue a record, this one promise. Calls of
 * `next` may overlap: each gets the record behind that of the call before it.
 */
export class RecordIterator<Item = StreamRecord> implements AsyncIterableIterator<Item> {
  readonly #batches: Batches<Item>;
  readonly #signal: AbortSignal | undefined;
  #batch: Batch<Item> | undefined;
  #index = 0;
  #isEnded = false;
  /** The last call that waits for a batch; later ones queue up behind it. */
  #pending: Promise<Result<Item>> | undefined;

  constructor(batches: Batches<Item>, signal: AbortSignal | undefined) {
    this.#batches = batches;
    this.#signal = signal;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result<Item>> {
    const batch = this.#batch;
    if (batch !== undefined && this.#pending === undefined && this.#index < batch.length && !this.#isAborted()) {
      return Promise.resolve({ value: batch.record(this.#index++), done: false });
    }
    const before = this.#pending ?? Promise.resolve();
    const pending = before.then(
      () => this.#advance(),
      () => this.#advance(),
    );
    this.#pending = pending;
    const settled = (): void => {
      if (this.#pending === pending) this.#pending = undefined;
    };
    pending.then(settled, settled);
    return pending;
  }

  /** Ends the reading, also while a call of `next` waits for records: that one is answered with the end. */
  async return(): Promise<Result<Item>> {
    this.#isEnded = true;
    this.#batch = undefined;
    await this.#batches.return();
    return END;
  }

  async throw(error: unknown): Promise<Result<Item>> {
    await this.return();
    throw error;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #isAborted(): boolean {
    return this.#signal?.aborted === true;
  }

  /** An aborted reading ends here too: the batches check the signal. */
  async #advance(): Promise<Result<Item>> {
    while (this.#batch === undefined || this.#index >= this.#batch.length || this.#isAborted()) {
      const dropsRecords = this.#index < (this.#batch?.length ?? 0);
      this.#batch = undefined;
      const { value, done } = await this.#batches.next();
      // Batches that have reached their limit ignore the signal, and the reading would look complete.
      if (dropsRecords && !this.#isEnded) throw readAborted(this.#signal);
      if (done === true || this.#isEnded) return END;
      this.#batch = value;
      this.#index = 0;
    }
    return { value: this.#batch.record(this.#index++), done: false };
  }
}
