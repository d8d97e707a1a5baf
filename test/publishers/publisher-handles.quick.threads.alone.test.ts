/** Publishers that nothing refers to, with the real garbage collector. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { attachProducer, type ProducerStream, type Stream } from '../../src/index.ts';
import { RECENT_PUBLISHERS } from '../../src/publishers/publisher-handles.ts';
import { until } from '../support/child-processes.ts';
import { collectGarbage, usedBytes } from '../support/garbage.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { numbered, openStore, texts } from '../support/test-store.ts';

type Target = Stream | ProducerStream;

const TARGETS: Record<string, (t: TestContext) => Promise<Target>> = {
  'with a WAL': async (t) => (await openStore(t)).stream('s'),
  'without a WAL': async (t) => (await openStore(t, (await sharedStores()).options)).stream('s'),
  'in a producer': async (t) => (await attachProducer(await (await openStore(t)).producer())).stream('s'),
};

function crowdOut(stream: Target): void {
  for (const reference of numbered(RECENT_PUBLISHERS, 'other ')) stream.publisher(reference);
}

for (const [mode, targetOf] of Object.entries(TARGETS)) {
  test(`${mode}, a publisher that nobody holds is released, and its successor knows its last record`, async (t) => {
    const stream = await targetOf(t);
    await stream.append('first');
    await stream.publisher('p').append(7, 'a');
    const weak = new WeakRef(stream.publisher('p'));
    const held = stream.publisher('held');
    crowdOut(stream);
    await until('the publisher is collected', async () => {
      await nextTurn();
      collectGarbage();
      return weak.deref() === undefined;
    });
    assert.equal(stream.publisher('held'), held);
    assert.deepEqual(await stream.publisher('p').append(7, 'a'), { offset: 1, duplicate: true });
    assert.deepEqual(await stream.publisher('p').append(8, 'b'), { offset: 2, duplicate: false });
  });
}

test('a publisher whose record waits for room is not released', async (t) => {
  const { options, service } = await sharedStores(1_000_000);
  const stream = await (await openStore(t, options)).stream('s');
  await stream.publisher('p').lastPublishingId();
  service.setRates({ unavailable: 1 });
  const filling = stream.appendMany(new Array<string>(8).fill('x'.repeat(40_000)));
  const original = stream.publisher('p').append(0, 'a');
  crowdOut(stream);
  await nextTurn();
  collectGarbage();
  const again = stream.publisher('p').append(0, 'a');
  service.setRates({});
  const answers = [false, true].map((duplicate) => ({ offset: 8, duplicate }));
  assert.deepEqual(await Promise.all([filling, original, again]), [0, ...answers]);
  assert.deepEqual(await texts(stream.read({ from: 8 })), ['a']);
});

test('a truncation reaches an older publisher that is still held', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const publisher = stream.publisher('p');
  await publisher.append(7, 'a');
  crowdOut(stream);
  await stream.truncate({ after: -1 });
  assert.deepEqual(await publisher.append(7, 'a'), { offset: 0, duplicate: false });
});

test('a stream with a publisher takes a few KB, memory outside the heap included', async (t) => {
  const store = await openStore(t);
  const publish = async (index: number): Promise<unknown> => {
    const stream = await store.stream(`device-${index}`);
    // As the other requests of a server do, these use up Node's buffer pool.
    for (let request = 0; request < 4; request += 1) Buffer.allocUnsafe(Buffer.poolSize / 4);
    const publisher = stream.publisher('gateway');
    await publisher.append(1, 'on');
    return publisher;
  };
  await publish(-1);
  collectGarbage();
  const before = usedBytes();
  const kept = await Promise.all(Array.from({ length: 1_000 }, (_, index) => publish(index)));
  collectGarbage();
  const each = (usedBytes() - before) / kept.length;
  assert.ok(each < 8_000, `${each} bytes for each`);
});
