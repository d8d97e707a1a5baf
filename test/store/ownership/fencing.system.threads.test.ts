/** A writer that loses its directory, lock or log stops, and leaves alone whatever took their place. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, renameSync, rmdirSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { attachProducer, isMillraceError, MillraceError, type Store } from '../../../src/index.ts';
import { describeDirectory } from '../../../src/object/directory-object-store.ts';
import { openDescriptor } from '../../../src/object/open-descriptor.ts';
import type { ObjectStoreDescriptor } from '../../../src/object/object-store.ts';
import { LaneWords } from '../../../src/ring/lane-words.ts';
import { withTarget } from '../../../src/backup/backup-target.ts';
import { type StoreEnvironment, systemEnvironment } from '../../../src/store/config/environment.ts';
import { GuardedObjectStore } from '../../../src/store/ownership/guarded-objects.ts';
import { lockStore } from '../../../src/store/directory/lock.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { until } from '../../support/child-processes.ts';
import { numbered, SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';

function fenced(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_WRITE_FAILED') && error.details['reason'] === 'fenced';
}

function remove(path: string): void {
  rmSync(path, { recursive: true });
}

/** A copy has the same store id and the same names: only its inodes tell it apart. */
function replace(path: string): void {
  renameSync(path, `${path}.moved`);
  cpSync(`${path}.moved`, path, { recursive: true });
}

function listing(dir: string): string[] {
  return ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })].sort().map((name) => {
    const { size, mtimeNs } = statSync(join(dir, name), { bigint: true });
    return `${name} ${size} ${mtimeNs}`;
  });
}

for (const [name, change, wal] of [
  ['.', remove, SMALL_WAL],
  ['.', remove, false],
  ['LOCK', replace, SMALL_WAL],
  ['LOCK.socket', remove, SMALL_WAL],
  ['wal/lane-000-slot-001.wal', replace, SMALL_WAL],
  ['manifest', replace, SMALL_WAL],
  ['objects', replace, SMALL_WAL],
  ['objects', remove, false],
] as const) {
  test(`${change.name} ${name}: an idle writer ${wal ? 'with' : 'without'} a WAL fails`, async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open({ wal });
    const stream = await store.stream('a');
    await stream.append('x');
    const failures: unknown[] = [];
    store.on('failed', (error) => failures.push(error));
    change(folder.path(name));
    await until('the failure', async () => failures.length > 0);
    assert.deepEqual(failures.map(fenced), [true]);
    await assert.rejects(stream.append('y'), fenced);
  });
}

for (const name of ['.', 'wal', 'manifest', 'objects']) {
  test(`a writer that has not noticed yet changes nothing in what replaced ${name}`, async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open({ compaction: { deleteGrace: 0 } });
    const stream = await store.stream('a');
    await stream.append('flushed');
    await store.flush();
    await stream.append('logged');
    replace(folder.path(name));
    const before = listing(folder.path(name));
    await Promise.allSettled([store.flush(), stream.trim(1), store.compact(), store.producer(), store.stream('b')]);
    await store.close().catch((error: unknown) => assert.ok(fenced(error), String(error)));
    assert.deepEqual(listing(folder.path(name)), before);
    assert.equal(await (await (await folder.open()).stream('a')).append('next'), 2);
  });
}

test('without a WAL file, what every lane has acknowledged is flushed before close', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: { ...SMALL_WAL, flushInterval: 3_600_000 } });
  const producer = await attachProducer(await store.producer());
  const [own, held] = [await store.stream('own'), await producer.stream('held')];
  for (const stream of [own, held]) await stream.appendMany(numbered(5));
  await own.storeOffset('reader', 3, { durable: true });
  const failures: unknown[] = [];
  let flushed = 0;
  store.on('failed', (error) => failures.push(error)).on('flush', ({ records }) => (flushed += records));
  for (const lane of [0, 1]) remove(folder.path('wal', `lane-00${lane}-slot-000.wal`));
  await until('the flush', async () => flushed === 10);
  assert.deepEqual(failures.map(fenced), [true]);
  await assert.rejects(own.append('late'), fenced);
  await store.close();
  const again = await folder.open({ salvage: true });
  for (const name of ['own', 'held']) assert.deepEqual(await texts((await again.stream(name)).read()), numbered(5));
  assert.equal(await (await again.stream('own')).queryOffset('reader'), 3);
});

