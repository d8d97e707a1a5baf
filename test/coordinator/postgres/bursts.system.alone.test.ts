/** More calls than connections, and what failed commits leave in the server's log. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { probeOf } from '../../../src/backends/postgres/connections.ts';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import { ConnectionQueue } from '../../../src/backends/postgres/connection-queue.ts';
import { checkPostgresOptions } from '../../../src/backends/postgres/options.ts';
import { Session } from '../../../src/backends/postgres/session.ts';
import { open } from '../../../src/index.ts';
import { serveKafka } from '../../../src/products/kafka/listener.ts';
import { postgres, type PostgresOptions } from '../../../src/postgres.ts';
import { STREAM_CONFIG_DEFAULT } from '../../../src/record/stream-config.ts';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { numbered } from '../../support/test-store.ts';

const found = findPostgres();
/** As by default, but quicker to notice silence. */
const QUEUEING = { connectTimeout: 2_000, queueTimeout: Infinity };

test('a writer keeps a connection for commits, and a lost one fails only calls that waited in silence', async () => {
  const time = new SimulatedTime();
  const queue = new ConnectionQueue({ maxConnections: 4, connectTimeout: 100 }, true, time, () => Promise.resolve());
  await Promise.all(numbered(3).map(() => queue.enter('usual')));
  const early = queue.enter('usual');
  await queue.enter('urgent');
  time.advance(1_000);
  queue.answered();
  queue.lost(new Error('one connection'));
  time.advance(100);
  const late = queue.enter('usual');
  queue.lost(new Error('the server'));
  await assert.rejects(early, /the server/);
  queue.leave('usual');
  await late;
});

test("a pooler's replies to probes keep calls waiting only until a new connection is silent too", async (t) => {
  const [time, probe] = [new SimulatedTime(), t.mock.fn(() => Promise.resolve())];
  const queue = new ConnectionQueue({ maxConnections: 1, connectTimeout: 100 }, true, time, probe);
  await queue.enter('usual');
  const waiting = queue.enter('usual');
  time.advance(1_000);
  await until('a probe', async () => probe.mock.callCount() > 0);
  queue.lost(new Error('an old connection'));
  queue.lost(new Error('a new connection'), true);
  queue.leave('usual');
  await assert.rejects(waiting, /a new connection/);
});

test('queueTimeout follows a connectTimeout that is set, and has no limit otherwise', () => {
  const given = [{}, { connectTimeout: 7 }, { connectTimeout: 7, queueTimeout: 9 }, QUEUEING];
  assert.deepEqual(
    given.map((options) => checkPostgresOptions(options).queueTimeout),
    [undefined, 7, 9, undefined],
  );
  for (const queueTimeout of [0, NaN, 2 ** 31])
    assert.throws(() => postgres({ queueTimeout }), { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /queueTimeout/ });
});

