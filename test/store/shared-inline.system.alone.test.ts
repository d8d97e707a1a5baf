/** Inline objects: committed with their bytes in PostgreSQL, read by every process, moved, erased and bounded. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { open, type OpenOptions, type Store } from '../../src/index.ts';
import { postgres, type PostgresOptions } from '../../src/postgres.ts';
import { until } from '../support/child-processes.ts';
import { newSchema, openOn } from '../support/postgres-coordinators.ts';
import { PostgresProxy } from '../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { temporaryDirectory, type TemporaryDirectory } from '../support/temporary-directory.ts';
import { texts } from '../support/test-store.ts';

const found = findPostgres();
const HOUR = 3_600_000;
const GOLDEN = new URL('../golden/schema-4.sql', import.meta.url);
const numbers = (length: number): string[] => Array.from({ length }, (_, index) => String(index));

describe('inline objects', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  let proxy: PostgresProxy;
  let schema: string;
  let directory: TemporaryDirectory;
  const opened: Store[] = [];
  before(async () => {
    if ('bin' in found) server = await PostgresServer.start(found.bin);
  });
  after(() => server.stop());
  beforeEach(async () => {
    schema = newSchema();
    directory = temporaryDirectory();
    proxy = new PostgresProxy(server.options.port);
    await proxy.listen();
  });
  afterEach(async () => {
    proxy.plan(() => 'pass');
    for (const store of opened.splice(0)) await store.close();
    await proxy.close();
    directory.remove();
  });

  /** An append that waited for the interval would never resolve. */
  async function openStore(options: Partial<OpenOptions> = {}, database: PostgresOptions = {}): Promise<Store> {
    const coordinator = postgres({ ...server.options, schema, ...database });
    const usual = { wal: false, compaction: false, diskless: { inline: true, interval: HOUR } } as const;
    opened.push(await open({ ...usual, objects: directory.path, coordinator, ...options }));
    return opened.at(-1)!;
  }
  const openPlain = (database?: PostgresOptions) => openStore({ diskless: { interval: 1 } }, database);
  const count = async (rows: string) => (await server.query(`SELECT FROM ${schema}.${rows}`)).length;
  function segments(): Buffer[] {
    const folder = join(directory.path, 'segments');
    return existsSync(folder) ? readdirSync(folder).map((name) => readFileSync(join(folder, name))) : [];
  }
  async function valuesOf(store: Store, name = 's'): Promise<string[]> {
    const values = [];
    for await (const { value } of (await store.stream(name)).read()) values.push(String(value));
    return values;
  }
  async function appendEach(store: Store, values: readonly string[]): Promise<void> {
    const stream = await store.stream('s');
    for (const value of values) await stream.append(value);
  }

  test('the flush names its reason', async () => {
    const store = await openStore();
    const reason = new Promise((resolve) => store.once('flush', (message) => resolve(message.reason)));
    await appendEach(store, ['a']);
    assert.equal(await reason, 'inline');
  });

  test('a table keeps its cold keys, and another process tells a consumer of an expired tombstone', async () => {
    const store = await openPlain();
    const keyCompaction = { tombstoneRetention: 0 };
    const table = await store.stream('s', {
      ifNew: { cleanup: 'compact', retention: { maxBytes: 100 }, keyCompaction },
    });
    await table.appendMany(['gone', 'cold', 'gone'].map((key, at) => ({ key, value: at === 2 ? null : key })));
    await table.storeOffset('slow', 0, { durable: true });
    for (const value of numbers(4)) await table.append(value.repeat(60), { key: 'hot' });
    await store.compact();
    const seen: unknown[] = [];
    const skipped = (from: number, to: number): void => void seen.push([from, to]);
    const other = await (await openPlain()).stream('s');
    for await (const { offset } of other.read({ from: { reference: 'slow' }, skipped })) seen.push(offset);
    assert.deepEqual(seen, [1, [2, 6], 6]);
  });

  test('a process that was open before, without the option, reads and moves them', async () => {
    const plain = await openPlain();
    await appendEach(await openStore(), numbers(100));
    assert.deepEqual([await count('inline_objects'), segments()], [100, []]);
    assert.deepEqual(await valuesOf(plain), numbers(100));
    assert.equal((await plain.compact()).inputs, 100);
    assert.deepEqual([await count('inline_objects'), segments().length], [0, 1]);
    assert.equal(await count('objects WHERE generation > 0'), 0);
    assert.deepEqual(await valuesOf(await openPlain()), numbers(100));
  });

  test('a batch without records commits, although its object has no bytes', async () => {
    const store = await openStore();
    const stream = await store.stream('s');
    await stream.append('0');
    await store.batch().append(stream, [], { expectedOffset: 1 }).commit();
    await store.batch().storeOffset(stream, 'c', 0).commit();
    const stale = store.batch().append(stream, [], { expectedOffset: 0 });
    await assert.rejects(stale.commit(), { code: 'ERR_MILLRACE_OFFSET_CONFLICT' });
    await stream.append('1');
    const other = await openPlain();
    assert.deepEqual([await valuesOf(other), await (await other.stream('s')).queryOffset('c')], [numbers(2), 0]);
  });

  test('a follower of a feed misses nothing while two writers compete to move its journal', async () => {
    const writers = [await openStore(), await openStore()];
    await writers[0]!.feed('f', { prefix: 's' });
    const feed = await (await openPlain()).feed('f');
    const followed = texts(feed.read({ follow: true, limit: 60 }));
    const write = async (store: Store, writer: number): Promise<void> => {
      for (const round of numbers(3)) {
        await appendEach(
          store,
          numbers(10).map((index) => `${writer}.${round}.${index}`),
        );
        await store.compact();
      }
    };
    await Promise.all(writers.map(write));
    await writers[0]!.compact({ force: true });
    const values = await valuesOf(writers[1]!);
    assert.deepEqual([await followed, await texts(feed.read())], [values, values]);
    assert.deepEqual([await count('feed_pages'), (await writers[1]!.verify()).problems], [0, []]);
  });

  test('appends of one turn share a commit of two round trips, and a refused one leaves no bytes', async () => {
    const stream = await (await openStore({}, { port: proxy.port, maxConnections: 1 })).stream('s');
    // A publisher's first commit changes other columns, so only its second prepares the usual statement.
    for (const id of [0, 1]) await stream.publisher('p').append(id, 'first');
    const sent: string[] = [];
    proxy.plan(({ text }) => (sent.push(text), 'pass'));
    await Promise.all([stream.append('a', { expectedOffset: 2 }), stream.publisher('p').append(2, 'b')]);
    const commit = sent.findIndex((text) => text.includes("E'committed'"));
    assert.match(sent[commit - 1]!, /LOCK TABLE \S+"schema_versions"/);
    assert.match(sent[commit]!, /^EXECUTE.*; COMMIT/s);
    await assert.rejects(stream.append('c', { expectedOffset: 1 }), { code: 'ERR_MILLRACE_OFFSET_CONFLICT' });
    assert.equal(await count('inline_objects'), 3);
  });

  test('a large object goes to the object store, in its place among the others', async () => {
    const store = await openStore();
    const values = ['a', randomBytes(60_000).toString('hex'), randomBytes(70_000).toString('hex'), 'b'];
    await appendEach(store, values);
    assert.deepEqual([await count('inline_objects'), segments().length], [3, 1]);
    assert.deepEqual(await valuesOf(await openPlain()), values);
    await store.compact();
    assert.deepEqual(await valuesOf(await openPlain()), values);
  });

  test('steady appends start merges before the next round, and leave next to no rows', async () => {
    const store = await openStore({ compaction: { interval: HOUR } });
    const stream = await store.stream('s');
    let appended = 0;
    while (store.stats().compaction!.writtenBytes === 0) await stream.append(String(appended++));
    await store.close();
    assert.equal(await count('inline_objects'), 0);
    assert.equal(
      await count(`objects WHERE key LIKE '%.inline' AND state <> 'reserved' AND number % 128 > 0`),
      appended % 128 === 0 ? 0 : 1,
    );
    assert.deepEqual(await valuesOf(await openPlain()), numbers(appended));
  });

  test('a round moves a lone one', async () => {
    await appendEach(await openStore({ compaction: { interval: 20 } }), ['a']);
    await until('the move', async () => (await count('inline_objects')) === 0);
    assert.deepEqual(await valuesOf(await openPlain()), ['a']);
  });

  for (const reverse of [false, true]) {
    test(`a reader goes on when they are moved under it, with reverse ${reverse}`, async () => {
      const store = await openStore();
      await appendEach(store, numbers(300));
      const values = [];
      for await (const { value } of (await (await openPlain()).stream('s')).read({ reverse })) {
        if (values.push(String(value)) === 1) await store.compact();
      }
      assert.deepEqual(reverse ? values.reverse() : values, numbers(300));
    });
  }

  test('a commit whose answer was lost is answered after its object was moved', async () => {
    const stream = await (await openStore({}, { port: proxy.port })).stream('s');
    await stream.append('0');
    let isCut = false;
    proxy.plan(({ text }) => {
      if (isCut) return 'cutBefore';
      isCut = text.includes("E'committed'");
      return isCut ? 'cutAfter' : 'pass';
    });
    const appended = stream.append('1', { expectedOffset: 1 });
    await until('the commit', async () => (await count('inline_objects')) === 2);
    const other = await openStore();
    await appendEach(other, ['2', '3']);
    await other.compact();
    proxy.plan(() => 'pass');
    assert.equal(await appended, 1);
    assert.deepEqual(await valuesOf(other), numbers(4));
  });

  test('keys whose reservation has ended are replaced', async () => {
    const store = await openStore();
    await appendEach(store, ['0']);
    await server.query(`UPDATE ${schema}.objects SET state_at = 1 WHERE state = 'reserved'`);
    await store.compact();
    await appendEach(store, ['1']);
    assert.deepEqual(await valuesOf(await openPlain()), numbers(2));
    await store.compact();
    assert.equal(await count('objects WHERE number = 2'), 1, 'the key that failed keeps its tombstone');
  });

  test('key compaction ends at one that cannot be moved, also inside an object that spans it', async () => {
    const store = await openStore();
    const stream = await store.stream('s', { cleanup: 'compact' });
    for (const key of ['a', 'a', 'b', 'c']) await stream.append('value', { key });
    const killed = await openOn(server, { schema });
    const inputKeys = [(await killed.listObjects({}))[2]!.key];
    await killed.claimJob('killed', { kind: 'merge', inputKeys, hints: {} }, HOUR);
    await killed.close();
    const { jobs, recordsDropped } = await store.compact({ force: true, signal: AbortSignal.timeout(60_000) });
    assert.deepEqual([jobs, recordsDropped, (await valuesOf(store)).length], [2, 1, 3]);
  });

  test('a commit goes on when its prepared statements have vanished', async () => {
    const store = await openStore({}, { maxConnections: 1 });
    await appendEach(store, ['0']);
    await server.script(`
      CREATE FUNCTION ${schema}.forget() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN DEALLOCATE ALL; RETURN NULL; END $$;
      CREATE TRIGGER forget AFTER INSERT ON ${schema}.streams EXECUTE FUNCTION ${schema}.forget()`);
    await store.stream('other');
    await appendEach(store, ['1']);
    assert.deepEqual([await valuesOf(store), store.stats().flush?.retries], [numbers(2), 0]);
  });

  test('trimmed, deleted and replaced records leave the table and the object store', async () => {
    const store = await openStore();
    const config = { compression: 'none', deletionDeadline: 1 } as const;
    const [trimmed, deleted] = [await store.stream('s', { ifNew: config }), await store.stream('d', { ifNew: config })];
    const keyed = await store.stream('k', { ifNew: { ...config, cleanup: 'compact' } });
    await trimmed.append('secret');
    await Promise.all([trimmed.appendMany(['secret', 'kept']), deleted.append('secret')]);
    for (const value of ['secret', 'kept']) await keyed.append(value, { key: 'key' });
    await trimmed.trim(2);
    assert.equal(await count('inline_objects'), 3);
    await store.deleteStream('d');
    assert.ok((await store.verify()).overdueBytes! > 0);
    await store.compact();
    assert.equal(await count('inline_objects'), 0);
    assert.equal(Buffer.concat(segments()).includes('secret'), false);
    assert.deepEqual([await valuesOf(store), await valuesOf(store, 'k')], [['kept'], ['kept']]);
  });

  test('verify finds corrupt, missing and stray bytes, and merges move the other objects', async () => {
    const store = await openStore();
    await appendEach(store, numbers(4));
    assert.deepEqual((await store.verify()).problems, []);
    await server.script(`UPDATE ${schema}.inline_objects SET number = 9999 WHERE number = 2;
      UPDATE ${schema}.inline_objects SET content = overlay(content PLACING 'damage' FROM padding_at - 16)
        WHERE number = 3`);
    const { problems } = await store.verify();
    assert.deepEqual(
      [...new Set(problems.map(({ where, held }) => held?.[0]?.firstOffset ?? where))],
      ['manifest', 1, 2],
    );
    const other = await openStore();
    await assert.rejects((await other.stream('s')).get(1), { code: 'ERR_MILLRACE_OBJECT_NOT_FOUND' });
    await assert.rejects((await other.stream('s')).get(2), { code: 'ERR_MILLRACE_SEGMENT_CORRUPT' });
    await assert.rejects(other.compact(), { code: 'ERR_MILLRACE_OBJECT_NOT_FOUND' });
    assert.equal(await count('inline_objects'), 2);
  });

  test('a process with another location does not move them there, and does not open once it lacks objects', async () => {
    await appendEach(await openStore(), numbers(2));
    const astray = await openStore({ objects: join(directory.path, 'mistyped'), compaction: {} });
    await assert.rejects(astray.compact(), { code: 'ERR_MILLRACE_NOT_OWNER' });
    await astray.close();
    assert.deepEqual([await count('inline_objects'), await valuesOf(await openPlain())], [2, numbers(2)]);
    await (await openPlain()).compact();
    await assert.rejects(openStore({ objects: join(directory.path, 'mistyped') }), {
      code: 'ERR_MILLRACE_OBJECT_NOT_FOUND',
    });
  });

  test('a new store does not open with a location that takes no claim', async () => {
    writeFileSync(join(directory.path, 'owners'), '');
    await assert.rejects(openStore(), { code: 'ERR_MILLRACE_DIRECTORY_UNUSABLE' });
  });

  test('while the table is full, appends go to the object store', async () => {
    await appendEach(await openStore(), ['0']);
    await server.query(`UPDATE ${schema}.objects SET bytes = 256 * 2 ^ 20 WHERE state = 'committed'`);
    const warned = once(process, 'warning') as Promise<[{ code: string }]>;
    const stream = await (await openStore({ diskless: { inline: true, interval: 1 } })).stream('s');
    assert.equal((await warned)[0].code, 'MILLRACE_INLINE_FULL');
    await stream.append('1');
    assert.deepEqual([await count('inline_objects'), segments().length], [1, 1]);
    await stream.trim(1);
    await until('an inline commit', async () => (await stream.append('x'), (await count('inline_objects')) > 0));
  });

  test('a dump of the database holds them, and its copy can take over', async () => {
    const store = await openStore();
    await appendEach(store, numbers(3));
    const dump = await server.dump(schema);
    await store.compact();
    await store.close();
    await server.script(`DROP SCHEMA ${schema} CASCADE; ${dump}`);
    assert.deepEqual(await valuesOf(await openStore({ takeOver: true })), numbers(3));
  });

  test('the golden schema of version 4 opens whole and takes appends', async () => {
    schema = 'golden';
    await server.script(readFileSync(GOLDEN, 'utf8'));
    const store = await openStore({ takeOver: true });
    assert.deepEqual([await valuesOf(store), (await store.verify()).problems], [numbers(3), []]);
    assert.equal(await (await store.stream('s')).publisher('p').lastPublishingId(), 7);
    await appendEach(store, ['3']);
    await store.compact();
    assert.deepEqual(await valuesOf(await openPlain()), numbers(4));
  });

  test('a role that may only use the tables commits inline', async () => {
    await openPlain();
    await server.script(`CREATE ROLE ${schema} LOGIN PASSWORD 'word'; GRANT USAGE ON SCHEMA ${schema} TO ${schema};
      GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA ${schema} TO ${schema}`);
    const role = { user: schema, password: 'word', migrate: false };
    await appendEach(await openStore({}, role), ['0']);
    assert.equal(await count('inline_objects'), 1);
  });

  test('the option is refused without PostgreSQL, and must be a boolean', async () => {
    const invalid = { code: 'ERR_MILLRACE_INVALID_ARGUMENT' };
    await assert.rejects(open({ dir: directory.path, wal: false, diskless: { inline: true } }), invalid);
    await assert.rejects(openStore({ diskless: { inline: 'yes' as never } }), invalid);
    const coordinator = (await sharedStores()).options.coordinator!;
    await assert.rejects(openStore({ coordinator }), { code: 'ERR_MILLRACE_UNSUPPORTED' });
  });
});
