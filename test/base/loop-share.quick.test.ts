import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { LoopShare, READ_COST } from '../../src/base/loop-share.ts';

function pausesOf(share: LoopShare, reads: number): Promise<void>[] {
  return Array.from({ length: reads }, () => share.pause(READ_COST)).filter((pause) => pause !== undefined);
}

test('reads never wait while the event loop turns by itself', async () => {
  const share = new LoopShare();
  for (let turn = 0; turn < 20; turn += 1) {
    assert.deepEqual(pausesOf(share, 100), []);
    await setImmediate();
  }
});

test('the reads beyond the share of one turn wait for the next together', async () => {
  const share = new LoopShare();
  const pauses = pausesOf(share, 300);
  assert.deepEqual([pauses.length, new Set(pauses).size], [45, 1]);
  await pauses[0];
  assert.deepEqual(pausesOf(share, 255), []);
});
