import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { sideBySide } from '../../src/base/side-by-side.ts';

test('every item is worked on, by no more workers than asked for', async () => {
  const done: number[] = [];
  let [running, most] = [0, 0];
  const work = async (item: number) => {
    running += 1;
    most = Math.max(most, running);
    await nextTurn();
    running -= 1;
    done.push(item);
  };
  await sideBySide([0, 1, 2, 3, 4], work, 2);
  assert.deepEqual([done, most], [[0, 1, 2, 3, 4], 2]);
});

test('the first failure is thrown when running work has ended, and no more is begun', async () => {
  const done: number[] = [];
  const work = async (item: number) => {
    if (item === 1) throw new Error('first');
    await nextTurn();
    if (item === 0) throw new Error('second');
    done.push(item);
  };
  await assert.rejects(sideBySide([0, 1, 2, 3, 4], work, 3), /first/);
  assert.deepEqual(done, [2]);
});
