/**
 * Opens a segment through its footer, and keeps the footer in memory. That usually takes one ranged read, and a second
 * if the footer is large. A scan that knows a run's byte range needs no footer, and uses `chunk-stream.ts` instead.
 */
import { atOnce, inSlices, Slicer } from '../base/slices.ts';
import { SpareMemory } from '../base/spare-memory.ts';
import { Turns } from '../base/turns.ts';
import { memoryInPlace } from '../codec/in-place.ts';
import { KIB } from '../limits/limits.ts';
import { CHUNK_TYPE } from './chunk-format.ts';
import { type StoredChunk, readStoredChunk } from './chunk-reader.ts';
import { STREAM_READ_BYTES, streamChunks } from './chunk-stream.ts';
import { segmentCorrupt } from './errors.ts';
import { checkSegmentSize, parseFooter, parseTail } from './footer-parser.ts';
import type { SegmentFooter } from './footer.ts';
import {
  type ExpectedSegment,
  type FooterRun,
  SEGMENT_HEADER_BYTES,
  TAIL_BYTES,
  TAIL_READ_BYTES,
  TAIL_READ_DIVISOR,
} from './format.ts';
import { readRange, type SegmentSource } from './source.ts';

/** A reusable buffer for a chunk has at least this size, so that it also fits a later chunk that is a little larger. */
const CHUNK_MEMORY_BYTES_MIN: number = 128 * KIB;

/**
 * A footer larger than this is validated with pauses that let the event loop run. Such footers are validated one at a
 * time, because several together would hold up each turn of the event loop for longer.
 */
const FOOTER_BYTES_AT_ONCE: number = 256 * KIB;
const largeFooters = new Turns();
const slicer = new Slicer();

/** Which of a run's chunks to stream. */
export interface RunRange {
  /** Index in the segment of the first chunk. Default: the run's first. */
  readonly fromChunk?: number;
  /** First offset that the coordinator assigned to a relative run. Default 0. */
  readonly base?: number;
  /** Bytes of one read, a multiple of 8. */
  readonly readBytes?: number;
}

export class SegmentReader {
  readonly #source: SegmentSource;
  readonly objectKey: string;
  readonly footer: SegmentFooter;

  private constructor(source: SegmentSource, objectKey: string, footer: SegmentFooter) {
    this.#source = source;
    this.objectKey = objectKey;
    this.footer = footer;
  }

  /**
   * Reads and checks the footer. Throws `ERR_MILLRACE_FOREIGN_FILE` for another store's segment,
   * `ERR_MILLRACE_SEGMENT_CORRUPT` for corruption or a wrong key or checksum, `ERR_MILLRACE_FORMAT_TOO_NEW` for a newer
   * format, and what the source throws.
   */
  static async open(source: SegmentSource, expected: ExpectedSegment): Promise<SegmentReader> {
    const { objectKey } = expected;
    checkSegmentSize(source.size, objectKey);
    const tailBytes = Math.max(TAIL_READ_BYTES, Math.ceil(source.size / TAIL_READ_DIVISOR));
    const firstRead = Math.min(source.size, tailBytes);
    let end = await readRange(source, objectKey, source.size - firstRead, firstRead);
    const place = parseTail(end, source.size, objectKey);
    const needed = place.bytes + TAIL_BYTES;
    if (needed > end.length) end = await readRange(source, objectKey, place.position, needed);
    // If the read fetched much more than the footer, copy the footer out, so that a cached reader does not retain the
    // rest.
    const kept = needed < end.length / 2 ? new Uint8Array(end.subarray(end.length - needed)) : end;
    const parsing = parseFooter(kept, place, expected);
    const footer =
      needed <= FOOTER_BYTES_AT_ONCE ? atOnce(parsing) : await largeFooters.take(() => inSlices(parsing, slicer));
    if (expected.checksum !== undefined && footer.checksum !== expected.checksum) {
      const found = `a footer with checksum ${footer.checksum.toString(16)}`;
      const problem = `expected checksum ${expected.checksum.toString(16)}, found ${found}`;
      throw segmentCorrupt(objectKey, place.position, problem);
    }
    return new SegmentReader(source, objectKey, footer);
  }

