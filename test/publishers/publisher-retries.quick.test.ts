/** No publishing id passes a refused one unnoticed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, collect, openStore, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const LARGE = 'x'.repeat(40_000);
const NO_QUEUE = { wal: { ...SMALL_WAL, maxQueuedBytes: 0 } };
const LANE = { slots: 2, slotBytes: SMALL_WAL.slotBytes };

test('skipRefused lets higher ids pass, and a late retry gets an error', async (t) => {
  const publisher = (await (await openStore(t, NO_QUEUE)).stream('s')).publisher('p');
  await Promise.allSettled([0, 1, 2, 3].map((id) => publisher.append(id, LARGE)));
  await assert.rejects(publisher.append(4, 'e'), coded('ERR_MILLRACE_QUEUE_FULL', 'refused id 3'));
  publisher.skipRefused();
  assert.deepEqual(await publisher.append(4, 'e'), { offset: 3, duplicate: false });
  await assert.rejects(publisher.append(3, LARGE), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'id 3', 'not stored'));
  assert.equal((await publisher.append(2, LARGE)).duplicate, true);
});

test('an invalid batch holds nothing back, and its records are never called duplicates', async (t) => {
  const publisher = (await (await openStore(t)).stream('s')).publisher('p');
  const batch = ['fine', LARGE + LARGE].map((value, publishingId) => ({ publishingId, value }));
  await assert.rejects(publisher.appendMany(batch), coded('ERR_MILLRACE_RECORD_TOO_LARGE'));
  assert.equal((await publisher.append(2, 'next')).offset, 0);
  await assert.rejects(publisher.append(0, 'fine'), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'not stored'));
});

for (const ending of ['release', 'close']) {
  test(`refused ids go to a producer with their stream, and come back on ${ending}`, async (t) => {
    useThreads(t);
    const store = await openStore(t, NO_QUEUE);
    const here = (await store.stream('s')).publisher('p');
    await using producer = await attachProducer(await store.producer(LANE));
    const held = await producer.stream('s');
    const there = held.publisher('p');
    await assert.rejects(here.append(0, LARGE), coded('ERR_MILLRACE_STREAM_HELD'));
    await assert.rejects(there.append(1, LARGE), coded('ERR_MILLRACE_STREAM_HELD', 'refused id 0'));
    await Promise.allSettled([0, 1, 2, 3].map((id) => there.append(id, LARGE)));
    await (ending === 'release' ? held.release() : producer.close());
    await assert.rejects(here.append(4, 'e'), /refused id 3/);
    for (const id of [3, 4]) assert.deepEqual(await here.append(id, 'v'), { offset: id, duplicate: false });
  });
}

test('after a refused commit, a duplicate in flight is not acknowledged without its record', async (t) => {
  const { options } = await sharedStores(1_000_000);
  const folder = new StoreFolder(t);
  const ours = await (await folder.open(options)).stream('s');
  const theirs = await (await folder.open(options)).stream('s');
  const publisher = ours.publisher('p');
  assert.equal(await publisher.lastPublishingId(), undefined);
  await theirs.publisher('p').append(0, LARGE, { key: '0' });
  const send = (id: number) => publisher.append(id, LARGE, { key: String(id) });
  const [resent, ...retried] = [0, 1, 2, 3].map(send);
  assert.equal((await send(1)).duplicate, true);
  assert.equal(String((await theirs.get(1))?.key), '1');
  assert.equal((await resent)?.duplicate, true);
  assert.deepEqual(
    await Promise.all(retried),
    [1, 2, 3].map((offset) => ({ offset, duplicate: false })),
  );
  assert.deepEqual(
    (await collect(ours.read())).map(({ key }) => String(key)),
    ['0', '1', '2', '3'],
  );
});

test('a getter that publishes gets its own id, and each answer describes the record as it was sent', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const publisher = stream.publisher('p');
  const record = {
    publishingId: 2,
    get value() {
      void publisher.append(1, 'inner');
      return 'outer';
    },
  };
  const answers = publisher.appendMany([record]);
  record.publishingId = 3;
  assert.deepEqual(await answers, [{ offset: 1, duplicate: false }]);
  assert.deepEqual(await texts(stream.read()), ['inner', 'outer']);
});

test('retries in any order are appended in id order, with the bytes of their calls', async (t) => {
  const stream = await (await openStore(t, NO_QUEUE)).stream('s');
  const publisher = stream.publisher('p');
  await Promise.allSettled([0, 1, 2, 3, 4, 5, 6].map((id) => publisher.append(id, LARGE)));
  const buffer = Buffer.alloc(1);
  await Promise.all([5, 6, 4, 3].map((id) => publisher.append(id, buffer.fill(String(id)))));
  assert.deepEqual(await texts(stream.read({ from: 3 })), ['3', '4', '5', '6']);
});

test('a retry that waits for a lower id is rejected when the store closes', async (t) => {
  const store = await openStore(t, NO_QUEUE);
  const publisher = (await store.stream('s')).publisher('p');
  await Promise.allSettled([0, 1, 2, 3, 4].map((id) => publisher.append(id, LARGE)));
  await Promise.all([assert.rejects(publisher.append(4, 'e'), coded('ERR_MILLRACE_CLOSED')), store.close()]);
});

test('ids that the store refused and a producer passed are not called duplicates', async (t) => {
  useThreads(t);
  const store = await openStore(t);
  const here = (await store.stream('s')).publisher('p');
  const producer = await attachProducer(await store.producer(LANE));
  const there = (await producer.stream('s')).publisher('p');
  await assert.rejects(here.append(0, 'a'), coded('ERR_MILLRACE_STREAM_HELD'));
  there.skipRefused();
  await there.append(1, 'b');
  await assert.rejects(here.append(2, 'c'), coded('ERR_MILLRACE_STREAM_HELD'));
  await there.append(3, 'd');
  await producer.close();
  for (const id of [0, 2]) await assert.rejects(here.append(id, 'v'), /is not stored/);
  for (const id of [1, 3]) assert.equal((await here.append(id, 'v')).duplicate, true);
});

test('refused ids that were resent through another process stop holding others back', async (t) => {
  const { options } = await sharedStores(0);
  const folder = new StoreFolder(t);
  const ours = (await (await folder.open(options)).stream('s')).publisher('p');
  const theirs = (await (await folder.open(options)).stream('s')).publisher('p');
  await Promise.allSettled([0, 1, 2, 3].map((id) => ours.append(id, LARGE)));
  await theirs.append(3, LARGE);
  assert.deepEqual(await ours.append(4, 'e'), { offset: 4, duplicate: false });
});

test('a sender that comes back from another process is told its true last id, or in an outage to retry', async (t) => {
  const { options, service } = await sharedStores();
  const folder = new StoreFolder(t);
  const ours = (await (await folder.open(options)).stream('s')).publisher('p');
  const theirs = (await (await folder.open(options)).stream('s')).publisher('p');
  await ours.append(0, 'a');
  await theirs.append(1, 'b');
  assert.equal(await ours.lastPublishingId({ durable: true }), 1);
  assert.deepEqual(await ours.append(2, 'c'), { offset: 2, duplicate: false });
  service.setRates({ unavailable: 1 });
  await assert.rejects(ours.lastPublishingId({ durable: true }), { retryable: true });
  await assert.rejects(ours.append(2, 'c'), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /cannot be confirmed/ });
  assert.equal(await ours.lastPublishingId(), 2);
  service.setRates({});
  await until(
    'the end of the outage',
    async () => (await ours.append(2, 'c').catch(() => undefined))?.duplicate === true,
  );
  assert.deepEqual(await ours.append(3, 'd'), { offset: 3, duplicate: false });
});

test('appends that wait for the last id to load are bounded', async (t) => {
  const { options, service } = await sharedStores(0);
  const publisher = (await (await openStore(t, options)).stream('s')).publisher('p');
  service.setRates({ unavailable: 1 });
  const codeOf = (id: number) => coded(id < 4 ? 'ERR_MILLRACE_UNAVAILABLE' : 'ERR_MILLRACE_QUEUE_FULL');
  await Promise.all([0, 1, 2, 3, 4].map((id) => assert.rejects(publisher.append(id, LARGE), codeOf(id))));
  service.setRates({});
});