for (const ending of ['close', 'appends'] as const) {
  test(`the log of another store, met by ${ending}, stays as it is, and no acknowledged record is lost`, async (t) => {
    const [folder, other] = [new StoreFolder(t), new StoreFolder(t)];
    await (await other.open()).close();
    const store = await folder.open();
    const stream = await store.stream('a');
    await stream.append('acknowledged');
    renameSync(folder.path('wal'), join(folder.parent, 'wal'));
    renameSync(other.path('wal'), folder.path('wal'));
    const before = listing(folder.path('wal'));
    // The lease is over by then, and more than the ring takes has no WAL to go to.
    await (await lockStore(other.dir)).release();
    const late = ending === 'close' ? [] : numbered(400, 'x'.repeat(1_000));
    const refused = Promise.all(late.map((value) => assert.rejects(stream.append(value), fenced)));
    await store.close().catch((error: unknown) => assert.ok(fenced(error), String(error)));
    await refused;
    assert.deepEqual(listing(folder.path('wal')), before);
    remove(folder.path('wal'));
    renameSync(join(folder.parent, 'wal'), folder.path('wal'));
    const flushed = await texts((await (await folder.open({ readOnly: true })).stream('a')).read());
    assert.deepEqual(flushed, ['acknowledged', ...late.slice(0, flushed.length - 1)]);
    assert.equal(await (await (await folder.open()).stream('a')).append('next'), flushed.length);
  });
}

test('close rejects when neither the log nor a segment has the acknowledged records', async (t) => {
  const folder = new StoreFolder(t);
  const outage = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the object store is down');
  const environment: StoreEnvironment = {
    ...systemEnvironment,
    makePool: (size) => Object.assign(systemEnvironment.makePool(size), { flush: () => Promise.reject(outage) }),
  };
  const store = await openIn(environment, { dir: folder.dir, wal: SMALL_WAL });
  await (await store.stream('a')).append('x');
  const failed = once(store, 'failed');
  remove(folder.path('wal', 'lane-000-slot-000.wal'));
  const release = environment.timers.hold();
  await failed.finally(release);
  await assert.rejects(store.close(), outage);
});

for (const wal of [SMALL_WAL, false] as const) {
  for (const place of ['inside', 'outside', 'linked']) {
    const kind = `${place} objects ${wal ? 'with' : 'without'} a WAL`;
    const openWith = async (folder: StoreFolder): Promise<[Store, string]> => {
      if (place === 'inside') return [await folder.open({ wal }), folder.path('objects')];
      const root = join(folder.parent, 'objects');
      if (place === 'outside') return [await folder.open({ wal, objects: root }), root];
      mkdirSync(root);
      await (await folder.open({ wal })).close();
      rmdirSync(folder.path('objects'));
      symlinkSync(root, folder.path('objects'));
      return [await folder.open({ wal }), root];
    };
    const write = async (store: Store): Promise<void> => {
      await (await store.stream('a')).append('x');
      await store.flush();
    };

    test(`${kind}: nothing is written among those of another store`, async (t) => {
      for (const isEmpty of [true, false]) {
        const [[store, root], [other, foreign]] = [
          await openWith(new StoreFolder(t)),
          await openWith(new StoreFolder(t)),
        ];
        await write(other);
        await other.close();
        if (!isEmpty) await write(store);
        remove(root);
        renameSync(foreign, root);
        const before = listing(root);
        await assert.rejects(write(store), fenced);
        await store.close().catch((error: unknown) => assert.ok(fenced(error), String(error)));
        assert.deepEqual(listing(root), before);
      }
    });

    if (place === 'linked') continue;
    test(`${kind}: their directory may be pruned while it is empty, and is fenced once it is used`, async (t) => {
      const [store, root] = await openWith(new StoreFolder(t));
      rmdirSync(root);
      await write(store);
      assert.deepEqual(await texts((await store.stream('a')).read()), ['x']);
      remove(root);
      await assert.rejects(write(store), fenced);
    });
  }
}

