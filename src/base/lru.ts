import { LRUCache } from 'lru-cache';

interface LruOptions<Value> {
  /** What an entry counts against the capacity, 1 at least. Default 1. */
  readonly weigh?: (value: Value) => number;
  /** Called when an entry is evicted, replaced or deleted. Must not change this cache. */
  readonly dispose?: (value: Value) => void;
}

class Lru<Key extends string | number | object, Value extends number | bigint | boolean | object> extends LRUCache<
  Key,
  Value
> {
  /** The library deletes a last entry by clearing its arrays, in time proportional to the most entries it ever held. */
  override delete(key: Key): boolean {
    return this.size === 1 && this.has(key) ? this.pop() !== undefined : super.delete(key);
  }
}

/**
 * An LRU cache of any capacity from 0 to Infinity, where the library takes positive integers only. Bounded by
 * `maxSize`, because `max` allocates room for all entries at once.
 */
export function lru<Key extends string | number | object, Value extends number | bigint | boolean | object>(
  capacity: number,
  { weigh = () => 1, ...options }: LruOptions<Value> = {},
): LRUCache<Key, Value> {
  const maxSize = capacity >= 1 ? Math.floor(Math.min(capacity, Number.MAX_SAFE_INTEGER)) : 1;
  // An entry that outweighs `maxSize` is not stored.
  const least = capacity >= 1 ? 1 : 2;
  return new Lru({ ...options, maxSize, sizeCalculation: (value) => Math.max(least, weigh(value)) });
}
