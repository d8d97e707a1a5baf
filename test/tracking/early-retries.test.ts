import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { EarlyRetries } from '../../src/tracking/early-retries.ts';
import { SimulatedTime } from '../../src/testing/index.ts';

test('retries that wait in vain are let go, and leave half of their places to the sender for a minute', async () => {
  const time = new SimulatedTime();
  const retries = new EarlyRetries(time);
  const resumed: number[] = [];
  const add = (firstId: number) =>
    retries.add({ firstId, bytes: 1, isEarly: () => true, resume: () => resumed.push(firstId) });
  [3, 2].forEach(add);
  while (resumed.length === 0 && time.next()) await nextTurn();
  assert.deepEqual([resumed, time.monotonic()], [[2, 3], 6_000]);
  add(2);
  assert.equal(retries.hasRoom, false);
  time.advance(60_000);
  assert.equal(retries.hasRoom, true);
});
