/** Deleted means gone and disk use stays bounded, over random histories with the PostgreSQL coordinator. */
import { test } from 'node:test';
import { COORDINATOR_TIMES_DEFAULT } from '../../src/coordinator/coordinator.ts';
import type { OpenedCoordinator } from '../../src/testing/index.ts';
import { shortOrLong } from '../support/length.ts';
import { openForContract } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { assertReached, stepsDuring } from '../support/job-steps.ts';
import { SEED } from '../support/seed.ts';
import { futureRecordTests } from './future-records.ts';
import { steppedHistory } from './history.ts';
import { LATE_DEADLINES } from './late-deadline.ts';
import type { Connect } from './machine.ts';
import { checkHistories, playHistory } from './run.ts';
import { SHORT_DEADLINE_TESTS } from './short-deadline.ts';

const postgres = findPostgres();

async function playOn(server: PostgresServer, play: (connect: Connect) => Promise<unknown>): Promise<void> {
  let opened: OpenedCoordinator | undefined;
  const connect: Connect = async (time, times) => {
    opened = await (opened?.reopen() ?? openForContract(server, time, { ...COORDINATOR_TIMES_DEFAULT, ...times }));
    return opened.coordinator;
  };
  try {
    await play(connect);
  } finally {
    await opened?.dispose();
  }
}

test('on PostgreSQL, any history erases what is overdue, keeps what is live, frees space and rests', async (t) => {
  if ('missing' in postgres) {
    t.skip(postgres.missing);
    return;
  }
  const server = await PostgresServer.start(postgres.bin);
  t.after(() => server.stop());
  await checkHistories(shortOrLong(1, 8), (history) =>
    playOn(server, (connect) => playHistory(history, { hasWal: false, connect })),
  );
  for (const history of LATE_DEADLINES)
    await playOn(server, (connect) => playHistory(history, { hasWal: false, connect }));
  for (const [name, play] of [...futureRecordTests(false), ...SHORT_DEADLINE_TESTS])
    await t.test(name, () => playOn(server, play));
});

test('on PostgreSQL, the same holds when jobs run in small steps and are interrupted', async (t) => {
  if ('missing' in postgres) {
    t.skip(postgres.missing);
    return;
  }
  const server = await PostgresServer.start(postgres.bin);
  t.after(() => server.stop());
  const reached = stepsDuring(t);
  await checkHistories(
    shortOrLong(1, 3),
    (history) => playOn(server, (connect) => playHistory(history, { hasWal: false, connect })),
    steppedHistory,
  );
  if (SEED === 1) assertReached(reached);
});
