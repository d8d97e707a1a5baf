/** Batches of a reading that can be ended at any moment, also while a call of `next` waits for records. */
import { onAbort } from '../base/abort-listeners.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { readAborted } from './batch-cursor.ts';
import { Halt } from './halt.ts';

type Result<Batch> = IteratorResult<Batch, undefined>;

const END: Result<never> = { value: undefined, done: true };

interface Divisible<Batch> {
  readonly length: number;
  first(count: number): Batch;
}

/** A reading that has to find its start first is a promise, and holds nothing until its first batch is asked for. */
export type Batches<Batch> = AsyncGenerator<Batch, unknown> | Promise<AsyncGenerator<Batch, unknown>>;

export class BatchIterator<Batch extends Divisible<Batch> = RecordBatch> implements AsyncGenerator<
  Batch,
  undefined,
  unknown
> {
  readonly #open: (halt: Halt) => Batches<Batch>;
  #opened: Batches<Batch> | undefined;
  /** Set once a batch was asked of it. */
  #batches: AsyncGenerator<Batch, unknown> | undefined;
  readonly #halt = new Halt();
  /** Records that may still be delivered. */
  #left: number;
  #ended = false;
  readonly #signal: AbortSignal | undefined;
  /** Of a follower, or a reading with a signal: how to fail the calls of `next` that wait. */
  readonly #waiting: Set<(error: unknown) => void> | undefined;
  #interruption: { readonly error: unknown } | undefined;

  constructor(open: (halt: Halt) => Batches<Batch>, limit: number, follows: boolean = false, signal?: AbortSignal) {
    this.#open = open;
    this.#left = limit;
    this.#signal = signal;
    this.#waiting = follows || signal !== undefined ? new Set() : undefined;
    this.#halt.onInterrupt = (error) => this.#interrupt(error);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<Result<Batch>> {
    if (this.#ended) return END;
    if (this.#left === 0) return this.return();
    try {
      const { value, done } = await this.#nextBatch();
      if (this.#ended) return END;
      if (done === true) {
        this.#ended = true;
        return END;
      }
      const batch = value.first(this.#left);
      this.#left -= batch.length;
      // Calls that overlap this one may be waiting for more.
      if (this.#left === 0) await this.return();
      return { value: batch, done: false };
    } catch (error) {
      // The abort that `return` caused is not the caller's.
      if (this.#ended) return END;
      this.#ended = true;
      throw error;
    }
  }

  /** Ends the reading; calls of `next` that wait are answered with the end. */
  async return(_value?: unknown): Promise<Result<Batch>> {
    this.#ended = true;
    this.#halt.set();
    if (this.#waiting?.size) this.#interrupt(undefined);
    if (this.#interruption === undefined) await this.#batches?.return(undefined);
    return END;
  }

  async throw(error: unknown): Promise<Result<Batch>> {
    await this.return();
    throw error;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** Calls that overlap all take the same way, which keeps their order. */
  #pull(): Promise<IteratorResult<Batch, unknown>> {
    const opened = (this.#opened ??= this.#open(this.#halt));
    return 'then' in opened
      ? opened.then((batches) => (this.#batches = batches).next())
      : (this.#batches = opened).next();
  }

  #nextBatch(): Promise<IteratorResult<Batch, unknown>> {
    const waiting = this.#waiting;
    if (waiting === undefined) return this.#pull();
    return new Promise((resolve, reject) => {
      if (this.#interruption !== undefined) throw this.#interruption.error;
      waiting.add(reject);
      // Only while a call waits: a reading that is dropped half way must not stay on the signal.
      const signal = this.#signal;
      const leave = signal && onAbort(signal, () => this.#halt.interrupt(readAborted(signal)));
      const next = this.#pull();
      const forget = (): void => {
        waiting.delete(reject);
        leave?.();
      };
      next.then(forget, forget);
      next.then(resolve, reject);
    });
  }

  /** The reading ends by itself once the request that it may be waiting for does. */
  #interrupt(error: unknown): void {
    this.#interruption ??= { error };
    for (const reject of this.#waiting ?? []) reject(error);
    this.#batches?.return(undefined).catch(() => undefined);
  }
}
