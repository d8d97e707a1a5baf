/**
 * A publisher's retries that arrive before the retry of a lower id. They wait here and go on in id order: were they
 * refused again, records that each back off by themselves would advance by about one id per round of retries.
 */
import { systemTimers } from '../base/timers.ts';
import { MIB } from '../limits/limits.ts';
import { partitionPoint } from './refused-ids.ts';

const BYTES_MAX: number = 64 * MIB;
/** Milliseconds between checks for a closed store or the end of the retry window. */
const POLL_INTERVAL = 100;
/** After so many checks without progress, as in an outage, the calls are refused again. */
const POLLS_MAX = 100;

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

  get hasRoom(): boolean {
    return this.#bytes < BYTES_MAX && !this.#isResuming;
  }

  add(retry: EarlyRetry): void {
    const at = partitionPoint(this.#retries, ({ firstId }) => firstId > retry.firstId);
    this.#retries.splice(at, 0, retry);
    this.#bytes += retry.bytes;
    if (!this.#isPolling) void this.#poll();
  }

  /** Resumes those that need not wait any more. */
  resume(): void {
    if (this.#isResuming) return;
    this.#isResuming = true;
    const isOverdue = this.#polls >= POLLS_MAX;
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
      this.#polls += 1;
      await systemTimers.sleep(POLL_INTERVAL);
      this.resume();
    }
    this.#isPolling = false;
  }
}
