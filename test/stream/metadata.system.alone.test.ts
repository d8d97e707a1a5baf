import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { inspect } from 'node:util';
import { attachProducer, restore, type Store, type StreamOptions } from '../../src/index.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { until } from '../support/child-processes.ts';
import { collectGarbage, usedBytes } from '../support/garbage.ts';
import { overriding, sharedStores } from '../support/shared-stores.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';

const metadata = { owner: 'billing', schema: { version: 2, fields: ['id', 'total'] } };
const INVALID = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'metadata');

async function metadataOf(store: Store, name = 'orders'): Promise<Record<string, unknown>> {
  return (await (await store.stream(name)).info()).metadata;
}

suite('stream metadata', () => {
  test('is replaced whole, kept by other changes, and cleared by null or an empty object', async (t) => {
    const store = await openStore(t);
    const orders = await store.stream('orders');
    assert.deepEqual(await metadataOf(store), {});
    for (const none of [null, {}]) {
      await orders.configure({ metadata: { before: true } });
      await Promise.all([store.stream('orders', { metadata }), orders.configure({ compression: 'none' })]);
      await orders.configure({ retention: { maxAge: 1_000 } });
      assert.deepEqual(await metadataOf(store), metadata);
      assert.deepEqual((await store.streams())[0]?.config.metadata, metadata);
      await orders.configure({ metadata: none });
      assert.deepEqual(await metadataOf(store), {});
      assert.deepEqual(orders.config, { compression: 'none', retention: { maxAge: 1_000 }, cleanup: 'delete' });
    }
  });

  test('is copied at the call, and cannot be changed through a result', async (t) => {
    const store = await openStore(t);
    const orders = await store.stream('orders');
    const given = structuredClone(metadata);
    const calls = [orders.configure({ metadata: given }), store.stream('new', { metadata: given })];
    given.schema.fields.pop();
    await Promise.all(calls);
    ((await metadataOf(store)) as typeof metadata).schema.fields.pop();
    assert.throws(() => (orders.config.metadata as typeof metadata).schema.fields.pop(), TypeError);
    assert.deepEqual([await metadataOf(store), await metadataOf(store, 'new')], [metadata, metadata]);
  });

  // Each is 16 KB as text. The first is 340 KB as objects.
  for (const [what, streams, large] of [
    ['is not kept parsed', 40, { many: Array.from({ length: 5_400 }, () => ({})) }],
    ['is not kept twice', 600, { text: 'ж'.repeat(8_000) }],
  ] as const) {
    test(`${what} by handles and listings`, async (t) => {
      const store = await openStore(t);
      collectGarbage();
      const before = usedBytes();
      const names = Array.from({ length: streams }, (_, index) => `s${index}`);
      const handles = await Promise.all(names.map((name) => store.stream(name, { metadata: large })));
      const listed = await store.streams();
      collectGarbage();
      const grown = usedBytes() - before;
      assert.ok(grown < 16_000_000, `${grown} bytes`);
      assert.deepEqual([handles[0]?.config.metadata, listed[0]?.config.metadata], [large, large]);
    });
  }

  test('is printed and copied with its config', async (t) => {
    const { config } = await (await (await openStore(t)).stream('orders', { metadata })).info();
    const plain = { compression: 'zstd', retention: {}, cleanup: 'delete', metadata };
    assert.deepEqual([config, { ...config }, structuredClone(config)], [plain, plain, plain]);
    assert.match(inspect(config), /metadata: { owner: 'billing'/);
  });

  test('has __proto__ as an ordinary key', async (t) => {
    const store = await openStore(t);
    const text = '{"__proto__":{"admin":true}}';
    await store.stream('orders', { metadata: JSON.parse(text) as Record<string, unknown> });
    assert.equal(JSON.stringify(await metadataOf(store)), text);
    assert.equal((await metadataOf(store))['admin'], undefined);
  });

  test('that is refused changes and creates nothing', async (t) => {
    const store = await openStore(t);
    const orders = await store.stream('orders', { metadata });
    const options: StreamOptions = { compression: 'none', metadata: { text: 'x'.repeat(16_384) } };
    await assert.rejects(orders.configure(options), INVALID);
    await assert.rejects(store.stream('new', { ifNew: options }), INVALID);
    const config = { compression: 'zstd', retention: {}, cleanup: 'delete', metadata };
    assert.deepEqual(await store.streams(), [{ streamId: 1, name: 'orders', config }]);
  });

  test('is set by a producer, under the same rules', async (t) => {
    useThreads(t);
    const store = await openStore(t);
    const producer = await attachProducer(await store.producer());
    for (const value of [() => 1, new URL('file:///')]) {
      await assert.rejects(producer.stream('orders', { metadata: { value } }), INVALID);
    }
    await producer.stream('orders', { metadata });
    await producer.close();
    assert.deepEqual(await metadataOf(store), metadata);
  });

  test('survives a kill, a salvage and a restore, and reaches a read-only store', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const orders = await store.stream('orders', { metadata: { first: true } });
    const reader = await folder.open({ readOnly: true });
    const followed = await reader.stream('orders', { metadata: { ignored: true } });
    assert.deepEqual((await followed.info()).metadata, { first: true });
    await orders.configure({ metadata });
    await orders.append('one');
    await until('the reader seeing it', async () => 'owner' in (await followed.info()).metadata);
    assert.deepEqual(await metadataOf(await folder.open({ dir: folder.kill(), salvage: true })), metadata);
    const [target, dir] = [join(folder.parent, 'backup'), join(folder.parent, 'restored')];
    await store.backup(target);
    await restore(target, dir);
    assert.deepEqual(await metadataOf(await folder.open({ dir })), metadata);
  });

  test('of a deleted stream leaves the files of a running store by its deadline', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    await store.stream('orders', { ifNew: { metadata, deletionDeadline: 1_000 } });
    const holds = (): boolean =>
      filesBelow(folder.path('manifest')).some((file) => {
        return readFileSync(folder.path('manifest', file)).includes('billing');
      });
    assert.ok(holds());
    await store.deleteStream('orders');
    // Changes take turns with the snapshot.
    await store.stream('next');
    assert.ok(!holds());
  });

  test('that another process has set is in the next info(), and kept by a change from here', async (t) => {
    const { options } = await sharedStores();
    const folder = new StoreFolder(t);
    const shared = { ...options, objects: join(folder.parent, 'objects') };
    const [here, there] = [await folder.open(shared), await folder.open(shared)];
    const orders = await here.stream('orders');
    await there.stream('orders', { metadata });
    assert.deepEqual((await orders.info()).metadata, metadata);
    await orders.configure({ cleanup: 'compact' });
    assert.deepEqual(await metadataOf(there), metadata);
  });

  test('costs info() no round trip of its own', async (t) => {
    const { options } = await sharedStores();
    const steps: string[] = [];
    const coordinator = overriding(options.coordinator!, (inner) => ({
      streams: (filter) => inner.streams(filter).finally(() => steps.push('config answered')),
      streamTotals: (streamId) => (steps.push('totals asked'), inner.streamTotals(streamId)),
    }));
    const folder = new StoreFolder(t);
    const store = await folder.open({ ...options, objects: join(folder.parent, 'objects'), coordinator });
    const orders = await store.stream('orders');
    steps.length = 0;
    await orders.info();
    assert.deepEqual([steps[0], steps.at(-1)], ['totals asked', 'config answered']);
  });
});
