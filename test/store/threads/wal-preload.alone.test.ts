/** The WAL worker loads while the store is being opened, and serves the next store when that is closed. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Worker } from 'node:worker_threads';
import { closeIdleFiles } from '../../../src/base/descriptors.ts';
import { setWorkerFiles, type Store } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { workerFiles } from '../../../src/thread/worker-files.ts';
import { until } from '../../support/child-processes.ts';
import { collectGarbage } from '../../support/garbage.ts';
import { countOpenFiles } from '../../support/open-files.ts';
import { coded, SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';

function watchWorkers(t: TestContext): Worker[] {
  closeIdleFiles();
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

test('openings that fail leave one spare worker', async (t) => {
  const folder = new StoreFolder(t);
  await folder.open();
  await new Promise(setImmediate);
  const workers = watchWorkers(t);
  for (let time = 0; time < 3; time += 1) await assert.rejects(folder.open(), coded('ERR_MILLRACE_LOCKED'));
  assert.equal(workers.length, 1);
});

test('an opening that fails lets the worker finish loading, which leaks no descriptor', async (t) => {
  const workers = watchWorkers(t);
  const replies: unknown[] = [];
  const opening = openAfter(new StoreFolder(t), async () => {
    workers[0]?.on('message', (reply) => replies.push(reply));
    throw new Error('no lock');
  });
  await assert.rejects(opening, /no lock/);
  assert.deepEqual(replies, [{ type: 'ready', mode: 'buffered' }, { type: 'stopped' }, { type: 'idle' }]);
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

test('only the writer of a store without a WAL starts a worker, for its manifest', async (t) => {
  const folder = new StoreFolder(t);
  const workers = watchWorkers(t);
  await folder.open({ wal: false });
  await folder.open({ readOnly: true });
  await new Promise(setImmediate);
  assert.equal(workers.length, 1);
});

test('the next store reuses the worker, which knows nothing of the last one', async (t) => {
  const workers = watchWorkers(t);
  const files = countOpenFiles();
  for (const slots of [2, 2, 3]) {
    const folder = new StoreFolder(t);
    const store = await folder.open({ wal: { ...SMALL_WAL, slots } });
    assert.equal(await (await store.stream('a')).append(folder.dir), 0);
    const reader = await folder.open({ readOnly: true, wal: {} });
    assert.deepEqual(await texts((await reader.stream('a')).read()), [folder.dir]);
    await Promise.all([reader.close(), store.close()]);
    assert.ok(countOpenFiles() <= files, 'the spare worker holds no file');
    rmSync(folder.dir, { recursive: true });
  }
  assert.equal(workers.length, 1);
});

test('open stores have a worker each, of which four stay for a while', async (t) => {
  const workers = watchWorkers(t);
  const running = (): number => workers.filter(({ threadId }) => threadId !== -1).length;
  const stores = await Promise.all(Array.from({ length: 6 }, () => new StoreFolder(t).open()));
  await Promise.all(stores.map(async (store) => (await store.stream('a')).append('x')));
  assert.equal(running(), 6);
  await Promise.all(stores.map((store) => store.close()));
  assert.equal(running(), 4);
  await until('the spare workers end', async () => running() === 0);
});

test('a spare worker that has died is not used', async (t) => {
  const [workers, folder] = [watchWorkers(t), new StoreFolder(t)];
  await (await folder.open()).close();
  await workers[0]?.terminate();
  assert.equal(await (await (await folder.open()).stream('a')).append('x'), 0);
  assert.equal(workers.length, 2);
});

test(
  'a worker lets go of the rings of earlier stores',
  { skip: process.platform !== 'linux' && 'reads /proc' },
  async (t) => {
    const slotBytes = 77 * 65_536;
    const mapped = (): number =>
      [...readFileSync('/proc/self/maps', 'latin1').matchAll(/^(\w+)-(\w+) rw/gm)]
        .map(([, from, to]) => parseInt(to!, 16) - parseInt(from!, 16))
        .filter((bytes) => bytes === ringBytes).length;
    let ringBytes = 0;
    const allocateRing: typeof systemEnvironment.allocateRing = (...shape) => {
      const ring = systemEnvironment.allocateRing(...shape);
      ringBytes = ring.byteLength;
      return ring;
    };
    const useStore = async (): Promise<void> => {
      const store = await openIn({ ...systemEnvironment, allocateRing }, { temporary: true, wal: { slotBytes } });
      assert.equal(mapped(), 1);
      await store.close();
    };
    await useStore();
    await (await (await new StoreFolder(t).open()).stream('a')).append('x');
    const isFreed = async (): Promise<boolean> => {
      collectGarbage();
      return mapped() === 0;
    };
    await until('the ring is freed', isFreed);
  },
);
