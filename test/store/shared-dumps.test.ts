/** A shared store keeps the objects that a dump of its database refers to. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { open, type OpenOptions, type Store, type StreamOptions } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { TUNING } from '../../src/limits/compaction-options.ts';
import { atEnd } from '../support/at-end.ts';
import { newSchema, openOn } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { StoreFolder } from '../support/test-store.ts';

const found = findPostgres();
const HOUR = 3_600_000;
const DAY = 24 * HOUR;

function holding(objects: string, text: string): number {
  const folder = join(objects, 'segments');
  return readdirSync(folder).filter((name) => readFileSync(join(folder, name)).includes(text)).length;
}

/** Leaves `first` in a replaced object and in the merged one. */
async function merge(store: Store, options: StreamOptions = {}): Promise<void> {
  const stream = await store.stream('s', { compression: 'none', ...options });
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
    return { schema, enter, copiesAt };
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
    const stream = await store.stream('s', { compression: 'none', deletionDeadline: 7 * DAY });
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

  test('is a minute for objects that were never committed, and a round lists no garbage', async (t) => {
    const { schema, enter, copiesAt } = siteOf(t);
    const store = await enter();
    await merge(store);
    const other = await openOn(server, { schema });
    atEnd(t, () => other.close());
    const { keys } = await other.reserveObjects(1);
    await other.abortObject(keys[0]!);
    const listings = t.mock.method(Object.getPrototypeOf(other) as typeof other, 'listObjects');
    const reopened = await enter();
    assert.equal(await copiesAt(reopened, 0), 2);
    assert.deepEqual(await other.classifyKeys(keys), ['deleting']);
    assert.equal(await copiesAt(reopened, 120_000), 2);
    assert.deepEqual(await other.classifyKeys(keys), ['gone']);
    assert.deepEqual(new Set(listings.mock.calls.map((call) => call.arguments[0].state)), new Set(['committed']));
  });

  test('protects a lost schema too: an empty one is refused beside the segments', async (t) => {
    const { schema, enter } = siteOf(t);
    const store = await enter();
    await merge(store);
    await store.close();
    await server.query(`DROP SCHEMA ${schema} CASCADE`);
    await assert.rejects(enter(), { code: 'ERR_MILLRACE_NOT_OWNER', message: /another store's segments/ });
  });
});
