/** What reads ask of a remote object store, and how they end when a service does not answer. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { OpenOptions, ReadOptions, Store } from '../../src/index.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { WINDOW_RUNS } from '../../src/read/fetch.ts';
import { until } from '../support/child-processes.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { steered } from '../support/steered-object-store.ts';
import { coded, numbered, openStore, StoreFolder, texts } from '../support/test-store.ts';
import { watchedStores } from '../support/watched-stores.ts';

const ABORTED = coded('ERR_MILLRACE_ABORTED');

function remote(t: TestContext, options: Partial<OpenOptions>) {
  const folder = new StoreFolder(t);
  const root = join(folder.parent, 'bucket');
  const sizes = t.mock.method(DirectoryObjectStore.prototype, 'size').mock;
  const bucket = { reads: 0, running: 0, most: 0, delay: (): Promise<unknown> => turn() };
  const objects = steered(root, async (call, key) => {
    if (call !== 'read' || !key.startsWith('segments/')) return;
    bucket.reads += 1;
    bucket.most = Math.max(bucket.most, (bucket.running += 1));
    await bucket.delay();
    bucket.running -= 1;
  });
  const open = async (more: Partial<OpenOptions> = {}): Promise<Store> => {
    const store = await folder.open({ ...options, objects, ...more });
    bucket.reads = bucket.most = 0;
    sizes.resetCalls();
    return store;
  };
  return { root, bucket, open, requests: () => ({ reads: bucket.reads, most: bucket.most, sizes: sizes.callCount() }) };
}

/** Each record is an object of its own. */
async function written(t: TestContext, count: number) {
  const world = remote(t, (await sharedStores()).options);
  const store = await world.open();
  const stream = await store.stream('s', { compression: 'none' });
  for (const value of numbered(count)) await stream.append(value);
  return { ...world, store, stream };
}

test('a cold process fetches each run that it wants once, side by side, and asks for no size', async (t) => {
  const { open, requests } = await written(t, 70);
  const all = numbered(70);
  const cases: [ReadOptions, string[], number][] = [
    [{}, all, WINDOW_RUNS],
    [{ reverse: true }, all.toReversed(), WINDOW_RUNS],
    [{ follow: true, limit: 66 }, all.slice(0, 66), WINDOW_RUNS],
    [{ from: 5, limit: 3 }, all.slice(5, 8), 3],
    [{ reverse: true, limit: 4 }, all.slice(-4).reverse(), 3],
  ];
  for (const more of [{}, { cacheBytes: 0 }]) {
    for (const [options, values, most] of cases) {
      assert.deepEqual(await texts((await (await open(more)).stream('s')).read(options)), values);
      assert.deepEqual(requests(), { reads: values.length, most, sizes: 0 });
    }
  }
});

test('a limit does not slow the search for a key or a field', async (t) => {
  const { open, requests } = await written(t, 70);
  const long = await (await open()).stream('long', { compression: 'none' });
  await long.appendMany(Array.from({ length: 1_500 }, () => 'x'.repeat(1_000)));
  for (const name of ['s', 'long']) {
    const cost = async (options: ReadOptions) => {
      assert.deepEqual(await texts((await (await open({ cacheBytes: 0 })).stream(name)).read(options)), []);
      return requests();
    };
    for (const filter of [{ key: 'k' }, { where: { n: 1 } }])
      assert.deepEqual(await cost({ ...filter, limit: 1 }), await cost(filter));
  }
});

test('tracking state is loaded side by side, without sizes', async (t) => {
  const { open, requests } = remote(t, { compaction: false });
  const store = await open();
  const stream = await store.stream('s');
  for (const offset of [0, 1, 2]) {
    await stream.publisher('p').append(offset, 'value');
    await store.flush();
    await stream.storeOffset(`c${offset}`, offset, { durable: true });
    await store.flush();
  }
  await store.close();
  const reopened = await (await open()).stream('s');
  assert.equal(await reopened.publisher('p').lastPublishingId(), 2);
  assert.equal((await texts(reopened.read({ from: { reference: 'c0' } }))).length, 2);
  assert.ok(requests().most > 2);
  assert.equal(requests().sizes, 0);
});

test('a process reads what it wrote from its cache, but checks it in the object store', async (t) => {
  const { store, stream, root, requests } = await written(t, 3);
  assert.deepEqual(await texts(stream.read()), numbered(3));
  assert.deepEqual(requests(), { reads: 0, most: 0, sizes: 0 });
  const keys = (await store.objects()).map(({ key }) => key);
  for (const key of keys) rmSync(join(root, key));
  assert.equal((await store.describeObject(keys[0]!)).storedBytes, undefined);
  assert.deepEqual(
    (await store.verify()).problems.map(({ where }) => where),
    keys,
  );
});

/** `hang` makes a service wait for what it is given. The requests fail once nobody waits for them. */
async function abortAll(store: Store, hang: (wait: () => Promise<unknown>) => void): Promise<void> {
  const stream = await store.stream('s');
  const hanging: ((error: Error) => void)[] = [];
  hang(() => new Promise((_, reject) => hanging.push(reject)));
  const controller = new AbortController();
  const { signal } = controller;
  const kinds: ReadOptions[] = [{}, { reverse: true }, { follow: true }, { from: { timestamp: 1 } }, { from: 'last' }];
  const start = (): Promise<unknown>[] => [
    store.verify({ signal }),
    ...kinds.flatMap((kind) => [
      texts(stream.read({ ...kind, signal })),
      stream.readBatches({ ...kind, signal }).next(),
      stream.readable({ ...kind, signal }).toArray(),
      stream
        .json()
        .read({ ...kind, signal })
        .next(),
    ]),
  ];
  const calls = start();
  await until('a request hangs', async () => hanging.length > 0);
  await turn();
  controller.abort();
  await Promise.all([...calls, ...start()].map((call) => assert.rejects(call, ABORTED)));
  hang(() => turn());
  for (const reject of hanging) reject(new Error('timed out'));
  await turn();
  assert.deepEqual(getEventListeners(signal, 'abort'), []);
  assert.deepEqual(await texts(stream.read()), numbered(3));
}

test('a signal ends every kind of read while the object store hangs', async (t) => {
  const { open, bucket } = await written(t, 3);
  await abortAll(await open(), (wait) => (bucket.delay = wait));
});

test('a signal ends every kind of read while the coordinator hangs', async (t) => {
  const world = await watchedStores(t);
  await (await world.writer.stream('s')).appendMany(numbered(3));
  await abortAll(world.reader, (wait) => (world.disturb = wait));
});

test('a paused read is not on its signal, and fails if an abort costs it records', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(numbered(3));
  for (const options of [{}, { reverse: true }, { limit: 2 }]) {
    const controller = new AbortController();
    const records = stream.read({ ...options, signal: controller.signal });
    await records.next();
    assert.deepEqual(getEventListeners(controller.signal, 'abort'), []);
    controller.abort();
    await assert.rejects(records.next(), ABORTED);
  }
});
