import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { NO_BLOCK, NumberPool } from '../../src/base/number-pool.ts';

test('blocks keep their numbers while others grow, shrink and go', async () => {
  const length = fc.oneof(fc.nat(9), fc.constantFrom(0, 1024, 2048, 2049));
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(3), length), { size: 'medium' }), (moves) => {
      const pool = new NumberPool();
      const lists = Array.from({ length: 4 }, () => ({ block: NO_BLOCK, model: [] as number[] }));
      let next = 2 ** 50;
      for (const [which, wanted] of moves) {
        const list = lists[which]!;
        const from = Math.max(0, list.model.length - wanted);
        list.block = pool.resize(list.block, from, list.model.length, wanted);
        list.model = list.model.slice(from);
        assert.ok(pool.capacity(list.block) >= wanted && pool.capacity(list.block) <= 2 * wanted);
        while (list.model.length < wanted) pool.set(list.block, list.model.push(++next) - 1, next);
        for (const { block, model } of lists) assert.ok(model.every((value, at) => pool.get(block, at) === value));
        assert.equal(pool.size, lists.filter(({ model }) => model.length > 0).length);
      }
    }),
  );
});
