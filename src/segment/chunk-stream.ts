/**
 * Streams the chunks in a byte range of a segment. It needs no footer, because the coordinator knows each run's range.
 * It holds only the current chunk and the buffers of two reads in memory: the current read and the next.
 */
import { assert } from '../base/assert.ts';
import { alignUp } from '../base/bytes.ts';
import { SpareMemory } from '../base/spare-memory.ts';
import { CODEC } from '../codec/compression.ts';
import { CHUNK_ALIGNMENT, CHUNK_HEADER_BYTES, chunkBytes, type ChunkHeader } from './chunk-format.ts';
import { checkedChunkHeader, readStoredChunk, type StoredChunk, verifiedChunk } from './chunk-reader.ts';
import { segmentCorrupt } from './errors.ts';
import { objectKeyHash } from './format.ts';
import { readRange, type SegmentSource } from './source.ts';

/** The default size of one read. While the caller consumes its chunks, the next read is under way. */
export const STREAM_READ_BYTES: number = 1024 * 1024;

/**
 * A range shorter than one read gets a buffer of its own size, rounded up to a multiple of this. With buffers of the
 * full size, thousands of small stores in one process would use up the memory.
 */
const SMALL_READ_BYTES: number = 32 * 1024;

const NOTHING = new Uint8Array(0);

/** Which chunks to stream. */
export interface ChunkRange {
  readonly objectKey: string;
  /** The hash of the object key, which is part of each chunk's checksum. By default it is computed from `objectKey`. */
  readonly keyHash?: bigint;
  /** The byte position of the first chunk in the segment. */
  readonly position: number;
  /** Bytes of all chunks. */
  readonly length: number;
  /**
   * If this is given, every chunk must belong to this stream, and begin at the offset where the previous chunk ended.
   */
  readonly streamId?: number;
  /**
   * The offsets at which the first chunk must begin and the last must end, so that intact chunks of another run are
   * refused. They are checked only if `streamId` is given.
   */
  readonly firstOffset?: number;
  readonly nextOffset?: number;
  /** First offset that the coordinator assigned to a relative run. Default 0. */
  readonly base?: number;
  /** Bytes of one read, a multiple of 8. */
  readonly readBytes?: number;
  /**
   * A pool from which reads borrow their buffers. With it, a chunk is valid only until the next one is asked for, and
   * the source must not keep the buffers that it returns. Without it, a chunk stays valid as long as the bytes that the
   * source has returned, unless `joined` is given.
   */
  readonly memory?: SpareMemory | undefined;
  /**
   * A pool of buffers for joining a chunk that spans two or more reads. Such a chunk is then valid only until the next
   * one is asked for. By default the range uses a private pool if `memory` is given, and otherwise new memory for each
   * chunk.
   */
  readonly joined?: SpareMemory;
  /**
   * If true, a chunk that is stored uncompressed stays valid even with `memory`, because its buffer is not returned to
   * the pool. This is for callers that hand out views of such a chunk's body.
   */
  readonly keepsUncompressed?: boolean;
}

/** Chunks of one run. */
export type RunChunks = ChunkRange & Required<Pick<ChunkRange, 'streamId' | 'keyHash' | 'base'>>;

/** Yields the chunks of `range` in order, each verified. */
export async function* streamChunks(source: SegmentSource, range: ChunkRange): AsyncGenerator<StoredChunk> {
  const cursor = new ChunkCursor(source, range);
  let nextOffset = range.firstOffset;
  for (let chunk = await cursor.next(); chunk !== undefined; chunk = await cursor.next()) {
    if (range.streamId !== undefined) nextOffset = checkOrder(range, chunk, nextOffset);
    yield chunk;
  }
}

