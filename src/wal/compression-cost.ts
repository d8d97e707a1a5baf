/**
 * How slow a disk has to be for compression before the WAL to pay, judged by the latest blocks of a lane. Costs are
 * nanoseconds per uncompressed byte. `docs/internals/threads.md` has the rules.
 */
import { MIB } from '../limits/limits.ts';

/** Older blocks count less by a factor of e for so many bytes behind them. */
const HORIZON_BYTES: number = 8 * MIB;
/** Data that keeps more of its size spares the disk too little. */
const STORED_SHARE_MAX = 0.8;
/** Bytes that the flush compresses again count so many times more: it competes for the same processors. */
const REPEAT_PENALTY = 2;
export const NANOSECONDS = 1e6;

export interface CompressedSample {
  readonly rawBytes: number;
  readonly storedBytes: number;
  /** Raw bytes of the pieces that the flush can take as they are. */
  readonly reusedBytes: number;
  /** Milliseconds, including those in which other threads had the processor. */
  readonly took: number;
}

/** What compression costs in all, when the flush reuses only a share of the bytes. */
export function withRepeats(compressorCost: number, reusedShare: number): number {
  return compressorCost * (1 + REPEAT_PENALTY * (1 - reusedShare));
}

export class CompressionCost {
  #rawBytes = 0;
  #storedBytes = 0;
  #reusedBytes = 0;
  #took = 0;

  note({ rawBytes, storedBytes, reusedBytes, took }: CompressedSample): void {
    const kept = Math.exp(-rawBytes / HORIZON_BYTES);
    this.#rawBytes = kept * this.#rawBytes + rawBytes;
    this.#storedBytes = kept * this.#storedBytes + storedBytes;
    this.#reusedBytes = kept * this.#reusedBytes + reusedBytes;
    this.#took = kept * this.#took + took;
  }

  /** The disk cost above which compression pays; `Infinity` for data that shrinks too little. */
  get breakEven(): number {
    if (this.#storedBytes > STORED_SHARE_MAX * this.#rawBytes) return Infinity;
    return withRepeats((this.#took * NANOSECONDS) / this.#rawBytes, this.#reusedBytes / this.#rawBytes);
  }
}
