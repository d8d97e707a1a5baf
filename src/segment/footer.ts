/**
 * Looks up runs and chunks in a segment's footer. The footer stays in its stored form, and an entry is decoded only
 * when it is asked for, so that a million chunks do not cost a million JavaScript objects.
 */
import { assert } from '../base/assert.ts';
import { readInt64, readUint64, viewOf } from '../base/bytes.ts';
import {
  FOOTER_FIELD,
  FOOTER_HEADER_BYTES,
  type FooterRun,
  INDEX_ENTRY_BYTES,
  INDEX_FIELD,
  readRun,
  RUN_BYTES,
  RUN_FIELD,
  STORE_ID_BYTES,
} from './format.ts';

// `INDEX_FIELD` begins like an `IndexedChunk`, so V8 deprecates its hidden class once a chunk's position is a double.
// V8 then optimizes and deoptimizes every function that reads it, again and again. So it is read only here.
const {
  position: POSITION_AT,
  blooms: BLOOMS_AT,
  firstOffset: FIRST_OFFSET_AT,
  latestTimestamp: LATEST_TIMESTAMP_AT,
  checksum: CHECKSUM_AT,
} = INDEX_FIELD;

/** Where a chunk lies, from the index. */
export interface IndexedChunk {
  readonly position: number;
  /** Header, body, trailer and padding. */
  readonly bytes: number;
  /** The first offset as it is stored. In a relative run it counts from 0. */
  readonly firstOffset: number;
  /** The run's largest timestamp up to and including this chunk, or `NO_TIMESTAMP` before the run's first record. */
  readonly latestTimestamp: number;
  readonly checksum: bigint;
}

/** Only `parseFooter` creates a footer, and it validates every entry before it returns the footer. */
export class SegmentFooter {
  readonly #view: DataView;
  readonly #chunksFrom: number;
  readonly version: number;
  /** Number of runs. */
  readonly runs: number;
  /** Number of chunks. */
  readonly chunks: number;
  /** The byte position at which the last chunk ends. The zeros and the footer follow. */
  readonly runsEnd: number;
  /** The footer's byte position in the segment. */
  readonly position: number;
  /** Milliseconds since 1970. */
  readonly createdAt: number;
  readonly storeId: Uint8Array;
  /** The hash of the object key, which is part of each chunk's checksum. */
  readonly keyHash: bigint;
  /** The footer's checksum. It covers every chunk too, because the chunk index holds their checksums. */
  readonly checksum: bigint;

