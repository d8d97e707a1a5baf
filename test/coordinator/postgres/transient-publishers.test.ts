import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PUBLISHERS_MAX } from '../../../src/limits/limits.ts';
import { TRANSIENT_PUBLISHER_PREFIX } from '../../../src/record/tracking-eviction.ts';
import { makeStream, reserveKey, sampleCommit, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { numbered } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;

it("forgets Kafka's producers before older publishers of the application", { skip }, async (t) => {
  if ('missing' in postgres) return;
  const server = await PostgresServer.start(postgres.bin);
  atEnd(t, () => server.stop());
  const coordinator = await openOn(server, { schema: newSchema() });
  atEnd(t, () => coordinator.close());
  const streamId = await makeStream(coordinator, 'written');
  const all = [...numbered(5, 'till '), ...numbered(PUBLISHERS_MAX - 5, TRANSIENT_PUBLISHER_PREFIX)];
  for (const references of [all, ['one more']]) {
    const publishers = references.map((reference, offset) => ({
      reference,
      previousId: undefined,
      publishingId: 1,
      offset,
    }));
    const runs = [sampleRun(streamId, 0, publishers.length, { publishers })];
    await coordinator.commitObject(sampleCommit(await reserveKey(coordinator), runs, { relative: true }));
  }
  const marks = await Promise.all(all.slice(0, 7).map(async (name) => coordinator.publisherMark(streamId, name)));
  assert.deepEqual(
    marks.map((mark) => mark?.offset),
    [0, 1, 2, 3, 4, undefined, 6],
  );
});
