/** Behind PgBouncer: the timeouts hold, nothing stays in its sessions, and its refusals are told from its outages. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import pg from 'pg';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import type { PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { postgresError } from '../../../src/backends/postgres/postgres-errors.ts';
import { isMillraceError } from '../../../src/errors/millrace-error.ts';
import { open as openStore } from '../../../src/index.ts';
import { postgres as describePostgres } from '../../../src/postgres.ts';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { findPgBouncer, startPgBouncer, type PgBouncer } from '../../support/pgbouncer.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { collect, numbered } from '../../support/test-store.ts';

const postgres = findPostgres();
const noPooler = findPgBouncer() === undefined && 'PgBouncer is not installed: run scripts/install-services';
const skip = 'missing' in postgres ? postgres.missing : noPooler;

const DATABASES = {
  transaction: 'pool_mode=transaction',
  session: 'pool_mode=session',
  statement: 'pool_mode=statement',
  single: 'pool_mode=transaction pool_size=1',
};
const DROPPED = 'statement_timeout,lock_timeout,idle_in_transaction_session_timeout';

for (const message of [
  'server login has been failing, try again later (server_login_retry)',
  'server login has been failing, cached error: password authentication failed (server_login_retry)',
  'password authentication failed for user "pooler"',
  'query_wait_timeout',
  'pooler is shutting down',
]) {
  test(`a pooler's "${message}" may pass`, () => {
    const error = Object.assign(new Error(message), { name: 'error', code: '08P01' });
    assert.ok(isMillraceError(postgresError(error, { name: 'here', secrets: () => [] }), 'ERR_MILLRACE_UNAVAILABLE'));
  });
}

describe('PostgreSQL coordinator behind PgBouncer', { skip }, () => {
  let server: PostgresServer;
  let strict: PgBouncer;
  let dropping: PgBouncer;
  let schema: string;
  const opened: Coordinator[] = [];
  const open = async (options: PostgresOptions): Promise<Coordinator> => {
    opened.push(await openOn(server, { schema, port: strict.port, database: 'transaction', ...options }));
    return opened.at(-1)!;
  };
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
    strict = await startPgBouncer(server, DATABASES);
    dropping = await startPgBouncer(server, DATABASES, { ignore_startup_parameters: DROPPED });
  });
  after(async () => {
    await Promise.all([strict.stop(), dropping.stop()]);
    await server.stop();
  });
  beforeEach(() => {
    schema = newSchema();
  });
  afterEach(() => Promise.all(opened.splice(0).map((coordinator) => coordinator.close())));

  test('inline commits of two writers share one server connection, and leave no bytes in it', async (t) => {
    const directory = temporaryDirectory();
    atEnd(t, () => directory.remove());
    const options = { ...server.options, port: strict.port, database: 'single' };
    const write = async (name: string): Promise<void> => {
      const coordinator = describePostgres({ ...options, schema });
      const store = await openStore({ wal: false, objects: directory.path, diskless: { inline: true }, coordinator });
      atEnd(t, () => store.close());
      const stream = await store.stream(name);
      for (const value of numbered(10, name)) await stream.append(value);
      assert.deepEqual(
        (await collect(stream.read())).map(({ value }) => String(value)),
        numbered(10, name),
      );
    };
    await Promise.all(['a', 'b'].map(write));
    const client = new pg.Client(options);
    await client.connect();
    const { rows } = await client
      .query(`SELECT current_setting('millrace.attachment') AS kept`)
      .finally(() => client.end());
    assert.deepEqual(rows, [{ kept: '' }]);
  });

  for (const inline of [false, true]) {
    test(`an outage of the server is reported while ${inline ? 'an inline' : 'a'} commit is in doubt`, async (t) => {
      const [directory, link] = [temporaryDirectory(), new PostgresProxy(server.options.port)];
      atEnd(t, () => directory.remove());
      await link.listen();
      atEnd(t, () => link.close());
      const databases = { linked: `pool_mode=transaction port=${link.port}` };
      const pooler = await startPgBouncer(server, databases, { server_login_retry: 0.1, query_wait_timeout: 1 });
      atEnd(t, () => pooler.stop());
      // Only the doubt can be reported, since it lasts longer than the test.
      const place = { ...server.options, port: pooler.port, database: 'linked', schema, resolveTimeout: 3_600_000 };
      const options = { wal: false, compaction: false, diskless: { inline, interval: 1 } } as const;
      const store = await openStore({ ...options, objects: directory.path, coordinator: describePostgres(place) });
      atEnd(t, () => store.close());
      const stream = await store.stream('s');
      for (const value of numbered(3)) await stream.append(value);
      const failures: unknown[] = [];
      store.on('flushFailed', (error) => failures.push(error));
      let isDown = false;
      link.plan(({ text }) => {
        isDown ||= text.endsWith('COMMIT\0');
        return isDown ? 'cutBefore' : 'pass';
      });
      const appended = stream.append('in the outage');
      await until('two reports', async () => failures.length >= 2, 60_000).finally(() => link.plan(() => 'pass'));
      assert.ok(failures.every((error) => isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')));
      assert.deepEqual([await appended, (await collect(stream.read())).length], [3, 4]);
    });
  }

  test('an outage is reported while a commit waits in the queue of a pooler that refuses others', async (t) => {
    const [directory, queue] = [temporaryDirectory(), new PostgresProxy(server.options.port)];
    atEnd(t, () => directory.remove());
    await queue.listen();
    atEnd(t, () => queue.close());
    const place = { ...server.options, port: queue.port, schema, statementTimeout: 3_600_000 };
    const options = { wal: false, compaction: false, diskless: { interval: 1 } } as const;
    const store = await openStore({ ...options, objects: directory.path, coordinator: describePostgres(place) });
    atEnd(t, () => store.close());
    const stream = await store.stream('s');
    await stream.append('before');
    let [isQueued, isReported] = [false, false];
    store.on('flushFailed', () => (isReported = true));
    queue.plan(({ text }) => {
      if (isQueued) return 'cutBefore';
      isQueued = text.includes('FOR NO KEY UPDATE');
      return isQueued ? 'freezeBefore' : 'pass';
    });
    const appended = stream.append('in the outage');
    try {
      await until('a report', async () => isReported, 60_000);
    } finally {
      queue.plan(() => 'pass');
      queue.cutAll();
    }
    assert.equal(await appended, 1);
  });

  for (const database of ['transaction', 'session']) {
    for (const treatment of ['refuses', 'drops']) {
      const portOf = (): number => (treatment === 'refuses' ? strict : dropping).port;

      test(`${database} pooling that ${treatment} startup parameters ends a silent writer`, async (context) => {
        const healthy = await open({ port: portOf(), database, lockTimeout: 120_000 });
        const runs = [sampleRun(await makeStream(healthy, 'a'), 0, 1)];
        const proxy = new PostgresProxy(portOf());
        await proxy.listen();
        context.after(() => proxy.close());
        const victim = await open({ port: proxy.port, database, idleTransactionTimeout: 300 });
        const meanwhile: Promise<string>[] = [];
        proxy.plan(({ text }) => {
          if (meanwhile.length > 0 || !text.includes("E'committed'")) return 'pass';
          meanwhile.push(commitRuns(healthy, runs, { relative: true }));
          return 'freezeBefore';
        });
        await commitRuns(victim, runs, { relative: true });
        await Promise.all(meanwhile);
        assert.equal((await healthy.streamTotals(runs[0]!.streamId)).nextOffset, 2);
        assert.deepEqual(await healthy.verify(), []);
      });
    }

    test(`with ${database} pooling, reads and writes have their timeouts`, async (context) => {
      await open({ database });
      const impatient = await open({ port: dropping.port, database, lockTimeout: 50 });
      const hurried = await open({ port: dropping.port, database, statementTimeout: 1_000 });
      const holder = await server.connect();
      context.after(() => holder.end());
      await holder.query(`BEGIN; LOCK TABLE ${schema}.streams`);
      await assert.rejects(impatient.deleteStream(1), /SQLSTATE 55P03/);
      await assert.rejects(impatient.streams(), /SQLSTATE 55P03/);
      await assert.rejects(hurried.streams(), /SQLSTATE 57014/);
    });
  }

  test('the next client of a session finds its settings as they were', async (context) => {
    const neighbour = new pg.Client({
      ...server.options,
      port: strict.port,
      database: 'single',
      application_name: 'n',
    });
    await neighbour.connect();
    context.after(() => neighbour.end());
    const settings = async (): Promise<unknown> => {
      return (await neighbour.query<object>('SELECT pg_backend_pid(), name, setting FROM pg_settings')).rows;
    };
    const original = await settings();
    const coordinator = await open({ database: 'single' });
    await makeStream(coordinator, 'a');
    await assert.rejects(coordinator.trim(99, 0), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
    await Promise.all([coordinator.streams(), coordinator.verify()]);
    assert.deepEqual(await settings(), original);
  });

  test('a read is one request', async (context) => {
    const proxy = new PostgresProxy(strict.port);
    await proxy.listen();
    context.after(() => proxy.close());
    const coordinator = await open({ port: proxy.port });
    proxy.plan(() => 'pass');
    await coordinator.findStream('a');
    assert.equal(proxy.count, 1);
  });

  const refusals: readonly [string, PostgresOptions, RegExp][] = [
    ['a wrong password', { password: 'wrong' }, /check user and password/],
    ['an unknown user', { user: 'nobody' }, /check user and password/],
    ['an unknown database', { database: 'nowhere' }, /add the database/],
    ['statement pooling', { database: 'statement' }, /use session or transaction pooling/],
  ];
  for (const [what, options, message] of refusals) {
    test(`${what} is refused with its remedy`, async () => {
      await assert.rejects(open(options), { code: 'ERR_MILLRACE_REFUSED', message });
    });
  }

  test('a pooler without room is unavailable', async (context) => {
    const small = await startPgBouncer(server, DATABASES, { max_client_conn: 2 });
    context.after(() => small.stop());
    const fill = async (): Promise<void> => {
      for (let count = 0; count < 3; count += 1) await open({ port: small.port });
    };
    await assert.rejects(fill(), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /08P01.*max_client_conn/ });
  });
});
