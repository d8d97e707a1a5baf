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

test('deleting the last entry disposes of it without sweeping the arrays of the peak size', (t) => {
  const disposed: number[] = [];
  const cache = lru<string, number>(3, { dispose: (value) => disposed.push(value) });
  cache.set('a', 1).set('b', 2).set('c', 3);
  // The library clears its key map in the same sweep.
  const clear = t.mock.method(Map.prototype, 'clear');
  const deleted = ['c', 'a', 'absent', 'b', 'b'].map((key) => cache.delete(key));
  assert.equal(clear.mock.callCount(), 0);
  assert.deepEqual(deleted, [true, true, false, true, false]);
  assert.deepEqual(disposed, [3, 1, 2]);
  assert.deepEqual([...cache.set('d', 4).set('e', 5).set('f', 6).set('g', 7).rkeys()], ['e', 'f', 'g']);
});
