/** What opening and closing a store flush: little by the thread that does it, and more by a worker. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { setWorkerFiles } from '../../../src/index.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { workerFiles } from '../../../src/thread/worker-files.ts';
import { behindOutages } from '../../support/outage-object-store.ts';
import { coded, copyOpenStore, numbered, StoreFolder, texts } from '../../support/test-store.ts';

/** Until the test ends, or the function is called, no pool worker can start. */
function withoutWorkers(t: TestContext, folder: StoreFolder): () => void {
  const file = join(folder.parent, 'no-worker.mjs');
  writeFileSync(file, "throw new Error('no worker starts here');");
  const { pool } = workerFiles;
  setWorkerFiles({ pool: pathToFileURL(file) });
  const restore = (): void => {
    setWorkerFiles({ pool });
  };
  t.after(restore);
  return restore;
}

test('closing a store with a few records puts them into a segment, and starts no worker for it', async (t) => {
  const folder = new StoreFolder(t);
  withoutWorkers(t, folder);
  const store = await folder.open();
  await (await store.stream('a')).appendMany(numbered(10));
  await store.close();

  const again = await folder.open({ readOnly: true });
  assert.equal((await again.objects()).length, 1);
  assert.deepEqual(await texts((await again.stream('a')).read()), numbered(10));
});

test('closing a store with more than a thread should write beside its other work takes a worker', async (t) => {
  const folder = new StoreFolder(t);
  const restore = withoutWorkers(t, folder);
  const wal = { slots: 2, slotBytes: 4 * MIB, flushInterval: 3_600_000 };
  const values = numbered(20, 'x'.repeat(MIB / 10));
  const store = await folder.open({ wal });
  await (await store.stream('a')).appendMany(values);
  await assert.rejects(store.close(), coded('ERR_MILLRACE_WORKER_DIED', 'a pool worker cannot be started'));

  restore();
  const again = await folder.open({ wal });
  assert.deepEqual(await texts((await again.stream('a')).read()), values);
});

test('what an opening flushes after a crash is little in all, or takes a worker', async (t) => {
  const folder = new StoreFolder(t);
  const outage = join(folder.parent, 'outage');
  const objects = behindOutages({ root: join(folder.parent, 'objects'), outage });
  const wal = { slots: 4, slotBytes: MIB / 2, flushInterval: 3_600_000 };
  const store = await folder.open({ wal, objects });
  writeFileSync(outage, '');
  const values = numbered(14, 'x'.repeat(MIB / 10));
  await (await store.stream('a')).appendMany(values);
  // As a kill would leave it, with slot generations of which each by itself is little.
  const dir = join(folder.parent, 'killed');
  copyOpenStore(folder.dir, dir);
  rmSync(outage);
  const restore = withoutWorkers(t, folder);
  const ownObjects = behindOutages({ root: join(folder.parent, 'objects-of-killed'), outage });
  const otherShape = { dir, objects: ownObjects, wal: { slots: 2, slotBytes: MIB } };
  await assert.rejects(folder.open(otherShape), coded('ERR_MILLRACE_WORKER_DIED', 'a pool worker cannot be started'));

  restore();
  const again = await folder.open(otherShape);
  assert.deepEqual(await texts((await again.stream('a')).read()), values);
});

test('when the last flush cannot write, closing says so, and the next opening has all records', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await (await store.stream('a')).appendMany(numbered(10));
  writeFileSync(folder.path('objects', 'segments'), 'not a folder');
  await assert.rejects(store.close(), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE', 'objects'));

  rmSync(folder.path('objects', 'segments'));
  const again = await folder.open();
  assert.deepEqual(await texts((await again.stream('a')).read()), numbered(10));
});
