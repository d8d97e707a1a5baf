/** Who gets the blame for a crash. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Queue } from '../../src/products/consume/backlog.ts';
import { Caution, suspected, timeAlone } from '../../src/products/consume/caution.ts';
import type { Summary } from '../../src/products/consume/format.ts';
import { onUncaught } from '../../src/products/consume/uncaught.ts';

const queueWith = (fields: object) => Object.assign(new Queue('q'), fields);

test('retries of other keys do not use up the attempts that are saved first', () => {
  const caution = new Caution({ caution: 3 } as Summary);
  for (let retry = 0; retry < 100; retry += 1) caution.savesFirst(queueWith({ attempts: 1 }));
  const saved = Array.from({ length: 20 }, () => caution.savesFirst(queueWith({})));
  assert.equal(saved.indexOf(false), 17);
});

test('rejections are heard only beside a listener of the application, so that they still end the process', (t) => {
  const others = process.listeners('unhandledRejection');
  process.removeAllListeners('unhandledRejection');
  t.after(() => others.forEach((listener) => process.on('unhandledRejection', listener)));
  const heard: string[] = [];
  t.after(onUncaught(() => heard.push('consumer')));
  const reject = () => process.emit('unhandledRejection', new Error('lost'), Promise.resolve());
  assert.equal(reject(), false);
  process.once('unhandledRejection', () => heard.push('application'));
  assert.deepEqual([reject(), reject(), heard], [true, false, ['consumer', 'application']]);
});

test('a suspect that shared a crash with another gets more time alone, and keeps its attempts', () => {
  const queue = queueWith({ crashes: 2 });
  const after = queueWith(suspected(queue, 3));
  assert.deepEqual([timeAlone(queue), timeAlone(after), after.attempts], [10_000, 40_000, 0]);
});
