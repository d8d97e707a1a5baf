/**
 * The header of a chunk, which is the unit of compression, of checksums and of reads. The header describes the chunk
 * fully, so that a run can be read without the segment's footer. `docs/internals/formats/segment.md` explains each
 * field.
 *
 * Because scans may skip the segment's header and footer, an intact chunk from another object could pass as valid. So a
 * chunk's checksum is the xxh64 of its bytes XOR the hash of the object key, which is never reused. A merge can then
 * bind a chunk to its new object by changing eight bytes. These designs were rejected:
 * - Seeding xxh64 with the key, or storing the key's hash among the checked bytes, would make a merge hash each chunk
 *   that it copies a second time.
 * - Mixing the store's id into the checksum would make the restore of a backup under a new id change every chunk.
 * - One checksum for a whole run could be compared only at the run's end, after its records have been delivered.
 * - Checking the object's identity in the segment's header or footer before a scan would add a request for each object.
 */
import { alignUp, readInt64, readUint64, writeInt64, writeUint64 } from '../base/bytes.ts';
import { CHUNK_VERSIONS } from '../base/format-versions.ts';
import { CODEC, isCodec } from '../codec/compression.ts';
import {
  CHUNK_OFFSETS_MAX,
  CHUNK_RAW_BYTES_MAX,
  CHUNK_TRAILER_BYTES_MAX,
  MIB,
  PACKED_RAW_BYTES_MAX,
} from '../limits/limits.ts';
import { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, RECORD_HEADER_BYTES } from '../record/frame-format.ts';

export const CHUNK_MAGIC = 0x4b43524d;
/** The newest version of a chunk that this code reads. */
export const CHUNK_VERSION: number = CHUNK_VERSIONS.blooms;
export const CHUNK_HEADER_BYTES = 88;
/** Chunks begin at multiples of this many bytes, so that the frames of an uncompressed body are aligned in the file. */
export const CHUNK_ALIGNMENT = 8;
/** The checksum covers everything from here to the end of the chunk. */
export const CHUNK_CHECKED_FROM = 8;
/** With its header, a Bloom chunk takes at most 1 MiB, which bounds the memory that filters take in a reader or job. */
export const BLOOM_BODY_BYTES_MAX: number = MIB - CHUNK_HEADER_BYTES;

/** What a chunk carries. */
export const CHUNK_TYPE = {
  /** User records in the body; tracking, if any, in the trailer. */
  records: 1,
  /** Changes of tracking in the body: written if the run has no newly built last chunk to carry them in a trailer. */
  trackingDelta: 2,
  /** The stream's whole tracking in the body, so that the tracking in its earlier chunks is no longer needed. */
  trackingSnapshot: 3,
  /** The Bloom filters of earlier chunks of the run in the body: see `bloom-chunk.ts`. */
  blooms: 4,
} as const;
export type ChunkType = (typeof CHUNK_TYPE)[keyof typeof CHUNK_TYPE];

export const CHUNK_FLAG = {
  /** Offsets count from the first offset of the run, which only the coordinator knows. */
  relative: 1,
  /** At least one record has headers, which are the user's named values beside its key and value. */
  headers: 2,
} as const;

export const CHUNK_FIELD = {
  checksum: 0,
  magic: 8,
  version: 12,
  type: 14,
  codec: 15,
  flags: 16,
  streamId: 20,
  firstOffset: 24,
  frameBase: 32,
  recordCount: 40,
  offsetSpan: 44,
  firstTimestamp: 48,
  lastTimestamp: 56,
  epoch: 64,
  userBytes: 68,
  rawBytes: 72,
  storedBytes: 76,
  trailerBytes: 80,
  reserved: 84,
} as const;

/**
 * The fields of a chunk's header, apart from checksum, magic and version. Readers add `frameBase` to the offsets in the
 * frames. `offsetSpan` counts the covered offsets. `storedBytes` is the size of the body in the segment, and `rawBytes`
 * its size once it is decompressed or unpacked.
 */
export interface ChunkHeader {
  readonly type: number;
  readonly codec: number;
  readonly flags: number;
  readonly streamId: number;
  readonly firstOffset: number;
  readonly frameBase: number;
  readonly recordCount: number;
  readonly offsetSpan: number;
  readonly firstTimestamp: number;
  readonly lastTimestamp: number;
  readonly epoch: number;
  readonly userBytes: number;
  readonly rawBytes: number;
  readonly storedBytes: number;
  readonly trailerBytes: number;
  /** Always 0. */
  readonly reserved: number;
}

