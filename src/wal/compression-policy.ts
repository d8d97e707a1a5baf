/**
 * When the blocks of a lane are compressed before they are written: under a backlog, on a slow disk, while they shrink.
 * `docs/internals/threads.md` has the rule. Pure.
 */
import { GIB, KIB, MIB } from '../limits/limits.ts';

/** So much waits for the disk in a backlog. */
export const BACKLOG_BYTES: number = 768 * KIB;
/** The queue is shallow again after so many writes in a row with less than this waiting. */
const SHALLOW_BYTES: number = 256 * KIB;
const SHALLOW_WRITES = 8;
/** The disk's speed is that of the best of its latest samples: a flush or a busy processor only slows a write. */
const SAMPLES = 4;
/** Compression that the flush repeats would make a busy moment worse, so it looks further back. */
const SAMPLES_REPEATED = 32;
const SAMPLE_BYTES: number = 4 * MIB;
/** A disk is slow below these MB/s: the first if the flush reuses most of the compressed bytes, else the second. */
const SLOW_REUSED = 1_000;
const SLOW_REPEATED = 150;
/** After so many bytes in a row that did not shrink, compression pauses for `PAUSE_BYTES`. */
const UNSHRUNK_BYTES_MAX: number = 4 * MIB;
const PAUSE_BYTES: number = GIB;

export interface TimedWrite {
  readonly bytes: number;
  /** Of its blocks when they are not compressed. */
  readonly rawBytes: number;
  readonly isCompressed: boolean;
  /** Milliseconds that it took. */
  readonly busy: number;
}

export class CompressionPolicy {
  #sample = { bytes: 0, busy: 0 };
  /** In MB/s, oldest first. */
  #speeds: number[] = [];
  /** Decided once in each sample. */
  #isSlow: boolean | undefined;
  #shallowWrites = 0;
  #unshrunkBytes = 0;
  #pauseBytes = 0;

  wrote({ bytes, rawBytes, isCompressed, busy }: TimedWrite): void {
    this.#pauseBytes -= rawBytes;
    this.#unshrunkBytes = isCompressed ? 0 : this.#unshrunkBytes + rawBytes;
    // A small write tells more of the disk's latency than of its bandwidth.
    if (rawBytes < SHALLOW_BYTES) return;
    const sample = this.#sample;
    sample.bytes += bytes;
    sample.busy += busy;
    if (sample.bytes < SAMPLE_BYTES) return;
    this.#speeds = [...this.#speeds.slice(1 - SAMPLES_REPEATED), sample.bytes / sample.busy / 1_000];
    this.#sample = { bytes: 0, busy: 0 };
    this.#isSlow = undefined;
  }

  /**
   * Whether compression begins. `waiting`: bytes that are closed and not written. `reusedShare`: how much of them the
   * flush would not compress again, which takes a pass over their frames.
   */
  wouldBegin(waiting: number, reusedShare: () => number): boolean {
    if (waiting < BACKLOG_BYTES || this.#pauseBytes > 0 || this.#speeds.length < SAMPLES) return false;
    return (this.#isSlow ??=
      Math.max(...this.#speeds) < SLOW_REPEATED ||
      (Math.max(...this.#speeds.slice(-SAMPLES)) < SLOW_REUSED && reusedShare() > 1 / 2));
  }

  begin(): void {
    this.#unshrunkBytes = 0;
    this.#shallowWrites = 0;
  }

  /** Whether compression ends. Asked once before each write while it lasts. */
  ends(waiting: number, reusedShare: () => number): boolean {
    this.#shallowWrites = waiting < SHALLOW_BYTES ? this.#shallowWrites + 1 : 0;
    if (this.#unshrunkBytes >= UNSHRUNK_BYTES_MAX) this.#pauseBytes = PAUSE_BYTES;
    if (this.#pauseBytes > 0 || this.#shallowWrites >= SHALLOW_WRITES) return true;
    return waiting >= BACKLOG_BYTES && !this.wouldBegin(waiting, reusedShare);
  }
}
