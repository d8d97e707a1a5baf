/**
 * Decides when the mode `auto` compresses a lane's blocks before they are written: while there is a backlog, the disk
 * is slow and the data shrinks. The compressor then prepares the next write while the WAL worker waits for the previous
 * one. With 1 KiB JSON records and 4,096 appends in flight, compression gives 1.46 times the append rate for the same
 * CPU time, and takes 25 MiB of memory.
 *
 * The disk counts as slow below one of two fixed speeds. If the flush *reuses* the compressed pieces as chunks,
 * compression only moves work to another thread, and pays unless the disk is faster than that thread. If the flush has
 * to *repeat* the compression, as it must for pieces that are small or mix streams, the CPU does the work twice. That
 * pays only on a much slower disk.
 *
 * These designs were rejected:
 *
 * - Measuring the compressor's speed and the disk's idle time, instead of using fixed speeds. On busy processors,
 *   compression then starts too late and ends too soon.
 * - Trying compression under every backlog costs the 25 MiB and some throughput on fast disks and with many streams.
 * - Compressing on the threads that run flushes makes every acknowledgement wait for a thread that may be busy with a
 *   flush.
 */
import { GIB, KIB, MIB } from '../limits/limits.ts';

/** A lane has a backlog when this many bytes of closed blocks in one slot wait to be written. */
export const BACKLOG_BYTES: number = 768 * KIB;
/** Compression ends after `SHALLOW_WRITES` writes in a row that each found fewer than `SHALLOW_BYTES` waiting. */
const SHALLOW_BYTES: number = 256 * KIB;
const SHALLOW_WRITES = 8;
/** The disk's speed is the best of this many recent samples, since a flush or a busy processor only slows writes. */
const SAMPLES = 4;
/**
 * For the comparison with `SLOW_REPEATED`, the disk's speed is the best of this many samples instead. A brief slowdown
 * must not start compression that the flush repeats, which would make a busy moment worse.
 */
const SAMPLES_REPEATED = 32;
/** A sample times consecutive large writes until they add up to this size. */
const SAMPLE_BYTES: number = 4 * MIB;
/** A disk is slow below these MB/s: the first if the flush reuses most of the compressed bytes, else the second. */
const SLOW_REUSED = 1_000;
const SLOW_REPEATED = 150;
/**
 * After this many bytes in a row were written uncompressed although compression was on, the data counts as
 * incompressible. Compression then pauses for the next `PAUSE_BYTES`.
 */
const UNSHRUNK_BYTES_MAX: number = 4 * MIB;
const PAUSE_BYTES: number = GIB;

export interface TimedWrite {
  readonly bytes: number;
  /** The size that the written blocks have uncompressed. */
  readonly rawBytes: number;
  readonly isCompressed: boolean;
  /** The duration of the write and its sync, in milliseconds. */
  readonly busy: number;
}

export class CompressionPolicy {
  #sample = { bytes: 0, busy: 0 };
  /** The speeds of the recent samples in MB/s, oldest first. */
  #speeds: number[] = [];
  /** Whether the disk is slow. `wouldBegin` caches its verdict here until the next sample is complete. */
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
   * Whether compression should begin. `waiting` is the size of the unwritten closed blocks in the slot that is being
   * written, which the caller stops counting at `BACKLOG_BYTES`. `reusedShare` returns the share of them that the flush
   * would reuse, and is called only if needed, because it walks their frames.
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

  /**
   * Whether compression should end. Each call counts as one write, so the caller asks only when it is about to write.
   */
  ends(waiting: number, reusedShare: () => number): boolean {
    this.#shallowWrites = waiting < SHALLOW_BYTES ? this.#shallowWrites + 1 : 0;
    if (this.#unshrunkBytes >= UNSHRUNK_BYTES_MAX) this.#pauseBytes = PAUSE_BYTES;
    if (this.#pauseBytes > 0 || this.#shallowWrites >= SHALLOW_WRITES) return true;
    return waiting >= BACKLOG_BYTES && !this.wouldBegin(waiting, reusedShare);
  }
}
