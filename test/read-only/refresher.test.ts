/** A store that can no longer see what others commit says so. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Background } from '../../src/base/background.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { Refresher } from '../../src/read-only/read-only.ts';
import { Removals } from '../../src/read/removals.ts';

function started(refresh: () => Promise<void>, wakeAll: () => void, takeOverConfigs = () => Promise.resolve()) {
  const time = new SimulatedTime();
  const refresher = new Refresher({ coordinator: { refresh }, followers: { wakeAll }, removals: new Removals() });
  refresher.start(new Background(time, time), takeOverConfigs);
  const tick = async () => {
    time.advance(100);
    await nextTurn();
  };
  return { refresher, tick };
}

test('how streams are configured is looked up now and then', async () => {
  let looks = 0;
  const { tick } = started(
    () => Promise.resolve(),
    () => undefined,
    async () => {
      looks += 1;
    },
  );
  for (let round = 0; round < 100; round += 1) await tick();
  assert.equal(looks, 2);
});

test('readers are told of the last of many failures in a row, woken for it, and go on after a success', async () => {
  let failure: Error | undefined = new Error('unreadable');
  const refresh = async (): Promise<void> => {
    if (failure !== undefined) throw failure;
  };
  let wakes = 0;
  const wakeAll = (): void => {
    wakes += 1;
  };
  const { refresher, tick } = started(refresh, wakeAll);
  for (let round = 0; round < 49; round += 1) await tick();
  refresher.check();
  assert.equal(wakes, 0);
  await tick();
  assert.equal(wakes, 1);
  assert.throws(() => {
    refresher.check();
  }, failure);
  failure = undefined;
  await tick();
  refresher.check();
});
