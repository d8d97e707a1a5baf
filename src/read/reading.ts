/**
 * The async iterators that callers get from a read, of batches or of single records. They are written by hand because
 * the next item is usually in memory already, and because a read must be able to end while a call waits.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { queueMicrotask } from '../base/event-loop.ts';
import type { RecordBatch, StreamRecord } from '../record/record-batch.ts';
import { readAborted } from './cursor.ts';
import { Halt } from './halt.ts';
import { isPromise, resume, type Soon, type Steps } from './steps.ts';

type Result<Item> = IteratorResult<Item, undefined>;

const END: Result<never> = { value: undefined, done: true };

/** Implements an async generator on top of `pull` and `end`. Overlapping calls of `next` get the items in order. */
export abstract class Reading<Item extends object> implements AsyncGenerator<Item, undefined, unknown> {
  /** The latest call of `next` that still waits. A new call is queued behind it. */
  #pending: Promise<Result<Item>> | undefined;

  /** The next item, or `undefined` at the end. Calls must not overlap. */
  abstract pull(): Soon<Item | undefined>;

  /** Ends the read. A `pull` that is waiting returns `undefined`, and so does every later one. */
  abstract end(): void;

  /**
   * Lets the read decode each batch into the buffers of the previous one, so that an item is valid only until the next
   * is asked for. It must be called before the first `pull`.
   */
  reuseMemory?(): void;

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result<Item>> {
    if (this.#pending !== undefined) return this.#queue(this.#pending);
    try {
      const item = this.pull();
      return isPromise(item) ? this.#await(item) : Promise.resolve(resultOf(item));
    } catch (error) {
      return this.#await(Promise.reject(error));
    }
  }

  /** Ends the read. Calls of `next` that are waiting resolve with `done`. */
  async return(_value?: unknown): Promise<Result<Item>> {
    this.end();
    return END;
  }

  async throw(error: unknown): Promise<Result<Item>> {
    this.end();
    throw error;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.end();
  }

  #queue(before: Promise<unknown>): Promise<Result<Item>> {
    const pull = (): Soon<Item | undefined> => this.pull();
    return this.#await(before.then(pull, pull));
  }

  #await(item: Promise<Item | undefined>): Promise<Result<Item>> {
    const pending = item.then(resultOf);
    const settled = (): void => {
      if (this.#pending === pending) this.#pending = undefined;
    };
    pending.then(settled, settled);
    return (this.#pending = pending);
  }
}

interface Divisible<Batch> {
  readonly length: number;
  first(count: number): Batch;
}

/**
 * Runs a cursor's generator and stops it at the limit. An abort rejects the waiting call at once, whatever the cursor
 * waits for. Requests in progress run on until their answer or timeout, because other readers may share them.
 */
export class BatchIterator<Batch extends Divisible<Batch> = RecordBatch> extends Reading<Batch> {
  readonly #steps: Steps<Batch>;
  readonly #halt = new Halt();
  /** How many more records may be delivered. It is 0 once the read has ended. */
  #left: number;
  readonly #signal: AbortSignal | undefined;
  /**
   * Whether the read follows or has a signal. Its `pull` then always returns a promise, even for a batch in memory, so
   * that an abort, or the closing of the store, right after a call of `next` still fails that call.
   */
  readonly #isInterruptible: boolean;
  /** Settles the `pull` that is waiting, if there is one. */
  #answer: ((batch: Soon<Batch | undefined>) => void) | undefined;
  /** An error that arrived while no `pull` was waiting. The next `pull` throws it. */
  #interruption: { readonly error: unknown } | undefined;

  constructor(steps: (halt: Halt) => Steps<Batch>, limit: number, follows: boolean = false, signal?: AbortSignal) {
    super();
    this.#steps = steps(this.#halt);
    this.#left = limit;
    this.#signal = signal;
    this.#isInterruptible = follows || signal !== undefined;
    if (this.#isInterruptible) this.#halt.onInterrupt = (error) => this.#fail(error);
  }

  pull(): Soon<Batch | undefined> {
    const interruption = this.#interruption;
    this.#interruption = undefined;
    if (interruption !== undefined) throw interruption.error;
    if (this.#left === 0) return undefined;
    if (this.#isInterruptible) return this.#wait(undefined);
    const { value } = this.#steps.next();
    return isPromise(value) ? this.#wait(value) : this.#take(value ?? undefined);
  }

  end(): void {
    this.#interruption = undefined;
    this.#interrupt();
    this.#answer?.(undefined);
  }

  override reuseMemory(): void {
    this.#halt.reusesMemory = true;
  }

  #take(found: Batch | undefined): Batch | undefined {
    const batch = found?.first(this.#left);
    if (batch === undefined || batch.length === this.#left) this.#stop();
    else this.#left -= batch.length;
    return batch;
  }

  #wait(promise: Promise<unknown> | undefined): Promise<Batch | undefined> {
    return new Promise((resolve) => {
      // The abort listener exists only while a call waits, so that the signal does not keep an abandoned read alive.
      const signal = this.#signal;
      const leave = signal && onAbort(signal, () => this.#fail(readAborted(signal)));
      // The function is assigned to a constant first. V8 allocates a function literal that is assigned directly to a
      // property in its old generation, where it would keep the promise and the batch until a full collection.
      const answer = (batch: Soon<Batch | undefined>): void => {
        this.#answer = undefined;
        leave?.();
        resolve(batch);
      };
      this.#answer = answer;
      resume(this.#steps, promise).then(
        (batch) => this.#answer?.(this.#take(batch)),
        (error: unknown) => this.#fail(error),
      );
    });
  }

  #fail(error: unknown): void {
    if (this.#left === 0) return;
    this.#interrupt();
    if (this.#answer === undefined) this.#interruption = { error };
    else this.#answer(Promise.reject(error));
  }

  /**
   * Stops the cursor. While a `pull` waits, this may be called from one of the user's callbacks, which the cursor runs
   * inside the generator. A running generator cannot be ended, so in that case a microtask ends it.
   */
  #interrupt(): void {
    if (this.#answer === undefined) {
      this.#stop();
      return;
    }
    this.#left = 0;
    queueMicrotask(() => this.#steps.return());
    this.#halt.set();
  }

  /** Ends the generator now. A request that the cursor is waiting for runs on, and its answer is dropped. */
  #stop(): void {
    this.#left = 0;
    this.#halt.set();
    this.#steps.return();
  }
}

interface Records<Item> {
  /**
   * The iterator reads this again before each record, because a feed ends its batch early if the next record may have
   * been removed since the batch was read.
   */
  readonly length: number;
  record(index: number): Item;
}

/** Hands out the records of batches one by one. */
export class RecordIterator<Item extends object = StreamRecord> extends Reading<Item> {
  readonly #batches: Reading<Records<Item>>;
  readonly #signal: AbortSignal | undefined;
  #batch: Records<Item> | undefined;
  #index = 0;
  #isEnded = false;

  constructor(batches: Reading<Records<Item>>, signal: AbortSignal | undefined) {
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

  #begin(batch: Records<Item> | undefined): Soon<Item | undefined> {
    if (batch === undefined || this.#isEnded) return undefined;
    this.#batch = batch;
    this.#index = 0;
    return this.pull();
  }
}

function resultOf<Item>(value: Item | undefined): Result<Item> {
  return value === undefined ? END : { value, done: false };
}
