import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamConfig } from '../../../src/record/stream-config.ts';
import { commitRuns, makeStream, PLAIN, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const postgres = findPostgres();

test('metadata in the config column', { skip: 'missing' in postgres && postgres.missing }, async (t) => {
  assert.ok('bin' in postgres);
  const server = await PostgresServer.start(postgres.bin);
  const schema = newSchema();
  const [coordinator, client] = [await openOn(server, { schema }), await server.connect()];
  atEnd(t, async () => {
    await Promise.all([coordinator.close(), client.end()]);
    await server.stop();
  });
  const streamId = await makeStream(coordinator, 'orders', { metadata: { owner: 'billing' } });
  const column = async (): Promise<StreamConfig> =>
    (await client.query<{ config: StreamConfig }>(`SELECT config FROM ${schema}.streams`)).rows[0]!.config;

  await t.test('is not written again by a commit', async () => {
    await client.query(`
      CREATE FUNCTION ${schema}.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'written'; END $$;
      CREATE TRIGGER refuse BEFORE UPDATE OF config ON ${schema}.streams
        FOR EACH ROW EXECUTE FUNCTION ${schema}.refuse()`);
    await assert.doesNotReject(commitRuns(coordinator, [sampleRun(streamId, 0, 10)]));
    await client.query(`DROP TRIGGER refuse ON ${schema}.streams`);
  });

  await t.test('does not take the place of a configured stream in a page', async () => {
    await makeStream(coordinator, 'users', { cleanup: 'compact', metadata: { owner: 'accounts' } });
    const [first] = await coordinator.streams({ configured: true, limit: 1 });
    assert.equal(first?.name, 'users');
    await coordinator.deleteStream(first.streamId);
  });

  await t.test('leaves no trace once it is cleared', async () => {
    await coordinator.configureStream(streamId, () => PLAIN);
    assert.deepEqual(await column(), PLAIN);
  });
});
