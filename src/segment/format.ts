/**
 * A segment stores records of many streams in one immutable object. A reader must be able to fetch one stream's records
 * with few requests, and must never take corrupt or misplaced bytes for records. The layout is this, with every field
 * described in `docs/internals/formats/segment.md`:
 *
 * `header · runs, by stream id and offset · zeros · footer (footer header, run table, chunk index) · tail`
 *
 * A run is a sequence of chunks. A chunk has a header, a *body* that may be compressed, and an optional *trailer* of
 * tracking. The body holds *frames*, which are batches of one stream's records in the same encoding as in the WAL. A
 * *packed* body holds them as columns compressed with zstd. A *tracking chunk* has only tracking, and a *Bloom chunk*
 * only the Bloom filters of earlier packed chunks. A chunk *covers* a range of offsets, some of which may have no
 * record. In a *relative* run the offsets count from 0, because the coordinator assigns the real first offset, the
 * *base*, only at the commit. *User bytes* are the keys, values and headers of records. The *object key* is the
 * segment's name in the object store. The footer's *run table* has an entry for each run, and its *chunk index* one for
 * each chunk.
 *
 * `SegmentWriter` writes front to back to a *sink*: the header, then each run's chunks, which `FrameChunker` fills,
 * then the footer and the tail, and last it commits the object. Readers fetch byte ranges from a *source*. A *scan*,
 * which reads a run's chunks in order, gets the run's range from the coordinator, and needs only the chunks
 * (`chunk-stream.ts`). A search within a run first opens the footer, which the tail locates (`reader.ts`). `verify.ts`
 * and `copy.ts` check every byte.
 *
 * Invariants:
 * - Each chunk of a run begins at the offset where the previous one ends.
 * - The size is a whole number of 4,096-byte *pages*, for direct I/O. The zeros precede the footer, so that one read of
 *   the last bytes opens most segments.
 * - A chunk's checksum includes the hash of the object key. The chunk index repeats these checksums, so the footer's
 *   checksum covers every chunk.
 * - Readers check lengths and checksums before they use the contents.
 */
import { readInt64, readUint64, writeInt64, writeUint64 } from '../base/bytes.ts';
import { SEGMENT_VERSIONS } from '../base/format-versions.ts';
import { flat } from '../base/write-text.ts';
import { xxh64 } from '../codec/checksum.ts';
import type { SegmentRun } from '../record/run.ts';

export const SEGMENT_MAGIC = 0x4753524d;
export const FOOTER_MAGIC = 0x5446524d;
export const TAIL_MAGIC = 0x4e45524d;
export const SEGMENT_VERSION: number = SEGMENT_VERSIONS.plain;
/** The format version that writers put in the footer and the tail. */
export const FOOTER_VERSION: number = SEGMENT_VERSIONS.blooms;
export const STORE_ID_BYTES = 16;

export const SEGMENT_HEADER_BYTES = 64;
export const FOOTER_HEADER_BYTES = 64;
export const RUN_BYTES = 112;
export const INDEX_ENTRY_BYTES = 32;
export const TAIL_BYTES = 32;

/** A reader opens a segment by reading this many bytes at its end, which usually hold the whole footer and the tail. */
export const TAIL_READ_BYTES: number = 64 * 1024;
/**
 * A reader opens a segment by reading its size divided by this, if that is more than `TAIL_READ_BYTES`. That covers the
 * chunk index if chunks average 16 KiB, which is about what a full chunk of JSON takes when compressed.
 */
export const TAIL_READ_DIVISOR = 384;

/** The `latestTimestamp` in the chunk index while the run has had no record yet. */
export const NO_TIMESTAMP: number = Number.MIN_SAFE_INTEGER;

export const HEADER_FIELD = {
  checksum: 0,
  magic: 8,
  version: 12,
  reserved: 14,
  storeId: 16,
  objectKeyHash: 32,
  createdAt: 40,
  lastReserved: 48,
} as const;
/** The header's checksum covers everything from here to its end. */
export const HEADER_CHECKED_FROM = 8;

export const FOOTER_FIELD = {
  magic: 0,
  version: 4,
  reserved: 6,
  storeId: 8,
  objectKeyHash: 24,
  createdAt: 32,
  runs: 40,
  chunks: 44,
  runsEnd: 48,
  lastReserved: 56,
} as const;

export const TAIL_FIELD = {
  footerPosition: 0,
  footerBytes: 8,
  version: 12,
  reserved: 14,
  checksum: 16,
  lastReserved: 24,
  magic: 28,
} as const;
/** The footer's checksum covers the footer and the tail up to here. */
export const TAIL_CHECKED_TO: number = TAIL_FIELD.checksum;

export const RUN_FIELD = {
  streamId: 0,
  chunks: 4,
  firstOffset: 8,
  nextOffset: 16,
  byteOffset: 24,
  byteLength: 32,
  records: 40,
  userBytes: 48,
  trackingBytes: 56,
  firstTimestamp: 64,
  lastTimestamp: 72,
  epoch: 80,
  flags: 84,
  lateness: 88,
  unused: 96,
  firstChunk: 104,
  reserved: 108,
} as const;

export const RUN_FLAG = {
  /** The run's offsets count from 0 in the segment, and the coordinator assigns the real first offset. */
  relative: 1,
} as const;

