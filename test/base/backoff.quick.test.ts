import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backoff } from '../../src/base/backoff.ts';

test('a backoff doubles up to its maximum and stays there', () => {
  assert.deepEqual(
    [0, 1, 2, 3, 5_000].map((step) => backoff(step, 100, 500)),
    [100, 200, 400, 500, 500],
  );
  assert.equal(backoff(5_000, 0, 500), 0);
});
