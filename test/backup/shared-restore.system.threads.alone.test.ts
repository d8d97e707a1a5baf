/** Backups of local stores, restored as shared stores in a real PostgreSQL. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { RESTORING_VERSION } from '../../src/backends/postgres/schema-version.ts';
import { open, restore, type SharedRestoreOptions, type Store } from '../../src/index.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { postgres, type PostgresOptions } from '../../src/postgres.ts';
import { CopyPool } from '../../src/store/threads/pool.ts';
import { runCopyJob, type CopyJob } from '../../src/backup/target/copy-job.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { Stream } from '../../src/stream/stream.ts';
import { openIn } from '../../src/testing/index.ts';
import { finished, runCli, startCli, succeed } from '../cli/cli-process.ts';
import { contentOf } from '../golden/content.ts';
import { copyGolden, goldenPath } from '../golden/fixtures.ts';
import { Subject } from '../kafka/commits/subject.ts';
import { atEnd } from '../support/at-end.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { turnBack } from '../support/postgres-old-schemas.ts';
import { PostgresProxy } from '../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { coded, collect, listing, numbered, StoreFolder, texts } from '../support/test-store.ts';

const programs = findPostgres();
const UNFINISHED = coded('ERR_MILLRACE_REFUSED', 'has not finished');
const HOLDS_STORE = coded('ERR_MILLRACE_REFUSED', 'already holds a store');
const OCCUPIED = coded('ERR_MILLRACE_OBJECT_EXISTS');
let database: PostgresServer;
let proxy: PostgresProxy;

/** A local store, its backup target, and the schema and location that it moves to. */
class Move {
  readonly schema: string = newSchema();
  readonly folder: StoreFolder;
  readonly objects: string;
  target: string;
  readonly #t: TestContext;

  constructor(t: TestContext) {
    this.#t = t;
    this.folder = new StoreFolder(t, SINGLE_THREAD);
    this.target = join(this.folder.parent, 'backups');
    this.objects = join(this.folder.parent, 'shared');
    // Starting threads would be most of the time. The test of the command has them.
    t.mock.method(CopyPool.prototype, 'copy', copyHere);
  }

  place(options: PostgresOptions = {}): SharedRestoreOptions {
    return { coordinator: postgres({ ...database.options, schema: this.schema, ...options }), objects: this.objects };
  }

  async restore(options: Partial<SharedRestoreOptions> = {}): Promise<string> {
    return (await restore(this.target, { ...this.place(), ...options })).newStoreId;
  }

