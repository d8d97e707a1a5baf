/** Records one by one out of batches. */
import type { StreamRecord } from '../record/record-batch.ts';
import { readAborted } from './cursor.ts';
import { Reading } from './reading.ts';
import { isPromise, type Soon } from './steps.ts';

interface Batch<Item> {
  /** Read anew before each record. */
  readonly length: number;
  record(index: number): Item;
}

export class RecordIterator<Item extends object = StreamRecord> extends Reading<Item> {
  readonly #batches: Reading<Batch<Item>>;
  readonly #signal: AbortSignal | undefined;
  #batch: Batch<Item> | undefined;
  #index = 0;
  #isEnded = false;

  constructor(batches: Reading<Batch<Item>>, signal: AbortSignal | undefined) {
    super();
    this.#batches = batches;
    this.#signal = signal;
  }

  pull(): Soon<Item | undefined> {
    const batch = this.#batch;
    if (batch === undefined || this.#index >= batch.length) return this.#advance();
    if (this.#signal?.aborted !== true) return batch.record(this.#index++);
    this.end();
    throw readAborted(this.#signal);
  }

  end(): void {
    this.#isEnded = true;
    this.#batch = undefined;
    this.#batches.end();
  }

  override reuseMemory(): void {
    this.#batches.reuseMemory?.();
  }

  #advance(): Soon<Item | undefined> {
    this.#batch = undefined;
    const next = this.#batches.pull();
    return isPromise(next) ? next.then((batch) => this.#begin(batch)) : this.#begin(next);
  }

  #begin(batch: Batch<Item> | undefined): Soon<Item | undefined> {
    if (batch === undefined || this.#isEnded) return undefined;
    this.#batch = batch;
    this.#index = 0;
    return this.pull();
  }
}
