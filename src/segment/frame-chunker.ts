/**
 * Divides the frames of one run into chunks, whose size depends on the `ChunkForm`: chunks hold about 64 KiB
 * uncompressed, or 16 KiB in the form `small`, and those of the form `zstd` are packed if that saves enough. A frame is
 * never split, so a chunk can be larger. The chunker copies the caller's frames into the *open chunk*, the one being
 * filled, which lies in the memory where the segment's writer compresses it.
 */
import { assert } from '../base/assert.ts';
import { decompressForNow } from '../codec/compression.ts';
import { CHUNK_OFFSETS_MAX, CHUNK_RAW_BYTES_TARGET, SMALL_CHUNK_BYTES } from '../limits/limits.ts';
import { FRAME_FLAG } from '../record/frame-format.ts';
import { type FrameHeader, frameTimestamps, readFrameHeader } from '../record/frame-reader.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import { CHUNK_FLAG, CHUNK_TYPE } from './chunk-format.ts';
import { restored, type StoredChunk } from './chunk-reader.ts';
import type { ChunkFacts, SegmentWriter } from './writer.ts';

const NO_TRAILER = new Uint8Array(0);

/** What decides whether a frame fits a chunk. */
type FramePlace = Pick<FrameHeader, 'firstOffset' | 'offsetSpan' | 'frameBytes' | 'recordCount' | 'userBytes'>;

/**
 * Packing joins adjacent frames into one, which drops their frame headers. So the size of a chunk to be packed is
 * estimated as its user bytes, plus this many bytes for each record's own header and padding.
 */
const JOINED_RECORD_BYTES = 20;
/**
 * The most bytes of frames, before joining, in a chunk to be packed. The estimate by `JOINED_RECORD_BYTES` can be far
 * too low, because packing does not join frames that a publisher wrote or that have offsets without records.
 */
const UNJOINED_BYTES_MAX: number = 2 * CHUNK_RAW_BYTES_TARGET;

export class FrameChunker {
  readonly #writer: SegmentWriter;
  #compression: ChunkForm = 'lz4';
  #frameBase = 0;
  #firstOffset = 0;
  #nextOffset = 0;
  #records = 0;
  #userBytes = 0;
  #hasHeaders = false;
  #epoch = 0;
  #firstTimestamp = Infinity;
  #lastTimestamp = -Infinity;

  constructor(writer: SegmentWriter) {
    this.#writer = writer;
  }

  /**
   * Starts the next run. `firstOffset` may lie below the first frame, and the offsets between them then have no record.
   * `frameBase` is added to the offsets inside the frames to give the offsets of the run.
   */
  begin(firstOffset: number, compression: ChunkForm, frameBase = 0): void {
    this.#compression = compression;
    this.#frameBase = frameBase;
    this.#nextOffset = firstOffset;
    this.#reset();
  }

