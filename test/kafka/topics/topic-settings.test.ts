/** Settings that the application gives partition 0 hold for the whole topic, without a running listener. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { Store } from '../../../src/index.ts';
import { Topics } from '../../../src/products/kafka/topics/topics.ts';
import { brokerContext } from '../../support/kafka.ts';
import { overriding, sharedStores } from '../../support/shared-stores.ts';
import { coded, openStore } from '../../support/test-store.ts';

const DAY = 86_400_000;
const LIMITS = { retention: { maxAge: DAY }, deletionDeadline: DAY };
const LIMITED = [DAY, DAY];
const UNLIMITED = [undefined, undefined];

async function withTopics<T>(store: Store, work: (topics: Topics) => Promise<T>): Promise<T> {
  const topics = new Topics(brokerContext(store));
  await topics.recovered;
  return work(topics).finally(() => topics.close());
}

async function limitsOf(store: Store): Promise<unknown[]> {
  return (await store.streams()).map(({ config }) => [config.retention.maxAge, config.deletionDeadline]);
}

test('configure() sets and removes limits in every partition, and in no other stream', async (t) => {
  const store = await openStore(t);
  await withTopics(store, (topics) => topics.create('people', 3));
  for (const name of ['people@3', 'people@x']) await store.stream(name);
  const [head, second] = [await store.stream('people'), await store.stream('people@1')];
  await head.configure({ ...LIMITS, metadata: { owner: 'billing' } });
  assert.deepEqual(await limitsOf(store), [LIMITED, LIMITED, LIMITED, UNLIMITED, UNLIMITED]);
  assert.deepEqual([second.config.deletionDeadline, Object.keys(second.config.metadata ?? {})], [DAY, ['@kafka']]);
  await second.configure({ deletionDeadline: null });
  await head.configure({ retention: null });
  assert.deepEqual((await limitsOf(store)).slice(0, 3), [[undefined, DAY], UNLIMITED, [undefined, DAY]]);
});

test('settings that one partition cannot take change none', async (t) => {
  const store = await openStore(t);
  await withTopics(store, (topics) => topics.create('people', 3));
  await (await store.stream('people@2')).configure({ keyCompaction: { minLag: 5 } });
  await assert.rejects((await store.stream('people')).configure(LIMITS), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  assert.deepEqual(await limitsOf(store), [UNLIMITED, UNLIMITED, UNLIMITED]);
});

test('partitions that another process has added get the limits too', async (t) => {
  const { options } = await sharedStores();
  const [here, there] = [await openStore(t, options), await openStore(t, options)];
  const head = await here.stream('people');
  await withTopics(there, (topics) => topics.grow('people', 2));
  await head.configure(LIMITS);
  assert.deepEqual(await limitsOf(there), [LIMITED, LIMITED]);
});

test('ifNew applies to a topic that a client has just created, which keeps its partitions', async (t) => {
  const store = await openStore(t);
  await withTopics(store, (topics) => topics.create('people', 2));
  await store.stream('people', { ifNew: { ...LIMITS, metadata: { owner: 'billing' } } });
  assert.deepEqual(await limitsOf(store), [LIMITED, LIMITED]);
  const topic = await withTopics(store, (topics) => topics.require('people'));
  assert.deepEqual([topic.partitionCount, topic.configs], [2, { 'retention.ms': String(DAY) }]);
});

test('opening removes nothing from a topic with a config, or with a record in any partition', async (t) => {
  const store = await openStore(t);
  await withTopics(store, (topics) => topics.create('kept', 2, { 'retention.ms': '-1' }));
  await withTopics(store, (topics) => topics.create('used', 2));
  await (await store.stream('used@1')).append('a record');
  for (const name of ['kept', 'used']) await store.stream(name, { ifNew: LIMITS });
  assert.deepEqual(await limitsOf(store), [UNLIMITED, UNLIMITED, UNLIMITED, UNLIMITED]);
  await assert.rejects(store.stream('used', { cleanup: 'compact' }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'cleanup'));
  await store.stream('used', { compression: 'none' });
  assert.equal((await store.stream('used@1')).config.compression, 'none');
});

/** A shared store whose first change of a partition other than 0, once `arm` has been called, waits for that step. */
async function interruptedStore(t: TestContext): Promise<[Store, Store, (step: () => Promise<unknown>) => void]> {
  const { options } = await sharedStores();
  let armed: (() => Promise<unknown>) | undefined;
  const coordinator = overriding(options.coordinator!, (inner) => ({
    async configureStream(streamId, change) {
      const [stream] = await inner.streams({ streamIds: [streamId] });
      const step = stream?.name === 'people@2' ? armed : undefined;
      if (step !== undefined) armed = undefined;
      await step?.();
      return inner.configureStream(streamId, change);
    },
  }));
  const [here, there] = [await openStore(t, { ...options, coordinator }), await openStore(t, options)];
  await withTopics(there, (topics) => topics.create('people', 3));
  return [here, there, (step) => void (armed = step)];
}

function alterAge(store: Store, maxAge: number): Promise<void> {
  return withTopics(store, (topics) =>
    topics.configure('people', () => ({ 'retention.ms': `${maxAge}` }), ['retention']),
  );
}

async function configureAge(store: Store, maxAge: number): Promise<void> {
  await (await store.stream('people')).configure({ retention: { maxAge } });
}

for (const first of [configureAge, alterAge]) {
  for (const second of [configureAge, alterAge]) {
    test(`all partitions have the later value if ${second.name} overtakes ${first.name}`, async (t) => {
      const [here, there, arm] = await interruptedStore(t);
      arm(() => second(there, 2 * DAY));
      await first(here, DAY);
      assert.deepEqual(await limitsOf(there), Array(3).fill([2 * DAY, undefined]));
      assert.doesNotMatch(JSON.stringify(await there.streams()), /unsettled/);
    });
  }
}

for (const [name, repair] of Object.entries({
  'the next listener': (store: Store) => withTopics(store, (topics) => topics.require('people')),
  'opening partition 0': (store: Store) => store.stream('people', { ifNew: LIMITS }),
})) {
  test(`${name} finishes a configure() that stopped midway`, async (t) => {
    const [here, there, arm] = await interruptedStore(t);
    arm(() => Promise.reject(new Error('stopped')));
    await assert.rejects((await here.stream('people')).configure(LIMITS), /stopped/);
    await repair(there);
    assert.deepEqual(await limitsOf(there), [LIMITED, LIMITED, LIMITED]);
    assert.doesNotMatch(JSON.stringify(await there.streams()), /unsettled/);
  });
}

test('partitions that are being added get the limits that are set meanwhile', async (t) => {
  const store = await openStore(t);
  const head = await store.stream('people');
  const create = store.catalogue.create.bind(store.catalogue);
  t.mock.method(store.catalogue, 'create', (...given: Parameters<typeof create>) =>
    head.configure(LIMITS).then(() => create(...given)),
  );
  await withTopics(store, (topics) => topics.grow('people', 2));
  assert.deepEqual(await limitsOf(store), [LIMITED, LIMITED]);
});
