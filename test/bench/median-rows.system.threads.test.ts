import assert from 'node:assert/strict';
import { test } from 'node:test';
import { medianRows } from '../../bench/objects/row.ts';

test('rows of several rounds are medians, and ratios have their range', async () => {
  const rows = await medianRows(3, async (round) => [
    { what: 'time', value: [30, 10, 20][round - 1]!, unit: 'ms' },
    { what: 'ratio', value: [1, 4, 2][round - 1]!, unit: 'times' },
  ]);
  assert.deepEqual(rows, [
    { what: 'time', value: 20, unit: 'ms' },
    { what: 'ratio', value: 2, unit: 'times', range: { min: 1, median: 2, max: 4 } },
  ]);
});
