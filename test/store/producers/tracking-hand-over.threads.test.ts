/** Offsets that are stored while a stream changes lanes. A released stream reads its tracking from segments alone. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { attachProducer } from '../../../src/index.ts';
import { StoreFolder } from '../../support/test-store.ts';

test('an offset stored on the way to a producer does not replace a later one', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('a');
  await stream.appendMany(['first', 'second']);
  const producer = await attachProducer(await store.producer());
  const granted = producer.stream('a');
  while (store.stats().flush?.waiting === 0 && store.stats().flush?.segments === 0) await nextTurn();
  await Promise.all([granted, stream.storeOffset('c', 0, { durable: true })]);
  await stream.storeOffset('c', 1, { durable: true });
  await producer.close();
  await store.close();
  assert.equal(await (await (await folder.open()).stream('a')).queryOffset('c'), 1);
});

for (const way of ['release', 'close'] as const) {
  test(`an offset stored during a ${way} does not stay behind in the producer's lane`, async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const stream = await store.stream('a');
    const producer = await attachProducer(await store.producer());
    const held = await producer.stream('a');
    await held.appendMany(['first', 'second']);
    await store.flush();
    const leaving = way === 'release' ? held.release() : producer.close();
    // The producer has asked by then, and the store has not heard it yet.
    for (let step = 0; step < 50; step += 1) await Promise.resolve();
    const crossing = stream.storeOffset('crossing', 0, { durable: true });
    await nextTurn();
    const later = stream.storeOffset('later', 1, { durable: true });
    await leaving;
    assert.ok((store.stats().flush?.segments ?? 0) > 1, 'the offset that crossed is flushed');
    await Promise.all([crossing, later, producer.close()]);
    await store.close();
    const reopened = await (await folder.open()).stream('a');
    assert.deepEqual([await reopened.queryOffset('crossing'), await reopened.queryOffset('later')], [0, 1]);
  });
}
