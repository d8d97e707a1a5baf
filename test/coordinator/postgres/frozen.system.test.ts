/** A client that falls silent inside a transaction holds up few others, briefly, and loses nothing itself. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import { checkPostgresOptions, type PostgresOptions } from '../../../src/backends/postgres/options.ts';
import {
  commitRuns,
  makeStream,
  reserveKey,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { PostgresProxy, type ProxyFate } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const FOREVER = 3_600_000;

test('by default, a frozen writer has left the queue of a lock, and then the lock, within 10 s', () => {
  assert.ok((1 / 4 + 2) * checkPostgresOptions({}).idleTransactionTimeout < 10_000);
});

describe('PostgreSQL coordinator beside a frozen one', { skip }, () => {
  let server: PostgresServer;
  let proxy: PostgresProxy;
  let schema: string;
  let healthy: Coordinator;
  let streamId: number;
  const opened: Coordinator[] = [];
  const open = async (options: PostgresOptions): Promise<Coordinator> => {
    opened.push(await openOn(server, { schema, ...options }));
    return opened.at(-1)!;
  };
  const openVictim = (options: PostgresOptions = {}): Promise<Coordinator> => {
    const patient = { statementTimeout: FOREVER, lockTimeout: FOREVER, resolveTimeout: 1 };
    return open({ port: proxy.port, applicationName: schema, idleTransactionTimeout: 500, ...patient, ...options });
  };
  /** Resolves when a message has met the fate. */
  const onceAt = (fate: ProxyFate, pattern: RegExp): Promise<void> =>
    new Promise((resolve) => {
      proxy.plan(({ text }) => {
        if (!pattern.test(text)) return 'pass';
        proxy.plan(() => 'pass');
        resolve();
        return fate;
      });
    });
  const append = (coordinator: Coordinator, to = streamId): Promise<string> => {
    return commitRuns(coordinator, [sampleRun(to, 0, 1)], { relative: true });
  };
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());
  beforeEach(async () => {
    schema = newSchema();
    proxy = new PostgresProxy(server.options.port);
    await proxy.listen();
    healthy = await open({ lockTimeout: 120_000 });
    streamId = await makeStream(healthy, 'a');
  });
  afterEach(async () => {
    await proxy.close();
    await Promise.all(opened.splice(0).map((coordinator) => coordinator.close()));
  });

  for (const fate of ['freezeBefore', 'freezeWithin'] as const) {
    test(`a statement that meets ${fate} frees its locks, and its transaction runs again`, async () => {
      const victim = await openVictim();
      // The values of the statement: as parameters they would be a message behind its first.
      const frozen = onceAt(fate, /E'committed'/);
      const appended = append(victim);
      await frozen;
      await Promise.all([append(healthy), appended]);
      assert.equal((await healthy.streamTotals(streamId)).nextOffset, 2);
    });
  }

  test('a client that does not take a large result frees its locks', async () => {
    await server.query(
      `INSERT INTO ${schema}.consumer_offsets SELECT $1, repeat('x', 2000) || n, 0 FROM generate_series(1, 10000) AS n`,
      [streamId],
    );
    const frozen = onceAt('freezeAfter', /consumer_offsets/);
    (await openVictim()).storeOffsets(streamId, new Map()).catch(() => undefined);
    await frozen;
    await append(healthy);
    assert.equal((await healthy.streamTotals(streamId)).nextOffset, 1);
  });

  test('its transactions leave the queue of a lock instead of holding it in turn', async () => {
    const victim = await openVictim();
    const holder = await server.connect();
    await holder.query(`BEGIN; SELECT FROM ${schema}.streams FOR UPDATE`);
    proxy.plan(({ text }) => (text.startsWith('ROLLBACK') ? 'freezeBefore' : 'pass'));
    for (let count = 0; count < 3; count += 1) victim.storeOffsets(streamId, new Map()).catch(() => undefined);
    const aborted = `SELECT FROM pg_stat_activity WHERE application_name = $1 AND state LIKE '%(aborted)'`;
    await until('the end of all waits', async () => (await server.query(aborted, [schema])).length === 3);
    await holder.end();
    await append(healthy);
    assert.equal((await healthy.streamTotals(streamId)).nextOffset, 1);
  });

  test('commits to other streams do not wait for it, whichever rows of the clock it holds', async () => {
    const other = await makeStream(healthy, 'other');
    const impatient = await open({ lockTimeout: 200, maxConnections: 1, applicationName: 'impatient' });
    const commit = sampleCommit(await reserveKey(impatient), [sampleRun(other, 0, 1)]);
    const holder = await server.connect();
    await holder.query(`BEGIN; SELECT FROM ${schema}.clock
      WHERE slot IN (SELECT pid % 16 FROM pg_stat_activity WHERE application_name = 'impatient') FOR UPDATE`);
    const answer = await impatient.commitObject(commit).finally(() => holder.end());
    assert.deepEqual(answer.runs, [{ streamId: other, firstOffset: 0 }]);
  });

  test('a transaction that blocks the event loop for longer than the timeout every time gets more time', async () => {
    const busy = await open({ idleTransactionTimeout: 600 });
    const { config } = await busy.configureStream(streamId, (old) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 700);
      return { ...old, deletionDeadline: 5 };
    });
    assert.deepEqual((await healthy.findStream('a'))?.config, config);
  });

  test('no attempt has more than twice the timeout, and each sends smaller statements', async () => {
    const victim = await openVictim();
    const runs = Array.from({ length: 400 }, () => sampleRun(streamId, 0, 1));
    const commit = sampleCommit(await reserveKey(healthy), runs, { relative: true });
    const timeouts: number[] = [];
    proxy.plan(({ text }) => {
      const [, timeout] = /idle_in_transaction_session_timeout', '(\d+)/.exec(text) ?? [];
      if (timeout !== undefined) timeouts.push(Number(timeout));
      // A link on which the runs of the first two attempts do not arrive in time. Each run has one flag.
      return text.split(/false[,}]/).length > runs.length ? 'freezeWithin' : 'pass';
    });
    await victim.commitObject(commit);
    assert.deepEqual([...new Set(timeouts)], [500, 1_000]);
    assert.equal((await healthy.streamTotals(streamId)).nextOffset, runs.length);
  });

  test('a transaction that overruns every time fails, and names the option', async () => {
    const victim = await openVictim({ idleTransactionTimeout: 100 });
    proxy.plan(({ text }) => (text.includes('INSERT INTO') ? 'freezeBefore' : 'pass'));
    await assert.rejects(victim.reserveObjects(1), {
      code: 'ERR_MILLRACE_UNAVAILABLE',
      message: /raise idleTransactionTimeout$/,
    });
  });

  test('a server that would log every tcp_user_timeout as unsupported is not given one', async () => {
    await server.script(`CREATE FUNCTION ${schema}.version() RETURNS text LANGUAGE sql
        AS $$ SELECT 'PostgreSQL on aarch64-apple-darwin' $$;
      ALTER TABLE ${schema}.streams ADD CHECK (current_setting('tcp_user_timeout') = '0') NOT VALID`);
    await assert.rejects(append(healthy), { details: { reason: 'SQLSTATE 23514' } });
    await append(await open({ connectionString: `postgresql:///?options=-csearch_path%3D${schema},pg_catalog` }));
  });

  test('a migration that freezes lets the next process make the schema', async () => {
    schema = newSchema();
    const frozen = onceAt('freezeBefore', /CREATE FUNCTION/);
    const opening = openVictim();
    await frozen;
    const [first, second] = await Promise.all([open({}), opening]);
    assert.deepEqual(first.storeId, second.storeId);
  });
});
