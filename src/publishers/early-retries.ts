/**
 * Holds a publisher's retries that arrive before the retry of a lower id, and resumes them in the order of their ids.
 * If they were refused again instead, a sender that backs off for each record separately, and so retries in random
 * order, would get only about one record stored each time that it has resent them all.
 */
import { systemTimers, type Timers } from '../base/timers.ts';
import { MIB } from '../limits/limits.ts';
import { partitionPoint } from './refused-ids.ts';

const BYTES_MAX: number = 64 * MIB;
/**
 * Milliseconds between checks whether a retry can stop waiting although no lower id has arrived: the store may have
 * closed, or the sender's time to resend that id may have run out.
 */
const POLL_INTERVAL = 100;
/** After this many checks in which no retry arrives or resumes, the waiting retries are *overdue*, and are refused. */
const POLLS_MAX = 60;
/** Milliseconds for which the number of waiting retries is limited, after some were overdue. */
const LIMIT_DURATION = 60_000;

export interface EarlyRetry {
  readonly firstId: number;
  readonly bytes: number;
  isEarly(): boolean;
  /** Appends the records, or refuses them. */
  resume(): void;
}

export class EarlyRetries {
  /** The waiting retries, by descending id. */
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

  /** Resumes the retries that no lower id holds back any more, lowest first. Overdue retries are all resumed. */
  resume(): void {
    if (this.#isResuming) return;
    this.#isResuming = true;
    const isOverdue = this.#polls >= POLLS_MAX;
    if (isOverdue) {
      // The waiting calls may use up all of the sender's concurrency, so that it cannot resend the lower id that they
      // wait for. For the next `LIMIT_DURATION`, only half as many may wait.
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
