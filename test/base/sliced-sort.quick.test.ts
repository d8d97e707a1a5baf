import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { atOnce, sorted } from '../../src/base/slices.ts';

test('a sort in slices gives what a stable sort gives', async () => {
  await fc.assert(
    fc.property(fc.nat(2_000), fc.nat(5_000), (length, step) => {
      const items = Array.from({ length }, (_, index) => index);
      const compare = (left: number, right: number): number => ((left * step) % 701) - ((right * step) % 701);
      assert.deepEqual(atOnce(sorted(items, compare)), items.toSorted(compare));
    }),
  );
});
