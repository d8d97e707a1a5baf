/**
 * A segment: the chunks of many streams, grouped into runs. See `docs/internals/formats/segment.md`.
 *
 * ```
 * header 64 B · runs, ordered by (stream id, first offset) · zeros · footer · tail 32 B
 * footer = footer header 64 B · run table, 112 B a run · chunk index, 32 B a chunk
 * ```
 *
 * The zeros make the whole length a multiple of 4,096, because segments are written with direct I/O. They lie in front
 * of the footer, so that the end of the file is the end of the tail and one read of the last bytes opens the segment.
 * The chunk index repeats every chunk's checksum: the footer's checksum therefore covers the whole segment.
 *
 * ```
 * header                      footer header               tail
 *   0 checksum u64 of [8,64)    0 magic u32 "MRFT"          0 footer position u64
 *   8 magic u32 "MRSG"          4 version u16               8 footer bytes u32, without the tail
 *  12 version u16               6 reserved u16 0           12 version u16
 *  14 reserved u16 0            8 store id 16 B            14 reserved u16 0
 *  16 store id 16 B            24 object key hash u64      16 checksum u64 of footer and tail [0,16)
 *  32 object key hash u64      32 created at i64           24 reserved u32 0
 *  40 created at i64           40 runs u32                 28 magic u32 "MREN"
 *  48 reserved 16 B 0          44 chunks u32
 *                              48 runs end u64
 *                              56 reserved 8 B 0
 *
 * run                                             chunk index entry
 *   0 stream id u32                                 0 position u64
 *   4 chunks u32                                    8 first offset u64
 *   8 first offset u64                             16 latest timestamp i64: the largest in the run up to
 *  16 next offset u64                                 and with this chunk; NO_TIMESTAMP before any record
 *  24 position u64       of its first chunk        24 checksum u64 of the chunk
 *  32 bytes u64          of its chunks
 *  40 records u64
 *  48 user bytes u64
 *  56 tracking bytes u64
 *  64 first timestamp i64
 *  72 last timestamp i64
 *  80 epoch u32
 *  84 flags u32          1: relative
 *  88 lateness u64       0: not stated
 *  96 unused u64 0
 * 104 first chunk u32    its index in the chunk index
 * 108 reserved u32 0
 * ```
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
/** Of the footer and the tail where a stream has several relative runs. */
export const SPLIT_RUNS_VERSION: number = SEGMENT_VERSIONS.splitRuns;
export const STORE_ID_BYTES = 16;

export const SEGMENT_HEADER_BYTES = 64;
export const FOOTER_HEADER_BYTES = 64;
export const RUN_BYTES = 112;
export const INDEX_ENTRY_BYTES = 32;
export const TAIL_BYTES = 32;

/** One read of this many bytes at the end opens most segments. */
export const TAIL_READ_BYTES: number = 64 * 1024;
/** Of a large segment that one read is a larger part: an index entry for every 16 KiB, as full chunks of JSON take. */
export const TAIL_READ_DIVISOR = 384;

/** As the latest timestamp of an index entry: no record so far. */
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

/** Run flags. */
export const RUN_FLAG = {
  /** Its chunks are relative: the coordinator assigns its first offset, and it counts from 0 here. */
  relative: 1,
} as const;

export const INDEX_FIELD = {
  position: 0,
  firstOffset: 8,
  latestTimestamp: 16,
  checksum: 24,
} as const;

/** A run up to this size costs little more to read than its segment's footer and a chunk, so it states no lateness. */
export const SMALL_RUN_BYTES: number = 256 * 1024;
/** Covers the distance between any two timestamps. */
export const LATENESS_MAX = 56;

/** The most milliseconds by which a record is earlier than one in an earlier chunk of a run with this `lateness`. */
export function delayOf(lateness: number): number {
  return lateness === 0 ? Infinity : Math.floor(2 ** (lateness - 2));
}

/** A run as the footer holds it. */
export interface FooterRun extends SegmentRun {
  /** The coordinator assigns the first offset; offsets here count from 0. */
  readonly relative: boolean;
  /** For `delayOf`: 0 if it is not stated, and 1 if the chunks are in order of time. */
  readonly lateness: number;
  /** Index of its first chunk in the segment's chunk index. */
  readonly firstChunk: number;
}

/** What a segment says about itself. */
export interface SegmentFacts {
  readonly storeId: Uint8Array;
  readonly objectKey: string;
  /** Milliseconds since the epoch, by the clock of the store. */
  readonly createdAt: number;
}

/**
 * What a reader knows about the segment it opens. `storeId: 'any'` is for tools that are given a file by its path: they
 * know neither the store nor the object key, and `objectKey` then only names the file in errors.
 */
export interface ExpectedSegment {
  readonly storeId: Uint8Array | 'any';
  readonly objectKey: string;
  /** The footer's checksum as it was committed: another valid object under the same key does not pass. */
  readonly checksum?: bigint;
}

/** The object key as the header and footer keep it: enough to notice an object under the wrong key. */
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

/** Reads an entry without judging it; fields above 2^53 - 1 are `NaN`. */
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