/** As `streamChunks`, for a range that is already in `bytes`. */
export function* chunksIn(bytes: Uint8Array, range: RunChunks): Generator<StoredChunk> {
  const { objectKey, keyHash, base } = range;
  for (let at = 0, nextOffset = range.firstOffset; at < bytes.length;) {
    const chunk = readStoredChunk(bytes, at, { objectKey, keyHash, position: range.position + at, base });
    nextOffset = checkOrder(range, chunk, nextOffset);
    at += chunk.bytes.length;
    yield chunk;
  }
}

/**
 * Throws unless the chunk continues the expected run, so that a reader never sees another run's records. Returns the
 * offset at which the next chunk must begin.
 */
function checkOrder(range: ChunkRange, { header, position, bytes }: StoredChunk, expected: number | undefined): number {
  const end = header.firstOffset + header.offsetSpan;
  const isLast = position + bytes.length === range.position + range.length;
  let problem: string | undefined;
  if (header.streamId !== range.streamId) {
    problem = `expected a chunk of stream ${range.streamId as number}, found one of ${header.streamId}`;
  } else if (expected !== undefined && header.firstOffset !== expected) {
    problem = `expected a chunk from offset ${expected}, found one from ${header.firstOffset}`;
  } else if (range.nextOffset !== undefined && (isLast ? end !== range.nextOffset : end > range.nextOffset)) {
    const what = isLast ? 'the last chunk' : 'a chunk';
    problem = `expected ${what} up to offset ${range.nextOffset}, found one up to ${end}`;
  }
  if (problem !== undefined) throw segmentCorrupt(range.objectKey, position, problem);
  return end;
}

/** Splits consecutive reads into chunks. Only a chunk that spans reads is copied. */
class ChunkCursor {
  readonly #range: ChunkRange;
  readonly #reads: ReadAhead;
  readonly #end: number;
  readonly #keyHash: bigint;
  #position: number;
  #current: Uint8Array = NOTHING;
  #at = 0;
  /** The buffer of the last chunk that was joined from several reads. It is borrowed from `#spare`. */
  #joined: Uint8Array | undefined;
  readonly #spare: SpareMemory | undefined;
  /** Whether the caller may keep a view of `#current`, which must then not go back to the pool. */
  #currentIsKept = false;

  constructor(source: SegmentSource, range: ChunkRange) {
    this.#range = range;
    this.#reads = new ReadAhead(source, range);
    this.#spare = range.joined ?? (range.memory === undefined ? undefined : new SpareMemory(1));
    this.#position = range.position;
    this.#end = range.position + range.length;
    this.#keyHash = range.keyHash ?? objectKeyHash(range.objectKey);
  }

