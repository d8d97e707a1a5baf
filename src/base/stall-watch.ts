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

const STEPS_KEY = 'millrace:progress';
/** Shared with the worker threads, which transfer the segments. */
const steps: Int32Array =
  (getEnvironmentData(STEPS_KEY) as Int32Array | undefined) ?? new Int32Array(new SharedArrayBuffer(4));
setEnvironmentData(STEPS_KEY, steps);

/** Any thread calls it when data has moved. */
export function noteProgress(): void {
  Atomics.add(steps, 0, 1);
}

export class StallWatch {
  readonly #storeId: string | undefined;
  readonly #clock: Clock;
  #steps: number = Atomics.load(steps, 0);
  #quietLooks = 0;
  /** Of the flush attempts since the last commit. */
  #firstFailureAt: number | undefined;
  #isFailing = false;

  /** Without `storeId`, it watches the flushes of every store of this thread. */
  constructor(storeId?: string, clock: Clock = systemClock) {
    this.#storeId = storeId;
    this.#clock = clock;
    subscribe('millrace:flush', this.#flushed);
    subscribe('millrace:error', this.#failed);
  }

  /** Whether flush attempts keep failing. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  get isStalled(): boolean {
    return this.#quietLooks >= QUIET_LOOKS_MAX;
  }

  /** What failing attempts upload again and again is no progress. */
  look(): void {
    const now = Atomics.load(steps, 0);
    this.#quietLooks = now === this.#steps || this.#isFailing ? this.#quietLooks + 1 : 0;
    this.#steps = now;
  }

  /** Forgets the failures and the time without progress. */
  reset(): void {
    this.#quietLooks = 0;
    this.#firstFailureAt = undefined;
    this.#isFailing = false;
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
    this.#firstFailureAt ??= now;
    this.#isFailing = now - this.#firstFailureAt >= FAILING_MIN;
  };

  #watches({ storeId }: { readonly storeId: string }): boolean {
    return storeId === (this.#storeId ?? storeId);
  }
}
