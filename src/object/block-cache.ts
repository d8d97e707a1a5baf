/**
 * Blocks of objects in memory, bounded in bytes, the least recently used dropped first. A block is a fixed-size,
 * aligned piece of an object (the last known may be shorter). Objects are immutable, so a block never goes stale; it
 * can only be deleted with its object.
 */
import type { LRUCache } from 'lru-cache';
import { assert } from '../base/assert.ts';
import { lru } from '../base/lru.ts';

/** What is known of one object. A new one is made when the key is forgotten and asked for again. */
export interface CachedObject {
  readonly key: string;
  /** Its size, or without `isSized` the furthest that it was read. */
  bytes: number;
  isSized: boolean;
  /** Requests for its blocks so far. */
  fetches: number;
  readonly blocks: Map<number, CachedBlock>;
}

interface CachedBlock {
  readonly object: CachedObject;
  readonly index: number;
  readonly bytes: Uint8Array;
}

export class BlockCache {
  readonly #objects: LRUCache<string, CachedObject>;
  readonly #blocks: LRUCache<CachedBlock, CachedBlock>;
  #maxBytes: number;

  constructor(maxBytes: number, maxObjects: number) {
    assert(maxBytes >= 0 && maxObjects > 0, 'a cache has bounds');
    this.#maxBytes = maxBytes;
    this.#blocks = lru(maxBytes, {
      weigh: ({ bytes }) => bytes.byteLength,
      dispose: ({ object, index }) => object.blocks.delete(index),
    });
    this.#objects = lru(maxObjects, { dispose: ({ blocks }) => blocks.forEach((block) => this.#blocks.delete(block)) });
  }

  /** Bytes held. */
  get bytes(): number {
    return this.#blocks.calculatedSize;
  }

  get maxBytes(): number {
    return this.#maxBytes;
  }

  /** Moves the bound, which must not exceed the initial one, and evicts what no longer fits. */
  resize(maxBytes: number): void {
    assert(maxBytes >= 0, 'a cache has bounds');
    this.#maxBytes = maxBytes;
    this.#evict();
  }

  /** What is known of the object; counts as a use. */
  object(key: string): CachedObject | undefined {
    return this.#objects.get(key);
  }

  /** Remembers that an object exists and how long it is. */
  remember(key: string, bytes: number): CachedObject {
    if ((this.object(key)?.bytes ?? 0) > bytes) this.forget(key);
    return Object.assign(this.assume(key), { bytes, isSized: true });
  }

  /** What is known of the object, which may be nothing yet. */
  assume(key: string): CachedObject {
    const known = this.object(key);
    if (known !== undefined) return known;
    const object: CachedObject = { key, bytes: 0, isSized: false, fetches: 0, blocks: new Map() };
    this.#objects.set(key, object);
    return object;
  }

  block(object: CachedObject, index: number): Uint8Array | undefined {
    const block = object.blocks.get(index);
    return block && this.#blocks.get(block)?.bytes;
  }

  /** Keeps a block, unless its object was forgotten meanwhile or the block alone passes the bound. */
  keep(object: CachedObject, index: number, bytes: Uint8Array): void {
    if (this.#objects.peek(object.key) !== object || object.blocks.has(index)) return;
    const block: CachedBlock = { object, index, bytes };
    if (this.#blocks.set(block, block).has(block)) object.blocks.set(index, block);
    this.#evict();
  }

  /** As `keep`, but also in place of a shorter block. */
  extend(object: CachedObject, index: number, bytes: Uint8Array): void {
    const kept = object.blocks.get(index);
    if (kept !== undefined && kept.bytes.length < bytes.length) this.#blocks.delete(kept);
    this.keep(object, index, bytes);
  }

  /** Drops everything known of an object. */
  forget(key: string): void {
    this.#objects.delete(key);
  }

  clear(): void {
    this.#objects.clear();
    assert(this.bytes === 0, 'an empty cache holds no bytes');
  }

  #evict(): void {
    while (this.bytes > this.#maxBytes) this.#blocks.pop();
  }
}
