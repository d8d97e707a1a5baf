/** A shared store keeps the objects that a dump of its database refers to. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { DUMP_GRACE } from '../../src/compaction/view/grace.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { MillraceError, open, type OpenOptions, type Store, type StreamOptions } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { TUNING } from '../../src/limits/compaction-options.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import type { ObjectStore } from '../../src/object/object-store.ts';
import { Collector } from '../../src/deletion/garbage/collector.ts';
import { atEnd } from '../support/at-end.ts';
import { newSchema, openOn } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { overriding, sharedStores } from '../support/shared-stores.ts';
import { StoreFolder } from '../support/test-store.ts';

const found = findPostgres();
const HOUR = 3_600_000;
const DAY = 24 * HOUR;
/** Above the numbers of the objects that a test's store writes. */
const PLANTED = 1_000_000;

function holding(objects: string, text: string): number {
  const folder = join(objects, 'segments');
  return readdirSync(folder).filter((name) => readFileSync(join(folder, name)).includes(text)).length;
}

/** Leaves `first` in a replaced object and in the merged one. */
async function merge(store: Store, options: StreamOptions = {}): Promise<void> {
  const stream = await store.stream('s', { ifNew: { compression: 'none', ...options } });
  for (const value of ['first', 'second', 'third', 'fourth']) await stream.append(value);
  await store.compact({ force: true });
}

test('with a custom coordinator, only a short deadline takes the grace away', async (t) => {
  const objects = join(new StoreFolder(t).parent, 'objects');
  await using store = await open({ ...(await sharedStores()).options, objects });
  await merge(store, { deletionDeadline: 30 * DAY });
  assert.equal(holding(objects, 'first'), 2);
  await (await store.stream('s')).configure({ deletionDeadline: HOUR });
  await store.deleteStream('s');
  await store.compact();
  assert.equal(holding(objects, 'first'), 0);
});

