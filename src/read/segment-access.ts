/**
 * Records out of segments. A scan streams a run from its coordinate and keeps nothing; a point read goes through the
 * footer, and the footers and chunks that it comes back to stay in caches.
 */
import { alignUp } from '../base/bytes.ts';
import { SpareMemory } from '../base/spare-memory.ts';
import { youngBuffers } from '../base/garbage-limit.ts';
import { copyOut, decompressForNow } from '../codec/compression.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { CachingObjectStore } from '../object/caching-object-store.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { type BatchOrigin, RecordBatch, type StreamRecord } from '../record/record-batch.ts';
import { copyRecord, findRecord } from '../record/record-find.ts';
import { BatchMemory } from '../record/record-index.ts';
import type { Mutable } from '../record/run-columns.ts';
import { CHUNK_ALIGNMENT } from '../segment/chunk-format.ts';
import { chunkBody, lazyChunkBody, restored, type StoredChunk } from '../segment/chunk-reader.ts';
import { type RunChunks, STREAM_READ_BYTES, streamChunks, visitChunks } from '../segment/chunk-stream.ts';
import type { SegmentFooter } from '../segment/footer.ts';
import { type FooterRun, objectKeyHash, SEGMENT_HEADER_BYTES } from '../segment/format.ts';
import { parseSegmentHeader } from '../segment/header.ts';
import { SegmentReader } from '../segment/reader.ts';
import { readRange, type SegmentSource } from '../segment/source.ts';
import { BatchCache } from './batch-cache.ts';
import { Prefetch, RunFetches, type WantedRecords, WINDOW_BYTES } from './prefetch.ts';
import { RunCounts } from './run-counts.ts';
import { lru } from '../base/lru.ts';

/** A run up to this size is read whole rather than through its segment's footer. */
const WHOLE_RUN_BYTES = 512 * 1024;
/** On a local disk, verifying more chunks than these to skip them costs more than the footer. */
const WHOLE_RUN_CHUNKS = 8;
/** Footers kept open. */
const READERS_MAX = 64;
/** Objects whose cached chunks can be found; the chunks of others age out. */
const NAMED_OBJECTS_MAX = 4_096;
/** Memory of a larger chunk is left to the collector: one large record must not take it for good. */
const CHUNK_BYTES_RECYCLED_MAX: number = MIB;
const SHORT_RUN_BYTES: number = 64 * KIB;

let shortRunMemory: ArrayBuffer | undefined;

/** Consecutive chunks of a run. */
export interface ChunkSpan {
  readonly position: number;
  readonly length: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
}

/** A run in the footer of its segment. */
export interface LocatedRun {
  readonly reader: SegmentReader;
  readonly entry: FooterRun;
}

interface ScanOptions {
  readonly memory?: BatchMemory | undefined;
  /** Bytes of one read. Default a MiB. */
  readonly readBytes?: number;
  /** The offset before which it ends. Default the run's end. */
  readonly to?: number;
  readonly prefetch?: Prefetch | undefined;
}

/** Objects count as remote if they have a block cache or the store is shared. */
interface ObjectsPlace {
  /** The cache that reads pass through. Default: the object store itself, if it is one. */
  readonly blocks?: CachingObjectStore | undefined;
  readonly isShared?: boolean;
}

export class SegmentAccess {
  readonly counts: RunCounts = new RunCounts((run, from, to) =>
    this.scan(run, from, { to, memory: new BatchMemory(), readBytes: readBytesFor(run, to - from) }),
  );
  readonly #objects: ObjectStore;
  readonly #storeId: Uint8Array;
  readonly #blocks: CachingObjectStore | undefined;
  /** Present where objects are remote. */
  readonly #fetches: RunFetches | undefined;
  /** Of all scans. */
  readonly #readMemory = new SpareMemory();
  /** Of point reads. */
  readonly #chunkMemory = new SpareMemory();
  readonly #readers = lru<string, SegmentReader | Promise<SegmentReader>>(READERS_MAX);
  readonly #cache: BatchCache<number>;
  /** Chunks are named by numbers, which are looked up faster than strings: that of each object's first chunk. */
  readonly #firstNames = lru<string, number>(NAMED_OBJECTS_MAX);
  #nextName = 0;
  readonly #keyHashes = lru<string, bigint>(NAMED_OBJECTS_MAX);
  /** Batches on their way: those who miss the same one wait together. */
  readonly #loading = new Map<number, Promise<RecordBatch>>();

