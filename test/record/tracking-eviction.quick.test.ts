import assert from 'node:assert/strict';
import { test } from 'node:test';
import { surplusDateMarkers } from '../../src/record/tracking-eviction.ts';

test('date markers go with their records, and the lowest go when room is short', () => {
  const markers = new Map(Object.entries({ middle: 6, low: 4, high: 9 }));
  assert.deepEqual(surplusDateMarkers(markers, 6, 3), ['low']);
  assert.deepEqual(surplusDateMarkers(markers, 0, 1), ['middle', 'low']);
  assert.equal(surplusDateMarkers(markers, 0, -1).length, 3);
});
