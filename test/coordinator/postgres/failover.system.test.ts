/** An address that leads to a standby for a while: no connection stays there once it leads to the primary again. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.ts';
import { systemRandom } from '../../../src/base/random.ts';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import { checkPostgresOptions } from '../../../src/backends/postgres/options.ts';
import { openPostgresCoordinator } from '../../../src/backends/postgres/postgres-coordinator.ts';
import { open } from '../../../src/index.ts';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import { makeStream, reserveKey } from '../../../src/testing/coordinator/samples.ts';
import { findPgBouncer, startPgBouncer } from '../../support/pgbouncer.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { collect } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const ON_STANDBY = { code: 'ERR_MILLRACE_UNAVAILABLE', message: /connect to the primary/ };

describe('PostgreSQL coordinator at an address that moves', { skip }, () => {
  const schema = newSchema();
  const objects = temporaryDirectory();
  const storeOptions = { wal: false, compaction: false, objects: objects.path } as const;
  let primary: PostgresServer;
  /** Has the stream `old`, and nothing that came later. */
  let standby: PostgresServer;
  let address: PostgresProxy;
  let coordinator: Coordinator | undefined;
  before(async () => {
    if ('bin' in postgres) primary = await PostgresServer.start(postgres.bin);
    const store = await open({ ...storeOptions, coordinator: coordinatorOf({ ...primary.options, schema }) });
    await (await store.stream('old')).append('record');
    await store.stream('empty');
    standby = await primary.startStandby();
    await standby.query('SELECT pg_wal_replay_pause()');
    await (await store.stream('new')).append('record');
    await store.close();
  });
  after(() => Promise.all([primary.stop(), standby.stop()]).finally(() => objects.remove()));
  beforeEach(async () => {
    address = new PostgresProxy(standby.options.port);
    await address.listen();
  });
  afterEach(async () => {
    await coordinator?.close();
    await address.close();
  });

  test('a write leaves every pooled connection to the standby behind', async () => {
    const opened = (coordinator = await openOn(primary, { schema, port: address.port }));
    await assert.rejects(makeStream(opened, 'a'), ON_STANDBY);
    await Promise.all(Array.from({ length: 10 }, () => opened.streams()));
    address.target = primary.options.port;
    await makeStream(opened, 'a');
    assert.equal((await opened.findStream('a'))?.name, 'a');
  });

  test('a writer that has met the primary takes no stale answer', async () => {
    address.target = primary.options.port;
    coordinator = await openOn(primary, { schema, port: address.port, maxConnections: 1 });
    await makeStream(coordinator, 'b');
    address.target = standby.options.port;
    address.plan(({ type }) => (type === 'Q' ? 'cutBefore' : 'pass'));
    await assert.rejects(coordinator.streams(), { code: 'ERR_MILLRACE_UNAVAILABLE' });
    address.plan(() => 'pass');
    await assert.rejects(coordinator.findStream('b'), ON_STANDBY);
    address.target = primary.options.port;
    assert.equal((await coordinator.findStream('b'))?.name, 'b');
  });

  test('a reader is answered by the standby, and comes back to the primary', async () => {
    let now = 0;
    const clock = { now: () => systemClock.now(), monotonic: () => now };
    const settings = checkPostgresOptions({ ...primary.options, schema, port: address.port });
    coordinator = await openPostgresCoordinator(settings, {}, { clock, random: systemRandom });
    address.target = primary.options.port;
    assert.equal(await coordinator.findStream('new'), undefined);
    now += 5_000;
    await coordinator.streams();
    assert.equal((await coordinator.findStream('new'))?.name, 'new');
  });

  test('a read-only store works on a standby', async (context) => {
    const store = await open({
      ...storeOptions,
      readOnly: true,
      coordinator: coordinatorOf({ ...standby.options, schema }),
    });
    context.after(() => store.close());
    assert.equal((await collect((await store.stream('old')).read())).length, 1);
    assert.equal((await collect((await store.stream('empty')).read())).length, 0);
    await store.verify();
  });

  test('a writable store does not let a standby say what is an orphan', async (context) => {
    const component = coordinatorOf({ ...primary.options, schema, port: address.port });
    const onPrimary = await openOn(primary, { schema });
    context.after(() => onPrimary.close());
    const keys = [await reserveKey(onPrimary)];
    coordinator = await component.open({}, { readOnly: false });
    await assert.rejects(coordinator.classifyKeys(keys), ON_STANDBY);
    address.target = primary.options.port;
    assert.deepEqual(await coordinator.classifyKeys(keys), ['reserved']);
  });

  const noPooler = findPgBouncer() === undefined && 'PgBouncer is not installed: run scripts/install-services';
  test('a write makes a pooler drop its own connection to the standby', { skip: noPooler }, async (context) => {
    const pooler = await startPgBouncer(primary, { moving: `port=${address.port} pool_mode=transaction pool_size=1` });
    context.after(() => pooler.stop());
    coordinator = await openOn(primary, { schema, port: pooler.port, database: 'moving' });
    address.target = primary.options.port;
    await makeStream(coordinator, 'c');
    assert.equal((await coordinator.findStream('new'))?.name, 'new');
  });
});
