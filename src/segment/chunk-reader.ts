/** Reads one chunk from memory. It checks the chunk's lengths and checksum before it decodes the body. */
import { messageOf } from '../base/any-error.ts';
import { viewOf } from '../base/bytes.ts';
import {
  type Codec,
  copyOut,
  decompress,
  decompressForNow,
  decompressLazily,
  type LazyBytes,
} from '../codec/compression.ts';
import { xxh64InPlace } from '../codec/in-place.ts';
import { asOutOfMemory } from '../errors/out-of-memory.ts';
import {
  CHUNK_CHECKED_FROM,
  CHUNK_FIELD,
  CHUNK_FLAG,
  CHUNK_HEADER_BYTES,
  CHUNK_MAGIC,
  CHUNK_VERSION,
  chunkBytes,
  type ChunkHeader,
  chunkProblem,
  chunkVersionOf,
  isTrackingChunk,
  readChunkHeader,
} from './chunk-format.ts';
import { segmentCorrupt, segmentTooNew } from './errors.ts';
import { objectKeyHash } from './format.ts';

/** Where a chunk is stored, and the base of its run. */
export interface ChunkPlace {
  readonly objectKey: string;
  /** The hash of the object key, which is part of the chunk's checksum. By default it is computed from `objectKey`. */
  readonly keyHash?: bigint;
  /** The chunk's byte position in the segment. */
  readonly position: number;
  /** First offset that the coordinator assigned to a relative run. Default 0. */
  readonly base?: number;
}

/** A chunk as it is stored, with its checksum verified. */
export interface StoredChunk {
  readonly objectKey: string;
  readonly position: number;
  /** The header as it is stored, except that in a relative run the base was added to `firstOffset` and `frameBase`. */
  readonly header: ChunkHeader;
  /** The whole chunk, header and padding included. */
  readonly bytes: Uint8Array;
  /** The checksum without the hash of the object key. A merge combines it with the hash of the new object's key. */
  readonly contentChecksum: bigint;
}

/** A chunk with its body uncompressed. Add `header.frameBase` to every offset in the frames of `body`. */
export interface DecodedChunk {
  readonly header: ChunkHeader;
  readonly body: Uint8Array;
  readonly trailer: Uint8Array;
}

/**
 * Reads the chunk header at `at` in `bytes` and checks it against the `room` that the chunk may take from there.
 * Throws `ERR_MILLRACE_SEGMENT_CORRUPT` or `ERR_MILLRACE_FORMAT_TOO_NEW`.
 */
export function checkedChunkHeader(bytes: Uint8Array, at: number, room: number, place: ChunkPlace): ChunkHeader {
  const { objectKey, position } = place;
  if (Math.min(room, bytes.length - at) < CHUNK_HEADER_BYTES) {
    const problem = `expected a chunk header of ${CHUNK_HEADER_BYTES} bytes, ${room} are left`;
    throw segmentCorrupt(objectKey, position, problem);
  }
  const view = viewOf(bytes);
  const magic = view.getUint32(at + CHUNK_FIELD.magic, true);
  if (magic !== CHUNK_MAGIC) {
    const problem = `expected the magic of a chunk, ${CHUNK_MAGIC.toString(16)}, found ${magic.toString(16)}`;
    throw segmentCorrupt(objectKey, position, problem);
  }
  const version = view.getUint16(at + CHUNK_FIELD.version, true);
  if (version > CHUNK_VERSION) throw segmentTooNew(objectKey, position, version, CHUNK_VERSION);
  const header = readChunkHeader(view, at);
  const problem =
    version === chunkVersionOf(header)
      ? chunkProblem(header, room)
      : `chunk version ${version} with flags ${header.flags}`;
  if (problem !== undefined) throw segmentCorrupt(objectKey, position, `the chunk header claims ${problem}`);
  return header;
}

/** Verifies the checksum of `bytes`, which is a whole chunk whose `header` has passed `checkedChunkHeader`. */
export function verifiedChunk(bytes: Uint8Array, header: ChunkHeader, place: ChunkPlace): StoredChunk {
  const { objectKey, position, keyHash = objectKeyHash(objectKey) } = place;
  const checksum = viewOf(bytes).getBigUint64(CHUNK_FIELD.checksum, true);
  const contentChecksum = xxh64InPlace(bytes.subarray(CHUNK_CHECKED_FROM));
  const found = contentChecksum ^ keyHash;
  if (checksum !== found) {
    const sums = `expected checksum ${checksum.toString(16)}, found ${found.toString(16)}`;
    throw segmentCorrupt(objectKey, position, `${sums} over the ${bytes.length} bytes of the chunk`);
  }
  return { objectKey, position, header: resolved(header, place), bytes, contentChecksum };
}