/** The lowest version that can hold the chunk, so that older readers refuse no more than they must. */
export function chunkVersionOf({ type, codec, flags }: ChunkHeader): number {
  if (type === CHUNK_TYPE.blooms) return CHUNK_VERSIONS.blooms;
  if (codec === CODEC.packed) return CHUNK_VERSIONS.packed;
  return (flags & CHUNK_FLAG.headers) === 0 ? CHUNK_VERSIONS.plain : CHUNK_VERSIONS.headers;
}

/** Writes a header without its checksum at `at`. */
export function writeChunkHeader(view: DataView, at: number, header: ChunkHeader): void {
  view.setUint32(at + CHUNK_FIELD.magic, CHUNK_MAGIC, true);
  view.setUint16(at + CHUNK_FIELD.version, chunkVersionOf(header), true);
  view.setUint8(at + CHUNK_FIELD.type, header.type);
  view.setUint8(at + CHUNK_FIELD.codec, header.codec);
  view.setUint32(at + CHUNK_FIELD.flags, header.flags, true);
  view.setUint32(at + CHUNK_FIELD.streamId, header.streamId, true);
  writeUint64(view, at + CHUNK_FIELD.firstOffset, header.firstOffset);
  writeInt64(view, at + CHUNK_FIELD.frameBase, header.frameBase);
  view.setUint32(at + CHUNK_FIELD.recordCount, header.recordCount, true);
  view.setUint32(at + CHUNK_FIELD.offsetSpan, header.offsetSpan, true);
  writeInt64(view, at + CHUNK_FIELD.firstTimestamp, header.firstTimestamp);
  writeInt64(view, at + CHUNK_FIELD.lastTimestamp, header.lastTimestamp);
  view.setUint32(at + CHUNK_FIELD.epoch, header.epoch, true);
  view.setUint32(at + CHUNK_FIELD.userBytes, header.userBytes, true);
  view.setUint32(at + CHUNK_FIELD.rawBytes, header.rawBytes, true);
  view.setUint32(at + CHUNK_FIELD.storedBytes, header.storedBytes, true);
  view.setUint32(at + CHUNK_FIELD.trailerBytes, header.trailerBytes, true);
  view.setUint32(at + CHUNK_FIELD.reserved, header.reserved, true);
}

/** Reads a header without validating it. */
export function readChunkHeader(view: DataView, at: number): ChunkHeader {
  return {
    type: view.getUint8(at + CHUNK_FIELD.type),
    codec: view.getUint8(at + CHUNK_FIELD.codec),
    flags: view.getUint32(at + CHUNK_FIELD.flags, true),
    streamId: view.getUint32(at + CHUNK_FIELD.streamId, true),
    firstOffset: readUint64(view, at + CHUNK_FIELD.firstOffset),
    frameBase: readInt64(view, at + CHUNK_FIELD.frameBase),
    recordCount: view.getUint32(at + CHUNK_FIELD.recordCount, true),
    offsetSpan: view.getUint32(at + CHUNK_FIELD.offsetSpan, true),
    firstTimestamp: readInt64(view, at + CHUNK_FIELD.firstTimestamp),
    lastTimestamp: readInt64(view, at + CHUNK_FIELD.lastTimestamp),
    epoch: view.getUint32(at + CHUNK_FIELD.epoch, true),
    userBytes: view.getUint32(at + CHUNK_FIELD.userBytes, true),
    rawBytes: view.getUint32(at + CHUNK_FIELD.rawBytes, true),
    storedBytes: view.getUint32(at + CHUNK_FIELD.storedBytes, true),
    trailerBytes: view.getUint32(at + CHUNK_FIELD.trailerBytes, true),
    reserved: view.getUint32(at + CHUNK_FIELD.reserved, true),
  };
}

/** The bytes a chunk occupies: header, body, trailer and padding. */
export function chunkBytes(storedBytes: number, trailerBytes: number): number {
  return alignUp(CHUNK_HEADER_BYTES + storedBytes + trailerBytes, CHUNK_ALIGNMENT);
}

export function isTrackingChunk({ type }: ChunkHeader): boolean {
  return type === CHUNK_TYPE.trackingDelta || type === CHUNK_TYPE.trackingSnapshot;
}