  async open(): Promise<Store> {
    const options = { wal: false, compaction: false, requireOwner: true, diskless: { interval: 1 } } as const;
    const store = await openIn(SINGLE_THREAD, { ...this.place(), ...options });
    atEnd(this.#t, () => store.close());
    return store;
  }

  /** Opens the shared store, which must be sound and equal to `local`. */
  async openAs(local: Store): Promise<Store> {
    const shared = await this.open();
    assert.deepEqual(await everythingOf(shared), await everythingOf(local));
    assert.deepEqual((await shared.verify()).problems, []);
    return shared;
  }

  /** Fills the local store and backs it up. */
  async fill(): Promise<Store> {
    const store = await this.folder.open({ compaction: false });
    const feed = await store.feed('all', { prefix: '' });
    const orders = await store.stream('orders', { metadata: { owner: 'the "miller\'s" \\ \0' } });
    const truncated = await store.stream('cut');
    for (let id = 1; id <= 3; id += 1) {
      await orders.publisher('gateway').append(id, `order ${id}`);
      await truncated.appendMany(numbered(3));
      await store.flush();
      await orders.storeOffset(`reader ${id}`, id - 1, { durable: true });
      await store.flush();
    }
    await truncated.storeOffset('beyond', 8, { durable: true });
    await truncated.truncate({ after: 4 });
    await orders.trim(1);
    await feed.storeOffset('projection', 5, { durable: true });
    await store.backup(this.target);
    return store;
  }

  /** Fails a restore once it has copied every segment. */
  async interrupt(options: Partial<SharedRestoreOptions> = {}): Promise<void> {
    proxy.plan(({ text }) => (text.includes('json_populate_recordset') ? 'cutAfter' : 'pass'));
    const restoring = this.restore({ ...this.place({ port: proxy.port }), ...options });
    await assert.rejects(restoring, coded('ERR_MILLRACE_UNAVAILABLE'));
  }
}

async function copyHere(job: CopyJob): ReturnType<typeof runCopyJob> {
  const at = ({ options }: CopyJob['to']): DirectoryObjectStore =>
    new DirectoryObjectStore({ root: String(options['root']), fileSystem: new NodeFileSystem() });
  const [from, to] = [at(job.from), at(job.to)];
  return runCopyJob(job, from, to).finally(() => Promise.all([from.close(), to.close()]));
}

async function everythingOf(store: Store): Promise<unknown[]> {
  const all: unknown[] = await contentOf(store);
  for (const { name, prefix } of await store.feeds()) {
    const feed = await store.feed(name);
    const records = (await collect(feed.read())).map(({ position, stream, offset }) => [position, stream, offset]);
    all.push({ name, prefix, records, consumers: await feed.offsets(), end: (await feed.info()).nextPosition });
  }
  return all;
}

suite('a restore as a shared store', { skip: 'missing' in programs && programs.missing }, () => {
  before(async () => {
    database = await PostgresServer.start('bin' in programs ? programs.bin : '', { fsync: 'off' });
    proxy = new PostgresProxy(database.options.port);
    await proxy.listen();
  });

  after(async () => {
    await proxy.close();
    await database.stop();
  });

  test('keeps everything, goes on from there, and holds no run for the old tracking', async (t) => {
    const move = new Move(t);
    const local = await move.fill();
    const shares: number[] = [];
    const id = await move.restore({ progress: (done, total) => shares.push(done / total) });
    assert.deepEqual([shares[0], shares.at(-1), shares], [0, 1, shares.toSorted((left, right) => left - right)]);
    const shared = await move.openAs(local);
    assert.ok(shared.id === id && id !== local.id);
    for (const store of [local, shared]) {
      const orders = await store.stream('orders');
      for (const next of [3, 4]) await orders.publisher('gateway').append(next, 'again', { timestamp: 1 });
      await (await store.stream('cut')).append('after the cut', { timestamp: 2 });
      await (await store.stream('new')).append('first', { timestamp: 3 });
      await orders.deleteOffset('reader 2', { durable: true });
    }
    await shared.compact({ force: true });
    await move.openAs(local);
    const orders = await shared.stream('orders');
    await orders.trim(4);
    assert.equal((await orders.info()).storedBytes, 0);
    assert.deepEqual(await database.query(`SELECT FROM ${move.schema}.runs WHERE tracking_bytes > 0`), []);
  });

  const golden = { 1: 'killed compacted diskless', 2: 'trimmed', 6: 'backup', 8: 'backup diskless', 9: 'backup' };
  for (const [version, names] of Object.entries(golden)) {
    for (const name of names.split(' ')) {
      test(`keeps the golden ${name} of version ${version}`, async (t) => {
        const move = new Move(t);
        if (name === 'backup') await restore((move.target = goldenPath(name, Number(version))), move.folder.dir);
        else copyGolden(name, move.folder.dir, Number(version));
        const local = await move.folder.open({ compaction: false, wal: existsSync(move.folder.path('wal')) && {} });
        if (name !== 'backup') await local.backup(move.target);
        await move.restore();
        await move.openAs(local);
      });
    }
  }

  test('keeps Kafka commits, and with sameStore the id that topics are named by', async (t) => {
    const [move, subject] = [new Move(t), await Subject.open(t)];
    await subject.commit('g', 4);
    await subject.store.backup(move.target);
    assert.equal(await move.restore({ sameStore: true }), subject.store.id);
    subject.store = await move.openAs(subject.store);
    await subject.restart();
    assert.deepEqual([await subject.fetch('g'), await subject.commit('g', 6), await subject.fetch('g')], [4, 0, 6]);
  });

  test('keeps what a replica has only as frames of the WAL, and stays out of its target', async (t) => {
    const move = new Move(t);
    const local = await move.folder.open({ replica: { target: move.target } });
    const [feed, orders] = [await local.feed('all', { prefix: '' }), await local.stream('orders')];
    await orders.publisher('gateway').append(7, 'unflushed');
    for (const read of [feed, orders]) await read.storeOffset('reader', 0, { durable: true });
    await local.replicated();
    assert.deepEqual(await local.objects(), []);
    await assert.rejects(move.restore({ objects: move.target }), OCCUPIED);
    await move.interrupt();
    await move.restore();
    assert.equal(readdirSync(join(move.objects, 'segments')).length, 1);
    await move.openAs(local);
  });

  test('leaves out a feed that was still being declared', async (t) => {
    const move = new Move(t);
    const local = await move.folder.open();
    await (await local.stream('orders')).append('first');
    const { mock } = t.mock.method(Stream.prototype, 'configure', async () => {
      await local.backup(move.target);
      throw new Error('stopped');
    });
    await assert.rejects(local.feed('all', { prefix: '' }), /stopped/);
    mock.restore();
    await move.restore();
    assert.deepEqual(await database.query(`TABLE ${move.schema}.feeds`), []);
    const feed = await (await move.openAs(local)).feed('all', { prefix: '' });
    assert.deepEqual(await texts(feed.read()), ['first']);
  });

  test('takes a large catalogue in bounded statements, and its tracking in few reads', async (t) => {
    const move = new Move(t);
    const local = await move.folder.open({ compaction: false, wal: {} });
    const references = numbered(20, 'r'.repeat(250));
    await Promise.all(
      numbered(420, 's').map(async (name, index) => {
        const stream = await local.stream(name, index < 100 ? { metadata: { text: 'm'.repeat(16_000) } } : {});
        await stream.publisher('gateway').append(stream.streamId, name);
        await Promise.all(references.map((reference) => stream.storeOffset(reference, 0, { durable: true })));
      }),
    );
    await local.backup(move.target);
    let longest = 0;
    proxy.plan(({ text }) => {
      longest = Math.max(longest, text.length);
      return 'pass';
    });
    const { mock } = t.mock.method(DirectoryObjectStore.prototype, 'read');
    await move.restore(move.place({ port: proxy.port }));
    assert.ok(longest < 1_200_000 && mock.callCount() < 100, `${longest} characters, ${mock.callCount()} reads`);
    const counts =
      await database.query(`SELECT (SELECT count(*)::int FROM ${move.schema}.consumer_offsets) AS consumers,
      count(*)::int AS publishers FROM ${move.schema}.publisher_marks WHERE publishing_id = stream_id`);
    assert.deepEqual(counts, [{ consumers: 8_400, publishers: 420 }]);
    assert.deepEqual((await (await move.open()).verify()).problems, []);
  });

  test('refuses wrong options, a location with segments and a schema with a store, and changes nothing', async (t) => {
    const move = new Move(t);
    await move.fill();
    const files = listing(move.target);
    for (const wrong of [
      { dir: 'data' },
      { objects: undefined },
      { coordinator: 'url' },
      move.place({ migrate: false }),
    ]) {
      await assert.rejects(move.restore(wrong as object), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
    }
    await assert.rejects(
      move.restore({ coordinator: { open: () => assert.fail() } }),
      coded('ERR_MILLRACE_UNSUPPORTED'),
    );
    await assert.rejects(move.restore({ objects: move.target }), OCCUPIED);
    const { dir } = move.folder;
    await assert.rejects(move.restore({ objects: join(dir, 'moved') }), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE'));
    await assert.rejects(restore(dir, move.place()), coded('ERR_MILLRACE_BACKUP_NOT_FOUND', 'is a store'));
    assert.deepEqual(await (await move.open()).streams(), []);
    await assert.rejects(move.restore(), HOLDS_STORE);
    assert.deepEqual(listing(move.target), files);
  });

  test('that is stopped at any step cannot be opened, and a lost reply to its commits is no failure', async (t) => {
    const move = new Move(t);
    const local = await move.fill();
    const stop = new Error('stopped');
    for (let last = 2; last <= 7; last += 1) {
      let steps = 0;
      const progress = (): void => {
        if ((steps += 1) >= last) throw stop;
      };
      await assert.rejects(move.restore({ progress }), (error) => error === stop);
      await assert.rejects(move.open(), UNFINISHED);
    }
    await assert.rejects(move.restore({ signal: AbortSignal.abort() }), coded('ERR_MILLRACE_ABORTED'));
    let commits = 0;
    proxy.plan(({ text }) => (/\bCOMMIT\b/.test(text) && (commits += 1) % 2 === 1 ? 'cutAfter' : 'pass'));
    await move.restore(move.place({ port: proxy.port }));
    assert.equal(commits, 4);
    await move.openAs(local);
  });

  test('can be repeated with a later backup, and never takes the segments of the original for its own', async (t) => {
    const move = new Move(t);
    const local = await move.fill();
    await move.interrupt({ sameStore: true });
    const originals = join(move.folder.parent, 'originals');
    cpSync(move.folder.path('objects'), originals, { recursive: true });
    for (const objects of [move.target, originals]) {
      await assert.rejects(move.restore({ sameStore: true, objects }), OCCUPIED);
    }
    await local.compact({ force: true });
    await local.backup(move.target);
    await move.restore({ sameStore: true });
    const files = readdirSync(join(move.objects, 'segments')).map((name) => `segments/${name}`);
    assert.deepEqual(
      files.sort(),
      (await (await move.openAs(local)).objects()).map(({ key }) => key),
    );
  });

  for (const sameStore of [false, true]) {
    test(`fills the empty store that a reader has created, with sameStore ${sameStore}`, async (t) => {
      const move = new Move(t);
      const local = await move.fill();
      const reader = await open({ ...move.place(), wal: false, readOnly: true });
      atEnd(t, () => reader.close());
      assert.deepEqual([await reader.streams(), await reader.feeds()], [[], []]);
      await move.interrupt({ sameStore });
      assert.equal(await move.restore({ sameStore }), sameStore ? local.id : reader.id);
      await move.openAs(local);
      const read = async (store: Store): Promise<unknown> => texts((await store.stream('orders')).read());
      assert.deepEqual([await read(reader), await reader.feeds()], [await read(local), await local.feeds()]);
    });
  }

  test('refuses the empty store of an idle writer, wherever its objects are', async (t) => {
    const move = new Move(t);
    await move.fill();
    await move.open();
    await assert.rejects(move.restore({ objects: `${move.objects}-elsewhere` }), HOLDS_STORE);
  });

  test('fills the schema that a reader or an unfinished restore of an older release has left', async (t) => {
    for (const isBegun of [false, true]) {
      const move = new Move(t);
      const local = await move.folder.open();
      await (await local.stream('orders')).append('first');
      await local.backup(move.target);
      await (await move.place().coordinator.open(undefined, { readOnly: true })).close();
      await database.script(turnBack(move.schema, 3, ['changes']));
      if (isBegun) await database.query(`INSERT INTO ${move.schema}.schema_versions VALUES (${RESTORING_VERSION})`);
      await move.restore();
      assert.deepEqual(await texts((await (await move.open()).stream('orders')).read()), ['first']);
    }
  });

  test('succeeds once when two run at the same time', async (t) => {
    const move = new Move(t);
    const local = await move.fill();
    await move.interrupt();
    const results = await Promise.allSettled([move.restore(), move.restore()]);
    assert.deepEqual(
      results.flatMap((result) => (result.status === 'rejected' ? HOLDS_STORE(result.reason) : [])),
      [true],
    );
    await move.openAs(local);
  });

  test('by the command can be killed and run again', async (t) => {
    const move = new Move(t);
    const local = await move.fill();
    const { user, password, database: name } = database.options;
    const login = `${user}:${encodeURIComponent(password)}`;
    const url = `postgresql://${login}@127.0.0.1:${proxy.port}/${name}?schema=${move.schema}`;
    const place = ['--coordinator', url, '--objects', move.objects];
    const child = startCli('restore', move.target, ...place);
    proxy.plan(({ text }) => (text.includes('pg_current_xact_id') && child.kill('SIGKILL') ? 'cutAfter' : 'pass'));
    assert.equal((await finished(child)).code, null);
    proxy.plan(() => 'pass');
    assert.match((await runCli(['ingest', 'orders', ...place], 'late\n')).stderr, /has not finished/);
    assert.match(await succeed(['restore', move.target, ...place]), /restored into the shared store/);
    await move.openAs(local);
  });

  test('is named when option coordinator is added to a local store', async (t) => {
    const move = new Move(t);
    const { dir } = move.folder;
    const options = { ...move.place(), wal: false, readOnly: true } as const;
    await (await open({ dir, ...options })).close();
    await (await move.folder.open()).close();
    const named = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'holds a local store', 'millrace restore');
    await assert.rejects(open({ dir, ...options }), named);
    await assert.rejects(open(dir, options), named);
    await assert.rejects(open({ dir, ...move.place() }), coded('ERR_MILLRACE_UNSUPPORTED', 'millrace restore'));
  });
});