test('a pool worker checks the directory of the objects by itself', async (t) => {
  const folder = new StoreFolder(t);
  const given: ObjectStoreDescriptor[] = [];
  const makePool: StoreEnvironment['makePool'] = (size) => {
    const pool = systemEnvironment.makePool(size);
    const flush = pool.flush.bind(pool);
    pool.flush = (job, brief) => {
      given.push(job.objects);
      return flush(job, brief);
    };
    return pool;
  };
  const store = await openIn({ ...systemEnvironment, makePool }, { dir: folder.dir, wal: false });
  await (await store.stream('a')).append('x');
  const objects = await openDescriptor(structuredClone(given[0]!));
  const writer = await objects.create('new');
  replace(folder.path('objects'));
  await assert.rejects(writer.commit(), fenced);
  await writer.abort();
  await store.close().catch((error: unknown) => assert.ok(fenced(error), String(error)));
});

test('nothing is acknowledged once a successor has the lock', async (t) => {
  const folder = new StoreFolder(t);
  const stream = await (await folder.open()).stream('a');
  await stream.append('x');
  remove(folder.path('LOCK'));
  const successor = await lockStore(folder.dir);
  const before = listing(folder.dir);
  await assert.rejects(stream.append('y'), fenced);
  assert.deepEqual(listing(folder.dir), before);
  await successor.release();
});

test('the WAL worker stops while the main thread is blocked', async (t) => {
  const folder = new StoreFolder(t);
  let ring: SharedArrayBuffer | undefined;
  const environment: StoreEnvironment = {
    ...systemEnvironment,
    allocateRing: (geometry) => (ring = systemEnvironment.allocateRing(geometry)),
  };
  const store = await openIn(environment, { dir: folder.dir, wal: SMALL_WAL });
  const stream = await store.stream('a');
  await stream.append('x');
  remove(folder.path('wal'));
  const words = new LaneWords(ring!);
  while (!words.failed) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  await assert.rejects(stream.append('y'), fenced);
  await store.close().catch(() => undefined);
});

test('a worker in the middle of an object changes nothing in a replaced directory', async (t) => {
  const { dir } = new StoreFolder(t);
  await withTarget(dir, { writtenBy: dir }, async ({ descriptor }) => {
    const objects = await openDescriptor(descriptor);
    await (await objects.create('old')).commit();
    const writer = await objects.create('new');
    replace(dir);
    const before = listing(dir);
    await assert.rejects(writer.commit(), fenced);
    await writer.abort();
    await assert.rejects(objects.create('other'), fenced);
    await assert.rejects(objects.removeUnfinished(Infinity), fenced);
    assert.deepEqual(await objects.delete(['old']), []);
    assert.deepEqual(listing(dir), before);
  });
});

test('objects outside the directory are fenced too, even after the lock has come back', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  mkdirSync(dir);
  const lock = await lockStore(dir);
  const objects = new GuardedObjectStore(await describeDirectory(join(parent, 'objects')).open(), {
    fence: lock.fence,
  });
  renameSync(dir, `${dir}.moved`);
  await assert.rejects(objects.delete(['a']), fenced);
  renameSync(`${dir}.moved`, dir);
  await assert.rejects(objects.create('a'), fenced);
  await assert.rejects(objects.removeUnfinished(Infinity), fenced);
  await lock.release();
});
