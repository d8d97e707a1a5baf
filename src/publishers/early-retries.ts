/**
 * A publisher's retries that arrive before the retry of a lower id. They wait here and go on in id order: were they
 * refused again, records that each back off by themselves would advance by about one id per round of retries.
 */
import { systemTimers, type Timers } from '../base/timers.ts';
import { MIB } from '../limits/limits.ts';
import { partitionPoint } from './refused-ids.ts';

const BYTES_MAX: number = 64 * MIB;
/** Milliseconds between checks for a closed store or the end of the retry window. */
const POLL_INTERVAL = 100;
/** After so many checks without progress or a new retry, the calls are refused again. */
const POLLS_MAX = 60;
/** Milliseconds for which fewer calls may wait after that. */
const LIMIT_DURATION = 60_000;

export interface EarlyRetry {
  readonly firstId: number;
  readonly bytes: number;
  isEarly(): boolean;
  /** Appends the records, or refuses them. */
  resume(): void;
}

export class EarlyRetries {
  /** By descending id. */
  readonly #retries: EarlyRetry[] = [];
  #bytes = 0;
  #polls = 0;
  #isPolling = false;
  #isResuming = false;
  #limit = Infinity;
  readonly #timers: Timers;

  constructor(timers: Timers = systemTimers) {
    this.#timers = timers;
  }

  get hasRoom(): boolean {
    return this.#bytes < BYTES_MAX && this.#retries.length < this.#limit && !this.#isResuming;
  }

  add(retry: EarlyRetry): void {
    const at = partitionPoint(this.#retries, ({ firstId }) => firstId > retry.firstId);
    this.#retries.splice(at, 0, retry);
    this.#bytes += retry.bytes;
    this.#polls = 0;
    if (!this.#isPolling) void this.#poll();
  }

  /** Resumes those that need not wait any more. */
  resume(): void {
    if (this.#isResuming) return;
    this.#isResuming = true;
    const isOverdue = this.#polls >= POLLS_MAX;
    if (isOverdue) {
      // The waiting calls may take all of the sender's concurrency, so that it cannot send the missing id.
      this.#limit = this.#retries.length >>> 1;
      this.#timers.after(LIMIT_DURATION, () => (this.#limit = Infinity));
    }
    for (let next = this.#retries.at(-1); next !== undefined; next = this.#retries.at(-1)) {
      if (!isOverdue && next.isEarly()) break;
      this.#retries.pop();
      this.#bytes -= next.bytes;
      this.#polls = 0;
      next.resume();
    }
    this.#isResuming = false;
  }

  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#retries.length > 0) {
      await this.#timers.sleep(POLL_INTERVAL);
      this.#polls += 1;
      this.resume();
    }
    this.#isPolling = false;
  }
}
