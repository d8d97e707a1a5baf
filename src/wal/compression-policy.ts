/**
 * When the blocks of a lane are compressed before they are written: under a backlog, while the disk is the bottleneck
 * and slower than the compressor. Costs are nanoseconds per uncompressed byte. Pure.
 */
import { backoff } from '../base/backoff.ts';
import { GIB, KIB, MIB } from '../limits/limits.ts';
import { NANOSECONDS } from './compression-cost.ts';

/** So much waits for the disk in a backlog. */
export const BACKLOG_BYTES: number = 768 * KIB;
/** The queue is shallow again after so many writes in a row with less than this waiting. */
const SHALLOW_BYTES: number = 256 * KIB;
const SHALLOW_WRITES = 8;
/** The disk is measured over so many bytes. */
const SAMPLE_BYTES: number = 16 * MIB;
/** Compression ends when it has lost so many bytes more than it has won: cold code or a busy moment does not end it. */
const LOST_BYTES_MAX: number = 32 * MIB;
/** The compressor wins while it takes less than this share of the disk's time. */
const TIME_SHARE_MAX = 0.9;
/** The disk is the bottleneck when raw writes take this share of the time. */
const BUSY_SHARE_MIN = 0.85;
/** A longer wait for the next write, in milliseconds, lies between two bursts and is not counted. */
const PAUSE_MAX = 20;
/** A disk that costs less is faster than the compressor, whatever the data. */
const DISK_COST_MIN = 0.6;
/** The disk or the data may change, so compression that did not pay is tried again, after more bytes each time. */
const RETRY_BYTES_FIRST: number = 128 * MIB;
const RETRY_BYTES_MAX: number = 4 * GIB;
/** After so many compressed bytes, the disk is measured again. */
const COMPRESSED_BYTES_MAX: number = GIB;

export interface TimedWrite {
  /** Of its blocks when they are not compressed. */
  readonly rawBytes: number;
  readonly isCompressed: boolean;
  /** On the monotonic clock. */
  readonly begun: number;
  readonly ended: number;
}

export class CompressionPolicy {
  /** Of the last sample of raw writes; 0 while the disk is not the bottleneck. */
  #diskCost = 0;
  #sample = { bytes: 0, busy: 0, idle: 0 };
  #lastEnded = -Infinity;
  /** Written since compression last began or ended. */
  #bytes = 0;
  #shallowWrites = 0;
  #lastBytes = 0;
  #lostBytes = 0;
  /** In a row. */
  #failedTrials = 0;

  wrote({ rawBytes, isCompressed, begun, ended }: TimedWrite): void {
    const idle = begun - this.#lastEnded;
    this.#lastEnded = ended;
    this.#bytes += rawBytes;
    this.#lastBytes = rawBytes;
    // A small write tells more of the disk's latency than of its bandwidth.
    if (isCompressed || rawBytes < SHALLOW_BYTES) return;
    const sample = this.#sample;
    sample.bytes += rawBytes;
    sample.busy += ended - begun;
    if (idle <= PAUSE_MAX) sample.idle += idle;
    if (sample.bytes < SAMPLE_BYTES) return;
    const isBottleneck = sample.busy >= BUSY_SHARE_MIN * (sample.busy + sample.idle);
    this.#diskCost = isBottleneck ? (sample.busy * NANOSECONDS) / sample.bytes : 0;
    this.#sample = { bytes: 0, busy: 0, idle: 0 };
  }

  /** Whether compression begins. `waiting`: bytes that are closed and not written. */
  wouldBegin(waiting: number, breakEven: number): boolean {
    if (waiting < BACKLOG_BYTES || this.#diskCost < DISK_COST_MIN) return false;
    return this.#wins(breakEven) || this.#bytes >= backoff(this.#failedTrials - 1, RETRY_BYTES_FIRST, RETRY_BYTES_MAX);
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
    if (this.#bytes >= COMPRESSED_BYTES_MAX) this.#diskCost = 0;
    else if (this.#lostBytes >= LOST_BYTES_MAX) this.#failedTrials += 1;
    else if (this.#shallowWrites < SHALLOW_WRITES) return false;
    this.#bytes = 0;
    return true;
  }

  #wins(breakEven: number): boolean {
    return breakEven < TIME_SHARE_MAX * this.#diskCost;
  }
}
