import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { openEmbeddedCoordinator } from '../../../src/coordinator/embedded-coordinator.ts';
import type { Store } from '../../../src/index.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { Topics } from '../../../src/products/kafka/topics/topics.ts';
import { SimulatedDisk } from '../../../src/testing/index.ts';
import { asShared } from '../../../src/testing/memory-coordinator.ts';
import { brokerContext } from '../../support/kafka.ts';
import { openStreamsOf } from '../../support/open-streams.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { coded, numbered, openStore, texts } from '../../support/test-store.ts';

async function started(store: Store): Promise<Topics> {
  const topics = new Topics(brokerContext(store));
  await topics.recovered;
  return topics;
}

async function withOrders(t: TestContext): Promise<{ store: Store; topics: Topics }> {
  const store = await openStore(t);
  const topics = await started(store);
  await topics.create('orders', 3, { 'max.message.bytes': '99' });
  await (await store.stream('orders@2')).append('kept');
  return { store, topics };
}

async function names(store: Store): Promise<string[]> {
  return (await store.streams()).map(({ name }) => name);
}

async function sharedStore(t: TestContext, heapBytes = 2 ** 30) {
  const place = { fileSystem: new SimulatedDisk(), directory: '/manifest', storeId: new Uint8Array(16).fill(1) };
  const coordinator = await openEmbeddedCoordinator({ ...place, heapBytes }).then(asShared);
  const { options } = await sharedStores();
  return { coordinator, store: await openStore(t, { ...options, coordinator: { open: async () => coordinator } }) };
}

/** Lets so many writes to the catalogue succeed, and none after them. Returns whether that was enough. */
async function crashAfter(
  t: TestContext,
  { catalogue }: Store,
  writes: number,
  work: () => Promise<unknown>,
): Promise<boolean> {
  let left = writes;
  for (const method of ['create', 'change', 'deleteExactly'] as const) {
    const real = catalogue[method].bind(catalogue) as (...args: unknown[]) => Promise<unknown>;
    t.mock.method(catalogue, method, (...args: unknown[]) =>
      left-- > 0 ? real(...args) : Promise.reject(new Error('crash')),
    );
  }
  await work().catch((error: unknown) => assert.equal(String(error), 'Error: crash'));
  t.mock.reset();
  return left >= 0;
}

const CHANGES: Record<string, (topics: Topics) => Promise<unknown>> = {
  creation: (topics) => topics.create('new', 3, { 'retention.ms': '5' }),
  growth: (topics) => topics.grow('orders', 5),
  'config change': (topics) => topics.configure('orders', () => ({ 'retention.ms': '7' }), ['retention']),
  deletion: async (topics) => topics.delete(await topics.require('orders')),
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`a crash at any write of a ${name} leaves all of it or none`, async (t) => {
    const store = await openStore(t);
    const states = new Set<string>();
    for (let writes = 0, isDone = false; !isDone; writes += 1) {
      const topics = await started(store);
      await topics.create('orders', 3);
      isDone = await crashAfter(t, store, writes, () => change(topics));
      await started(store);
      const streams = await store.streams();
      states.add(JSON.stringify(streams).replaceAll(/"(streamId|head)":\d+/g, ''));
      await Promise.all(streams.map((stream) => store.deleteStream(stream.name)));
    }
    assert.equal(states.size, 2, [...states].join('\n'));
  });
}

test('replacing the metadata of all partitions leaves the topics as they are', async (t) => {
  const { store, topics } = await withOrders(t);
  await topics.create('single', 1, { 'message.timestamp.type': 'LogAppendTime' });
  const before = await topics.list();
  for (const metadata of [{ owner: 'ann' }, null]) {
    for (const name of await names(store)) await store.stream(name, { metadata });
    assert.deepEqual(await topics.list(), before);
  }
  await topics.configure('single', () => ({}), []);
  await store.stream('own', { metadata: { '@kafka': { topic: 'own', partitions: 1, configs: {} } } });
  for (const stream of [await store.stream('single'), await store.stream('own', { metadata: null })]) {
    assert.equal(stream.config.metadata, undefined);
  }
});

test("a topic survives the loss of a label, and keeps the user's keys", async (t) => {
  const { store, topics } = await withOrders(t);
  const before = await topics.list();
  const head = await store.stream('orders', { metadata: { owner: 'ann', '@kafka': null } });
  const last = await store.stream('orders@2', { metadata: { owner: 'bob', '@kafka': null } });
  assert.deepEqual(await (await started(store)).list(), before);
  assert.equal(await topics.partition(await topics.require('orders'), 2), last);
  await topics.grow('orders', 4);
  assert.deepEqual([head.config.metadata?.['owner'], last.config.metadata?.['owner']], ['ann', 'bob']);
  assert.equal((await topics.require('orders')).maxMessageBytes, 99);
});

test('copied or malformed labels mean nothing', async (t) => {
  const { store, topics } = await withOrders(t);
  const labels = [
    null,
    7,
    { topic: 'x' },
    { topic: 'x', partitions: 1e9, configs: {} },
    (await topics.require('orders')).label,
  ];
  for (const label of labels) {
    await store.stream('x', { metadata: { '@kafka': label } });
    assert.equal((await topics.require('x')).partitionCount, 1);
  }
});