  constructor(objects: ObjectStore, storeId: Uint8Array, cacheBytes: number, place: ObjectsPlace = {}) {
    this.#objects = objects;
    this.#storeId = storeId;
    const blocks = place.blocks ?? (objects instanceof CachingObjectStore ? objects : undefined);
    this.#blocks = blocks;
    this.#fetches = blocks !== undefined || place.isShared === true ? new RunFetches(objects) : undefined;
    // One budget: what decoded chunks hold is taken from the block cache.
    this.#cache = new BatchCache(cacheBytes, blocks && ((bytes): void => blocks.lend(bytes)));
  }

  /** What chunks and blocks hold. */
  get cachedBytes(): number {
    return this.#cache.bytes + (this.#blocks?.cachedBytes ?? 0);
  }

  /** Bounds both caches by a share of their full size. */
  scaleCache(share: number): void {
    for (const cache of [this.#cache, this.#blocks]) cache?.scale(Math.min(1, share));
  }

  /** For a reader that goes through `runs` in their order; `undefined` where there is nothing to gain. */
  prefetch(runs: readonly FoundRun[], wanted: WantedRecords): Prefetch | undefined {
    return this.#fetches !== undefined && runs.length > 1 ? new Prefetch(this.#fetches, runs, wanted) : undefined;
  }

  /** The most that one `prefetch` holds. */
  get prefetchBytes(): number {
    return this.#fetches === undefined ? 0 : WINDOW_BYTES;
  }

  /** Drops the object from the block cache, for those who must see what the object store holds. */
  uncache(objectKey: string): void {
    this.#blocks?.forget(objectKey);
  }

  /**
   * The run's batches from the one that covers `from` on, with records in [`from`, run end). With `memory` each is
   * valid until the next one is asked for.
   */
  async *scan(run: FoundRun, from: number, options: ScanOptions = {}): AsyncGenerator<RecordBatch> {
    const { memory, readBytes = STREAM_READ_BYTES, to = run.endOffset } = options;
    const fetched = options.prefetch?.take(run);
    try {
      if (isShort(run)) {
        const bytes =
          (fetched === undefined ? this.#readNow(run) : undefined) ??
          (await readRange(this.#sourceOf(run, fetched), run.objectKey, run.byteOffset, run.byteLength));
        for (const batch of this.#decodeShort(run, bytes, from, to, memory)) yield batch;
        return;
      }
      const range = this.#rangeOf(run, await this.#startOf(run, from), readBytes);
      range.memory = this.#readMemory;
      range.keepsUncompressed = memory === undefined;
      for await (const chunk of streamChunks(this.#sourceOf(run, fetched), range)) {
        if (chunk.header.firstOffset >= to) return;
        if (holdsRecords(chunk, from, to)) yield batchOf(chunk, from, to, memory);
      }
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) await this.#refuseForeign(run.objectKey);
      throw error;
    }
  }

  /** A short run, if that takes no waiting. All such reads of the thread share one memory. */
  #readNow({ objectKey, byteOffset, byteLength }: FoundRun): Uint8Array | undefined {
    const into = new Uint8Array((shortRunMemory ??= new ArrayBuffer(SHORT_RUN_BYTES)), 0, byteLength);
    return this.#objects.readNow?.(objectKey, byteOffset, into) === true ? into : undefined;
  }

  /** The batch keeps no view of `bytes`. */
  #decodeShort(run: FoundRun, bytes: Uint8Array, from: number, to: number, memory?: BatchMemory): RecordBatch[] {
    const batches: RecordBatch[] = [];
    visitChunks(bytes, this.#rangeOf(run, wholeSpan(run), SHORT_RUN_BYTES), (chunk) => {
      if (!holdsRecords(chunk, from, to)) return true;
      const body = copyOut(restored(chunk, decompressForNow), memory?.body(chunk.header.rawBytes));
      batches.push(RecordBatch.decode(body, originOf(chunk), from, to, memory));
      return true;
    });
    return batches;
  }

  #rangeOf(
    { objectKey, streamId, firstOffset: base }: FoundRun,
    span: ChunkSpan,
    readBytes: number,
  ): Mutable<RunChunks> {
    const { position, length, firstOffset, nextOffset } = span;
    let keyHash = this.#keyHashes.get(objectKey);
    if (keyHash === undefined) this.#keyHashes.set(objectKey, (keyHash = objectKeyHash(objectKey)));
    return { objectKey, keyHash, streamId, base, position, length, firstOffset, nextOffset, readBytes };
  }

  /** The chunks of `span`, verified, out of one read or out of `fetched`, the bytes of the whole run. */
  async chunks(run: FoundRun, span: ChunkSpan, fetched?: Promise<Uint8Array>): Promise<StoredChunk[]> {
    const range = this.#rangeOf(run, span, alignUp(span.length, CHUNK_ALIGNMENT));
    const chunks: StoredChunk[] = [];
    try {
      for await (const chunk of streamChunks(this.#sourceOf(run, fetched), range)) chunks.push(chunk);
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) await this.#refuseForeign(run.objectKey);
      throw error;
    }
    return chunks;
  }

  /** Lends `use` a range of the run's object, which may hold other runs too. */
  async withBytes(
    run: FoundRun,
    position: number,
    length: number,
    use: (bytes: Uint8Array) => Promise<void>,
  ): Promise<void> {
    youngBuffers?.spent(length);
    const into = length > MIB ? undefined : this.#readMemory.buffer(length);
    try {
      await use(await readRange(this.#sourceOf(run, undefined), run.objectKey, position, length, into));
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) await this.#refuseForeign(run.objectKey);
      throw error;
    }
    if (into !== undefined) this.#readMemory.recycle(into);
  }

  async locate(run: FoundRun): Promise<LocatedRun> {
    const reader = await this.#reader(run.objectKey);
    const entry = reader.footer.findRunAt(run.byteOffset);
    if (entry === undefined) throw missingRun(run);
    return { reader, entry };
  }

  /** The record at `offset`; `undefined` when the run holds none there. */
  async find(run: FoundRun, offset: number): Promise<StreamRecord | undefined> {
    const opened = this.#reader(run.objectKey);
    const reader = opened instanceof SegmentReader ? opened : await opened;
    const entry = reader.footer.findRunAt(run.byteOffset);
    if (entry === undefined) throw missingRun(run);
    const index = reader.footer.chunkForOffset(entry, entry.relative ? offset - run.firstOffset : offset);
    if (index === undefined) return undefined;
    const name = this.#firstNameOf(reader) + index;
    const cached = this.#cache.get(name) ?? this.#loading.get(name);
    if (cached !== undefined) return copyRecord(await cached, offset);
    if (this.#cache.wasAskedFor(name)) {
      const loading = this.#load(name, reader, index, run);
      this.#loading.set(name, loading);
      return copyRecord(await loading, offset);
    }
    // The chunk is not kept: its memory is used again, and the one record is copied.
    try {
      // Nothing is awaited between such a read and the copy of its record, so reads share one memory.
      const now = reader.chunkNow(index, run.firstOffset);
      const chunk = now ?? (await reader.chunk(index, run.firstOffset, this.#chunkMemory));
      this.#cache.passed(name, chunk.header.rawBytes);
      const { bytes, reach } = lazyChunkBody(chunk);
      const record = findRecord(bytes, originOf(chunk), offset, reach);
      if (now === undefined && chunk.bytes.length <= CHUNK_BYTES_RECYCLED_MAX) this.#chunkMemory.recycle(chunk.bytes);
      return record;
    } catch (error) {
      this.#cache.failed(name);
      throw error;
    }
  }

  #firstNameOf({ objectKey, footer }: SegmentReader): number {
    let first = this.#firstNames.get(objectKey);
    if (first === undefined) {
      this.#firstNames.set(objectKey, (first = this.#nextName));
      this.#nextName += footer.chunks;
    }
    return first;
  }

  async #load(name: number, reader: SegmentReader, index: number, run: FoundRun): Promise<RecordBatch> {
    try {
      const chunk = await reader.chunk(index, run.firstOffset);
      const body = copyOut(restored(chunk, decompressForNow), undefined);
      const batch = RecordBatch.decode(body, originOf(chunk), 0, run.endOffset);
      this.#cache.keep(name, batch, body.length, body);
      youngBuffers?.spent(body.length);
      return batch;
    } finally {
      this.#loading.delete(name);
    }
  }

  /** First offset of the first chunk of the run with a record at or after `timestamp`. */
  async findTimestamp(run: FoundRun, timestamp: number): Promise<number | undefined> {
    const { reader, entry } = await this.locate(run);
    const index = reader.footer.chunkForTimestamp(entry, timestamp);
    if (index === undefined) return undefined;
    const first = reader.footer.chunkFirstOffset(index);
    return entry.relative ? run.firstOffset + first : first;
  }

  /** Without `keep`, a footer that is not in the cache does not enter it. */
  async footer(objectKey: string, keep = true): Promise<SegmentFooter> {
    return (await (keep || this.#readers.has(objectKey) ? this.#reader(objectKey) : this.#open(objectKey))).footer;
  }

  /** The one chunk of a run that carries tracking: a snapshot is its first, anything else lies in or on its last. */
  async trackingChunk(run: FoundRun): Promise<StoredChunk> {
    if (this.#fetches !== undefined && (run.chunks === 1 || run.byteLength <= WHOLE_RUN_BYTES)) {
      // Damage to the run's records must not cost its tracking, which the footer finds without them.
      const chunks = await this.chunks(run, wholeSpan(run)).catch((error: unknown) => {
        if (!isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) throw error;
      });
      if (chunks !== undefined) return chunks.at(run.trackingSnapshot ? 0 : -1) as StoredChunk;
    }
    const { reader, entry } = await this.locate(run);
    const last = entry.firstChunk + entry.chunks - 1;
    return reader.chunk(run.trackingSnapshot ? entry.firstChunk : last, run.firstOffset);
  }

  /** Chunks of another object look damaged. Its header tells whether the whole object is another store's. */
  async #refuseForeign(objectKey: string): Promise<void> {
    try {
      const header = await this.#objects.read(objectKey, 0, SEGMENT_HEADER_BYTES);
      parseSegmentHeader(header, { objectKey, storeId: this.#storeId });
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE')) throw error;
    }
  }

  /** Where to start streaming: at the run's first chunk, or at the right one when skipping is worth a footer. */
  async #startOf(run: FoundRun, from: number): Promise<ChunkSpan> {
    const whole = wholeSpan(run);
    const isSmall =
      run.byteLength <= WHOLE_RUN_BYTES && (this.#fetches !== undefined || run.chunks <= WHOLE_RUN_CHUNKS);
    if (from <= run.firstOffset || isSmall) return whole;
    // A damaged footer must not cost the records of a run that can be read whole.
    const located = await this.locate(run).catch((error: unknown) => {
      if (run.byteLength > WHOLE_RUN_BYTES || !isMillraceError(error)) throw error;
    });
    if (located === undefined) return whole;
    const { reader, entry } = located;
    const index = reader.footer.chunkForOffset(entry, entry.relative ? from - run.firstOffset : from);
    if (index === undefined) return whole;
    const position = reader.footer.chunkPosition(index);
    const first = reader.footer.chunkFirstOffset(index);
    const firstOffset = entry.relative ? run.firstOffset + first : first;
    return { position, length: run.byteOffset + run.byteLength - position, firstOffset, nextOffset: run.nextOffset };
  }

  #sourceOf(run: FoundRun, fetched: Promise<Uint8Array> | undefined): SegmentSource {
    if (fetched !== undefined) return fetchedSource(run, fetched);
    return {
      size: run.byteOffset + run.byteLength,
      read: (position, length, into) => this.#objects.read(run.objectKey, position, length, undefined, into),
    };
  }

  #reader(objectKey: string): SegmentReader | Promise<SegmentReader> {
    const open = this.#readers.get(objectKey);
    if (open !== undefined) return open;
    const opening = this.#open(objectKey);
    this.#readers.set(objectKey, opening);
    opening.then(
      (reader) => this.#readers.set(objectKey, reader),
      () => this.#readers.delete(objectKey),
    );
    return opening;
  }

  async #open(objectKey: string): Promise<SegmentReader> {
    const size = await this.#objects.size(objectKey);
    if (size === undefined) {
      throw new MillraceError('ERR_MILLRACE_OBJECT_NOT_FOUND', `${objectKey}: not found in the object store`, {
        details: { objectKey },
      });
    }
    const source: SegmentSource = {
      size,
      read: (position, length, into) => this.#objects.read(objectKey, position, length, undefined, into),
      readNow: this.#objects.readNow?.bind(this.#objects, objectKey),
    };
    return SegmentReader.open(source, { objectKey, storeId: this.#storeId });
  }
}

/** Such a run takes one read, and its batch is the same in both directions. */
export function isShort({ chunks, byteLength }: FoundRun): boolean {
  return chunks === 1 && byteLength <= SHORT_RUN_BYTES;
}

export function holdsRecords({ header }: StoredChunk, from: number, to: number): boolean {
  return header.recordCount > 0 && header.firstOffset < to && header.firstOffset + header.offsetSpan > from;
}

export function wholeSpan({ byteOffset, byteLength, firstOffset, nextOffset }: FoundRun): ChunkSpan {
  return { position: byteOffset, length: byteLength, firstOffset, nextOffset };
}

/** Reads are copies, because other readers share `fetched`. */
function fetchedSource({ byteOffset, byteLength }: FoundRun, fetched: Promise<Uint8Array>): SegmentSource {
  const read: SegmentSource['read'] = async (position, length, into = new Uint8Array(length)) => {
    const piece = (await fetched).subarray(position - byteOffset, position - byteOffset + length);
    into.set(piece);
    return into.subarray(0, piece.length);
  };
  return { size: byteOffset + byteLength, read };
}

export function batchOf(chunk: StoredChunk, from: number, to: number, memory?: BatchMemory): RecordBatch {
  return RecordBatch.decode(chunkBody(chunk, memory?.body(chunk.header.rawBytes)), originOf(chunk), from, to, memory);
}

export function originOf({ objectKey, position, header }: StoredChunk): BatchOrigin {
  const endOffset = header.firstOffset + header.offsetSpan;
  return { name: objectKey, position, baseOffset: header.frameBase, endOffset };
}

function missingRun(run: FoundRun): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_SEGMENT_CORRUPT',
    `${run.objectKey}: no run at ${run.byteOffset}, where the manifest lists one of stream ${run.streamId}`,
    { details: { objectKey: run.objectKey, position: run.byteOffset, streamId: run.streamId } },
  );
}

/** The size of reads for so many offsets of the run, if each had a record of the average size. */
function readBytesFor({ byteLength, records }: FoundRun, offsets: number): number {
  if (byteLength <= WHOLE_RUN_BYTES) return STREAM_READ_BYTES;
  return alignUp(Math.min(STREAM_READ_BYTES, offsets * Math.ceil(byteLength / records)), SHORT_RUN_BYTES);
}
