/**
 * Limits the bytes of appends that may wait for room in a ring. A slot that is sealed early to save memory leaves the
 * rest of its room unused, or *withheld*. That many bytes may wait in addition to `maxQueuedBytes`, so that sealing
 * early never refuses an append that the whole slot would have taken.
 */
import { MillraceError } from '../errors/millrace-error.ts';

/**
 * A waiting call counts with an upper bound on its size. That bound is at most this many times its real size in the
 * ring.
 */
const OVERCOUNT_MAX = 4;

export class QueueBound {
  readonly #maxBytes: number;
  readonly #withheldBytes: () => number;
  /**
   * The bytes that the queue counts for the calls which would have fitted the withheld room. `#ringBytes` is what the
   * same calls would take in the ring.
   */
  #excusedBytes = 0;
  #ringBytes = 0;

  constructor(maxBytes: number, withheldBytes: () => number) {
    this.#maxBytes = maxBytes;
    this.#withheldBytes = withheldBytes;
  }

  /**
   * Whether a call of `bytes` must be refused when `queuedBytes` already wait. The first call that counts against the
   * limit may wait whatever its size.
   */
  isFull(queuedBytes: number, bytes: number): boolean {
    const counted = queuedBytes - this.#excusedBytes;
    return counted > 0 && counted + bytes > this.#maxBytes && this.#ringBytes >= this.#withheldBytes();
  }

  /**
   * Notes that a call of `bytes` joins a queue of `queuedBytes`. `stagedBytes` is the encoded size of its records, or 0
   * if that is unknown.
   */
  add(queuedBytes: number, bytes: number, stagedBytes: number): void {
    if (queuedBytes === 0) this.#excusedBytes = this.#ringBytes = 0;
    if (this.#ringBytes >= this.#withheldBytes()) return;
    this.#excusedBytes += bytes;
    this.#ringBytes += stagedBytes > 0 ? stagedBytes : bytes / OVERCOUNT_MAX;
  }
}

export function queueFull(queued: number, limit: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_QUEUE_FULL',
    `the ring is full and ${queued} bytes of appends are queued: await earlier appends, or raise ` +
      `wal.maxQueuedBytes (${limit})`,
    { details: { queuedBytes: queued, maxQueuedBytes: limit } },
  );
}
