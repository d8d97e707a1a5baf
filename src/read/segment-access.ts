/** Adds point reads to the fetcher. They go through the footer, and chunks that they come back to are cached. */
import { alignUp } from '../base/bytes.ts';
import { youngBuffers } from '../base/garbage-limit.ts';
import { lru } from '../base/lru.ts';
import { SpareMemory } from '../base/spare-memory.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { FRAME_BYTES_TARGET, MIB } from '../limits/limits.ts';
import { CachingObjectStore } from '../object/caching-object-store.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { RecordBatch, type StreamRecord } from '../record/record-batch.ts';
import { copyRecord, findRecord } from '../record/record-find.ts';
import { BatchMemory } from '../record/record-index.ts';
import { lazyChunkBody, ownChunkBody, type StoredChunk } from '../segment/chunk-reader.ts';
import type { SegmentReader } from '../segment/reader.ts';
import { BatchCache } from './batch-cache.ts';
import { Fetcher, originOf } from './fetch.ts';
import { ChunkIndex, isSmall, wholeSpan } from './plan.ts';
import { RunCounts } from './run-counts.ts';

/** Objects whose cached chunks can be found; the chunks of others age out. */
const NAMED_OBJECTS_MAX = 4_096;
/** Memory of a larger chunk is left to the collector: one large record must not take it for good. */
const CHUNK_BYTES_RECYCLED_MAX: number = MIB;

interface ObjectsPlace {
  /** The cache that reads pass through. Default: the object store itself, if it is one. */
  readonly blocks?: CachingObjectStore | undefined;
  readonly isShared?: boolean;
}

export class SegmentAccess extends Fetcher {
  readonly counts: RunCounts = new RunCounts((run, from, to) => {
    // As much as these offsets take, if each has a record of the average size.
    const likely = alignUp((to - from) * Math.ceil(run.byteLength / run.records), FRAME_BYTES_TARGET);
    const readBytes = isSmall(run, this.place) ? MIB : likely;
    // Records that a truncation has cut off are counted too.
    return this.scan({ ...run, endOffset: run.nextOffset }, from, { to, memory: new BatchMemory(), readBytes });
  });
  readonly #blocks: CachingObjectStore | undefined;
  readonly #chunkMemory = new SpareMemory();
  readonly #cache: BatchCache<number>;
  /** Chunks are named by numbers, which are looked up faster than strings: that of each object's first chunk. */
  readonly #firstNames = lru<string, number>(NAMED_OBJECTS_MAX);
  #nextName = 0;
  /** Batches on their way: those who miss the same one wait together. */
  readonly #loading = new Map<number, Promise<RecordBatch>>();

  constructor(objects: ObjectStore, storeId: Uint8Array, cacheBytes: number, place: ObjectsPlace = {}) {
    const blocks = place.blocks ?? (objects instanceof CachingObjectStore ? objects : undefined);
    super(objects, storeId, blocks !== undefined || place.isShared === true ? 'bucket' : 'directory');
    this.#blocks = blocks;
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

  /** Drops the object from the block cache, for those who must see what the object store holds. */
  uncache(objectKey: string): void {
    this.#blocks?.forget(objectKey);
  }

  /** The record at `offset`; `undefined` when the run holds none there. */
  async find(run: FoundRun, offset: number): Promise<StreamRecord | undefined> {
    const found = this.index(run);
    const chunks = found instanceof ChunkIndex ? found : await found;
    const { reader } = chunks;
    const index = chunks.chunkAt(offset);
    if (index === undefined) return undefined;
    const name = this.#firstNameOf(reader) + index;
    const cached = this.#cache.get(name) ?? this.#loading.get(name);
    if (cached !== undefined) return copyRecord(await cached, offset);
    if (this.#cache.admits(name)) {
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

  /** The one chunk of a run that carries tracking: a snapshot is its first, anything else lies in or on its last. */
  async trackingChunk(run: FoundRun): Promise<StoredChunk> {
    try {
      if (this.place === 'bucket' && isSmall(run, this.place)) {
        return [...(await this.chunks(run, wholeSpan(run)))].at(run.trackingSnapshot ? 0 : -1) as StoredChunk;
      }
    } catch (error) {
      // Corruption of the run's records must not cost its tracking, which the footer finds without them.
      if (!isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) throw error;
    }
    const { reader, first, end } = await this.index(run);
    return reader.chunk(run.trackingSnapshot ? first : end - 1, run.firstOffset);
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
      const body = ownChunkBody(chunk);
      const batch = RecordBatch.decode(body, originOf(chunk), 0, run.endOffset);
      this.#cache.keep(name, batch, body.length, body);
      youngBuffers?.spent(body.length);
      return batch;
    } finally {
      this.#loading.delete(name);
    }
  }
}
