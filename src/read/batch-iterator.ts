/** Batches of a reading that can be ended at any moment, also while a call of `next` waits for records. */
import { onAbort } from '../base/abort-listeners.ts';
import { queueMicrotask } from '../base/event-loop.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { readAborted } from './cursor.ts';
import { Halt } from './halt.ts';
import { Reading } from './reading.ts';
import { isPromise, resume, type Soon, type Steps } from './steps.ts';

interface Divisible<Batch> {
  readonly length: number;
  first(count: number): Batch;
}

export class BatchIterator<Batch extends Divisible<Batch> = RecordBatch> extends Reading<Batch> {
  readonly #steps: Steps<Batch>;
  readonly #halt = new Halt();
  /** Records that may still be delivered; 0 once it has ended. */
  #left: number;
  readonly #signal: AbortSignal | undefined;
  /** Such a reading always waits, so an abort or a close right after a call of `next` still fails that call. */
  readonly #isInterruptible: boolean;
  /** Answers the call that waits. */
  #answer: ((batch: Soon<Batch | undefined>) => void) | undefined;
  /** What the next call fails with. */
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
      // Only while a call waits: a reading that is dropped half way must not stay on the signal.
      const signal = this.#signal;
      const leave = signal && onAbort(signal, () => this.#fail(readAborted(signal)));
      // V8 allocates a function literal that is assigned to a property in the old generation. From there, it would keep
      // the promise and its batch until a full collection.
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

  /** While a call waits, this may come from a listener that the cursor has called. A running generator cannot end. */
  #interrupt(): void {
    if (this.#answer === undefined) {
      this.#stop();
      return;
    }
    this.#left = 0;
    queueMicrotask(() => this.#steps.return());
    this.#halt.set();
  }

  /** A request that the cursor waits for runs on, and its answer is dropped. */
  #stop(): void {
    this.#left = 0;
    this.#halt.set();
    this.#steps.return();
  }
}
