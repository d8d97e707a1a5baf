import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { finishesWithin } from '../../src/base/bounded-wait.ts';
import { systemTimers, type Timers } from '../../src/base/timers.ts';

/** Timers that fire when the test says so, and show what is left of them. */
function manualTimers() {
  const pending = new Map<() => void, number>();
  const holds = new Set<object>();
  const timers: Timers = {
    ...systemTimers,
    after: (milliseconds, action) => {
      pending.set(action, milliseconds);
      return () => pending.delete(action);
    },
    hold: () => {
      const hold = {};
      holds.add(hold);
      return () => holds.delete(hold);
    },
  };
  const fire = () => {
    for (const action of pending.keys()) action();
  };
  return { timers, fire, left: () => ({ timers: [...pending.values()], holds: holds.size }) };
}

const NOTHING = { timers: [], holds: 0 };

suite('a bounded wait', () => {
  test('ends with work that finishes in time, and leaves nothing behind', async () => {
    const { timers, left } = manualTimers();
    assert.equal(await finishesWithin(Promise.resolve(false), 100, timers, { keepAlive: true }), true);
    assert.deepEqual(left(), NOTHING);
  });

  test('fails with work that fails in time, and leaves nothing behind', async () => {
    const { timers, left } = manualTimers();
    await assert.rejects(finishesWithin(Promise.reject(new Error('early')), 100, timers, { keepAlive: true }), /early/);
    assert.deepEqual(left(), NOTHING);
  });

  for (const keepAlive of [false, true]) {
    test(`ends at its limit and ignores a later failure, with keepAlive ${keepAlive}`, async () => {
      const { timers, fire, left } = manualTimers();
      let fail: (error: Error) => void = () => undefined;
      const wait = finishesWithin(new Promise((_resolve, reject) => (fail = reject)), 100, timers, { keepAlive });
      assert.deepEqual(left(), { timers: [100], holds: Number(keepAlive) });
      fire();
      assert.equal(await wait, false);
      assert.deepEqual(left(), NOTHING);
      // The runner fails a test that leaves an unhandled rejection.
      fail(new Error('late'));
      await nextTurn();
    });
  }
});
