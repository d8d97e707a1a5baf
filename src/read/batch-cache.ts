/**
 * Caches decoded chunks for point reads, up to a number of bytes. A chunk is cached no sooner than the second time that
 * it is read. Otherwise random reads in a large store would evict the chunks that other reads come back to, and would
 * spend time on keeping chunks that nobody reads again.
 */
import type { LRUCache } from 'lru-cache';
import { assert } from '../base/assert.ts';
import { setImmediate } from '../base/event-loop.ts';
import { isWorthReleasing, releaseMemory } from '../base/release-memory.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { lru } from '../base/lru.ts';

/**
 * A full cache admits only one in this many of the uncached chunks that are read again, because caching a chunk takes
 * as much time as several uncached reads. The price is that it adapts more slowly when other chunks become popular.
 * A chunk whose uncached read is still in progress is always admitted.
 */
const ADMITTED_EVERY = 16;

interface CachedBatch {
  readonly batch: RecordBatch;
  readonly bytes: number;
  readonly body: Uint8Array | undefined;
}

/**
 * Frees an evicted chunk's buffer, which has lived so long that only a full garbage collection would free it. A point
 * read that has just got the batch from the cache may still have to copy its record out of the buffer, so the freeing
 * waits for the next turn of the event loop.
 */
function free({ body }: CachedBatch): void {
  if (body !== undefined && isWorthReleasing(body)) setImmediate(() => releaseMemory(body));
}

export class BatchCache<Name extends string | number> {
  readonly #batches: LRUCache<Name, CachedBatch>;
  /**
   * The sizes of chunks that were read but not cached. The oldest are forgotten once these sizes add up to more than
   * the cache's initial bound.
   */
  readonly #passed: LRUCache<Name, number>;
  /** The chunks that `admits` has refused, and whose uncached read is still in progress. */
  readonly #reading = new Set<Name>();
  readonly #grown: ((bytes: number) => void) | undefined;
  #maxBytes: number;
  /** Counts the chunks that were read again while the cache was full. */
  #returns = 0;

  /** `grown` is called with each change in the number of cached bytes, which is negative when the cache shrinks. */
  constructor(maxBytes: number, grown?: (bytes: number) => void) {
    this.#grown = grown;
    this.#maxBytes = maxBytes;
    this.#batches = lru(maxBytes, { weigh: ({ bytes }) => bytes, dispose: free });
    this.#passed = lru(maxBytes, { weigh: (bytes) => bytes });
  }

  get bytes(): number {
    return this.#batches.calculatedSize;
  }

  /** Bounds the cache by `share` times the constructor's `maxBytes`, and evicts what no longer fits. */
  scale(share: number): void {
    this.#maxBytes = share * this.#batches.maxSize;
    this.#evict(this.bytes);
  }

  get(name: Name): RecordBatch | undefined {
    return this.#batches.get(name)?.batch;
  }

  /**
   * Decides whether the caller should `keep` a chunk that is not cached. After `false`, the caller reads the chunk
   * without caching it, and must then call `passed` or `failed`.
   */
  admits(name: Name): boolean {
    if (this.#reading.delete(name)) return true;
    const bytes = this.#passed.peek(name);
    if (bytes !== undefined && (this.bytes + bytes <= this.#maxBytes || (this.#returns += 1) % ADMITTED_EVERY === 0)) {
      this.#passed.delete(name);
      return true;
    }
    this.#reading.add(name);
    return false;
  }

  /** Notes that a chunk of this size was read and not cached, so that its next read may cache it. */
  passed(name: Name, bytes: number): void {
    // If the name is no longer in `#reading`, a second read has asked for the chunk meanwhile and was told to cache it.
    if (this.#reading.delete(name)) this.#passed.set(name, bytes);
  }

  /** Notes that the read of a chunk which `admits` refused has failed. */
  failed(name: Name): void {
    this.#reading.delete(name);
  }

  /** Caches a batch. `body` is the batch's buffer, which is freed when the batch is evicted. */
  keep(name: Name, batch: RecordBatch, bytes: number, body?: Uint8Array): void {
    assert(!this.#batches.has(name), 'a batch is kept once');
    const before = this.#batches.calculatedSize;
    this.#batches.set(name, { batch, bytes, body });
    this.#evict(before);
  }

  #evict(before: number): void {
    while (this.bytes > this.#maxBytes) this.#batches.pop();
    this.#grown?.(this.bytes - before);
  }
}