  /** `footer` begins with the footer header, which the caller has checked. The entries are not validated yet. */
  constructor(footer: Uint8Array, position: number, checksum: bigint) {
    this.#view = viewOf(footer);
    this.version = this.#view.getUint16(FOOTER_FIELD.version, true);
    this.runs = this.#view.getUint32(FOOTER_FIELD.runs, true);
    this.chunks = this.#view.getUint32(FOOTER_FIELD.chunks, true);
    this.runsEnd = readUint64(this.#view, FOOTER_FIELD.runsEnd);
    this.createdAt = readInt64(this.#view, FOOTER_FIELD.createdAt);
    this.storeId = new Uint8Array(footer.subarray(FOOTER_FIELD.storeId, FOOTER_FIELD.storeId + STORE_ID_BYTES));
    this.keyHash = this.#view.getBigUint64(FOOTER_FIELD.objectKeyHash, true);
    this.position = position;
    this.checksum = checksum;
    this.#chunksFrom = FOOTER_HEADER_BYTES + this.runs * RUN_BYTES;
  }

  run(index: number): FooterRun {
    assert(index >= 0 && index < this.runs, 'a run of this segment');
    return readRun(this.#view, this.#runAt(index));
  }

  /** Returns a run's raw flags and reserved field, so that `parseFooter` can refuse unknown values. */
  runExtras(index: number): { readonly flags: number; readonly reserved: number } {
    const at = this.#runAt(index);
    return {
      flags: this.#view.getUint32(at + RUN_FIELD.flags, true),
      reserved: this.#view.getUint32(at + RUN_FIELD.reserved, true),
    };
  }

  /** All runs in order, decoded one at a time. */
  *listRuns(): Generator<FooterRun> {
    for (let index = 0; index < this.runs; index += 1) yield this.run(index);
  }

  /** Finds the run that begins at `byteOffset`, which is how the coordinator locates a run in a segment. */
  findRunAt(byteOffset: number): FooterRun | undefined {
    const index = partition(0, this.runs, (candidate) => this.#byteOffsetAt(candidate) < byteOffset);
    return index < this.runs && this.#byteOffsetAt(index) === byteOffset ? this.run(index) : undefined;
  }

  /**
   * Returns a chunk by its index in the whole segment. A run's chunks have consecutive indexes from its `firstChunk`
   * on.
   */
  chunk(index: number): IndexedChunk {
    assert(index >= 0 && index < this.chunks, 'a chunk of this segment');
    const at = this.#chunkAt(index);
    const position = this.chunkPosition(index);
    const end = index + 1 < this.chunks ? this.chunkPosition(index + 1) : this.runsEnd;
    return {
      position,
      bytes: end - position,
      firstOffset: this.chunkFirstOffset(index),
      latestTimestamp: this.chunkLatestTimestamp(index),
      checksum: this.#view.getBigUint64(at + CHECKSUM_AT, true),
    };
  }

  chunkPosition(index: number): number {
    const at = this.#chunkAt(index) + POSITION_AT;
    return this.#view.getUint32(at, true) + this.#view.getUint8(at + 4) * 2 ** 32;
  }

  /** Returns the index of the Bloom chunk that holds the chunk's filter, if it has one. A Bloom chunk gives its own. */
  bloomChunkOf(index: number): number | undefined {
    const count = this.#view.getUint32(this.#chunkAt(index) + BLOOMS_AT - 1, true) >>> 8;
    return count === 0 ? undefined : index + count - 1;
  }

  isBloomChunk(index: number): boolean {
    return this.bloomChunkOf(index) === index;
  }

  chunkFirstOffset(index: number): number {
    return readUint64(this.#view, this.#chunkAt(index) + FIRST_OFFSET_AT);
  }

  chunkLatestTimestamp(index: number): number {
    return readInt64(this.#view, this.#chunkAt(index) + LATEST_TIMESTAMP_AT);
  }

  /** Index of the chunk of `run` that covers `offset`; `undefined` outside the run. */
  chunkForOffset(run: FooterRun, offset: number): number | undefined {
    if (offset < run.firstOffset || offset >= run.nextOffset) return undefined;
    const end = run.firstChunk + run.chunks;
    // A tracking chunk or a Bloom chunk covers no offsets, and has the same first offset as the chunk of records after
    // it. So take the last chunk that begins at or before `offset`.
    return partition(run.firstChunk, end, (index) => this.chunkFirstOffset(index) <= offset) - 1;
  }

  /** Index of the first chunk of `run` with a record at or after `timestamp`; `undefined` when all are earlier. */
  chunkForTimestamp(run: FooterRun, timestamp: number): number | undefined {
    const end = run.firstChunk + run.chunks;
    const index = partition(run.firstChunk, end, (candidate) => this.chunkLatestTimestamp(candidate) < timestamp);
    return index === end || run.records === 0 ? undefined : index;
  }

  #runAt(index: number): number {
    return FOOTER_HEADER_BYTES + index * RUN_BYTES;
  }

  #byteOffsetAt(index: number): number {
    return readUint64(this.#view, this.#runAt(index) + RUN_FIELD.byteOffset);
  }

  #chunkAt(index: number): number {
    return this.#chunksFrom + index * INDEX_ENTRY_BYTES;
  }
}

/**
 * Binary search: returns the first index in [`from`, `to`) for which `before` is false, or else `to`. All indexes for
 * which it is true must come first.
 */
export function partition(from: number, to: number, before: (index: number) => boolean): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2);
    if (before(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