/**
 * Returns the stored bytes that count as tracking: the whole of a tracking chunk, or the trailer of a chunk of records.
 */
export function trackingBytesOf(header: ChunkHeader): number {
  return isTrackingChunk(header) ? chunkBytes(header.storedBytes, header.trailerBytes) : header.trailerBytes;
}

/**
 * Describes what is wrong with the header of a chunk that may take at most `room` bytes. Returns `undefined` if the
 * lengths are within bounds and the fields do not contradict each other.
 */
export function chunkProblem(header: ChunkHeader, room: number): string | undefined {
  return lengthProblem(header, room) ?? contentProblem(header);
}

function lengthProblem(header: ChunkHeader, room: number): string | undefined {
  const { codec, rawBytes, storedBytes, trailerBytes } = header;
  if (!isCodec(codec)) return `unknown codec ${codec}`;
  const most = codec === CODEC.packed ? PACKED_RAW_BYTES_MAX : CHUNK_RAW_BYTES_MAX;
  if (rawBytes > most) return `a body of ${rawBytes} bytes, above the bound of ${most}`;
  if (trailerBytes > CHUNK_TRAILER_BYTES_MAX) {
    return `a trailer of ${trailerBytes} bytes, above the bound of ${CHUNK_TRAILER_BYTES_MAX}`;
  }
  // A writer keeps a body as it is unless compression makes it smaller.
  const plausible = codec === CODEC.none ? storedBytes === rawBytes : storedBytes < rawBytes;
  if (!plausible) return `${storedBytes} stored bytes for ${rawBytes} raw ones with codec ${codec}`;
  const bytes = chunkBytes(storedBytes, trailerBytes);
  return bytes > room ? `a chunk of ${bytes} bytes where ${room} are left` : undefined;
}

function contentProblem(header: ChunkHeader): string | undefined {
  const { type, flags, firstOffset, recordCount, offsetSpan, firstTimestamp, lastTimestamp, rawBytes } = header;
  if ((flags & ~(CHUNK_FLAG.relative | CHUNK_FLAG.headers)) !== 0) return `unknown flags ${flags}`;
  if (header.reserved !== 0) return `${header.reserved} in its reserved field`;
  if (!Number.isSafeInteger(firstOffset + offsetSpan)) return 'offsets above 2^53 - 1';
  if (offsetSpan > CHUNK_OFFSETS_MAX) return `${offsetSpan} offsets, above the bound of ${CHUNK_OFFSETS_MAX}`;
  if (Number.isNaN(header.frameBase)) return 'a frame base outside the safe integers';
  if (recordCount > offsetSpan) return `${recordCount} records over ${offsetSpan} offsets`;
  if (!(firstTimestamp <= lastTimestamp)) return `timestamps from ${firstTimestamp} to ${lastTimestamp}`;
  if (recordCount === 0 && (firstTimestamp !== 0 || lastTimestamp !== 0 || header.userBytes !== 0)) {
    return 'timestamps or user bytes without records';
  }
  if (type === CHUNK_TYPE.records) {
    if (rawBytes % FRAME_ALIGNMENT !== 0) return `a body of ${rawBytes} bytes, which is not whole frames`;
    if (header.userBytes > rawBytes) return `${header.userBytes} user bytes in a body of ${rawBytes}`;
    const least = recordCount === 0 ? 0 : FRAME_HEADER_BYTES + recordCount * RECORD_HEADER_BYTES;
    return rawBytes < least ? `${recordCount} records in ${rawBytes} bytes` : undefined;
  }
  if (type === CHUNK_TYPE.blooms) {
    if (rawBytes > BLOOM_BODY_BYTES_MAX) return `Bloom filters of ${rawBytes} bytes`;
    const isPlain = header.codec === CODEC.none && flags === 0 && offsetSpan === 0 && header.trailerBytes === 0;
    return isPlain ? undefined : 'a codec, flags, offsets or a trailer in a Bloom chunk';
  }
  if (!isTrackingChunk(header)) return `unknown chunk type ${type}`;
  if (header.codec === CODEC.packed) return 'a packed body in a tracking chunk';
  if (offsetSpan !== 0 || header.trailerBytes !== 0) return 'offsets or a trailer in a tracking chunk';
  return undefined;
}
