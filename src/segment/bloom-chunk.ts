/**
 * A *Bloom chunk* holds the Bloom filters (`codec/bloom-filter.ts`) of earlier packed chunks of its run. Its body is a
 * list of entries, each with the first offset of a packed chunk and that chunk's filter. This file reads such a body,
 * and collects the filters of a run that is being written.
 */
import { readUint64, viewOf, writeUint64 } from '../base/bytes.ts';
import { PROBES_MAX } from '../codec/bloom-filter.ts';
import { CODEC } from '../codec/compression.ts';
import { KIB } from '../limits/limits.ts';
import { BLOOM_BODY_BYTES_MAX, CHUNK_TYPE, type ChunkHeader } from './chunk-format.ts';
import { chunkBody, type StoredChunk } from './chunk-reader.ts';
import { segmentCorrupt } from './errors.ts';

const BLOOM_FIELD = { firstOffset: 0, bytes: 8 } as const;
const BLOOM_HEADER_BYTES = 10;

/**
 * A run whose packed chunks hold fewer raw bytes gets no Bloom chunk. Its header and index entry would add much to so
 * small a run, and a reader would save little time by skipping its chunks.
 */
const RUN_RAW_BYTES_MIN: number = 16 * KIB;

/** Calls `visit` with each filter of a verified Bloom chunk, as a view of the chunk's memory. */
export function visitBlooms(chunk: StoredChunk, visit: (firstOffset: number, bloom: Uint8Array) => void): void {
  const { buffer, byteOffset, length } = chunkBody(chunk);
  const view = new DataView(buffer, byteOffset, length);
  for (let at = 0; at < length;) {
    const start = at + BLOOM_HEADER_BYTES;
    const bytes = start < length ? view.getUint16(at + BLOOM_FIELD.bytes, true) : 0;
    if (bytes < 2 || bytes > length - start || view.getUint8(start) > PROBES_MAX)
      throw segmentCorrupt(chunk.objectKey, chunk.position, `a malformed Bloom filter at byte ${at} of its body`);
    visit(readUint64(view, at + BLOOM_FIELD.firstOffset), new Uint8Array(buffer, byteOffset + start, bytes));
    at = start + bytes;
  }
}

/** Returns the header of a Bloom chunk with a body of `bytes`, which lies in its run just before `firstOffset`. */
export function bloomChunkHeader(streamId: number, firstOffset: number, bytes: number): ChunkHeader {
  return {
    type: CHUNK_TYPE.blooms,
    codec: CODEC.none,
    flags: 0,
    streamId,
    firstOffset,
    frameBase: 0,
    recordCount: 0,
    offsetSpan: 0,
    firstTimestamp: 0,
    lastTimestamp: 0,
    epoch: 0,
    userBytes: 0,
    rawBytes: bytes,
    storedBytes: bytes,
    trailerBytes: 0,
    reserved: 0,
  };
}

interface Entry {
  /** The packed chunk's index in the segment that is being written. */
  readonly index: number;
  readonly firstOffset: number;
  readonly bloom: Uint8Array;
}

/** Holds the filters of a writer's open run until they fill a Bloom chunk or the run ends. */
export class RunBlooms {
  readonly #entries: Entry[] = [];
  /** The index of each copied chunk whose filter may yet come in a Bloom chunk of its old run, by its first offset. */
  readonly #copied = new Map<number, number>();
  #bytes = 0;
  #rawBytes = 0;

  /** Whether the filters no longer fit one Bloom chunk. */
  get isFull(): boolean {
    return this.#bytes > BLOOM_BODY_BYTES_MAX;
  }

  /** Whether there are filters that are worth a Bloom chunk at the run's end. */
  get isDue(): boolean {
    return this.#bytes > 0 && this.#rawBytes >= RUN_RAW_BYTES_MIN;
  }

  /** Notes a packed chunk of the run, with its filter if that is at hand. */
  add(index: number, { firstOffset, rawBytes }: ChunkHeader, bloom: Uint8Array | undefined): void {
    this.#rawBytes += rawBytes;
    if (bloom === undefined) this.#copied.set(firstOffset, index);
    else this.#push({ index, firstOffset, bloom });
  }

  /**
   * Takes the filters of the copied chunks out of a Bloom chunk of their old run. It leaves those of chunks that were
   * dropped or built again, because those chunks no longer exist, and their filters may have the bits of removed
   * records.
   */
  carry(chunk: StoredChunk): void {
    visitBlooms(chunk, (firstOffset, bloom) => {
      const index = this.#copied.get(firstOffset);
      if (index === undefined) return;
      this.#copied.delete(firstOffset);
      this.#push({ index, firstOffset, bloom: Buffer.from(bloom) });
    });
  }

  /** Removes as many filters as fit one Bloom chunk. Returns its body, and the indexes of the chunks that it covers. */
  take(): { readonly body: Uint8Array; readonly indexes: number[] } {
    const body = new Uint8Array(Math.min(this.#bytes, BLOOM_BODY_BYTES_MAX));
    const view = viewOf(body);
    const indexes: number[] = [];
    let at = 0;
    for (const { index, firstOffset, bloom } of this.#entries) {
      if (at + BLOOM_HEADER_BYTES + bloom.length > body.length) break;
      writeUint64(view, at + BLOOM_FIELD.firstOffset, firstOffset);
      view.setUint16(at + BLOOM_FIELD.bytes, bloom.length, true);
      body.set(bloom, at + BLOOM_HEADER_BYTES);
      at += BLOOM_HEADER_BYTES + bloom.length;
      indexes.push(index);
    }
    this.#entries.splice(0, indexes.length);
    this.#bytes -= at;
    return { body: body.subarray(0, at), indexes };
  }

  /** Forgets the run. */
  clear(): void {
    if (this.#rawBytes === 0) return;
    this.#entries.length = 0;
    this.#copied.clear();
    this.#bytes = 0;
    this.#rawBytes = 0;
  }

  #push(entry: Entry): void {
    this.#entries.push(entry);
    this.#bytes += BLOOM_HEADER_BYTES + entry.bloom.length;
  }
}