  /**
   * Reads one chunk by its index in the segment, and checks it against the chunk index. If `memory` is given, the
   * chunk's buffer is borrowed from that pool, and the caller must give it back.
   */
  async chunk(index: number, base = 0, memory?: SpareMemory): Promise<StoredChunk> {
    const { position, bytes } = this.footer.chunk(index);
    const into = memory?.buffer(bytes, Math.max(bytes, CHUNK_MEMORY_BYTES_MIN));
    return this.#checked(await readRange(this.#source, this.objectKey, position, bytes, into), index, position, base);
  }

  /**
   * As `chunk`, but synchronous. It reads into a buffer that the whole thread shares, so the caller must be done with
   * the chunk before it awaits anything. Returns `undefined` if the chunk is large or the source cannot read
   * synchronously.
   */
  chunkNow(index: number, base: number): StoredChunk | undefined {
    const { position, bytes } = this.footer.chunk(index);
    if (this.#source.readNow === undefined || bytes > CHUNK_MEMORY_BYTES_MIN) return undefined;
    const into = memoryInPlace(bytes);
    return this.#source.readNow(position, into) ? this.#checked(into, index, position, base) : undefined;
  }

  #checked(stored: Uint8Array, index: number, position: number, base: number): StoredChunk {
    const { keyHash } = this.footer;
    const chunk = readStoredChunk(stored, 0, { objectKey: this.objectKey, keyHash, position, base });
    this.#checkIndexed(chunk, index);
    return chunk;
  }

  /** Streams a run's chunks. Each is verified, and checked against the chunk index. */
  async *chunks(run: FooterRun, range: RunRange = {}): AsyncGenerator<StoredChunk> {
    let index = range.fromChunk ?? run.firstChunk;
    const position = this.footer.chunkPosition(index);
    const length = run.byteOffset + run.byteLength - position;
    const { objectKey } = this;
    const { keyHash } = this.footer;
    // The fields are listed one by one, because an object spread here would leave, for each run, a kilobyte of garbage
    // that only a full collection frees.
    const { base = 0, readBytes = STREAM_READ_BYTES } = range;
    const chunks = { base, readBytes, objectKey, keyHash, position, length, streamId: run.streamId };
    for await (const chunk of streamChunks(this.#source, chunks)) {
      this.#checkIndexed(chunk, index);
      index += 1;
      yield chunk;
    }
  }

  /**
   * As `chunks`, for all runs in one pass, so that one read can span several runs. A chunk is valid until the next is
   * asked for.
   */
  async *allChunks(): AsyncGenerator<StoredChunk> {
    const { keyHash, runsEnd } = this.footer;
    const position = SEGMENT_HEADER_BYTES;
    const range = {
      objectKey: this.objectKey,
      keyHash,
      position,
      length: runsEnd - position,
      memory: new SpareMemory(),
    };
    let index = 0;
    for await (const chunk of streamChunks(this.#source, range)) {
      this.#checkIndexed(chunk, index);
      index += 1;
      yield chunk;
    }
  }

  /**
   * Compares a chunk with its entry in the index. If the disk has lost a write, an older chunk may lie there that is
   * valid in itself, but has a different checksum or length.
   */
  #checkIndexed(chunk: StoredChunk, index: number): void {
    const { position, bytes, checksum } = this.footer.chunk(index);
    const stored = chunk.contentChecksum ^ this.footer.keyHash;
    if (chunk.position === position && chunk.bytes.length === bytes && stored === checksum) {
      if ((chunk.header.type === CHUNK_TYPE.blooms) === this.footer.isBloomChunk(index)) return;
      throw segmentCorrupt(this.objectKey, position, `the index disagrees on whether chunk ${index} is a Bloom chunk`);
    }
    const found = `${chunk.bytes.length} bytes with checksum ${stored.toString(16)} at ${chunk.position}`;
    const problem = `expected chunk ${index} of ${bytes} bytes with checksum ${checksum.toString(16)}, found ${found}`;
    throw segmentCorrupt(this.objectKey, position, problem);
  }
}
