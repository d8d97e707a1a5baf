import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Turns } from '../../src/base/turns.ts';

test('turns run one at a time in call order, also after a failure', async () => {
  const turns = new Turns();
  const events: string[] = [];
  const failed = turns.take(async () => {
    await setImmediate();
    events.push('first');
    throw new Error('failed');
  });
  void turns.take(async () => {
    events.push('second starts');
    await setImmediate();
    events.push('second ends');
  });
  await assert.rejects(failed, /failed/);
  assert.equal(turns.isIdle, false);
  await turns.settled();
  assert.deepEqual(events, ['first', 'second starts', 'second ends']);
  assert.equal(turns.isIdle, true);
});
