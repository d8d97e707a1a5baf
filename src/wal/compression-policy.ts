/**
 * Decides when a lane's blocks are compressed before they are written: while there is a backlog, the disk is slow and
 * the data shrinks. The compressor then prepares the next write while the WAL worker waits for the previous one. With 1
 * KiB JSON records and 4,096 appends in flight, that gives 1.46 times the rate for the same CPU time, and takes 25 MiB.
 *
 * The disk is compared with two fixed speeds. If the flush *reuses* the compressed pieces as chunks, compression only
 * moves work to another thread, and pays until the disk outruns that thread. If the flush has to *repeat* the
 * compression, it costs CPU time, and pays only on a much slower disk.
 *
 * These designs were rejected:
 *
 * - Timing the compressor and the disk's idle share starts late and gives up early on busy processors.
 * - Trying compression under every backlog costs the 25 MiB and some throughput on fast disks and with many streams.
 * - Compressing in the flush pool makes every acknowledgement wait for a thread that may be busy with a flush.
 */
import { GIB, KIB, MIB } from '../limits/limits.ts';

/** A lane has a backlog when this many bytes of closed blocks wait to be written. */
export const BACKLOG_BYTES: number = 768 * KIB;
/** Compression ends after `SHALLOW_WRITES` writes in a row that each found fewer than `SHALLOW_BYTES` waiting. */
const SHALLOW_BYTES: number = 256 * KIB;
const SHALLOW_WRITES = 8;
/** The disk's speed is the best of this many recent samples, since a flush or a busy processor only slows writes. */
const SAMPLES = 4;
/**
 * More samples count if the flush would repeat the compression. A brief slowdown must not start that extra work, which
 * would make a busy moment worse.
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
   * Whether compression should begin. `waiting` is the size of the closed blocks that are not written yet.
   * `reusedShare` returns the share of them that the flush would reuse, and is called only if needed, because it walks
   * their frames.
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

  /** Whether compression should end. While it is on, the caller asks exactly once before each write. */
  ends(waiting: number, reusedShare: () => number): boolean {
    this.#shallowWrites = waiting < SHALLOW_BYTES ? this.#shallowWrites + 1 : 0;
    if (this.#unshrunkBytes >= UNSHRUNK_BYTES_MAX) this.#pauseBytes = PAUSE_BYTES;
    if (this.#pauseBytes > 0 || this.#shallowWrites >= SHALLOW_WRITES) return true;
    return waiting >= BACKLOG_BYTES && !this.wouldBegin(waiting, reusedShare);
  }
}