describe('PostgreSQL coordinator under pressure', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    if ('bin' in found) server = await PostgresServer.start(found.bin);
  });
  after(() => server.stop());
  const openWith = async (t: TestContext, options: PostgresOptions): Promise<Coordinator> => {
    const coordinator = await openOn(server, { schema: newSchema(), maxConnections: 1, ...options });
    atEnd(t, () => coordinator.close());
    return coordinator;
  };

  test('calls wait for a connection beyond connectTimeout, and a commit overtakes them', async (t) => {
    const schema = newSchema();
    const coordinator = await openWith(t, { schema, ...QUEUEING, lockTimeout: 120_000 });
    const streamId = await makeStream(coordinator, 's');
    const holder = await server.connect();
    await holder.query(`BEGIN; LOCK ${schema}.streams`);
    const reads = Promise.all(numbered(50).map(() => coordinator.streamTotals(streamId)));
    const commit = commitRuns(coordinator, [sampleRun(streamId, 0, 1)]);
    await sleep(2_100);
    await Promise.all([holder.end(), commit]);
    assert.ok((await reads).filter(({ nextOffset }) => nextOffset === 0).length <= 2);
  });

  test('a connectTimeout that is set bounds the wait for a connection, and a probe is no login', async (t) => {
    const [schema, password] = [newSchema(), t.mock.fn(() => server.options.password as string)];
    const coordinator = await openWith(t, { schema, password, connectTimeout: 2_000, lockTimeout: 20_000 });
    const [holder, logins] = [await server.connect(), password.mock.callCount()];
    await holder.query(`BEGIN; LOCK ${schema}.streams`);
    const running = coordinator.findStream('s');
    const refusal = { code: 'ERR_MILLRACE_UNAVAILABLE', message: /within 2000 ms.*queueTimeout/ };
    const queued = [coordinator.findStream('a'), makeStream(coordinator, 'b'), coordinator.findStream('c')];
    await Promise.all(queued.map((call) => assert.rejects(call, refusal))).finally(() => holder.end());
    assert.deepEqual([await running, await makeStream(coordinator, 'd')], [undefined, 1]);
    assert.equal(password.mock.callCount(), logins);
  });

  test('the server answers a probe', async () => {
    await assert.doesNotReject(probeOf('127.0.0.1', server.options.port, 60_000)(new AbortController().signal));
  });

  test('a silent server fails a long queue after a few attempts', async (t) => {
    const [proxy, schema] = [new PostgresProxy(server.options.port), newSchema()];
    await proxy.listen();
    atEnd(t, () => proxy.close());
    const coordinator = await openWith(t, { schema, port: proxy.port, ...QUEUEING });
    proxy.plan(({ type }) => (type === 'start' ? 'silence' : 'cutBefore'));
    const calls = numbered(2_000).flatMap((name) => [makeStream(coordinator, name), coordinator.findStream(name)]);
    await Promise.all(calls.map((call) => assert.rejects(call, { code: 'ERR_MILLRACE_UNAVAILABLE' })));
    assert.ok(proxy.count < 8);
    proxy.plan(() => 'pass');
    assert.equal(await makeStream(coordinator, 's'), 1);
  });

  test('calls that queue behind a silent connection fail without waiting for its statementTimeout', async (t) => {
    const proxy = new PostgresProxy(server.options.port);
    await proxy.listen();
    const coordinator = await openWith(t, { port: proxy.port, ...QUEUEING, statementTimeout: 3_600_000 });
    proxy.plan(() => 'silence');
    const [running, ...queued] = numbered(20).map((name) =>
      assert.rejects(coordinator.findStream(name), { code: 'ERR_MILLRACE_UNAVAILABLE' }),
    );
    await Promise.all(queued).finally(() => proxy.close());
    await running;
  });

  test('creations share transactions, each name is created once, and a refused one fails alone', async (t) => {
    const schema = newSchema();
    const [one, other] = [await openWith(t, { schema }), await openWith(t, { schema })];
    const { mock } = t.mock.method(Session.prototype, 'commit');
    const made = await Promise.all(
      numbered(300).flatMap((name) => [one, one, other].map((each) => each.createStream(name, STREAM_CONFIG_DEFAULT))),
    );
    assert.ok(mock.callCount() <= 5);
    assert.equal(made.filter(({ created }) => created).length, 300);
    assert.equal(new Set(made.map(({ stream }) => `${stream.streamId} ${stream.name}`)).size, 300);
    await server.script(`ALTER TABLE ${schema}.streams ADD CHECK (name <> 'banned')`);
    const mixed = Promise.allSettled(['a', 'banned', 'b', '\0', 'c'].map((name) => makeStream(one, name)));
    await one.close();
    assert.deepEqual(
      (await mixed).map((result) => 'value' in result && result.value),
      [301, false, 302, false, 303],
    );
    assert.deepEqual(await other.verify(), []);
  });

  test('a new stream takes no transaction of its own for its options', async (t) => {
    const directory = temporaryDirectory();
    atEnd(t, () => directory.remove());
    const coordinator = postgres({ ...server.options, schema: newSchema(), maxConnections: 1 });
    const store = await open({ wal: false, objects: directory.path, coordinator });
    atEnd(t, () => store.close());
    const { mock } = t.mock.method(Session.prototype, 'commit');
    await Promise.all(numbered(40).map((name) => store.stream(name, { ifNew: { retention: { maxBytes: 7 } } })));
    assert.ok(mock.callCount() < 10);
    await Promise.all([7, 6].map((maxBytes) => store.stream('twice', { ifNew: { retention: { maxBytes } } })));
    assert.deepEqual(
      (await store.streams()).map(({ config }) => config.retention.maxBytes),
      Array(41).fill(7),
    );
  });

  test('the sizes of many streams take one query', async (t) => {
    const directory = temporaryDirectory();
    atEnd(t, () => directory.remove());
    const coordinator = postgres({ ...server.options, schema: newSchema() });
    const store = await open({ wal: false, compaction: false, objects: directory.path, coordinator });
    atEnd(t, () => store.close());
    const [stream] = await Promise.all([store.stream('s'), store.stream('idle'), store.stream('gone')]);
    await stream.append('a record');
    const [{ storedBytes }, streams] = [await stream.info(), await store.streams()];
    await store.deleteStream('gone');
    const { mock } = t.mock.method(Session.prototype, 'rows');
    assert.deepEqual(Object.fromEntries(await store.catalogue.sizes(streams)), { s: storedBytes, idle: 0, gone: 0 });
    assert.equal(mock.calls.filter((call) => call.arguments[0].includes('"heldBytes"')).length, 1);
  });

  test('a Kafka listener renews its lease while other calls fill the queue', async (t) => {
    const [schema, directory] = [newSchema(), temporaryDirectory()];
    atEnd(t, () => directory.remove());
    const patient = { lockTimeout: 600_000, statementTimeout: 600_000 };
    const coordinator = postgres({ ...server.options, ...patient, schema, maxConnections: 4 });
    const store = await open({ wal: false, objects: directory.path, coordinator });
    atEnd(t, () => store.close());
    await serveKafka(store, { host: '127.0.0.1', port: 0 });
    const [stream, lease] = [await store.stream('s'), await store.stream('@kafka-lease')];
    const renewals = (): number => Number(lease.config.metadata?.['renewals']);
    const holder = await server.connect();
    await holder.query(`BEGIN; LOCK ${schema}.consumer_offsets`);
    const stuck = Promise.all(numbered(10).map((name) => stream.queryOffset(name)));
    const earlier = renewals();
    await until('two renewals', async () => renewals() >= earlier + 2).finally(() => holder.end());
    await stuck;
  });

  test('no timeout, cancellation, deadlock, termination or constraint puts an inline record into the log', async (t) => {
    const [schema, directory] = [newSchema(), temporaryDirectory()];
    atEnd(t, () => directory.remove());
    const connectionString = 'postgresql:///?options=-cdeadlock_timeout%3D1h';
    const coordinator = postgres({ ...server.options, connectionString, schema, idleTransactionTimeout: 2_000 });
    const store = await open({
      wal: false,
      objects: directory.path,
      diskless: { inline: true },
      compaction: false,
      coordinator,
    });
    atEnd(t, () => store.close().catch(() => undefined));
    const stream = await store.stream('s');
    const secret = randomBytes(24);
    const holder = await server.connect();
    await holder.query(
      `SET deadlock_timeout = 10; BEGIN; LOCK ${schema}.inline_objects IN SHARE MODE; SAVEPOINT locked`,
    );
    const appended = stream.append(secret);
    const causes = {
      'lock timeout': 'SELECT',
      'user request': 'SELECT pg_cancel_backend(pid) FROM pg_locks WHERE NOT granted',
      'deadlock detected': `SELECT FROM ${schema}.streams FOR UPDATE`,
      'administrator command': 'SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted',
    };
    for (const [message, statement] of Object.entries(causes)) {
      await until(message, async () => {
        await holder.query(statement).catch(() => undefined);
        await holder.query('ROLLBACK TO locked');
        return server.log.includes(message);
      });
    }
    await holder.end();
    assert.equal(await appended, 0);
    await server.script(`ALTER TABLE ${schema}.inline_objects ADD CHECK (false) NOT VALID`);
    await assert.rejects(stream.append(secret), { code: 'ERR_MILLRACE_REFUSED' });
    assert.match(server.log, /Failing row contains.*\\x/);
    const shifted = [0, 1, 2].map((from) => secret.toString('base64', from, from + 9));
    for (const form of [...shifted, secret.toString('hex', 0, 8)]) assert.ok(!server.log.includes(form));
  });
});
