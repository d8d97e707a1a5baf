/** Deleted means gone and disk use stays bounded, over random histories with the embedded coordinator. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertReached, stepsDuring } from '../support/job-steps.ts';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { futureRecordTests } from './future-records.ts';
import { DAY, type History, HOUR, steppedHistory } from './history.ts';
import { checkHistories, playHistory } from './run.ts';
import { SHORT_DEADLINE_TESTS } from './short-deadline.ts';

test('with a WAL, any history erases what is overdue, keeps what is live, frees space and rests', async () => {
  const compressedBlocks: number[] = [];
  await checkHistories(shortOrLong(12, 30), async (history) =>
    compressedBlocks.push(await playHistory(history, { hasWal: true })),
  );
  assert.ok(compressedBlocks.includes(0) && Math.max(...compressedBlocks) > 1, 'some histories compress the WAL');
});

test('without a WAL, any history erases what is overdue, keeps what is live, frees space and rests', async () => {
  await checkHistories(shortOrLong(6, 12), (history) => playHistory(history, { hasWal: false }));
});

test('the same holds when jobs run in small steps and are interrupted', async (t) => {
  const reached = stepsDuring(t);
  await checkHistories(10, (history) => playHistory(history, { hasWal: true }), steppedHistory);
  if (SEED === 1) assertReached(reached);
});

test('the store rests after key compaction lets records expire, which leaves a run with only tracking', async () => {
  const unlimited = { deletionDeadline: null, retention: null };
  const record = { count: 1, bytes: 16, key: 1, skew: 0 };
  const history: History = {
    by: 'compact',
    flushesLate: false,
    compression: ['auto'],
    streams: {
      plain: unlimited,
      packed: unlimited,
      keyed: { deletionDeadline: HOUR / 2, retention: { maxAge: HOUR } },
    },
    steps: [
      { do: 'toggleClock' },
      { do: 'publish', stream: 'keyed', batches: [{ ...record, key: 0 }] },
      { do: 'toggleClock' },
      { do: 'reopen', downtime: 3 * DAY, togglesClock: false },
      { do: 'append', stream: 'keyed', batches: [record, { ...record, skew: -3 * DAY }] },
    ],
  };
  await assert.doesNotReject(playHistory(history, { hasWal: true }));
});

for (const hasWal of [true, false]) {
  for (const [name, play] of futureRecordTests(hasWal))
    test(`${hasWal ? 'with' : 'without'} a WAL, ${name}`, () => play());
}

for (const [name, play] of SHORT_DEADLINE_TESTS) test(name, () => play());
