/** Deleted means gone and disk use stays bounded, over random histories with the embedded coordinator. */
import { test } from 'node:test';
import { checkHistories, playHistory } from './run.ts';

test('with a WAL, any history erases what is overdue, keeps what is live, frees space and rests', async () => {
  await checkHistories(30, (history) => playHistory(history, { hasWal: true }));
});

test('without a WAL, any history erases what is overdue, keeps what is live, frees space and rests', async () => {
  await checkHistories(12, (history) => playHistory(history, { hasWal: false }));
});
