/**
 * An object store that keeps recently read blocks in memory. Reads of the same tick that miss are fetched together:
 * neighbouring blocks in one request, and no block twice at a time, however many readers wait for it.
 */
import { queueMicrotask } from '../base/event-loop.ts';
import { throwIfAborted, unlessAborted } from '../errors/aborted.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { assert, required } from '../base/assert.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { type SizeInput, toBytes } from '../units/values.ts';
import { BlockCache, type CachedObject } from './block-cache.ts';
import { checkRange, objectEndsEarly, objectNotFound } from './object-errors.ts';
import type { DeleteFailed, ObjectEntry, ObjectStore, ObjectWriter, WriterMemory } from './object-store.ts';
import { NO_REQUESTS, type RequestTally } from './request-tally.ts';

export interface CachingObjectStoreOptions {
  /** Bytes of blocks kept. */
  readonly maxBytes: SizeInput;
  /** Bytes of a block. Default 256 KiB. */
  readonly blockBytes?: SizeInput;
  /** The most one request fetches. Default 8 MiB. */
  readonly maxFetchBytes?: SizeInput;
  /** @internal So many fetches of an object end where its reads do, which saves asking for its size. Default 0. */
  readonly unsizedFetches?: number;
}

/** Counters of a cache, for `stats()`. */
export interface CacheCounters {
  /** Blocks served from memory. */
  hits: number;
  /** Blocks that had to be fetched. */
  misses: number;
  /** Blocks that somebody else was fetching already. */
  joined: number;
  /** Requests sent to the store behind. */
  fetches: number;
  /** Bytes asked for in those requests. */
  fetchedBytes: number;
  /** Bytes that readers got. */
  servedBytes: number;
  /** Reads too large to be kept, sent straight on. */
  bypassed: number;
}

const BLOCK_BYTES_DEFAULT: number = 256 * KIB;
const FETCH_BYTES_DEFAULT: number = 8 * MIB;
/** Sizes remembered: about 200 bytes each. */
const OBJECTS_REMEMBERED_MAX = 16_384;
/** A read of more than this part of the cache would push out everything else: a scan takes the direct way. */
const BYPASS_DIVISOR = 4;

/** A block on its way. */
interface PendingBlock extends PromiseWithResolvers<Uint8Array> {
  readonly index: number;
  /** Where its request ends in the object; `Infinity` until that is sent. */
  end: number;
}

/** What is being fetched of one object. */
interface ObjectFetches {
  readonly object: CachedObject;
  readonly pending: Map<number, PendingBlock>;
  /** Blocks asked for in this tick; sent together at its end. */
  queue: PendingBlock[];
}

/** Blocks of objects in memory, in front of another store. */
export class CachingObjectStore implements ObjectStore {
  /** What the cache answered, and what it had to ask for. */
  readonly counters: CacheCounters = {
    hits: 0,
    misses: 0,
    joined: 0,
    fetches: 0,
    fetchedBytes: 0,
    servedBytes: 0,
    bypassed: 0,
  };
  readonly #inner: ObjectStore;
  readonly #blockBytes: number;
  readonly #maxFetchBlocks: number;
  readonly #fullBytes: number;
  /** With what is lent. */
  #maxBytes: number;
  readonly #unsizedFetches: number;
  readonly #cache: BlockCache;
  readonly #sizing = new Map<string, Promise<CachedObject | undefined>>();
  readonly #fetches = new Map<CachedObject, ObjectFetches>();