suite('the grace of a store in PostgreSQL', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    server = await PostgresServer.start('bin' in found ? found.bin : '');
  });
  after(() => server.stop());

  function siteOf(t: TestContext) {
    const [schema, objects] = [newSchema(), join(new StoreFolder(t).parent, 'objects')];
    const enter = async (options: Partial<OpenOptions> = {}): Promise<Store> => {
      const coordinator = postgres({ ...server.options, schema });
      const store = await open({ wal: false, diskless: { interval: 1 }, objects, coordinator, ...options });
      atEnd(t, () => store.close());
      return store;
    };
    /** How many objects hold the text once the store has done its work at that time from now. */
    const copiesAt = async (store: Store, ahead: number, text: string = 'first'): Promise<number> => {
      await server.query(`CREATE OR REPLACE FUNCTION ${schema}.wall_clock() RETURNS bigint LANGUAGE sql VOLATILE
        AS $$ SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint + ${ahead} $$`);
      await store.compact();
      return holding(objects, text);
    };
    /** Adds garbage of one byte each. The first object has that age, and each next one 1 ms less. */
    const plant = (from: number, count: number, age: number, rewriteBy: number | null = null): Promise<unknown> =>
      server.query(`INSERT INTO ${schema}.objects
        SELECT ${from} + i, 'segments/' || lpad((${from} + i)::text, 16, '0') || '-000000000000.seg', 'deleting',
          ${Date.now() - age} + i, 1, 1, '', 0, 0, 0, 0, 0, 0, ${rewriteBy}
        FROM generate_series(0, ${count - 1}) AS i`);
    const connect = async () => {
      const coordinator = await openOn(server, { schema });
      atEnd(t, () => coordinator.close());
      return coordinator;
    };
    return { schema, enter, copiesAt, plant, connect };
  }

  for (const [name, options] of [
    ['no deadline', {}],
    ['a long deadline', { deletionDeadline: 30 * DAY }],
  ] as const) {
    test(`is 36 hours with ${name}, whichever process collects`, async (t) => {
      const { enter, copiesAt } = siteOf(t);
      const first = await enter();
      await merge(first, options);
      await first.close();
      for (const other of [{}, { compaction: false }, { [TUNING]: { changes: {} } }] as const)
        assert.equal(await copiesAt(await enter(other), 35 * HOUR), 2);
      assert.equal(await copiesAt(await enter(), 37 * HOUR), 1);
    });
  }

  test('is what one process has set, for all that open later', async (t) => {
    const { enter, copiesAt } = siteOf(t);
    await merge(await enter({ compaction: { deleteGrace: HOUR } }));
    const other = await enter({ compaction: false });
    assert.deepEqual([await copiesAt(other, HOUR / 2), await copiesAt(other, 2 * HOUR)], [2, 1]);
  });

  test("keeps what an operator has set beside a program's other options, until a deadline needs less", async (t) => {
    const { enter, copiesAt } = siteOf(t);
    await (await enter({ [TUNING]: { changes: { deleteGrace: 8 * DAY } } })).close();
    const store = await enter({ compaction: { maxConcurrentJobs: 1 } });
    await merge(store, { deletionDeadline: 9 * DAY });
    assert.equal(await copiesAt(store, 7 * DAY), 2);
    await (await store.stream('s')).configure({ deletionDeadline: 8 * DAY });
    assert.equal(await copiesAt(store, 7 * DAY), 1);
  });

  test('ends for all older objects when a stream with a short deadline is deleted', async (t) => {
    const { enter, copiesAt } = siteOf(t);
    const store = await enter({ compaction: false });
    const stream = await store.stream('s', { compression: 'none' });
    await merge(store);
    await stream.configure({ deletionDeadline: HOUR });
    await store.deleteStream('s');
    assert.equal(await copiesAt(await enter(), 0), 0);
  });

  test('fits before a long deadline, because the rewrite begins earlier', async (t) => {
    const { enter, copiesAt } = siteOf(t);
    const store = await enter();
    const stream = await store.stream('s', { ifNew: { compression: 'none', deletionDeadline: 7 * DAY } });
    await stream.appendMany(['first', 'x'.repeat(50_000)]);
    await store.compact({ force: true });
    await stream.trim(1);
    const garbageAt = async (ahead: number): Promise<number[]> => [
      await copiesAt(store, ahead),
      (await store.objects({ state: 'deleting' })).filter(({ bytes }) => bytes > 0).length,
    ];
    assert.deepEqual(await garbageAt(5 * DAY), [1, 0]);
    const rewrittenAt = 7 * DAY - 36 * HOUR - 10 * 60_000;
    assert.deepEqual(await garbageAt(rewrittenAt), [1, 1]);
    assert.deepEqual(await garbageAt(rewrittenAt + 35 * HOUR), [1, 1]);
    assert.deepEqual(await garbageAt(7 * DAY - 60_000), [0, 0]);
  });

  for (const [name, options, timestamp, day, copies] of [
    ['holds if a replaced value is found in time', { cleanup: 'compact' }, undefined, 5.495, 1],
    ['holds if old timestamps replace a value', { cleanup: 'compact' }, Date.UTC(2000, 0), 0, 1],
    ['ends if a replaced value is found late', { cleanup: 'compact' }, undefined, 6, 0],
    ['holds if an expired record is found in time', { retention: { maxAge: HOUR } }, Date.now() - 5 * DAY, 0, 1],
    ['ends if an expired record is found late', { retention: { maxAge: HOUR } }, Date.now() - 6 * DAY, 0, 0],
  ] as const) {
    test(name, async (t) => {
      const { enter, copiesAt } = siteOf(t);
      const store = await enter({ compaction: false });
      const stream = await store.stream('s', { ifNew: { ...options, compression: 'none', deletionDeadline: '7d' } });
      for (const value of ['first', 'second'])
        await stream.append(value, { key: 'k', ...(timestamp && { timestamp }) });
      assert.equal(await copiesAt(store, day * DAY), copies);
      assert.equal(await copiesAt(store, 7 * DAY), 0);
    });
  }

  test('is a minute for objects that were never committed, and a round lists no garbage', async (t) => {
    const { schema, enter, copiesAt, connect } = siteOf(t);
    const store = await enter();
    await merge(store);
    const other = await connect();
    const { keys } = await other.reserveObjects(1);
    await other.abortObject(keys[0]!);
    const listed = new Set<string | undefined>();
    const coordinator = overriding(postgres({ ...server.options, schema }), (inner) => ({
      listObjects: (filter) => (listed.add(filter.state), inner.listObjects(filter)),
    }));
    const reopened = await enter({ coordinator });
    assert.equal(await copiesAt(reopened, 0), 2);
    assert.deepEqual(await other.classifyKeys(keys), ['deleting']);
    assert.equal(await copiesAt(reopened, 120_000), 2);
    assert.deepEqual(await other.classifyKeys(keys), ['gone']);
    assert.deepEqual(listed, new Set(['committed']));
  });

  test('lets a new deadline flag only the latest garbage, and the rest goes after a restart too', async (t) => {
    const { enter, plant, connect } = siteOf(t);
    const store = await enter({ compaction: false });
    await (await store.stream('s')).append('first');
    await store.close();
    await plant(PLANTED, 4_500, HOUR);
    const coordinator = await connect();
    const { streamId } = (await coordinator.findStream('s'))!;
    await coordinator.configureStream(streamId, (config) => ({ ...config, deletionDeadline: HOUR }));
    const garbage = await coordinator.listObjects({ state: 'deleting' });
    const flagged = new Set(garbage.filter(({ laterDeadline }) => laterDeadline === HOUR).map(({ key }) => key));
    assert.deepEqual(
      [...flagged],
      garbage.slice(-1_001).map(({ key }) => key),
    );
    await coordinator.deleteStream(streamId);

    let isDown = true;
    const goes = (key: string): boolean => !isDown || flagged.has(key) || key < garbage[0]!.key;
    const objects = { delete: async (keys: string[]) => keys.filter(goes) } as unknown as ObjectStore;
    const start = (): Collector => new Collector(coordinator, objects, () => Infinity, undefined, DUMP_GRACE);
    const waiting = async (): Promise<number> => (await coordinator.stats()).objects.deleting;
    assert.equal(await waiting(), 4_501);
    assert.equal(await start().collect(5_000, true), 1_002);
    isDown = false;
    // A process that ends between two steps leaves the rest to the next.
    for (let step = 0; step < 3; step += 1) assert.equal(await start().collect(1_000, true), 1_000);
    const collector = start();
    await collector.collect(1_000, true);
    assert.equal(await waiting(), 0);
    await collector.survey();
    assert.equal(collector.deadline, Infinity);
  });

  test('costs a copy that does not own its objects no listing of them', async (t) => {
    const { plant, connect } = siteOf(t);
    const inner = await connect();
    await plant(PLANTED, 4_500, 40 * HOUR, Date.now() - DAY);
    const keptBelow = PLANTED + 4_500;
    await plant(keptBelow, 3, 37 * HOUR);
    await plant(keptBelow + 3, 5, 35 * HOUR);
    const [listings, due] = [t.mock.method(inner, 'listObjects'), t.mock.method(inner, 'oldestGarbage')];
    const doubt = new MillraceError('ERR_MILLRACE_NOT_OWNER', 'a copy');
    const restriction = { doubt, isOwner: false, keptBelow, review: () => Promise.resolve() };
    const collector = new Collector(inner, new MemoryObjectStore(), () => Infinity, restriction, DUMP_GRACE);
    assert.deepEqual([await collector.collect(1_000, false), await collector.collect(1_000, false)], [3, 0]);
    const answers = await Promise.all(due.mock.calls.map(({ result }) => result!));
    assert.deepEqual([listings.mock.callCount(), answers.flat().length], [0, 3]);
    const { keptBytes, deadlineOverdue } = collector.ownership;
    assert.deepEqual([keptBytes, Math.round(deadlineOverdue / HOUR), collector.deadline], [4_500, 24, Infinity]);
    assert.equal((await inner.stats()).objects.deleting, 4_505);
  });

  test('protects a lost schema too: an empty one is refused beside the segments', async (t) => {
    const { schema, enter } = siteOf(t);
    const store = await enter();
    await merge(store);
    await store.close();
    await server.query(`DROP SCHEMA ${schema} CASCADE`);
    await assert.rejects(enter(), { code: 'ERR_MILLRACE_NOT_OWNER', message: /another store's segments/ });
    assert.deepEqual(await server.query(`SELECT FROM pg_namespace WHERE nspname = '${schema}'`), []);
  });
});
