import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MIB } from '../../src/limits/limits.ts';
import { EarlyRetries } from '../../src/publishers/early-retries.ts';
import { SimulatedTime } from '../../src/testing/index.ts';

test('retries that wait in vain are let go, and leave half of their places to the sender for a minute', async () => {
  const time = new SimulatedTime();
  const retries = new EarlyRetries(time);
  const resumed: number[] = [];
  const add = (firstId: number) =>
    retries.add({ firstId, bytes: 1, isEarly: () => true, resume: () => resumed.push(firstId) });
  [3, 2].forEach(add);
  while (resumed.length === 0 && time.monotonic() < 60_000 && time.next()) await nextTurn();
  assert.deepEqual([resumed, time.monotonic()], [[2, 3], 6_000]);
  add(2);
  assert.equal(retries.hasRoom, false);
  time.advance(60_000);
  assert.equal(retries.hasRoom, true);
});

test('waiting retries are bounded in bytes, and those that leave make room', () => {
  const retries = new EarlyRetries(new SimulatedTime());
  let isEarly = true;
  retries.add({ firstId: 2, bytes: 64 * MIB, isEarly: () => isEarly, resume: () => undefined });
  assert.equal(retries.hasRoom, false);
  isEarly = false;
  retries.resume();
  assert.equal(retries.hasRoom, true);
});

test('a retry that comes after all others have left is let go too', async () => {
  const time = new SimulatedTime();
  const retries = new EarlyRetries(time);
  const resumed: number[] = [];
  for (const firstId of [2, 3]) {
    retries.add({ firstId, bytes: 1, isEarly: () => false, resume: () => resumed.push(firstId) });
    while (time.next()) await nextTurn();
  }
  assert.deepEqual(resumed, [2, 3]);
});
