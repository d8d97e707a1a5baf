/** Every older schema becomes the one of this release: whole, in one transaction, and with its owner and privileges. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { SCHEMA_VERSION } from '../../../src/backends/postgres/schema-version.ts';
import type { OpenOptions, Store } from '../../../src/index.ts';
import { postgres, type PostgresOptions } from '../../../src/postgres.ts';
import { atEnd } from '../../support/at-end.ts';
import { run, until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { type Addition, turnBack } from '../../support/postgres-old-schemas.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { StoreFolder, texts } from '../../support/test-store.ts';

const programs = findPostgres();
const REFUSED = { code: 'ERR_MILLRACE_REFUSED' };
const TOO_NEW = { code: 'ERR_MILLRACE_FORMAT_TOO_NEW' };
const INLINE = { diskless: { inline: true } };
const ALL: readonly Addition[] = ['identity', 'changes', 'stamps', 'emptied'];
const OLD_VERSIONS = [3, 4, 5] as const;

let server: PostgresServer;

class Site {
  readonly schema = newSchema();
  readonly folder: StoreFolder;

  constructor(t: TestContext) {
    this.folder = new StoreFolder(t);
  }

  open(options: Partial<OpenOptions> = {}, database: PostgresOptions = {}): Promise<Store> {
    const coordinator = postgres({ ...server.options, schema: this.schema, ...database });
    const usual = { wal: false, compaction: false, diskless: { interval: 1 } } as const;
    return this.folder.open({ ...usual, objects: this.folder.path('objects'), coordinator, ...options });
  }

  /** Makes a store with all that the version can hold, and returns its contents. */
  async fill(version: 3 | 4 | 5 | 6, additions: readonly Addition[] = []): Promise<unknown> {
    const store = await this.open(version > 3 ? INLINE : {});
    if (version > 4) await store.feed('all', { prefix: '' });
    const orders = await store.stream('orders', { metadata: { team: 'billing' } });
    await orders.publisher('till').append(7, 'a');
    await orders.storeOffset('mail', 0, { durable: true });
    await store.stream('brief', { ifNew: { compression: 'none', retention: { maxAge: 1e12, deleteWhenEmpty: true } } });
    await store.stream('table', { ifNew: { cleanup: 'compact', keyCompaction: { tombstoneRetention: 5 } } });
    const contents = await contentsOf(store);
    await store.close();
    await server.script(turnBack(this.schema, version, additions));
    return contents;
  }

  async version(): Promise<number> {
    return (await server.query(`TABLE ${this.schema}.schema_versions`)).length;
  }

  /** Tables, columns, indexes and constraints. */
  async layout(): Promise<string[]> {
    return layoutIn((await server.dump(this.schema)).replaceAll(this.schema, 'golden'));
  }

  /** A role that may use the tables that there are. */
  async addUser(): Promise<PostgresOptions> {
    const user = `user_${this.schema}`;
    await server.script(`CREATE ROLE ${user} LOGIN PASSWORD 'word'; GRANT USAGE ON SCHEMA ${this.schema} TO ${user};
      GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA ${this.schema} TO ${user}`);
    return { user, password: 'word' };
  }

  /** Returns the restore, over the schema or into its place. */
  async dump(): Promise<(isDropped: boolean) => Promise<void>> {
    const { host, port, user, password } = server.options;
    const tool = (name: string, ...args: string[]): Promise<string> =>
      run(join((programs as { bin: string }).bin, name), [
        ...['-d', `host=${host} port=${port} user=${user} password=${String(password)}`, '--schema', this.schema],
        ...args,
      ]);
    const file = this.folder.path('dump');
    await tool('pg_dump', '-Fc', '-f', file);
    return async (isDropped) => {
      if (isDropped) await server.script(`DROP SCHEMA ${this.schema} CASCADE; CREATE SCHEMA ${this.schema}`);
      await tool('pg_restore', '--clean', '--if-exists', '--single-transaction', file);
    };
  }
}

function goldenDump(version = SCHEMA_VERSION): string {
  return readFileSync(new URL(`../../golden/schema-${version}.sql`, import.meta.url), 'utf8');
}

