/** The bytes of one response, against the request's limits and the broker's memory. */
import { MIB } from '../../limits/limits.ts';
import type { FetchMemory } from './memory.ts';

/** Kafka's default for a broker's `fetch.max.bytes`. */
const RESPONSE_BYTES_MAX: number = 55 * MIB;

export class ResponseBudget {
  bytes: number = 0;
  isFull: boolean = false;
  readonly #memory: FetchMemory;
  readonly #minBytes: number;
  readonly #maxBytes: number;
  /** What full partitions could not use of their limits. As in Kafka, it counts towards `minBytes`. */
  #unusedBytes = 0;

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

  add(bytes: number): void {
    this.bytes += bytes;
    this.#memory.responseBytes += bytes;
  }

  /** A record did not fit, of a partition that had `partitionRoom` left of its own limit. */
  refuse(partitionRoom: number): void {
    if (this.room <= Math.max(0, partitionRoom)) this.isFull = true;
    else this.#unusedBytes += Math.max(0, partitionRoom);
  }

  release(): void {
    this.add(-this.bytes);
  }
}
