import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lru } from '../../src/base/lru.ts';

test('an LRU cache takes a capacity of zero, a fraction or Infinity, and weightless entries', () => {
  const kept = (capacity: number) => {
    const cache = lru<string, number>(capacity, { weigh: (bytes) => bytes });
    return [...cache.set('a', 1).set('b', 0).set('c', 1).rkeys()].join('');
  };
  assert.deepEqual([0, 0.5, 1, 2.5, Infinity].map(kept), ['', '', 'c', 'bc', 'abc']);
});
