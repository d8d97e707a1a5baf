/** Who gets the blame for a crash. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Queue } from '../../src/products/consume/queue.ts';
import { Caution, suspected, timeAlone } from '../../src/products/consume/caution.ts';
import type { Summary } from '../../src/products/consume/format.ts';
import { onUncaught } from '../../src/products/consume/uncaught.ts';

const queueWith = (fields: object) => Object.assign(new Queue('q'), fields);

test('retries of other keys do not use up the attempts that are saved first', () => {
  const caution = new Caution({ caution: 3 } as Summary);
  for (let retry = 0; retry < 100; retry += 1) caution.countAttempt(queueWith({ attempts: 1 }));
  let saved = 0;
  for (; caution.attemptsMax === 0; saved += 1) caution.countAttempt(queueWith({}));
  assert.equal(saved, 17);
});

test('only a monitor hears of uncaught errors, so the listeners that decide how the process ends stay alone', (t) => {
  process.on('unhandledRejection', String);
  t.after(() => process.off('unhandledRejection', String));
  const counts = () => ['unhandledRejection', 'uncaughtException'].map((name) => process.listenerCount(name));
  const before = counts();
  t.after(onUncaught(String));
  assert.deepEqual(counts(), before);
});

test('a suspect that shared a crash with another gets more time alone, and keeps its attempts', () => {
  const queue = queueWith({ crashes: 2 });
  const after = queueWith(suspected(queue, 3));
  assert.deepEqual([timeAlone(queue), timeAlone(after), after.attempts], [10_000, 40_000, 0]);
});
