/** Tells a store that is slow from one that is stuck, for those who give up only on the latter. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import type { ErrorMessage, FlushMessage } from './channels.ts';
import { type Clock, systemClock } from './clock.ts';

/** Milliseconds between the calls of `look`. */
export const LOOK_INTERVAL = 1_000;
/** So many looks in a row without progress are a stall. They are counted, since a suspended process is not stuck. */
export const QUIET_LOOKS_MAX = 30;
/** Milliseconds for which attempts have to fail in a row: a single failure is no outage. */
const FAILING_MIN = 1_000;
/** The longest pause between the attempts of a flush. Pauses double, so none is much longer than all before it. */
const RETRY_PAUSE_MAX = 10_000;
/** An attempt that has not failed so many milliseconds after that pause may well succeed. */
const FAILURE_WAIT = 2_000;

const STEPS_KEY = 'millrace:progress';
const [ALL_STEPS, UPLOAD_STEPS] = [0, 1];
/** Shared with the worker threads, which transfer the segments. */
const steps: Int32Array =
  (getEnvironmentData(STEPS_KEY) as Int32Array | undefined) ?? new Int32Array(new SharedArrayBuffer(8));
setEnvironmentData(STEPS_KEY, steps);

/** Any thread calls it when data has moved. */
export function noteProgress(): void {
  Atomics.add(steps, ALL_STEPS, 1);
}

/** In place of `noteProgress`, when the data has moved towards an object store. */
export function noteUpload(): void {
  noteProgress();
  Atomics.add(steps, UPLOAD_STEPS, 1);
}

export class StallWatch {
  readonly #storeId: string | undefined;
  readonly #clock: Clock;
  #steps: number;
  #quietLooks = 0;
  /** Of the flush attempts since the last commit. */
  #failures: { readonly firstAt: number; readonly lastAt: number } | undefined;

  /** With `storeId`, it watches that store's flushes, and only uploads are progress. Without, it watches all work. */
  constructor(storeId?: string, clock: Clock = systemClock) {
    this.#storeId = storeId;
    this.#clock = clock;
    this.#steps = this.#countSteps();
    subscribe('millrace:flush', this.#flushed);
    subscribe('millrace:error', this.#failed);
  }

  /** Whether flush attempts keep failing. That ends when the next failure is overdue, since a commit may take long. */
  get isFailing(): boolean {
    if (this.#failures === undefined) return false;
    const { firstAt, lastAt } = this.#failures;
    const nextDueAt = lastAt + Math.min(lastAt - firstAt, RETRY_PAUSE_MAX) + FAILURE_WAIT;
    return lastAt - firstAt >= FAILING_MIN && this.#clock.monotonic() < nextDueAt;
  }

  get isStalled(): boolean {
    return this.#quietLooks >= QUIET_LOOKS_MAX;
  }

  /** What failing attempts upload again and again is no progress. */
  look(): void {
    const now = this.#countSteps();
    this.#quietLooks = now === this.#steps || this.isFailing ? this.#quietLooks + 1 : 0;
    this.#steps = now;
  }

  /** Forgets the failures and the time without progress. */
  reset(): void {
    this.#quietLooks = 0;
    this.#failures = undefined;
  }

  stop(): void {
    unsubscribe('millrace:flush', this.#flushed);
    unsubscribe('millrace:error', this.#failed);
  }

  readonly #flushed = (message: unknown): void => {
    if (this.#watches(message as FlushMessage)) this.reset();
  };

  readonly #failed = (message: unknown): void => {
    const failure = message as ErrorMessage;
    if (failure.where !== 'flush' || !this.#watches(failure)) return;
    const now = this.#clock.monotonic();
    this.#failures = { firstAt: this.#failures?.firstAt ?? now, lastAt: now };
  };

  #countSteps(): number {
    return Atomics.load(steps, this.#storeId === undefined ? ALL_STEPS : UPLOAD_STEPS);
  }

  #watches({ storeId }: { readonly storeId: string }): boolean {
    return storeId === (this.#storeId ?? storeId);
  }
}
