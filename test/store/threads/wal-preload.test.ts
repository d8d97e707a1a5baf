/** The WAL worker loads while the store is being opened. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Worker } from 'node:worker_threads';
import { setWorkerFiles, type Store } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { workerFiles } from '../../../src/thread/worker-files.ts';
import { coded, SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

function watchWorkers(t: TestContext): Worker[] {
  const workers: Worker[] = [];
  const add = (worker: Worker): number => workers.push(worker);
  process.on('worker', add);
  t.after(() => process.off('worker', add));
  return workers;
}

/** `pause` comes before the lock is taken. */
function openAfter({ dir }: StoreFolder, pause: () => Promise<void>): Promise<Store> {
  const lock: typeof systemEnvironment.lock = async (directory) => {
    await new Promise(setImmediate);
    await pause();
    return systemEnvironment.lock(directory);
  };
  return openIn({ ...systemEnvironment, lock }, { dir, wal: SMALL_WAL });
}

test('the worker that starts before the lock is taken writes the first append', async (t) => {
  const workers = watchWorkers(t);
  const store = await openAfter(new StoreFolder(t), async () => assert.equal(workers.length, 1));
  assert.equal(await (await store.stream('a')).append('x'), 0);
  await store.close();
  assert.equal(workers.length, 1);
});

test('an opening that fails leaves no worker', async (t) => {
  const folder = new StoreFolder(t);
  await folder.open();
  await new Promise(setImmediate);
  const workers = watchWorkers(t);
  await assert.rejects(folder.open(), coded('ERR_MILLRACE_LOCKED'));
  assert.deepEqual(
    workers.map(({ threadId }) => threadId),
    [-1],
  );
});

test('an opening that fails lets the worker end by itself, which leaks no descriptor', async (t) => {
  const workers = watchWorkers(t);
  const replies: unknown[] = [];
  const opening = openAfter(new StoreFolder(t), async () => {
    workers[0]?.on('message', (reply) => replies.push(reply));
    throw new Error('no lock');
  });
  await assert.rejects(opening, /no lock/);
  assert.deepEqual(replies, [{ type: 'stopped' }]);
});

test('a worker that ends during the opening is replaced', async (t) => {
  const folder = new StoreFolder(t);
  const workers = watchWorkers(t);
  const file = join(folder.parent, 'ends.mjs');
  writeFileSync(file, '');
  const { wal } = workerFiles;
  setWorkerFiles({ wal: pathToFileURL(file) });
  t.after(() => setWorkerFiles({ wal }));
  const store = await openAfter(folder, async () => {
    setWorkerFiles({ wal });
    const [worker] = workers;
    assert.ok(worker);
    worker.ref();
    if (worker.threadId !== -1) await once(worker, 'exit');
  });
  assert.equal(await (await store.stream('a')).append('x'), 0);
  await store.close();
  assert.equal(workers.length, 2);
});

test('stores that write no WAL start no worker', async (t) => {
  const folder = new StoreFolder(t);
  const workers = watchWorkers(t);
  await (await folder.open({ wal: false })).close();
  await folder.open({ readOnly: true });
  await new Promise(setImmediate);
  assert.equal(workers.length, 0);
});
