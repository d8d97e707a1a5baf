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
  #waiting: number = 0;

  constructor(batches: Batches<Item>, signal: AbortSignal | undefined) {
    this.#batches = batches;
    this.#signal = signal;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result<Item>> {
    const batch = this.#batch;
    if (batch !== undefined && this.#waiting === 0 && this.#index < batch.length && !this.#isAborted()) {
      return Promise.resolve({ value: batch.record(this.#index++), done: false });
    }
    return (this.#pending = this.#advance(this.#waiting++ === 0 ? undefined : this.#pending));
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
  async #advance(before: Promise<unknown> | undefined): Promise<Result<Item>> {
    try {
      await before?.catch(() => undefined);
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
    } catch (error) {
      // A caller that has stopped waiting, and aborts, must not end the process.
      this.#pending?.catch(() => undefined);
      throw error;
    } finally {
      this.#waiting -= 1;
    }
  }
}
