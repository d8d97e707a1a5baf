/** When the blocks of a lane are compressed before they are written: under a backlog, if it pays. Pure. */
import { KIB, MIB } from '../limits/limits.ts';
import { NANOSECONDS } from './compression-cost.ts';

/** So much waits for the disk in a backlog. */
export const BACKLOG_BYTES: number = 768 * KIB;
/** The queue is shallow again after so many writes in a row with less than this waiting. */
const SHALLOW_BYTES: number = 256 * KIB;
const SHALLOW_WRITES = 8;
/** Smaller writes tell more of the disk's latency than of its bandwidth. */
const TIMED_BYTES_MIN: number = 512 * KIB;
/** The disk's cost is the median of so many raw writes. */
const TIMED_WRITES = 7;
/** A disk that takes fewer nanoseconds per byte is faster than the compressor, whatever the data. */
const DISK_COST_MIN = 0.5;
/** After so many bytes, the way that was not chosen is measured again: the disk or the data may have changed. */
const REVIEW_BYTES: number = 128 * MIB;
/** The compressor gets so much before it is judged: its first blocks find cold code and caches. */
const TRIAL_BYTES: number = 8 * MIB;

export class CompressionPolicy {
  /** Nanoseconds per byte of the latest large raw writes. */
  readonly #timings: number[] = [];
  #diskCost = 0;
  /** Written since compression last began or ended. */
  #bytes = 0;
  #shallowWrites = 0;

  /** A write that held so many uncompressed bytes. `took`: its milliseconds, if it was raw. */
  wrote(bytes: number, took: number | undefined): void {
    this.#bytes += bytes;
    if (took === undefined || bytes < TIMED_BYTES_MIN) return;
    if (this.#timings.push((took * NANOSECONDS) / bytes) > TIMED_WRITES) this.#timings.shift();
    if (this.#timings.length < TIMED_WRITES) return;
    this.#diskCost = this.#timings.toSorted((left, right) => left - right)[TIMED_WRITES >> 1] as number;
  }

  /** Whether to begin compressing. `waiting`: bytes that are closed and not written. */
  begins(waiting: number, breakEven: number): boolean {
    if (waiting < BACKLOG_BYTES || this.#diskCost < DISK_COST_MIN) return false;
    return this.#diskCost > breakEven || this.#bytes >= REVIEW_BYTES;
  }

  /** Whether to end it. Asked before each write. */
  ends(waiting: number, breakEven: number): boolean {
    this.#shallowWrites = waiting < SHALLOW_BYTES ? this.#shallowWrites + 1 : 0;
    if (this.#shallowWrites >= SHALLOW_WRITES || this.#bytes >= REVIEW_BYTES) return true;
    return this.#bytes >= TRIAL_BYTES && this.#diskCost <= breakEven;
  }

  /** Compression began or ended. */
  switched(): void {
    this.#bytes = 0;
    this.#shallowWrites = 0;
  }
}
