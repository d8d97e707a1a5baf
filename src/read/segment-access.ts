/**
 * Adds point reads to `Fetcher`, which scans runs. A point read finds its chunk through the footer, and a chunk that is
 * read repeatedly is cached in decoded form. A store with a bucket also has a *block cache*, which holds raw ranges of
 * objects.
 */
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
import { CHUNK_TYPE } from '../segment/chunk-format.ts';
import { lazyChunkBody, ownChunkBody, type StoredChunk } from '../segment/chunk-reader.ts';
import type { SegmentReader } from '../segment/reader.ts';
import { BatchCache } from './batch-cache.ts';
import { Fetcher, originOf } from './fetch.ts';
import { ChunkIndex, isSmall, wholeSpan } from './plan.ts';
import { RunCounts } from './run-counts.ts';

/**
 * For how many objects `#firstNames` remembers the cache keys of their chunks. The cached chunks of a forgotten object
 * can no longer be found, and are evicted in time.
 */
const NAMED_OBJECTS_MAX = 4_096;
/** The buffer of a larger chunk is not reused, so that one large record does not occupy that memory for ever. */
const CHUNK_BYTES_RECYCLED_MAX: number = MIB;

interface ObjectsPlace {
  /** The block cache that reads pass through. By default it is the object store itself, if that is such a cache. */
  readonly blocks?: CachingObjectStore | undefined;
  readonly isShared?: boolean;
}

export class SegmentAccess extends Fetcher {
  readonly counts: RunCounts = new RunCounts((run, from, to) => {
    // The size of a request is that of `to - from` average records, so that one request usually suffices. A small run
    // is read whole.
    const likely = alignUp((to - from) * Math.ceil(run.byteLength / run.records), FRAME_BYTES_TARGET);
    const readBytes = isSmall(run, this.place) ? MIB : likely;
    // The scan goes beyond the run's `endOffset`, because the counts include records that were truncated.
    return this.scan({ ...run, endOffset: run.nextOffset }, from, { to, memory: new BatchMemory(), readBytes });
  });
  readonly #blocks: CachingObjectStore | undefined;
  readonly #chunkMemory = new SpareMemory();
  readonly #cache: BatchCache<number>;
  /**
   * The cache's keys are numbers, which are faster to look up than strings. This holds the number of each object's
   * first chunk, and its other chunks follow in order.
   */
  readonly #firstNames = lru<string, number>(NAMED_OBJECTS_MAX);
  #nextName = 0;
  /** The chunks that are being loaded into the cache. Reads that need the same chunk wait for the same load. */
  readonly #loading = new Map<number, Promise<RecordBatch>>();

  constructor(objects: ObjectStore, storeId: Uint8Array, cacheBytes: number, place: ObjectsPlace = {}) {
    const blocks = place.blocks ?? (objects instanceof CachingObjectStore ? objects : undefined);
    super(objects, storeId, blocks !== undefined || place.isShared === true ? 'bucket' : 'directory');
    this.#blocks = blocks;
    // The two caches share one bound in bytes: the block cache shrinks by as many bytes as the decoded chunks take.
    this.#cache = new BatchCache(cacheBytes, blocks && ((bytes): void => blocks.lend(bytes)));
  }

  /** The bytes in the cache of decoded chunks and in the block cache together. */
  get cachedBytes(): number {
    return this.#cache.bytes + (this.#blocks?.cachedBytes ?? 0);
  }

  /** Bounds each of the two caches by `share` times its initial bound. A `share` above 1 counts as 1. */
  scaleCache(share: number): void {
    for (const cache of [this.#cache, this.#blocks]) cache?.scale(Math.min(1, share));
  }

  /** Drops the object from the block cache, so that a check for corruption sees what the object store really holds. */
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
    // The chunk will not be cached. It is read into a reused buffer, decompressed only as far as the record, and the
    // record is copied out.
    try {
      // All blocking reads use the same buffer. That is safe because nothing is awaited until the record is copied.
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

  /**
   * Returns the chunk that holds the run's tracking. A *snapshot*, which has the stream's whole tracking, is the run's
   * first chunk. A run that has only changes to the tracking stores them in its last chunk that is not a Bloom chunk.
   */
  async trackingChunk(run: FoundRun): Promise<StoredChunk> {
    try {
      if (this.place === 'bucket' && isSmall(run, this.place)) {
        const chunks = [...(await this.chunks(run, wholeSpan(run)))];
        const others = chunks.filter(({ header }) => header.type !== CHUNK_TYPE.blooms);
        return others.at(run.trackingSnapshot ? 0 : -1) as StoredChunk;
      }
    } catch (error) {
      // A corrupt chunk of records must not make the tracking unreadable, so the footer is used to read only the chunk
      // with the tracking.
      if (!isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) throw error;
    }
    const { reader, first, end } = await this.index(run);
    let last = end - 1;
    while (last > first && reader.footer.isBloomChunk(last)) last -= 1;
    return reader.chunk(run.trackingSnapshot ? first : last, run.firstOffset);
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
