/**
 * When the blocks of a lane are compressed before they are written: under a backlog, while the disk is the bottleneck
 * and slower than the compressor. Costs are nanoseconds per uncompressed byte. Pure.
 */
import { backoff } from '../base/backoff.ts';
import { GIB, KIB, MIB } from '../limits/limits.ts';
import { NANOSECONDS, withRepeats } from './compression-cost.ts';

/** So much waits for the disk in a backlog. */
export const BACKLOG_BYTES: number = 768 * KIB;
/** The queue is shallow again after so many writes in a row with less than this waiting. */
const SHALLOW_BYTES: number = 256 * KIB;
const SHALLOW_WRITES = 8;
/** The disk is judged by so many samples: its median cost, and the busy share that all but one have reached. */
const SAMPLES = 7;
const SAMPLE_BYTES: number = 8 * MIB;
/** Compression ends when it has lost so many bytes more than it has won: cold code or a busy moment does not end it. */
const LOST_BYTES_MAX: number = 32 * MIB;
/** The compressor wins while it takes less than this share of the time of raw writes. */
const TIME_SHARE_MAX = 0.9;
/** The disk is the bottleneck when raw writes take this share of the time. */
const BUSY_SHARE_MIN = 0.75;
/** A longer wait for the next write, in milliseconds, lies between two bursts and is not counted. */
const PAUSE_MAX = 20;
/** What the compressor is expected to cost on a processor of its own. */
const COMPRESSOR_COST = 0.6;
/** Added for each share of the time that the disk idles: it waits for a processor then, as the compressor would. */
const IDLE_COST = 5;
/** The disk or the data may change, so compression that did not pay is tried again, after more bytes each time. */
const RETRY_BYTES_FIRST: number = 128 * MIB;
const RETRY_BYTES_MAX: number = 4 * GIB;
/** After so many compressed bytes, the disk is measured again. */
const COMPRESSED_BYTES_MAX: number = GIB;

export interface TimedWrite {
  /** Of its blocks when they are not compressed. */
  readonly rawBytes: number;
  readonly isCompressed: boolean;
  /** Milliseconds that it took. */
  readonly busy: number;
  /** Milliseconds since the previous write of any lane ended. */
  readonly idle: number;
}

export class CompressionPolicy {
  /** Of raw writes and the waits between them; 0 while the disk is not the bottleneck. */
  #diskCost = 0;
  #expectedCost = COMPRESSOR_COST;
  #sample = { bytes: 0, busy: 0, idle: 0 };
  /** The latest ones, oldest first. */
  readonly #samples: { readonly cost: number; readonly busyShare: number }[] = [];
  /** Asked for once in each sample. */
  #reusedShare: number | undefined;
  /** Written since compression last began or ended. */
  #bytes = 0;
  #shallowWrites = 0;
  #lastBytes = 0;
  #lostBytes = 0;
  /** In a row. */
  #failedTrials = 0;

  wrote({ rawBytes, isCompressed, busy, idle }: TimedWrite): void {
    this.#bytes += rawBytes;
    this.#lastBytes = rawBytes;
    // A small write tells more of the disk's latency than of its bandwidth.
    if (isCompressed || rawBytes < SHALLOW_BYTES) return;
    const sample = this.#sample;
    sample.bytes += rawBytes;
    sample.busy += busy;
    if (idle <= PAUSE_MAX) sample.idle += idle;
    if (sample.bytes >= SAMPLE_BYTES) this.#judgeDisk();
  }

  /**
   * Whether compression begins. `waiting`: bytes that are closed and not written. `reusedShare`: how much of them the
   * flush would not compress again, which takes a pass over their frames.
   */
  wouldBegin(waiting: number, breakEven: number, reusedShare: () => number): boolean {
    if (waiting < BACKLOG_BYTES || !this.#wins(this.#expectedCost)) return false;
    const isDue = this.#bytes >= backoff(this.#failedTrials - 1, RETRY_BYTES_FIRST, RETRY_BYTES_MAX);
    if (!isDue && !this.#wins(breakEven)) return false;
    return this.#wins(withRepeats(this.#expectedCost, (this.#reusedShare ??= reusedShare())));
  }

  begin(): void {
    this.#bytes = 0;
    this.#lostBytes = 0;
    this.#shallowWrites = 0;
  }

  /** Whether compression ends. Asked once before each write while it lasts. */
  ends(waiting: number, breakEven: number): boolean {
    this.#shallowWrites = waiting < SHALLOW_BYTES ? this.#shallowWrites + 1 : 0;
    this.#lostBytes = Math.max(0, this.#lostBytes + (this.#wins(breakEven) ? -1 : 1) * this.#lastBytes);
    if (this.#bytes >= RETRY_BYTES_FIRST) this.#failedTrials = 0;
    if (this.#bytes >= COMPRESSED_BYTES_MAX) this.#forgetDisk();
    else if (this.#lostBytes >= LOST_BYTES_MAX) this.#failedTrials += 1;
    else if (this.#shallowWrites < SHALLOW_WRITES) return false;
    this.#bytes = 0;
    return true;
  }

  #judgeDisk(): void {
    const { bytes, busy, idle } = this.#sample;
    const samples = this.#samples;
    this.#sample = { bytes: 0, busy: 0, idle: 0 };
    this.#reusedShare = undefined;
    samples.push({ cost: ((busy + idle) * NANOSECONDS) / bytes, busyShare: busy / (busy + idle) });
    if (samples.length > SAMPLES) samples.shift();
    const reached = (figure: 'cost' | 'busyShare', count: number): number =>
      samples.map((sample) => sample[figure]).sort((left, right) => right - left)[count - 1] ?? 0;
    const busyShare = reached('busyShare', SAMPLES - 1);
    this.#diskCost = busyShare >= BUSY_SHARE_MIN ? reached('cost', (SAMPLES + 1) / 2) : 0;
    this.#expectedCost = COMPRESSOR_COST + IDLE_COST * (1 - busyShare);
  }

  #forgetDisk(): void {
    this.#diskCost = 0;
    this.#samples.length = 0;
  }

  #wins(breakEven: number): boolean {
    return breakEven < TIME_SHARE_MAX * this.#diskCost;
  }
}
