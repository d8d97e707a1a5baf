/** Every release must drain the waiting records that an earlier one has left. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { test } from 'node:test';
import type { FeedRecord, StreamRecord } from '../../src/index.ts';
import { countsOf, start } from '../consume/running.ts';
import { StoreFolder } from '../support/test-store.ts';
import { makeConsumers, WAITING } from './consumer-recipe.ts';
import { GOLDEN_CONSUMERS } from './fixtures.ts';

type Seen = StreamRecord & Partial<FeedRecord> & { attempt: number };

function plain({ key, value, timestamp, headers }: Seen) {
  const named = headers.map(([name, content]) => [name, String(content)]);
  return { key: key && String(key), value: String(value), timestamp, headers: named };
}

for (const age of ['version 1', 'today']) {
  test(`the waiting records of ${age} are drained in order, and keep their attempts`, async (t) => {
    const folder = new StoreFolder(t);
    if (age === 'today') await makeConsumers(folder.dir);
    else cpSync(GOLDEN_CONSUMERS, folder.dir, { recursive: true });
    const store = await folder.open();
    const [stream, feed] = [await store.stream('s'), await store.feed('f')];
    // It has to find the stored queue of its key.
    const later = { key: 'a', value: 'later', timestamp: 1_800_000_000_000, headers: [] };
    await stream.appendMany([later]);
    for (const [source, waiting, other] of [
      [stream, 12, 'alone'],
      [feed, 13, 'not copied'],
    ] as const) {
      const listed = { reference: 'c', offset: waiting + 1, lag: waiting + 1, waiting, deadLetters: 1 };
      assert.deepEqual(await countsOf(source), [listed]);
      const seen: Seen[] = [];
      const consumer = start(t, source, (record, { attempt }) => seen.push({ ...record, attempt }));
      await consumer.shows(source, { lag: 0, waiting: 0, deadLetters: 1 });
      await consumer.stop();
      const inOrder = ({ value }: { value: string }) => value !== other;
      assert.deepEqual(seen.map(plain).filter(inOrder), [...WAITING, later].filter(inOrder));
      const retried = seen.filter(({ attempt }) => attempt > 1);
      const attempts = retried.map((each) => [String(each.value), [each.position ?? each.offset, each.attempt]]);
      assert.deepEqual(Object.fromEntries(attempts), { 'record 0': [2, 3], [other]: [waiting + 1, 3] });
    }
    assert.deepEqual((await store.verify()).problems, []);
  });
}
