import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AppendTally, type OffsetRange } from '../../src/products/server/append-tally.ts';
import { withRival } from '../support/rival-writers.ts';
import { numbered, openStore, texts } from '../support/test-store.ts';
import { stagedOf } from '../support/staged-records.ts';

test('the ranges of a request leave out the records of another process that came in between', async (t) => {
  const store = await openStore(t, await withRival(t, (rival) => rival.append('other')));
  const stream = await store.stream('s');
  const tally = new AppendTally(stream, new AbortController().signal);
  const records = numbered(100, 'x'.repeat(3_000));
  await tally.appendOrThrow(stagedOf(records));
  const values = await texts(stream.read());
  const ranges = tally.summary()['ranges'] as OffsetRange[];
  assert.ok(ranges.length > 1);
  assert.deepEqual(
    ranges.flatMap(({ firstOffset, records: count }) => values.slice(firstOffset, firstOffset + count)),
    records,
  );
});