  /** Whether the frame fits into the open chunk. If not, the caller must call `writeBefore` before `add`. */
  fits({ firstOffset, offsetSpan, frameBytes, recordCount, userBytes }: FramePlace): boolean {
    const end = firstOffset + offsetSpan + this.#frameBase;
    if (end - this.#firstOffset > CHUNK_OFFSETS_MAX) return false;
    const { gathered, isOpen } = this.#writer.memory;
    if (gathered === 0) return true;
    if (this.#compression === 'small' && gathered >= SMALL_CHUNK_BYTES) return false;
    if (this.#compression !== 'zstd') return isOpen && gathered + frameBytes <= CHUNK_RAW_BYTES_TARGET;
    const joined = this.#userBytes + userBytes + (this.#records + recordCount) * JOINED_RECORD_BYTES;
    return joined <= CHUNK_RAW_BYTES_TARGET && gathered + frameBytes <= UNJOINED_BYTES_MAX;
  }

  /** Adds the frame that lies at `at` in `source`, whose view is `view`, by copying it. */
  add(source: Uint8Array, view: DataView, at: number, header: FrameHeader): void {
    assert(this.fits(header), 'the open chunk was written before');
    // The copy comes first because it brings the frame into the CPU cache, so that `#count`, which reads each record's
    // timestamp, has no cache misses.
    this.#writer.memory.gather(source, at, header.frameBytes, view);
    this.#count(view, at, header);
  }

  /**
   * Makes `stored`, an LZ4 block that is already compressed, the whole body of the open chunk, which must be empty.
   * `frames` has the positions in `view` of the same frames uncompressed.
   */
  addCompressed(view: DataView, frames: readonly number[], stored: Uint8Array): void {
    let rawBytes = 0;
    for (const at of frames) {
      const header = readFrameHeader(view, at);
      assert(this.fits(header), 'the frames of a block cover few offsets');
      this.#count(view, at, header);
      rawBytes += header.frameBytes;
    }
    this.#writer.memory.adopt(stored, rawBytes);
  }

  /**
   * Whether all frames of a stored chunk fit into the open chunk. If not, the caller must call `write` before
   * `addStored`.
   */
  fitsStored({ header }: StoredChunk): boolean {
    const { firstOffset, offsetSpan, rawBytes, recordCount, userBytes } = header;
    return this.fits({ firstOffset, offsetSpan, frameBytes: rawBytes, recordCount, userBytes });
  }

  /** Adds all frames of a verified chunk of records. The chunk's trailer is not copied. */
  addStored(chunk: StoredChunk): void {
    const { header } = chunk;
    assert(this.fitsStored(chunk) && header.frameBase === this.#frameBase, 'frames are taken as they are');
    this.#writer.memory.gather(restored(chunk, decompressForNow), 0, header.rawBytes);
    this.#nextOffset = header.firstOffset + header.offsetSpan;
    this.#records += header.recordCount;
    this.#userBytes += header.userBytes;
    this.#epoch = Math.max(this.#epoch, header.epoch);
    this.#hasHeaders ||= (header.flags & CHUNK_FLAG.headers) !== 0;
    if (header.recordCount === 0) return;
    this.#firstTimestamp = Math.min(this.#firstTimestamp, header.firstTimestamp);
    this.#lastTimestamp = Math.max(this.#lastTimestamp, header.lastTimestamp);
  }

  /** Whether the open chunk holds no frame. */
  get empty(): boolean {
    return this.#writer.memory.gathered === 0;
  }

  /** One past the last offset covered so far. The next frame or chunk continues there. */
  get nextOffset(): number {
    return this.#nextOffset;
  }

  /** Extends the open chunk to cover the offsets up to `nextOffset`, which have no records. */
  cover(nextOffset: number): void {
    assert(nextOffset >= this.#nextOffset, 'a chunk never gets shorter');
    this.#nextOffset = nextOffset;
  }

  /** Whether the open chunk has to be written before another one can follow or the run can end. */
  get pending(): boolean {
    return !this.empty || this.#nextOffset > this.#firstOffset;
  }

  /** Continues at `nextOffset`, after the caller has added chunks up to there directly to the segment's writer. */
  skip(nextOffset: number): void {
    assert(!this.pending && nextOffset >= this.#nextOffset, 'the open chunk was written before');
    this.#nextOffset = nextOffset;
    this.#reset();
  }

  #count(view: DataView, at: number, header: FrameHeader): void {
    this.#nextOffset = header.firstOffset + header.offsetSpan + this.#frameBase;
    this.#records += header.recordCount;
    this.#userBytes += header.userBytes;
    this.#epoch = Math.max(this.#epoch, header.epoch);
    this.#hasHeaders ||= (header.flags & FRAME_FLAG.headers) !== 0;
    const times = frameTimestamps(view, at, header);
    if (times === undefined) return;
    this.#firstTimestamp = Math.min(this.#firstTimestamp, times.first);
    this.#lastTimestamp = Math.max(this.#lastTimestamp, times.last);
  }

  /**
   * Writes the open chunk, which must hold a frame or cover offsets. Returns the number of chunks written, which is
   * more than one if the covered offsets exceed `CHUNK_OFFSETS_MAX`. The last chunk gets the `trailer`. Each chunk's
   * header gets the highest epoch of its frames, or `epoch` if that is higher. A run can thus record a truncation after
   * which nothing was appended.
   */
  async write(trailer: Uint8Array = NO_TRAILER, epoch = 0): Promise<number> {
    assert(this.pending, 'a chunk holds a frame or covers offsets');
    const nextOffset = this.#nextOffset;
    let chunks = 0;
    do {
      const end = Math.min(nextOffset, this.#firstOffset + CHUNK_OFFSETS_MAX);
      await this.#writeUpTo(end, end === nextOffset ? trailer : NO_TRAILER, epoch);
      chunks += 1;
    } while (this.#nextOffset < nextOffset);
    return chunks;
  }

  /**
   * As `write`, but synchronous. The offsets must fit one chunk, and `SegmentWriter.takesNow` must have confirmed that
   * the output has room for it.
   */
  writeNow(trailer: Uint8Array, epoch: number): void {
    assert(this.pending && this.#nextOffset - this.#firstOffset <= CHUNK_OFFSETS_MAX, 'what is open is one chunk');
    this.#writer.addGatheredNow(this.#chunkUpTo(this.#nextOffset, trailer, epoch));
    this.#reset();
  }

  /**
   * Writes the open chunk, extended up to the first offset of a frame that does not fit. Returns the number of chunks.
   */
  writeBefore({ firstOffset }: Pick<FramePlace, 'firstOffset'>): Promise<number> {
    this.cover(firstOffset + this.#frameBase);
    return this.write();
  }

  async #writeUpTo(nextOffset: number, trailer: Uint8Array, epoch: number): Promise<void> {
    const chunk = this.#chunkUpTo(nextOffset, trailer, epoch);
    this.#nextOffset = nextOffset;
    this.#reset();
    await this.#writer.addGathered(chunk);
  }

  #chunkUpTo(nextOffset: number, trailer: Uint8Array, epoch: number): ChunkFacts {
    const firstOffset = this.#firstOffset;
    return {
      type: CHUNK_TYPE.records,
      compression: this.#compression,
      firstOffset,
      offsetSpan: nextOffset - firstOffset,
      recordCount: this.#records,
      epoch: Math.max(epoch, this.#epoch),
      firstTimestamp: this.#records === 0 ? 0 : this.#firstTimestamp,
      lastTimestamp: this.#records === 0 ? 0 : this.#lastTimestamp,
      userBytes: this.#userBytes,
      hasHeaders: this.#hasHeaders,
      trailer,
      frameBase: this.#frameBase,
    };
  }

  #reset(): void {
    this.#firstOffset = this.#nextOffset;
    this.#records = 0;
    this.#userBytes = 0;
    this.#hasHeaders = false;
    this.#epoch = 0;
    this.#firstTimestamp = Infinity;
    this.#lastTimestamp = -Infinity;
  }
}