export const INDEX_FIELD = {
  position: 0,
  /**
   * These three bytes are 0 in a chunk without a Bloom filter. Otherwise they count the chunks from this one up to and
   * including the Bloom chunk that holds its filter. A Bloom chunk names itself, so it has 1.
   */
  blooms: 5,
  firstOffset: 8,
  latestTimestamp: 16,
  checksum: 24,
} as const;

/**
 * A run whose stored bytes and user bytes are both at most this many stores a lateness of 0, which means unknown (see
 * `delayOf`). A lateness lets a read with a range of timestamps skip chunks, and lets a search deliver records before
 * it has decoded the whole run. But all of such a run costs little more than the footer and one chunk.
 */
export const SMALL_RUN_BYTES: number = 256 * 1024;
/** The highest lateness. Its `delayOf` is at least the distance between any two timestamps. */
export const LATENESS_MAX = 56;

/**
 * A run's *lateness* says how far its timestamps are out of order. This returns the most milliseconds by which a record
 * can be older than a record in an earlier chunk of the run.
 */
export function delayOf(lateness: number): number {
  return lateness === 0 ? Infinity : Math.floor(2 ** (lateness - 2));
}

/** A run as the footer holds it. */
export interface FooterRun extends SegmentRun {
  /** The coordinator assigns the first offset; offsets here count from 0. */
  readonly relative: boolean;
  /**
   * How far timestamps are out of order (see `delayOf`): 0 if that is not stated, and 1 if the chunks are in order of
   * time.
   */
  readonly lateness: number;
  /** Index of its first chunk in the segment's chunk index. */
  readonly firstChunk: number;
}

/** What a segment says about itself. */
export interface SegmentFacts {
  readonly storeId: Uint8Array;
  readonly objectKey: string;
  /** When the segment was written, in milliseconds since 1970, as the store's clock told the time. */
  readonly createdAt: number;
}

/**
 * What a reader knows about the segment it opens. `storeId: 'any'` is for tools that are given a file by its path: they
 * know neither the store nor the object key, and `objectKey` then only names the file in errors.
 */
export interface ExpectedSegment {
  readonly storeId: Uint8Array | 'any';
  readonly objectKey: string;
  /**
   * The footer's checksum as it was committed. If it is given, a different valid segment under the same key is refused.
   */
  readonly checksum?: bigint;
}

/**
 * Hashes the object key. The header and the footer store the hash, so that readers notice an object under the wrong
 * key.
 */
export function objectKeyHash(objectKey: string): bigint {
  return xxh64(Buffer.from(flat(objectKey), 'utf8'));
}

export function writeRun(view: DataView, at: number, run: FooterRun): void {
  view.setUint32(at + RUN_FIELD.streamId, run.streamId, true);
  view.setUint32(at + RUN_FIELD.chunks, run.chunks, true);
  writeUint64(view, at + RUN_FIELD.firstOffset, run.firstOffset);
  writeUint64(view, at + RUN_FIELD.nextOffset, run.nextOffset);
  writeUint64(view, at + RUN_FIELD.byteOffset, run.byteOffset);
  writeUint64(view, at + RUN_FIELD.byteLength, run.byteLength);
  writeUint64(view, at + RUN_FIELD.records, run.records);
  writeUint64(view, at + RUN_FIELD.userBytes, run.userBytes);
  writeUint64(view, at + RUN_FIELD.trackingBytes, run.trackingBytes);
  writeInt64(view, at + RUN_FIELD.firstTimestamp, run.firstTimestamp);
  writeInt64(view, at + RUN_FIELD.lastTimestamp, run.lastTimestamp);
  view.setUint32(at + RUN_FIELD.epoch, run.epoch, true);
  view.setUint32(at + RUN_FIELD.flags, run.relative ? RUN_FLAG.relative : 0, true);
  writeUint64(view, at + RUN_FIELD.lateness, run.lateness);
  view.setUint32(at + RUN_FIELD.firstChunk, run.firstChunk, true);
  view.setUint32(at + RUN_FIELD.reserved, 0, true);
}

/** Reads an entry of the run table without validating it. Fields above 2^53 - 1 become `NaN`. */
export function readRun(view: DataView, at: number): FooterRun {
  return {
    streamId: view.getUint32(at + RUN_FIELD.streamId, true),
    firstOffset: readUint64(view, at + RUN_FIELD.firstOffset),
    nextOffset: readUint64(view, at + RUN_FIELD.nextOffset),
    records: readUint64(view, at + RUN_FIELD.records),
    userBytes: readUint64(view, at + RUN_FIELD.userBytes),
    trackingBytes: readUint64(view, at + RUN_FIELD.trackingBytes),
    firstTimestamp: readInt64(view, at + RUN_FIELD.firstTimestamp),
    lastTimestamp: readInt64(view, at + RUN_FIELD.lastTimestamp),
    epoch: view.getUint32(at + RUN_FIELD.epoch, true),
    byteOffset: readUint64(view, at + RUN_FIELD.byteOffset),
    byteLength: readUint64(view, at + RUN_FIELD.byteLength),
    chunks: view.getUint32(at + RUN_FIELD.chunks, true),
    relative: (view.getUint32(at + RUN_FIELD.flags, true) & RUN_FLAG.relative) !== 0,
    lateness: readUint64(view, at + RUN_FIELD.lateness),
    firstChunk: view.getUint32(at + RUN_FIELD.firstChunk, true),
  };
}
