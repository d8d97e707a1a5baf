/** The bytes of one response, against the request's limits and the broker's memory. */
import { MIB } from '../../../limits/limits.ts';
import { type FetchMemory, RESPONSE_BYTES_MIN } from './memory.ts';

/** Kafka's default for a broker's `fetch.max.bytes`. */
const RESPONSE_BYTES_MAX: number = 55 * MIB;

export class ResponseBuffer {
  bytes: number = 0;
  isFull: boolean = false;
  readonly #memory: FetchMemory;
  readonly #minBytes: number;
  readonly #maxBytes: number;
  /** What full partitions could not use of their limits. As in Kafka, it counts towards `minBytes`. */
  #unusedBytes = 0;
  /** Unlike `bytes`, with those that were discarded. */
  #heldBytes = 0;
  readonly #pages: Uint8Array[] = [];
  /** The rest of the last page. */
  #free: Uint8Array | undefined;

  constructor(memory: FetchMemory, minBytes: number, maxBytes: number) {
    this.#memory = memory;
    this.#maxBytes = Math.min(maxBytes, RESPONSE_BYTES_MAX);
    this.#minBytes = Math.min(minBytes, this.#maxBytes);
  }

  get room(): number {
    return Math.min(this.#maxBytes - this.bytes, this.#memory.responseRoom(this.bytes));
  }

  get hasEnough(): boolean {
    return this.isFull || this.bytes + this.#unusedBytes >= this.#minBytes;
  }

  /** A copy of the batch in pieces, which are valid until `release`. A small response takes no page. */
  add(batch: Uint8Array): Uint8Array[] {
    this.bytes += batch.length;
    this.#heldBytes += batch.length;
    this.#memory.responseBytes += batch.length;
    if (this.#heldBytes <= RESPONSE_BYTES_MIN) return [Buffer.from(batch)];
    const pieces: Uint8Array[] = [];
    for (let at = 0; at < batch.length;) {
      if (!this.#free?.length) this.#pages.push((this.#free = this.#memory.takePage()));
      const piece = this.#free.subarray(0, batch.length - at);
      piece.set(batch.subarray(at, at + piece.length));
      pieces.push(piece);
      this.#free = this.#free.subarray(piece.length);
      at += piece.length;
    }
    return pieces;
  }

  discard(bytes: number): void {
    this.bytes -= bytes;
  }

  /** A record did not fit, of a partition that had `partitionRoom` left of its own limit. */
  refuse(partitionRoom: number): void {
    if (this.room <= Math.max(0, partitionRoom)) this.isFull = true;
    else this.#unusedBytes += Math.max(0, partitionRoom);
  }

  release(): void {
    this.#memory.responseBytes -= this.#heldBytes;
    for (const page of this.#pages) this.#memory.returnPage(page);
  }
}
