/**
 * Adds up a run's totals from its chunk headers. The writer fills the footer with them, and `verify.ts` recomputes them
 * with this same class, so that the two can never count differently.
 */
import { CHUNK_FLAG, type ChunkHeader, trackingBytesOf } from './chunk-format.ts';
import { delayOf, type FooterRun, NO_TIMESTAMP, SMALL_RUN_BYTES } from './format.ts';

export class RunTotals {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly relative: boolean;
  #nextOffset: number;
  #chunks = 0;
  #records = 0;
  #userBytes = 0;
  #trackingBytes = 0;
  #firstTimestamp = 0;
  #lastTimestamp = 0;
  #lateness = 1;
  #epoch = 0;

  constructor(streamId: number, firstOffset: number, relative: boolean) {
    this.streamId = streamId;
    this.firstOffset = firstOffset;
    this.relative = relative;
    this.#nextOffset = firstOffset;
  }

  /** The offset at which the next chunk begins. */
  get nextOffset(): number {
    return this.#nextOffset;
  }

  get chunks(): number {
    return this.#chunks;
  }

  /**
   * The largest timestamp so far, or `NO_TIMESTAMP` before the first record. The chunk index stores it for each chunk.
   */
  get latestTimestamp(): number {
    return this.#records === 0 ? NO_TIMESTAMP : this.#lastTimestamp;
  }

  /**
   * Says why `header` cannot be the run's next chunk, or returns `undefined` if it can. A run allows no gap between
   * chunks.
   */
  problem(header: ChunkHeader): string | undefined {
    const relative = (header.flags & CHUNK_FLAG.relative) !== 0;
    if (header.streamId !== this.streamId) {
      return `a chunk of stream ${header.streamId} in a run of stream ${this.streamId}`;
    }
    if (header.firstOffset !== this.#nextOffset) {
      return `first offset ${header.firstOffset} where the run continues at ${this.#nextOffset}`;
    }
    return relative === this.relative ? undefined : 'relative and absolute offsets in one run';
  }

  add(header: ChunkHeader): void {
    if (header.recordCount > 0) {
      const first = this.#records === 0;
      while (header.firstTimestamp < this.latestTimestamp - delayOf(this.#lateness)) this.#lateness += 1;
      this.#firstTimestamp = first ? header.firstTimestamp : Math.min(this.#firstTimestamp, header.firstTimestamp);
      this.#lastTimestamp = first ? header.lastTimestamp : Math.max(this.#lastTimestamp, header.lastTimestamp);
    }
    this.#chunks += 1;
    this.#nextOffset += header.offsetSpan;
    this.#records += header.recordCount;
    this.#userBytes += header.userBytes;
    this.#trackingBytes += trackingBytesOf(header);
    this.#epoch = Math.max(this.#epoch, header.epoch);
  }

  /**
   * Returns the run's entry for the footer. The fields are listed one by one, because an object spread here costs 7
   * microseconds for each run, and a flush writes thousands of runs.
   */
  footerRun(byteOffset: number, byteLength: number, firstChunk: number): FooterRun {
    return {
      streamId: this.streamId,
      firstOffset: this.firstOffset,
      nextOffset: this.#nextOffset,
      records: this.#records,
      userBytes: this.#userBytes,
      trackingBytes: this.#trackingBytes,
      firstTimestamp: this.#firstTimestamp,
      lastTimestamp: this.#lastTimestamp,
      epoch: this.#epoch,
      byteOffset,
      byteLength,
      chunks: this.#chunks,
      relative: this.relative,
      lateness: Math.max(byteLength, this.#userBytes) > SMALL_RUN_BYTES ? this.#lateness : 0,
      firstChunk,
    };
  }
}
