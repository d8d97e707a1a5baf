/** A writer that loses its directory, lock or log stops, and leaves alone whatever took their place. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isMillraceError } from '../../../src/index.ts';
import { describeDirectory } from '../../../src/object/directory-component.ts';
import { openDescriptor } from '../../../src/object/open-descriptor.ts';
import { LaneWords } from '../../../src/ring/lane-words.ts';
import { withTarget } from '../../../src/store/backup/backup-target.ts';
import { type StoreEnvironment, systemEnvironment } from '../../../src/store/config/environment.ts';
import { FencedObjectStore } from '../../../src/store/directory/fenced-objects.ts';
import { lockStore } from '../../../src/store/directory/lock.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { until } from '../../support/child-processes.ts';
import { SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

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

for (const name of ['.', 'wal', 'manifest']) {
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
  await withTarget(dir, 'write', async ({ descriptor }) => {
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
  const objects = new FencedObjectStore(await describeDirectory(join(parent, 'objects')).open(), lock.fence);
  renameSync(dir, `${dir}.moved`);
  await assert.rejects(objects.delete(['a']), fenced);
  renameSync(`${dir}.moved`, dir);
  await assert.rejects(objects.create('a'), fenced);
  await assert.rejects(objects.removeUnfinished(Infinity), fenced);
  await lock.release();
});