function layoutIn(dump: string): string[] {
  return (dump.match(/^(CREATE|ALTER) [^;]*/gm) ?? []).sort();
}

async function contentsOf(store: Store): Promise<unknown> {
  const streams = await store.streams();
  const orders = await store.stream('orders');
  const feeds = [];
  for (const { name } of await store.feeds()) feeds.push([name, await texts((await store.feed(name)).read())]);
  return {
    names: streams.map(({ name }) => name),
    configs: await Promise.all(streams.map(async ({ name }) => (await store.stream(name)).config)),
    records: await texts(orders.read()),
    tracking: [await orders.queryOffset('mail'), await orders.publisher('till').lastPublishingId()],
    feeds,
    problems: (await store.verify()).problems,
  };
}

/** Writes to every table that an upgrade adds. */
async function useAll(store: Store): Promise<void> {
  const feed = await store.feed('later', { prefix: 'new' });
  const stream = await store.stream('new');
  for (const value of ['x', 'y']) await stream.append(value);
  await stream.storeOffset('c', 1, { durable: true });
  assert.deepEqual([await texts(feed.read()), (await store.verify()).problems], [['x', 'y'], []]);
}

function waiting(count: number): Promise<void> {
  const text = 'SELECT FROM pg_locks WHERE NOT granted';
  return until(`${count} waits for locks`, async () => (await server.query(text)).length === count);
}

