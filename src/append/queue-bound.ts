/**
 * How much may wait for room in a ring. A slot that is sealed early to save memory withholds the rest of its room.
 * That may wait on top of `maxQueuedBytes`, so that the seal refuses no append that the whole slot would have taken.
 */
import { MillraceError } from '../errors/millrace-error.ts';

/** A waiting call counts with an upper bound of its size, which is at most so many times what it takes in the ring. */
const OVERCOUNT_MAX = 4;

export class QueueBound {
  readonly #maxBytes: number;
  readonly #withheldBytes: () => number;
  /** Of the calls that the withheld room would have taken: what they count in the queue, and would take there. */
  #excusedBytes = 0;
  #ringBytes = 0;

  constructor(maxBytes: number, withheldBytes: () => number) {
    this.#maxBytes = maxBytes;
    this.#withheldBytes = withheldBytes;
  }

  /** Whether `bytes` must not join a queue of `queuedBytes`. The first call may wait whatever its size. */
  isFull(queuedBytes: number, bytes: number): boolean {
    const counted = queuedBytes - this.#excusedBytes;
    return counted > 0 && counted + bytes > this.#maxBytes && this.#ringBytes >= this.#withheldBytes();
  }

  /** A call of `bytes` joins a queue of `queuedBytes`. `stagedBytes`: its records as in the ring, where known. */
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
