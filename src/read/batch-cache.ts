/**
 * Decoded chunks in memory, bounded by bytes, for point reads. A chunk is kept no sooner than the second time that it
 * is asked for: reads here and there in a large store would push out what others come back to, and pay for memory that
 * nobody looks at again.
 */
import type { LRUCache } from 'lru-cache';
import { assert } from '../base/assert.ts';
import { setImmediate } from '../base/event-loop.ts';
import { isWorthReleasing, releaseMemory } from '../base/release-memory.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { lru } from '../base/lru.ts';

/** A full cache takes one in so many chunks that come back, because keeping one costs as much as several reads. */
const ADMITTED_EVERY = 16;

interface CachedBatch {
  readonly batch: RecordBatch;
  readonly bytes: number;
  readonly body: Uint8Array | undefined;
}

/** It has reached the old generation. Reads that were just given its batch have their copy by the end of the turn. */
function free({ body }: CachedBatch): void {
  if (body !== undefined && isWorthReleasing(body)) setImmediate(() => releaseMemory(body));
}

export class BatchCache<Name extends string | number> {
  readonly #batches: LRUCache<Name, CachedBatch>;
  /** Bytes of chunks that were read and not kept, for as long as the cache would hold them. */
  readonly #passed: LRUCache<Name, number>;
  /** Chunks whose first read is in progress. */
  readonly #reading = new Set<Name>();
  readonly #grown: ((bytes: number) => void) | undefined;
  #maxBytes: number;
  /** Chunks that came back while the cache was full. */
  #returns = 0;

  /** `grown` is called with each change of the bytes held, negative when they shrink. */
  constructor(maxBytes: number, grown?: (bytes: number) => void) {
    this.#grown = grown;
    this.#maxBytes = maxBytes;
    this.#batches = lru(maxBytes, { weigh: ({ bytes }) => bytes, dispose: free });
    this.#passed = lru(maxBytes, { weigh: (bytes) => bytes });
  }

  get bytes(): number {
    return this.#batches.calculatedSize;
  }

  /** Sets the bound to a share of the initial one, and evicts what no longer fits. */
  scale(share: number): void {
    this.#maxBytes = share * this.#batches.maxSize;
    this.#evict(this.bytes);
  }

  get(name: Name): RecordBatch | undefined {
    return this.#batches.get(name)?.batch;
  }

  /** Whether a chunk that is not here is to be kept. If not, it is noted as asked for: `passed` or `failed` follows. */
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

  /** A chunk of so many bytes was read and not kept. */
  passed(name: Name, bytes: number): void {
    // Otherwise somebody else has asked for it meanwhile, and keeps it.
    if (this.#reading.delete(name)) this.#passed.set(name, bytes);
  }

  /** A chunk could not be read. */
  failed(name: Name): void {
    this.#reading.delete(name);
  }

  /** `body`: the batch's memory, which is freed when it is evicted. */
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
