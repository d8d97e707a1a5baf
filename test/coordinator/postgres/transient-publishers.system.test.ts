import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { EXPIRED_AT_ONCE } from '../../../src/coordinator/commands/last-ids.ts';
import { type Coordinator, COORDINATOR_TIMES_DEFAULT } from '../../../src/coordinator/coordinator.ts';
import { PUBLISHERS_MAX } from '../../../src/limits/limits.ts';
import { PRODUCER_AGE } from '../../../src/record/producer-expiry.ts';
import { TRANSIENT_PUBLISHER_PREFIX } from '../../../src/record/tracking-eviction.ts';
import { makeStream, reserveKey, sampleCommit, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openForContract, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { numbered } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;

/** Commits one record of each publisher. */
async function publish(coordinator: Coordinator, streamId: number, references: readonly string[]): Promise<void> {
  const publishers = references.map((reference, offset) => ({
    reference,
    previousId: undefined,
    publishingId: 1,
    offset,
  }));
  const runs = [sampleRun(streamId, 0, publishers.length, { publishers })];
  await coordinator.commitObject(sampleCommit(await reserveKey(coordinator), runs, { relative: true }));
}

it("forgets Kafka's producers before older publishers of the application", { skip }, async (t) => {
  if ('missing' in postgres) return;
  const server = await PostgresServer.start(postgres.bin);
  atEnd(t, () => server.stop());
  const coordinator = await openOn(server, { schema: newSchema() });
  atEnd(t, () => coordinator.close());
  const streamId = await makeStream(coordinator, 'written');
  const all = [...numbered(5, 'till '), ...numbered(PUBLISHERS_MAX - 5, TRANSIENT_PUBLISHER_PREFIX)];
  for (const references of [all, ['one more']]) await publish(coordinator, streamId, references);
  const lastIds = await Promise.all(all.slice(0, 7).map(async (name) => coordinator.publisherMark(streamId, name)));
  assert.deepEqual(
    lastIds.map((lastPublished) => lastPublished?.offset),
    [0, 1, 2, 3, 4, undefined, 6],
  );
});

it('forgets many expired producers in steps', { skip }, async (t) => {
  if ('missing' in postgres) return;
  const server = await PostgresServer.start(postgres.bin);
  atEnd(t, () => server.stop());
  const clock = new ManualClock(1_000);
  const { coordinator } = await openForContract(server, clock, COORDINATOR_TIMES_DEFAULT);
  atEnd(t, () => coordinator.close());
  const streamId = await makeStream(coordinator, 'written');
  const admin = await server.connect();
  atEnd(t, () => admin.end());
  const counts = [];
  const old = ['named', ...numbered(EXPIRED_AT_ONCE + 10, TRANSIENT_PUBLISHER_PREFIX)];
  for (const references of [old, ...['a', 'b', 'c', 'd'].map((id) => [TRANSIENT_PUBLISHER_PREFIX + id])]) {
    await publish(coordinator, streamId, references);
    const { rows } = await admin.query<{ name: string }>(
      `SELECT schemaname AS name FROM pg_tables WHERE tablename = 'streams'`,
    );
    counts.push((await admin.query(`SELECT FROM ${rows[0]?.name}.publisher_marks`)).rowCount);
    clock.advance(counts.length <= 2 ? PRODUCER_AGE / 2 : 1);
  }
  assert.deepEqual(counts, [old.length + 1, old.length + 2, 14, 5, 6]);
  assert.deepEqual(await coordinator.verify(), []);
});
