import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../src/limits/limits.ts';
import { IDLE_POLLS_MAX, SpareCopies } from '../../src/read-only/wal/spare-copies.ts';

test('the copy of a busy slot generation serves the next one, and is freed after a second without one', () => {
  const spares = new SpareCopies(2 * MIB);
  const [first, second] = [spares.take(), spares.take()];
  spares.giveBack(first, MIB);
  spares.giveBack(second, MIB);
  for (let poll = 1; poll < IDLE_POLLS_MAX; poll += 1) spares.polled();
  assert.equal(spares.take(), second);
  spares.giveBack(second, MIB);
  spares.polled();
  assert.deepEqual([first.length, second.length], [0, 2 * MIB]);
  spares.clear();
  assert.deepEqual([second.length, spares.take().length], [0, 2 * MIB]);
});

test('the copy of a small slot generation is freed at once', () => {
  const spares = new SpareCopies(2 * MIB);
  const copy = spares.take();
  spares.giveBack(copy, MIB - 1);
  assert.equal(copy.length, 0);
});