describe('the upgrade of a PostgreSQL schema', { skip: 'missing' in programs && programs.missing }, () => {
  before(async () => {
    if ('bin' in programs) server = await PostgresServer.start(programs.bin);
  });
  after(() => server.stop());

  for (const version of [6, SCHEMA_VERSION]) {
    test(`the golden schema of version ${version} opens whole, and has the tables of a new schema`, async (t) => {
      const site = new Site(t);
      await server.script(`DROP SCHEMA IF EXISTS golden CASCADE; ${goldenDump(version)}`);
      const isOld = version < SCHEMA_VERSION;
      const details = { schema: 'golden', version, needed: SCHEMA_VERSION };
      if (isOld) await assert.rejects(site.open({}, { schema: 'golden', migrate: false }), { ...REFUSED, details });
      const store = await site.open({ takeOver: true }, { schema: 'golden', migrate: isOld });
      assert.equal((await server.query('TABLE golden.schema_versions')).length, SCHEMA_VERSION);
      const orders = await store.stream('orders');
      assert.deepEqual([await texts(orders.read()), orders.config.metadata], [['a', 'b'], { team: 'billing' }]);
      const compressions = [orders.config.compression, (await store.stream('new')).config.compression];
      assert.deepEqual(compressions, [isOld ? 'lz4' : 'zstd', 'zstd']);
      assert.deepEqual([await orders.queryOffset('mail'), await orders.publisher('till').lastPublishingId()], [1, 7]);
      assert.deepEqual(await texts((await store.feed('all')).read()), ['a', 'b']);
      await useAll(store);
      const fresh = new Site(t);
      await fresh.open();
      assert.deepEqual(await fresh.layout(), layoutIn(goldenDump(version)));
    });
  }

  for (const version of OLD_VERSIONS) {
    test(`version ${version} keeps everything and ends like a new schema, whatever was added to it`, async (t) => {
      for (const additions of [[], ['identity', 'changes'], ['stamps', 'stampsKey'], ALL] as const) {
        const site = new Site(t);
        const contents = await site.fill(version, additions);
        const stamps = `${site.schema}.consumer_stamps`;
        const hasStamps = (additions as readonly Addition[]).includes('stamps');
        if (hasStamps) await server.query(`INSERT INTO ${stamps} VALUES (1, 'kept', 1e15, 1, '{3,4}')`);
        const store = await site.open(INLINE);
        assert.deepEqual(await contentsOf(store), contents);
        assert.equal((await server.query(`SELECT FROM ${stamps} WHERE reference = 'kept'`)).length, Number(hasStamps));
        assert.deepEqual([await site.version(), await site.layout()], [SCHEMA_VERSION, layoutIn(goldenDump())]);
        await useAll(store);
        await store.close();
      }
    });
  }

  for (const version of [...OLD_VERSIONS, 6] as const) {
    test(`a dump of version ${version} is restored in place of the upgraded schema, or over it`, async (t) => {
      const site = new Site(t);
      const contents = await site.fill(version, version === 4 ? [] : ALL);
      const restore = await site.dump();
      for (const isDropped of [false, true]) {
        const running = await site.open({ ...INLINE, takeOver: true });
        await useAll(running);
        await restore(isDropped);
        assert.equal(await site.version(), version);
        await assert.rejects(running.stream('late'), { ...REFUSED, details: { reason: 'rolled back' } });
        await running.close();
        const store = await site.open({ takeOver: true });
        assert.deepEqual([await contentsOf(store), await site.layout()], [contents, layoutIn(goldenDump())]);
        await store.close();
      }
    });
  }

  test('a connection that is lost at any message leaves the old schema or the new one', async (t) => {
    const [site, proxy] = [new Site(t), new PostgresProxy(server.options.port)];
    await proxy.listen();
    atEnd(t, () => proxy.close());
    const contents = await site.fill(3, ['changes', 'stamps', 'stampsKey']);
    const { schema } = site;
    const old = await server.dump(schema);
    for (let last = 0; (await site.version()) === 3; last += 1) {
      assert.equal(await server.dump(schema), old);
      let asked = 0;
      proxy.plan(({ type }) => (type === 'Q' && asked++ >= last ? 'cutAfter' : 'pass'));
      await assert.rejects(openOn(server, { schema, port: proxy.port, resolveTimeout: 1 }), {
        code: 'ERR_MILLRACE_UNAVAILABLE',
      });
    }
    assert.deepEqual([await contentsOf(await site.open()), await site.layout()], [contents, layoutIn(goldenDump())]);
  });

  test('processes that open it at once upgrade it once, and one that may not only waits', async (t) => {
    const site = new Site(t);
    const contents = await site.fill(3);
    const [user, holder] = [await site.addUser(), await server.connect()];
    atEnd(t, () => holder.end());
    await holder.query(`BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('millrace schema ${site.schema}', 0))`);
    const opening = [];
    for (const database of [{}, {}, user]) await waiting(opening.push(site.open({}, database)));
    await holder.query('COMMIT');
    for (const store of await Promise.all(opening)) assert.deepEqual(await contentsOf(store), contents);
    assert.equal(await site.version(), SCHEMA_VERSION);
  });

  test('a reader, migrate: false and a role that owns nothing are told what to do, and change nothing', async (t) => {
    const site = new Site(t);
    await site.fill(5, ALL);
    const [user, old] = [await site.addUser(), await site.layout()];
    const details = { schema: site.schema, version: 5, needed: SCHEMA_VERSION };
    const told = { ...REFUSED, details, message: /take a dump.*open it once without readOnly and with migrate: true/ };
    await assert.rejects(site.open({ readOnly: true, diskless: undefined }), told);
    await assert.rejects(site.open({}, { migrate: false }), told);
    const denied = {
      ...REFUSED,
      details: { ...details, reason: 'SQLSTATE 42501' },
      message: /role that owns its tables/,
    };
    await assert.rejects(site.open({}, user), denied);
    await server.script(`GRANT CREATE ON SCHEMA ${site.schema} TO ${user.user}`);
    await assert.rejects(site.open({}, user), denied);
    assert.deepEqual([await site.version(), await site.layout()], [5, old]);
  });

  test('the new tables get the owner and the privileges of the others, whoever adds them', async (t) => {
    const site = new Site(t);
    const { schema } = site;
    await site.fill(3);
    const user = await site.addUser();
    const tables = await server.query<{ name: string }>(
      'SELECT tablename AS name FROM pg_tables WHERE schemaname = $1',
      [schema],
    );
    const giving = tables.map(({ name }) => `ALTER TABLE ${schema}.${name} OWNER TO "The owner"`);
    await server.script(`CREATE ROLE "The owner"; ALTER SCHEMA ${schema} OWNER TO "The owner"; ${giving.join(';')}`);
    await site.open();
    const owners = `SELECT DISTINCT relowner::regrole::text FROM pg_class
      WHERE relnamespace = '${schema}'::regnamespace`;
    assert.deepEqual(await server.query(owners), [{ relowner: '"The owner"' }]);
    await useAll(await site.open(INLINE, { ...user, migrate: false }));
  });

  test('a role that may read only some tables gets none of the new ones, and one that reads all gets all', async (t) => {
    const site = new Site(t);
    const { schema } = site;
    await site.fill(3);
    const [some, all] = [`some_${schema}`, `all_${schema}`];
    await server.script(`CREATE ROLE ${some}; GRANT SELECT ON ${schema}.objects, ${schema}.streams TO ${some};
      CREATE ROLE ${all}; GRANT SELECT ON ALL TABLES IN SCHEMA ${schema} TO ${all};
      GRANT SELECT ON ${schema}.clock TO PUBLIC`);
    await site.open();
    const readable = async (role: string): Promise<string[]> => {
      const text = `SELECT relname AS name FROM pg_class WHERE relnamespace = $1::regnamespace AND relkind = 'r'
        AND has_table_privilege($2::name, oid, 'SELECT') ORDER BY relname`;
      return (await server.query<{ name: string }>(text, [schema, role])).map(({ name }) => name);
    };
    assert.deepEqual(await readable(some), ['clock', 'objects', 'streams']);
    assert.deepEqual(await readable(all), await readable(server.options.user));
  });

  test('a user that writes as one role and reads as another may use the new tables', async (t) => {
    const site = new Site(t);
    const { schema } = site;
    await site.fill(3);
    const [user, writer, reader] = [`both_${schema}`, `writer_${schema}`, `reader_${schema}`];
    await server.script(`CREATE ROLE ${writer}; CREATE ROLE ${reader};
      CREATE ROLE ${user} LOGIN PASSWORD 'word' IN ROLE ${writer}, ${reader};
      GRANT USAGE ON SCHEMA ${schema} TO ${user};
      GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA ${schema} TO ${writer};
      GRANT SELECT ON ALL TABLES IN SCHEMA ${schema} TO ${reader}`);
    await site.open();
    await useAll(await site.open(INLINE, { user, password: 'word', migrate: false }));
  });

  test('a signal ends the wait of a writer or a reader behind an upgrade, which goes on', async (t) => {
    const site = new Site(t);
    const [contents, holder] = [await site.fill(3), await server.connect()];
    atEnd(t, () => holder.end());
    await holder.query(`BEGIN; LOCK TABLE ${site.schema}.schema_versions IN ACCESS SHARE MODE`);
    const upgrading = site.open();
    await waiting(1);
    const stopping = new AbortController();
    const { signal } = stopping;
    const ends = [site.open({ signal }), site.open({ signal, readOnly: true })].map((opening) =>
      assert.rejects(opening, { code: 'ERR_MILLRACE_ABORTED' }),
    );
    await waiting(3);
    stopping.abort();
    await Promise.all(ends).finally(() => holder.query('COMMIT'));
    assert.deepEqual(await contentsOf(await upgrading), contents);
  });

  test("a signal ends the wait for a dump's lock or for another upgrade, and leaves nothing waiting", async (t) => {
    const site = new Site(t);
    const [contents, holder] = [await site.fill(3), await server.connect()];
    atEnd(t, () => holder.end());
    for (const lock of [
      `LOCK TABLE ${site.schema}.schema_versions IN ACCESS SHARE MODE`,
      `SELECT pg_advisory_xact_lock(hashtextextended('millrace schema ${site.schema}', 0))`,
    ]) {
      await holder.query(`BEGIN; ${lock}`);
      const stopping = new AbortController();
      const opening = site.open({ signal: stopping.signal }, { maxConnections: 1 });
      await waiting(1);
      stopping.abort();
      await assert.rejects(opening, { code: 'ERR_MILLRACE_ABORTED' });
      await waiting(0);
      await holder.query('COMMIT');
      assert.equal(await site.version(), 3);
    }
    const late = new AbortController();
    const store = await site.open({ signal: late.signal });
    late.abort();
    assert.deepEqual(await contentsOf(store), contents);
  });

  test('a publication of all tables gets no row that its subscribers have no table for', async (t) => {
    const site = new Site(t);
    await site.fill(3);
    const published = async (): Promise<string[]> => {
      const text = 'SELECT tablename FROM pg_publication_tables WHERE schemaname = $1';
      return (await server.query<{ tablename: string }>(text, [site.schema])).map(({ tablename }) => tablename);
    };
    await server.script('CREATE PUBLICATION everything FOR ALL TABLES');
    atEnd(t, () => server.script('DROP PUBLICATION everything'));
    const known = await published();
    const store = await site.open();
    const orders = await store.stream('orders');
    await store.batch().append(orders, ['b']).storeOffset(orders, 'mail', 1).commit();
    const added = (await published()).filter((name) => !known.includes(name));
    assert.deepEqual(added.sort(), ['feed_pages', 'feeds', 'inline_objects']);
    for (const name of added) assert.deepEqual(await server.query(`TABLE ${site.schema}.${name}`), []);
  });

  test('a store that is created under such a publication keeps its stamps through a crash', async (t) => {
    const site = new Site(t);
    await server.script('CREATE PUBLICATION everything FOR ALL TABLES');
    atEnd(t, () => server.script('DROP PUBLICATION everything'));
    await site.open();
    const text = 'SELECT relpersistence AS kind FROM pg_class WHERE oid = $1::regclass';
    assert.deepEqual(await server.query(text, [`${site.schema}.consumer_stamps`]), [{ kind: 'p' }]);
  });

  test("an application's table named changes stays, and one with a name that is needed is refused", async (t) => {
    const site = new Site(t);
    const { schema } = site;
    const contents = await site.fill(3);
    const own = (name: string): Promise<void> =>
      server.script(`CREATE TABLE ${schema}.${name} AS SELECT 9 AS stream_id`);
    await own('changes');
    for (const name of ['inline_objects', 'feeds', 'feed_pages', 'change_notes', 'consumer_stamps']) {
      await own(name);
      await assert.rejects(site.open(), { ...REFUSED, message: new RegExp(`needs the name ${name} .* rename`) });
      assert.deepEqual([await site.version(), await server.query(`TABLE ${schema}.${name}`)], [3, [{ stream_id: 9 }]]);
      await server.script(`DROP TABLE ${schema}.${name}`);
    }
    assert.deepEqual(await contentsOf(await site.open()), contents);
    assert.deepEqual(await server.query(`TABLE ${schema}.changes`), [{ stream_id: 9 }]);
  });

  test('steps that run again over their tables keep inline records and feeds', async (t) => {
    const site = new Site(t);
    const contents = await site.fill(5);
    await server.query(`DELETE FROM ${site.schema}.schema_versions WHERE version > 3`);
    assert.deepEqual(await contentsOf(await site.open()), contents);
  });

  test('a process that runs on after a newer release has upgraded the schema writes nothing', async (t) => {
    const site = new Site(t);
    const [inline, plain, other] = [await site.open(INLINE), await site.open(), await site.open()];
    const streams = [await inline.stream('inline'), await plain.stream('plain')];
    // From the second commit on, they are judged from memory.
    for (const stream of streams) for (const value of ['a', 'b', 'c']) await stream.append(value);
    const stream = await other.stream('plain');
    await server.query(`INSERT INTO ${site.schema}.schema_versions VALUES (${SCHEMA_VERSION + 1})`);
    const upgraded = await server.dump(site.schema);
    for (const write of [
      ...streams.map((each) => () => each.append('late')),
      () => stream.storeOffset('c', 1, { durable: true }),
      () => stream.trim(2),
      () => stream.configure({ metadata: { late: true } }),
      () => other.stream('late'),
      () => other.feed('late', { prefix: '' }),
      () => other.deleteStream('inline'),
      () => other.compact(),
    ]) {
      await assert.rejects(write, TOO_NEW, String(write));
    }
    assert.equal(await server.dump(site.schema), upgraded);
  });
});