  constructor(inner: ObjectStore, options: CachingObjectStoreOptions) {
    this.#inner = inner;
    this.#blockBytes = toBytes('blockBytes', options.blockBytes) ?? BLOCK_BYTES_DEFAULT;
    assert(this.#blockBytes > 0, 'a block holds something');
    const maxFetchBytes = toBytes('maxFetchBytes', options.maxFetchBytes) ?? FETCH_BYTES_DEFAULT;
    this.#maxFetchBlocks = Math.max(1, Math.floor(maxFetchBytes / this.#blockBytes));
    this.#maxBytes = this.#fullBytes = toBytes('maxBytes', options.maxBytes);
    this.#unsizedFetches = options.unsizedFetches ?? 0;
    this.#cache = new BlockCache(this.#maxBytes, OBJECTS_REMEMBERED_MAX);
  }

  /** Bytes of blocks held. */
  get cachedBytes(): number {
    return this.#cache.bytes;
  }

  /** Of the store inside. */
  get writerMemory(): WriterMemory | undefined {
    return this.#inner.writerMemory;
  }

  /** @internal Gives `bytes` more of `maxBytes` to another cache; a negative number takes them back. */
  lend(bytes: number): void {
    this.#cache.resize(this.#cache.maxBytes - bytes);
  }

  /** @internal Sets `maxBytes` to a share of what it was at first. What is lent must fit. */
  scale(share: number): void {
    const maxBytes = Math.ceil(share * this.#fullBytes);
    this.lend(this.#maxBytes - maxBytes);
    this.#maxBytes = maxBytes;
  }

  /** @internal Takes a copy of a whole object that has just been written. */
  keep(key: string, bytes: Uint8Array): void {
    const object = this.#cache.remember(key, bytes.length);
    for (let from = 0; from < bytes.length; from += this.#blockBytes) {
      this.#cache.keep(object, from / this.#blockBytes, new Uint8Array(bytes.subarray(from, from + this.#blockBytes)));
    }
  }

  /** @internal The next calls about the object go to the store behind. */
  forget(key: string): void {
    this.#cache.forget(key);
  }

  create(key: string, memory?: number, bytes?: number): Promise<ObjectWriter> {
    return this.#inner.create(key, memory, bytes);
  }

  async read(key: string, position: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    checkRange(position, length);
    throwIfAborted(signal);
    this.counters.servedBytes += length;
    if (length > this.#maxBytes / BYPASS_DIVISOR) return this.#bypass(key, position, length, signal);
    const unsized = length > 0 ? this.#unsized(key, position + length) : undefined;
    try {
      if (unsized !== undefined) return await this.#readBlocks(unsized, position, length, signal);
    } catch (error) {
      // The object ends early, but perhaps only for another read that shared the request.
      if (!isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) throw error;
    }
    const object = this.#sized(key) ?? (await unlessAborted(signal, () => this.#look(key)));
    if (object === undefined) throw objectNotFound(key, 'the object store');
    if (position + length > object.bytes) throw objectEndsEarly(key, position, length, object.bytes);
    return this.#readBlocks(object, position, length, signal);
  }

  async size(key: string): Promise<number | undefined> {
    return (this.#sized(key) ?? (await this.#look(key)))?.bytes;
  }

  async delete(keys: readonly string[], failed?: DeleteFailed): Promise<string[]> {
    for (const key of keys) this.#cache.forget(key);
    try {
      return await this.#inner.delete(keys, failed);
    } finally {
      // Once more, for a reader that asked for the size meanwhile.
      for (const key of keys) this.#cache.forget(key);
    }
  }

  list(prefix?: string): AsyncIterable<ObjectEntry> {
    return this.#inner.list(prefix);
  }

  removeUnfinished(...which: Parameters<ObjectStore['removeUnfinished']>): Promise<number> {
    return this.#inner.removeUnfinished(...which);
  }

  tally(): RequestTally {
    return this.#inner.tally?.() ?? NO_REQUESTS;
  }

  /** Closes the store behind it. */
  async close(): Promise<void> {
    this.#cache.clear();
    await this.#inner.close();
  }

  #sized(key: string): CachedObject | undefined {
    const object = this.#cache.object(key);
    return object?.isSized === true ? object : undefined;
  }

  /** The object, if it is to be read up to `end` on the reader's word that it is that long. */
  #unsized(key: string, end: number): CachedObject | undefined {
    if (this.#unsizedFetches === 0) return undefined;
    const object = this.#cache.assume(key);
    if (object.isSized || (end > object.bytes && object.fetches >= this.#unsizedFetches)) return undefined;
    object.bytes = Math.max(object.bytes, end);
    return object;
  }

  async #readBlocks(object: CachedObject, position: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    if (!this.#canKeep(object, position, length)) return this.#bypass(object.key, position, length, signal);
    // An abort leaves the fetch running: others may wait for it, and its blocks are kept.
    return this.#copyRange(
      await unlessAborted(signal, () => this.#blocksOf(object, position, length)),
      position,
      length,
    );
  }

  #bypass(key: string, position: number, length: number, signal: AbortSignal | undefined): Promise<Uint8Array> {
    this.counters.bypassed += 1;
    return this.#inner.read(key, position, length, signal);
  }

  /** Whether the cache can hold all the blocks of a range at once. */
  #canKeep(object: CachedObject, position: number, length: number): boolean {
    const start = position - (position % this.#blockBytes);
    const end = Math.min(object.bytes, Math.ceil((position + length) / this.#blockBytes) * this.#blockBytes);
    return end - start <= this.#cache.maxBytes;
  }

  /** Asks for the size, once for all who wait. That an object is absent is not remembered: it may be written next. */
  #look(key: string): Promise<CachedObject | undefined> {
    const known = this.#sizing.get(key);
    if (known !== undefined) return known;
    const sizing = this.#inner
      .size(key)
      .then((bytes) => (bytes === undefined ? undefined : this.#cache.remember(key, bytes)))
      .finally(() => this.#sizing.delete(key));
    this.#sizing.set(key, sizing);
    return sizing;
  }

  #blocksOf(object: CachedObject, position: number, length: number): Promise<Uint8Array[]> {
    if (length === 0) return Promise.resolve([]);
    const blocks: Promise<Uint8Array>[] = [];
    const last = Math.floor((position + length - 1) / this.#blockBytes);
    for (let index = Math.floor(position / this.#blockBytes); index <= last; index += 1) {
      const cached = this.#cache.block(object, index);
      const start = index * this.#blockBytes;
      const end = Math.min(start + this.#blockBytes, position + length);
      const isHit = cached !== undefined && start + cached.length >= end;
      if (isHit) this.counters.hits += 1;
      blocks.push(isHit ? Promise.resolve(cached) : this.#fetch(object, index, end));
    }
    return Promise.all(blocks);
  }

  #fetch(object: CachedObject, index: number, end: number): Promise<Uint8Array> {
    const fetches = this.#fetches.getOrInsertComputed(object, () => ({ object, pending: new Map(), queue: [] }));
    const joined = fetches.pending.get(index);
    if (joined !== undefined && joined.end >= end) {
      this.counters.joined += 1;
      return joined.promise;
    }
    this.counters.misses += 1;
    const block: PendingBlock = { index, end: Infinity, ...Promise.withResolvers<Uint8Array>() };
    // Everybody who waits may have been aborted.
    block.promise.catch(() => undefined);
    fetches.pending.set(index, block);
    // All reads of this tick are in the queue before the first request is made.
    if (fetches.queue.push(block) === 1) queueMicrotask(() => this.#send(fetches));
    return block.promise;
  }

  #send(fetches: ObjectFetches): void {
    const queue = fetches.queue.sort((left, right) => left.index - right.index);
    fetches.queue = [];
    for (const run of neighbours(queue, this.#maxFetchBlocks)) void this.#fetchRun(fetches, run);
  }

  async #fetchRun(fetches: ObjectFetches, run: readonly PendingBlock[]): Promise<void> {
    const { object, pending } = fetches;
    const first = required(run[0], 'a run has a block').index;
    const position = first * this.#blockBytes;
    const length = Math.min(run.length * this.#blockBytes, object.bytes - position);
    for (const block of run) block.end = position + length;
    object.fetches += 1;
    this.counters.fetches += 1;
    this.counters.fetchedBytes += length;
    try {
      const bytes = await this.#inner.read(object.key, position, length);
      if (bytes.length !== length) throw objectEndsEarly(object.key, position, length, position + bytes.length);
      for (const block of run) {
        const from = (block.index - first) * this.#blockBytes;
        // A copy of its own: a view would keep the whole run in memory for as long as one of its blocks is cached.
        const piece = new Uint8Array(bytes.subarray(from, from + this.#blockBytes));
        this.#cache.extend(object, block.index, piece);
        block.resolve(piece);
      }
    } catch (error) {
      // What is remembered of the object may be what is wrong: it may have been deleted by another process.
      this.#cache.forget(object.key);
      for (const block of run) block.reject(error);
    } finally {
      for (const block of run) if (pending.get(block.index) === block) pending.delete(block.index);
      if (pending.size === 0 && this.#fetches.get(object) === fetches) this.#fetches.delete(object);
    }
  }

  /** Copies the range out of its blocks: what a read returns belongs to the caller. */
  #copyRange(blocks: readonly Uint8Array[], position: number, length: number): Uint8Array {
    const target = new Uint8Array(length);
    let from = position % this.#blockBytes;
    let filled = 0;
    for (const block of blocks) {
      const piece = block.subarray(from, from + length - filled);
      target.set(piece, filled);
      filled += piece.length;
      from = 0;
    }
    assert(filled === length, 'the blocks cover the range');
    return target;
  }
}

/** Splits sorted blocks into runs of neighbours, each at most `maxBlocks` long. */
function neighbours(blocks: readonly PendingBlock[], maxBlocks: number): PendingBlock[][] {
  const runs: PendingBlock[][] = [];
  for (const block of blocks) {
    const run = runs.at(-1);
    const previous = run?.at(-1);
    if (run !== undefined && previous?.index === block.index - 1 && run.length < maxBlocks) run.push(block);
    else runs.push([block]);
  }
  return runs;
}
