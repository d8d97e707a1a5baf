/**
 * How long a request may go without progress. Socket buffers and proxies swallow megabytes at once, so on a slow link
 * an upload looks stalled while they drain, and no fixed limit suits every link. The limit therefore doubles with each
 * timeout and shrinks once requests are quick. It belongs to the store, because a retry may come under a new key from
 * another thread, and to a body size, because a quick small request says nothing about a large one.
 */
import { MIB } from '../../limits/limits.ts';
import type { StoreMemory } from './store-memory.ts';

/** In timeouts. An upload starts with one more for each MiB, up to the 4 MiB that Linux buffers for a socket. */
const TIMEOUTS_MAX = 4;
/** Milliseconds. The reservation of an object's key lasts no longer. */
const LIMIT_MAX = 3_600_000;
/** The limit stays this many times the longest silence seen: a burst of uploads shares the link that one had alone. */
const MARGIN = 32;
/** Slower than this, a transfer is taken for stalled. */
const BYTES_PER_MILLISECOND_MIN = 1;

export class StallLimit {
  /** So many bytes are progress: fewer are a trickle. */
  readonly stepBytes: number;
  readonly timeout: number;
  readonly #memory: StoreMemory;

  constructor(timeout: number, memory: StoreMemory) {
    this.timeout = timeout;
    this.stepBytes = timeout * BYTES_PER_MILLISECOND_MIN;
    this.#memory = memory;
  }

  /** Milliseconds, for a request whose body has `bytes`. */
  limitOf(bytes: number): number {
    return Math.min(this.#lastLimit(bytes), this.#memory.limitOf(bytes) ?? this.#firstLimit(bytes));
  }

  /** Requests that time out together under one `limit` double it once. */
  timedOut(bytes: number, limit: number): void {
    this.#memory.setLimit(bytes, Math.max(this.limitOf(bytes), this.#firstLimit(bytes), 2 * limit));
    if (this.limitOf(bytes) > TIMEOUTS_MAX * this.timeout) this.#memory.isSilent = true;
  }

  succeeded(bytes: number, longestSilence: number): void {
    this.#memory.isSilent = false;
    const most = Math.max(this.limitOf(bytes), this.#firstLimit(bytes));
    this.#memory.setLimit(bytes, Math.min(most, Math.max(this.timeout, MARGIN * longestSilence)));
  }

  #firstLimit(bytes: number): number {
    return this.timeout * Math.min(TIMEOUTS_MAX, 1 + Math.floor(bytes / MIB));
  }

  #lastLimit(bytes: number): number {
    return Math.max(TIMEOUTS_MAX * this.timeout, Math.min(LIMIT_MAX, bytes / BYTES_PER_MILLISECOND_MIN));
  }
}
