import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PUBLISHERS_MAX } from '../../src/limits/limits.ts';
import type { LastPublished } from '../../src/record/tracking-state.ts';
import { HeldPublishers } from '../../src/publishers/held-publishers.ts';

test('a publisher is asked for once, by all who wait for it, who go on in the order in which they came', async () => {
  // Who comes between the answer and those who waited for it must not overtake them.
  for (let turns = 0; turns < 8; turns += 1) {
    const answers: ((lastPublished: LastPublished | undefined) => void)[] = [];
    const held = new HeldPublishers(() => new Promise((resolve) => answers.push(resolve)));
    const order: string[] = [];
    const wait = async (name: string): Promise<void> => {
      await held.ready('p');
      order.push(name);
    };
    const waiting = [wait('first'), wait('second')];
    answers[0]?.({ publishingId: 7, offset: 4 });
    for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
    waiting.push(wait('third'));
    await Promise.all(waiting);
    assert.deepEqual(order, ['first', 'second', 'third'], `after ${turns} turns`);
    assert.equal(answers.length, 1);
  }
});

test('nothing stays of an evicted publisher, or of a released one that never published', async () => {
  const asked: string[] = [];
  const held = new HeldPublishers(async (reference) => void asked.push(reference));
  const askAll = () => Promise.all(['evicted', 'silent', 'kept'].map((reference) => held.ready(reference)));
  await askAll();
  held.published('evicted', 5, 0);
  for (let index = 1; index < PUBLISHERS_MAX; index += 1) held.published(`p${index}`, 0, index);
  held.published('kept', 5, PUBLISHERS_MAX);
  for (const reference of ['silent', 'kept']) held.released(reference, false);
  await askAll();
  assert.deepEqual([asked.slice(3), [...held.gaps.keys()]], [['evicted', 'silent'], ['kept']]);
});

test('after an answer that failed, it is asked for again', async () => {
  let asked = 0;
  const held = new HeldPublishers(() => {
    asked += 1;
    return asked === 1 ? Promise.reject(new Error('gone')) : Promise.resolve({ publishingId: 7, offset: 4 });
  });
  await assert.rejects(held.ready('p'), /gone/);
  await held.ready('p');
  await held.ready('p');
  assert.equal(asked, 2);
  assert.equal(held.publisher('p')?.publishingId, 7);
});

test('the ids of records that are appended together do not count as skipped', () => {
  const held = new HeldPublishers(() => Promise.resolve(undefined));
  held.published('p', 9, 9, 10);
  assert.equal(held.gaps.get('p'), undefined);
  held.published('p', 19, 14, 5);
  assert.deepEqual(held.gaps.get('p'), [[10, 14]]);
});