  async next(): Promise<StoredChunk | undefined> {
    if (this.#position === this.#end) {
      this.#recycleCurrent();
      if (this.#joined !== undefined) this.#spare?.recycle(this.#joined);
      return undefined;
    }
    const { objectKey, base = 0 } = this.#range;
    const place = { objectKey, keyHash: this.#keyHash, position: this.#position, base };
    const room = this.#end - this.#position;
    if (this.#at === this.#current.length) await this.#advance();
    if (this.#current.length - this.#at >= Math.min(CHUNK_HEADER_BYTES, room)) {
      const header = checkedChunkHeader(this.#current, this.#at, room, place);
      return this.#keep(verifiedChunk(await this.#take(lengthOf(header)), header, place));
    }
    const head = new Uint8Array(CHUNK_HEADER_BYTES);
    await this.#fill(head, 0);
    const header = checkedChunkHeader(head, 0, room, place);
    const bytes = this.#allocateJoined(lengthOf(header));
    bytes.set(head);
    await this.#fill(bytes, head.length);
    return this.#keep(verifiedChunk(bytes, header, place));
  }

  /** Returns the next `length` bytes as one array. The caller has checked that the range has that many left. */
  async #take(length: number): Promise<Uint8Array> {
    if (this.#current.length - this.#at >= length) {
      this.#position += length;
      this.#at += length;
      return this.#current.subarray(this.#at - length, this.#at);
    }
    const joined = this.#allocateJoined(length);
    await this.#fill(joined, 0);
    return joined;
  }

  /** Fills `target`, from index `filled` on, with the next bytes of the range. */
  async #fill(target: Uint8Array, filled: number): Promise<void> {
    this.#position += target.length - filled;
    for (let at = filled; at < target.length;) {
      if (this.#at === this.#current.length) await this.#advance();
      const count = Math.min(target.length - at, this.#current.length - this.#at);
      target.set(this.#current.subarray(this.#at, this.#at + count), at);
      at += count;
      this.#at += count;
    }
  }

  #allocateJoined(length: number): Uint8Array {
    if (this.#spare === undefined) return Buffer.allocUnsafeSlow(length);
    if (this.#joined !== undefined) this.#spare.recycle(this.#joined);
    this.#joined = this.#spare.buffer(length, alignUp(length, SMALL_READ_BYTES));
    return this.#joined;
  }

  /** With `keepsUncompressed`, makes sure that the buffer of an uncompressed chunk never goes back to its pool. */
  #keep(chunk: StoredChunk): StoredChunk {
    if (this.#range.keepsUncompressed !== true || chunk.header.codec !== CODEC.none) return chunk;
    const { buffer } = chunk.bytes;
    if (buffer === this.#current.buffer) this.#currentIsKept = true;
    if (buffer === this.#joined?.buffer) this.#joined = undefined;
    return chunk;
  }

  #recycleCurrent(): void {
    if (!this.#currentIsKept) this.#range.memory?.recycle(this.#current);
    this.#currentIsKept = false;
    this.#current = NOTHING;
    this.#at = 0;
  }

  async #advance(): Promise<void> {
    // Give the buffer back first, so that the read which `ReadAhead.next` starts in advance can reuse it.
    this.#recycleCurrent();
    this.#current = await this.#reads.next();
  }
}

function lengthOf({ storedBytes, trailerBytes }: ChunkHeader): number {
  return chunkBytes(storedBytes, trailerBytes);
}

/** Reads a range piece by piece, always one piece ahead of what was asked for. */
class ReadAhead {
  readonly #source: SegmentSource;
  readonly #objectKey: string;
  readonly #readBytes: number;
  readonly #memory: SpareMemory | undefined;
  /** The size with which a new buffer is allocated, so that later reads can reuse it. */
  readonly #capacity: number;
  readonly #end: number;
  #position: number;
  #pending: Promise<Uint8Array> | undefined;

  constructor(source: SegmentSource, range: ChunkRange) {
    this.#source = source;
    this.#objectKey = range.objectKey;
    this.#readBytes = range.readBytes ?? STREAM_READ_BYTES;
    this.#memory = range.memory;
    assert(this.#readBytes > 0 && this.#readBytes % CHUNK_ALIGNMENT === 0, 'reads keep the alignment of chunks');
    this.#capacity = Math.min(this.#readBytes, alignUp(range.length, SMALL_READ_BYTES));
    this.#position = range.position;
    this.#end = range.position + range.length;
    const inside = range.position >= 0 && range.length >= 0 && this.#end <= source.size;
    if (!inside) {
      const problem = `expected chunks up to ${this.#end}, the object ends at ${source.size}`;
      throw segmentCorrupt(range.objectKey, range.position, problem);
    }
  }

  async next(): Promise<Uint8Array> {
    this.#pending ??= this.#start();
    const piece = await this.#pending;
    this.#pending = this.#position < this.#end ? this.#start() : undefined;
    return piece;
  }

  #start(): Promise<Uint8Array> {
    assert(this.#position < this.#end, 'no read beyond the range');
    const length = Math.min(this.#readBytes, this.#end - this.#position);
    const into = this.#memory?.buffer(length, this.#capacity);
    const read = readRange(this.#source, this.#objectKey, this.#position, length, into);
    this.#position += length;
    // A caller that stops early never awaits the read ahead, whose failure must not become an unhandled rejection.
    read.catch(() => undefined);
    return read;
  }
}
