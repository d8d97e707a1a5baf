import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { recordGroups, recordPool } from '../../../src/products/load/records.ts';

suite('records', () => {
  for (const bytes of [100, 1_024, 16_384]) {
    test(`of ${bytes} bytes are JSON of exactly that size, as many as a power of two`, () => {
      const pool = recordPool(bytes);
      assert.equal(Math.log2(pool.length) % 1, 0);
      for (const record of pool) {
        assert.equal(record.length, bytes);
        assert.equal(typeof JSON.parse(String(record)), 'object');
      }
      assert.equal(new Set(pool.map(String)).size, pool.length);
    });
  }

  test('are the same in every run', () => {
    assert.deepEqual(recordPool(100), recordPool(100));
  });

  test('come in groups that go through the pool in order', () => {
    const pool = recordPool(16_384);
    const groups = recordGroups(pool, 64);
    assert.deepEqual(groups.flat(), pool);
  });

  test('too short for their fields are refused', () => {
    assert.throws(() => recordPool(20), RangeError);
  });
});