test('the other partitions keep their records when the application deletes partition 0', async (t) => {
  const { store, topics } = await withOrders(t);
  const old = await topics.require('orders');
  await store.deleteStream('orders');
  assert.deepEqual(await (await started(store)).list(), []);
  await assert.rejects(topics.create('orders', 3), { code: CODES.POLICY_VIOLATION, message: /orders@2/ });
  await topics.create('orders', 1);
  await topics.delete(await topics.require('orders'));
  await store.stream('orders', { ifNew: old.head.config });
  assert.deepEqual(await texts((await topics.partition(await topics.require('orders'), 2)).read()), ['kept']);
});

test('another partition that the application deletes starts again', async (t) => {
  const { store, topics } = await withOrders(t);
  await store.deleteStream('orders@2');
  assert.equal(await (await topics.partition(await topics.require('orders'), 2)).append('first'), 0);
});

test("a user's stream with a partition's name is neither taken over nor deleted", async (t) => {
  const store = await openStore(t);
  await store.stream('x@1');
  const topics = await started(store);
  await assert.rejects(topics.create('x', 2), { code: CODES.POLICY_VIOLATION });
  await topics.create('x', 1);
  await assert.rejects(topics.grow('x', 2), { code: CODES.POLICY_VIOLATION });
  await topics.delete(await topics.require('x'));
  assert.deepEqual(await names(store), ['x@1']);
});

test('a deleted topic does not lead to its successor', async (t) => {
  const { topics } = await withOrders(t);
  const old = await topics.require('orders');
  await topics.delete(old);
  await topics.create('orders', 3);
  const unknown = { code: CODES.UNKNOWN_TOPIC_OR_PARTITION };
  assert.equal(await topics.findById(old.id), undefined);
  for (const index of [-1, 0, 1, 3]) await assert.rejects(topics.partition(old, index), unknown);
  await assert.rejects(topics.delete(old), unknown);
});

test('a change for which the store has no room is taken back', async (t) => {
  const { store } = await sharedStore(t, 50_000);
  const topics = await started(store);
  await assert.rejects(topics.create('x', 200), coded('ERR_MILLRACE_TOO_MANY_STREAMS'));
  await topics.create('y', 2);
  await assert.rejects(topics.grow('y', 200), coded('ERR_MILLRACE_TOO_MANY_STREAMS'));
  assert.deepEqual(await names(store), ['y', 'y@1']);
  assert.equal((await topics.require('y')).partitionCount, 2);
});

test("a label that does not fit beside the user's metadata is refused", async (t) => {
  const store = await openStore(t);
  await store.stream('x', { metadata: { text: 'x'.repeat(16_360) } });
  await assert.rejects((await started(store)).grow('x', 2), { code: CODES.POLICY_VIOLATION, message: /16384/ });
  assert.equal((await (await started(store)).require('x')).partitionCount, 1);
  assert.deepEqual(await names(store), ['x']);
});

test('on a shared store, repeated lookups cost no query, and other processes are noticed', async (t) => {
  const { store, coordinator } = await sharedStore(t);
  const clock = new ManualClock();
  const topics = new Topics(brokerContext(store, {}, { shared: true, clock }));
  await topics.recovered;
  await topics.create('x', 2);
  const topic = await topics.require('x');
  const look = () =>
    Promise.all([
      topics.partition(topic, 1),
      topics.find('y'),
      topics.find('x'),
      topics.findById(topic.id),
      topics.findById(`${topic.id.slice(0, -2)}ff`),
    ]);
  const [first] = await look();
  const spies = [t.mock.method(store.catalogue, 'describe'), t.mock.method(openStreamsOf(store), 'find')];
  await look();
  await topics.findById('f'.repeat(32));
  assert.deepEqual(
    spies.map(({ mock }) => mock.callCount()),
    [0, 0],
  );
  await coordinator.deleteStream(first.streamId);
  await coordinator.createStream('y', first.config);
  clock.advance(5_000);
  const [second, created] = await look();
  assert.notEqual(second.streamId, first.streamId);
  assert.equal(created?.name, 'y');
});

test('findStream does not bring back a stream that another process has just deleted', async (t) => {
  const { store, coordinator } = await sharedStore(t);
  await store.catalogue.create('x', {});
  const find = coordinator.findStream.bind(coordinator);
  t.mock.method(coordinator, 'findStream', async (name: string) => {
    const found = await find(name);
    if (found !== undefined) await coordinator.deleteStream(found.streamId);
    return found;
  });
  assert.equal(await store.findStream('x'), undefined);
  assert.deepEqual(await names(store), []);
});

test('many streams are listed in pages, and none is opened', async (t) => {
  const { store } = await sharedStore(t);
  await Promise.all(numbered(2_100, 's').map((name) => store.catalogue.create(name, {})));
  const topics = await started(store);
  const pages = t.mock.method(store, 'streams');
  assert.equal((await topics.list()).length, 2_100);
  assert.deepEqual([pages.mock.callCount(), [...openStreamsOf(store).recent()].length], [3, 0]);
});
