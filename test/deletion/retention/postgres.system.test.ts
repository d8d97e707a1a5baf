/** Retention on PostgreSQL, where other processes change the streams that it judges. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Client } from 'pg';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { newSchema, openForContract, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { trimRuns } from '../../support/retention.ts';
import { until } from '../../support/child-processes.ts';
import { CHANGES, EXPIRED, PASSES, race } from './races.ts';
import { wholeRunsCases } from './whole-runs-cases.ts';

const postgres = findPostgres();
const PROGRAM = fileURLToPath(new URL('racing-process.ts', import.meta.url));

describe('retention on PostgreSQL', { skip: 'missing' in postgres && postgres.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());

  wholeRunsCases((clock, times) => openForContract(server, clock, times));

  for (const name of Object.keys(CHANGES)) {
    for (const [unit, pass] of Object.entries(PASSES)) {
      test(`a ${name} in another process keeps the ${unit} that were judged before it`, async (t) => {
        const schema = newSchema();
        const coordinator = await openOn(server, { schema });
        t.after(() => coordinator.close());
        let ended: Promise<unknown> | undefined;
        await race(coordinator, pass, async (streamId) => {
          const task = JSON.stringify({ options: { ...server.options, schema }, name, streamId });
          const child = spawn(process.execPath, [PROGRAM, task], { stdio: ['pipe', 'pipe', 'inherit'] });
          ended = once(child, 'exit');
          await Promise.race([ended, once(child.stdout, 'data')]);
          // The trim then arrives while the change is not committed, and has to wait for it.
          const isWaiting = async () => (await server.query('SELECT FROM pg_locks WHERE NOT granted')).length > 0;
          if (child.exitCode === null) void until('the trim waits', isWaiting).finally(() => child.stdin.end());
        });
        assert.deepEqual(await ended, [0, null]);
      });
    }
  }

  test('due streams share their round trips', async (t) => {
    const coordinator = await openOn(server, { schema: newSchema() });
    t.after(() => coordinator.close());
    const names = Array.from({ length: 512 }, (_, index) => `s${index}`);
    const ids = await Promise.all(names.map((name) => makeStream(coordinator, name, { retention: { maxAge: 1 } })));
    await commitRuns(
      coordinator,
      ids.map((streamId) => sampleRun(streamId, 0, 1, EXPIRED)),
    );
    const { mock } = t.mock.method(Client.prototype, 'query');
    assert.equal((await trimRuns(coordinator)).length, ids.length);
    assert.ok(mock.callCount() < ids.length / 6, `${mock.callCount()} round trips`);
  });
});