/** Reads and verifies the chunk at `at` in `bytes`, and ignores the bytes after it. */
export function readStoredChunk(bytes: Uint8Array, at: number, place: ChunkPlace): StoredChunk {
  const header = checkedChunkHeader(bytes, at, bytes.length - at, place);
  const end = at + chunkBytes(header.storedBytes, header.trailerBytes);
  return verifiedChunk(bytes.subarray(at, end), header, place);
}

/**
 * Returns the uncompressed body of a verified chunk. If the body is stored uncompressed, the result is a view of the
 * chunk. Otherwise it lies in `target` if that is large enough, or else in new memory. A caller that does not keep
 * bodies can pass the same `target` each time.
 */
export function chunkBody(chunk: StoredChunk, target?: Uint8Array): Uint8Array {
  return restored(chunk, (codec, stored, rawBytes) => decompress(codec, stored, rawBytes, target));
}

/**
 * As `chunkBody`, but the result is never a view of the chunk. Use it if the chunk's memory is shared or will be
 * reused.
 */
export function ownChunkBody(chunk: StoredChunk, target?: Uint8Array): Uint8Array {
  return copyOut(restored(chunk, decompressForNow), target);
}

/**
 * As `chunkBody`, but LZ4 is decompressed on demand: `reach(end)` makes the body's first `end` bytes available. A
 * packed body is unpacked at once. The bytes are valid until this thread decodes or packs another chunk.
 */
export function lazyChunkBody(chunk: StoredChunk): LazyBytes {
  const body = restored(chunk, decompressLazily);
  return {
    bytes: body.bytes,
    reach(end) {
      try {
        body.reach(end);
      } catch (error) {
        throw bodyCorrupt(chunk, error);
      }
    },
  };
}

/** Calls `decode` with a verified chunk's stored body. Its errors, except a lack of memory, count as corruption. */
export function restored<T>(chunk: StoredChunk, decode: (codec: Codec, stored: Uint8Array, rawBytes: number) => T): T {
  const { codec, storedBytes, rawBytes } = chunk.header;
  const stored = chunk.bytes.subarray(CHUNK_HEADER_BYTES, CHUNK_HEADER_BYTES + storedBytes);
  try {
    return decode(codec as Codec, stored, rawBytes);
  } catch (error) {
    throw bodyCorrupt(chunk, error);
  }
}

function bodyCorrupt(chunk: StoredChunk, error: unknown): Error {
  const why = `its body is not what the header says: ${messageOf(error)}`;
  return asOutOfMemory(error) ?? segmentCorrupt(chunk.objectKey, chunk.position, why, error);
}

/** Returns the trailer of a verified chunk, as a view of the chunk's memory. */
export function chunkTrailer(chunk: StoredChunk): Uint8Array {
  const from = CHUNK_HEADER_BYTES + chunk.header.storedBytes;
  return chunk.bytes.subarray(from, from + chunk.header.trailerBytes);
}

/**
 * Returns the chunk's tracking, which may be empty: the trailer of a chunk of records, or the body of a tracking chunk.
 */
export function chunkTracking(chunk: StoredChunk): Uint8Array {
  return isTrackingChunk(chunk.header) ? chunkBody(chunk) : chunkTrailer(chunk);
}

/** Reads, verifies and uncompresses the chunk at `at` in `bytes`. */
export function decodeChunk(bytes: Uint8Array, at: number, place: ChunkPlace): DecodedChunk {
  const chunk = readStoredChunk(bytes, at, place);
  return { header: chunk.header, body: chunkBody(chunk), trailer: chunkTrailer(chunk) };
}

function resolved(header: ChunkHeader, place: ChunkPlace): ChunkHeader {
  const { base = 0 } = place;
  if ((header.flags & CHUNK_FLAG.relative) === 0 || base === 0) return header;
  return { ...header, firstOffset: header.firstOffset + base, frameBase: header.frameBase + base };
}
