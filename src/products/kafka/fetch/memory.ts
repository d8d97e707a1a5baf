/** Divides `maxBufferedFetchBytes` in halves: encoded responses, and cursors. */
import type { Timers } from '../../../base/timers.ts';
import { KIB } from '../../../limits/limits.ts';

/** What a response may take even beyond the bound, so that clients who do not read theirs stop nobody else. */
export const RESPONSE_BYTES_MIN: number = 32 * KIB;
/** Of the cursors' half. The rest is left to the fetches that are running. */
const KEPT_SHARE = 0.75;
const PAGE_BYTES: number = 64 * KIB;
/** Milliseconds after which spare pages are given up. */
const PAGE_LIFETIME = 10_000;
/** Partitions that all connections together keep between their fetches. */
const INTERESTS_MAX = 100_000;

export class FetchMemory {
  /** How many more partitions may be kept. */
  interestRoom: number = INTERESTS_MAX;
  /** Of responses that are being gathered, or wait for the socket. */
  responseBytes: number = 0;
  cursorBytes: number = 0;
  readonly #half: number;
  readonly #timers: Timers;
  /** Fresh memory for each response costs more in page faults and garbage collections than encoding does. */
  readonly #sparePages: Uint8Array[] = [];
  #isExpiring = false;

  constructor(maxBytes: number, timers: Timers) {
    this.#timers = timers;
    this.#half = Math.floor(maxBytes / 2);
  }

  /** For a response that has `bytes` already. */
  responseRoom(bytes: number): number {
    return Math.max(this.#half - this.responseBytes, RESPONSE_BYTES_MIN - bytes);
  }

  /** A response's first record may exceed its room, until responses alone take both halves. */
  admits(batchBytes: number): boolean {
    return batchBytes <= RESPONSE_BYTES_MIN || this.responseBytes <= 2 * this.#half;
  }

  takePage(): Uint8Array {
    return this.#sparePages.pop() ?? Buffer.allocUnsafeSlow(PAGE_BYTES);
  }

  returnPage(page: Uint8Array): void {
    if (this.responseBytes + (this.#sparePages.length + 1) * PAGE_BYTES > this.#half) return;
    this.#sparePages.push(page);
    if (this.#isExpiring) return;
    this.#isExpiring = true;
    this.#timers.after(PAGE_LIFETIME, () => {
      this.#isExpiring = false;
      this.#sparePages.length = 0;
    });
  }

  get cursorRoom(): number {
    return this.#half - this.cursorBytes;
  }

  /** Keeping the first cursors beats keeping the latest: consumers go round their partitions, so none would be hit. */
  get mayKeepCursor(): boolean {
    return this.cursorBytes <= this.#half * KEPT_SHARE;
  }
}
