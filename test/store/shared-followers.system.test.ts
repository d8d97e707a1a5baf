/** Followers on a real PostgreSQL: what they ask of it, and what its restart means to them. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { open, type OpenOptions, type Store } from '../../src/index.ts';
import { postgres as describePostgres, type PostgresOptions } from '../../src/postgres.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { failedAttempts, Followed } from '../support/followed.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { coded, collect, numbered } from '../support/test-store.ts';

const postgres = findPostgres();
let server: PostgresServer;

type Opener = (database?: PostgresOptions, options?: Partial<OpenOptions>) => Promise<Store>;

/** Opens one store as often as it is called. */
function openerOf(t: TestContext): Opener {
  const directory = temporaryDirectory();
  const schema = newSchema();
  const opened: Store[] = [];
  atEnd(t, async () => {
    await Promise.allSettled(opened.map((store) => store.close()));
    directory.remove();
  });
  return async (database, options) => {
    const coordinator = describePostgres({ ...server.options, schema, ...database });
    const place = { objects: directory.path, coordinator };
    const store = await open({ wal: false, diskless: { interval: 5 }, compaction: false, ...place, ...options });
    opened.push(store);
    return store;
  };
}

async function sharesQueries(t: TestContext): Promise<void> {
  const openShared = openerOf(t);
  const [writer, reader] = [await openShared(), await openShared()];
  const names = numbered(100, 'stream ');
  const written = await Promise.all(
    names.map((name) => writer.stream(name, { ifNew: { retention: { maxAge: 3_600_000 } } })),
  );
  const read = await Promise.all(names.map((name) => reader.stream(name)));
  const calls = (name: string): number => reader.stats().coordinator[name]?.durations.count ?? 0;
  const [atOpening, pollsBefore] = [calls('findRuns'), calls('refresh')];
  const followers = read.flatMap((stream) => [new Followed(stream), new Followed(stream)]);
  for (const value of numbered(2)) {
    await Promise.all(written.map((stream) => stream.append(value)));
    await Promise.all(followers.map((follower) => follower.receives(value)));
  }
  assert.ok(calls('findManyRuns') <= calls('refresh') - pollsBefore + 4, 'one request a poll, and a few to start');
  // This applies retention as the timers do.
  await reader.compact({ stream: 'stream 0' });
  assert.equal(calls('findRuns'), atOpening);
}

async function exportsLag(t: TestContext): Promise<void> {
  const openShared = openerOf(t);
  const writer = await openShared();
  await Promise.all(numbered(20).map((name) => writer.stream(name)));
  const stream = await writer.stream('s');
  await stream.appendMany(numbered(5));
  await stream.storeOffset('billing', 1, { durable: true });
  for (const store of [writer, await openShared(), await openShared({}, { readOnly: true })]) {
    const calls = (): number => store.stats().coordinator['trackedOffsets']?.durations.count ?? 0;
    const before = calls();
    await until('the survey', async () => (await store.freshMetrics()).includes('lag_timestamp'));
    assert.equal(calls() - before, 1);
    assert.match(store.metrics(), /^millrace_consumer_lag_records\{stream="s",consumer="billing"\} 3$/m);
  }
}

async function waitsThrough(t: TestContext, mode: 'fast' | 'immediate'): Promise<void> {
  const openShared = openerOf(t);
  const [writer, reader] = [await openShared(), await openShared()];
  const onlooker = await openShared({}, { readOnly: true });
  const written = await writer.stream('s');
  const [read, seen] = [await reader.stream('s'), await onlooker.stream('s')];
  await written.storeOffset('late', await written.append('record 0', { timestamp: 0 }), { durable: true });
  let halted: Promise<void> | undefined;
  const consumer = new Followed(read, { from: { reference: 'early' } }, async (offset) => {
    if (offset === 0) await (halted = server.halt(mode));
    await read.storeOffset('early', offset);
  });
  await failedAttempts(reader, 1, [consumer]);
  await halted;
  const late = [read, seen].flatMap((stream) =>
    ([{ reference: 'late' }, { timestamp: 1 }, 'next'] as const).map((from) => new Followed(stream, { from })),
  );
  coded('ERR_MILLRACE_UNAVAILABLE')(await failedAttempts(onlooker, 2, late));
  const appended = written.append('record 1');
  await assert.rejects(collect(read.read()), coded('ERR_MILLRACE_UNAVAILABLE'));
  await server.restart();
  await appended;
  await written.append('record 2');
  await Promise.all([consumer, ...late].map((follower) => follower.receives('record 2')));
  assert.deepEqual(consumer.values, numbered(3));
  for (const { values } of late) assert.deepEqual(values, ['record 1', 'record 2']);
  await reader.flush();
  assert.equal(await written.queryOffset('early'), 2);
}

async function endsAtRefusal(t: TestContext): Promise<void> {
  let password = String(server.options.password);
  const store = await openerOf(t)({ password: () => password });
  const stream = await store.stream('s');
  await stream.append('first');
  const follower = new Followed(stream);
  await follower.receives('first');
  password = 'wrong';
  const ending = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'millrace'`;
  let error: unknown;
  void follower.ended.then((reason) => (error = reason));
  await until('a refusal', () => server.query(ending).then(() => error !== undefined));
  coded('ERR_MILLRACE_REFUSED')(error);
}

describe('followers on PostgreSQL', { skip: 'missing' in postgres && postgres.missing }, () => {
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());

  test('share one query a poll, and timers send none for each stream', sharesQueries);
  test('have their lag exported by every process, at one query for each stream with consumers', exportsLag);
  test('wait through a restart', (t) => waitsThrough(t, 'fast'));
  test('wait through a crash', (t) => waitsThrough(t, 'immediate'));
  test('end when the password is refused', endsAtRefusal);
});
