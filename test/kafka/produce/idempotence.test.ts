import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import type { Store } from '../../../src/index.ts';
import { CODES, failureOf } from '../../../src/products/kafka/errors.ts';
import { baseOffsetOf } from '../../../src/products/kafka/produce/appended.ts';
import { BatchAppender } from '../../../src/products/kafka/produce/batch-appender.ts';
import { INIT_PRODUCER_ID } from '../../../src/products/kafka/produce/init-producer-id.ts';
import { firstIdOf } from '../../../src/products/kafka/produce/publishing-ids.ts';
import { checkOriginal } from '../../../src/products/kafka/produce/stored-original.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { atEnd } from '../../support/at-end.ts';
import { brokerContext, startKafka } from '../../support/kafka.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { numbered, openStore, StoreFolder, texts } from '../../support/test-store.ts';
import { batchOf } from '../records/batches.ts';
import { stagedOf } from '../../support/staged-records.ts';

const TOPIC = { name: 't', id: '', partitionCount: 1, maxMessageBytes: 2 ** 20, logAppendTime: false };
const GAP = 'OUT_OF_ORDER_SEQUENCE_NUMBER';
const STORED = 'DUPLICATE_SEQUENCE_NUMBER';

/** A listener that has just started. `send` gives the base offset if it is known, or the name of the error. */
async function listener(store: Store, shared = false) {
  const context = brokerContext(store, {}, { shared });
  const [appender, stream] = [new BatchAppender(context), await store.stream('t')];
  const send = async (sequence: number, count = 1, epoch = 0, text = ''): Promise<number | string | undefined> => {
    const bytes = batchOf(numbered(count, text, sequence), { producer: 7, epoch, sequence });
    try {
      return (await (await appender.queue({ topic: TOPIC, index: 0, stream, bytes, version: 9 })).durable).baseOffset;
    } catch (error) {
      return Object.entries(CODES).find(([, code]) => code === failureOf(error, context).errorCode)?.[0];
    }
  };
  return { stream, send };
}

async function twoListeners(t: TestContext) {
  const [folder, { options, service }] = [new StoreFolder(t), await sharedStores()];
  const start = async () => listener(await folder.open(options), true);
  return { one: await start(), other: await start(), service };
}

it('answers retries of the last five batches with their offsets, and refuses gaps and overlaps', async (t) => {
  const store = await openStore(t);
  const { stream, send } = await listener(store);
  const sequences = [0, 2, 4, 6, 8, 10, 2, 10];
  assert.deepEqual(await Promise.all(sequences.map((sequence) => send(sequence, 2))), sequences);
  assert.deepEqual([await send(0, 2), await send(13), await send(10), await send(10, 3)], [GAP, GAP, GAP, GAP]);
  assert.deepEqual(await texts(stream.read()), numbered(12, ''));
  assert.equal(store.stats().appends!.duplicates, 4);
});

it('begins a higher epoch at 0, and fences the lower one', async (t) => {
  const { send } = await listener(await openStore(t));
  assert.deepEqual([await send(0), await send(1, 1, 1), await send(0, 1, 32_767)], [0, GAP, 1]);
  assert.deepEqual([await send(0), await send(1, 1, 32_767)], ['INVALID_PRODUCER_EPOCH', 2]);
});

it('counts on where the sequence wraps, and asks for a new epoch before the ids run out', async (t) => {
  const { send } = await listener(await openStore(t));
  assert.deepEqual([await send(2 ** 31 - 2, 3), await send(1), await send(2 ** 31 - 2, 3)], [0, 3, 0]);
  const stamp = { id: 1n, epoch: 0, sequence: 2 ** 31 - 1 };
  assert.equal(firstIdOf(stamp, 1, 2 ** 37 - 2), 2 ** 37 - 1);
  assert.throws(() => firstIdOf(stamp, 2, 2 ** 37 - 2), { code: CODES.UNKNOWN_PRODUCER_ID });
});

it('takes any sequence from an unknown producer, and never calls what it skipped stored', async (t) => {
  const store = await openStore(t);
  const { send } = await listener(store);
  assert.deepEqual([await send(5), await send(0, 5), await (await listener(store)).send(0, 5)], [0, GAP, GAP]);
});

it('remembers a producer through a trim, and forgets what a truncation removed', async (t) => {
  const { stream, send } = await listener(await openStore(t));
  await send(0, 2);
  await stream.trim(2);
  assert.deepEqual([await send(0, 2), await send(2)], [0, 2]);
  const [, , offset] = await Promise.all([stream.truncate({ after: 1 }), stream.append('other'), send(2)]);
  assert.equal(offset, 3);
});

it('knows after a kill which batches are stored, and their offsets', async (t) => {
  const folder = new StoreFolder(t);
  const before = await listener(await folder.open());
  await Promise.all([before.send(0, 2), before.send(2, 3)]);
  const { stream, send } = await listener(await folder.openKilled());
  assert.deepEqual([await send(0, 2), await send(2, 3), await send(6), await send(5)], [0, 2, GAP, 5]);
  assert.deepEqual(await texts(stream.read()), numbered(6, ''));
});

it('completes a batch of which a crash kept a prefix, and reports no offset for its parts', async (t) => {
  const store = await openStore(t);
  await (await listener(store)).send(0, 100);
  const { stream, send } = await listener(store);
  await stream.append('between');
  assert.deepEqual([await send(0, 5_000), await (await listener(store)).send(0, 5_000)], [undefined, undefined]);
  assert.deepEqual(await texts(stream.read()), [...numbered(100, ''), 'between', ...numbered(4_900, '', 100)]);
  assert.deepEqual(
    [12, 13].map((offset) => baseOffsetOf(10, [{ index: 2, offset }])),
    [10, undefined],
  );
});

it('drops no records of a different batch that reuses a sequence after a restart', async (t) => {
  const store = await openStore(t);
  await (await listener(store)).send(0, 2);
  const { stream, send } = await listener(store);
  assert.deepEqual([await send(0, 3), await send(0, 2), await send(2, 3)], [GAP, 0, 2]);
  assert.deepEqual(await texts(stream.read()), numbered(5, ''));
});

it('lets kafkajs go on after a batch of which a crash kept a prefix', async (t) => {
  const { store, kafka } = await startKafka(t, {}, await openStore(t));
  const stream = await store.stream('t');
  const producer = kafka.producer({ idempotent: true });
  atEnd(t, () => producer.disconnect());
  const initialised = t.mock.method(INIT_PRODUCER_ID, 'handle', () => ({ producerId: 7, producerEpoch: 0 }));
  await producer.connect();
  assert.equal(initialised.mock.callCount(), 1);
  // What a crash kept of the first batch.
  await (await listener(store)).send(0, 100);
  const send = async (values: string[]): Promise<unknown> =>
    (await producer.send({ topic: 't', messages: values.map((value) => ({ value })) }))[0]?.baseOffset;
  assert.deepEqual([await send(numbered(5_000, '')), await send(['5000'])], ['0', '5000']);
  assert.deepEqual(await texts(stream.read()), numbered(5_001, ''));
});

it('sees no gap where another listener has stored the batches between', async (t) => {
  const { one, other } = await twoListeners(t);
  assert.deepEqual([await one.send(0), await other.send(1), await one.send(2), await other.send(4)], [0, 1, 2, GAP]);
});

it('judges a batch by what another listener has stored under its sequences', async (t) => {
  const { one, other } = await twoListeners(t);
  assert.deepEqual([await one.send(0), await other.send(1, 3), await one.send(1, 3)], [0, 1, 1]);
  assert.deepEqual(await Promise.all([one.send(4, 2), other.send(4, 2)]), [4, 4]);
  assert.deepEqual([await one.send(6), await other.send(6, 1, 0, 'different')], [6, 'KAFKA_STORAGE_ERROR']);
  assert.equal(await other.send(6, 1, 0, 'different'), GAP);
  assert.deepEqual([await one.send(0, 1, 1), await other.send(7)], [7, 'KAFKA_STORAGE_ERROR']);
  assert.equal(await other.send(7), 'INVALID_PRODUCER_EPOCH');
  assert.deepEqual(await texts(one.stream.read()), [...numbered(7, ''), '0']);
});

it('stores once and in order while two listeners race and the coordinator fails', async (t) => {
  const { one, other, service } = await twoListeners(t);
  const random = new SeededRandom(1);
  const late: Promise<unknown>[] = [];
  service.setRates({ unavailable: 0.05 });
  for (let next = 0; next < 200;) {
    const window = [0, 2, 4, 6, 8].map((ahead) => next + ahead).filter((sequence) => sequence < 200);
    const { send } = random.below(2) === 0 ? one : other;
    const answers = Promise.all(window.map((sequence) => send(sequence, 2)));
    late.push(answers);
    if (random.below(3) === 0) continue;
    for (const answer of await answers) {
      if (answer === 'KAFKA_STORAGE_ERROR') break;
      assert.ok((answer ?? next) === next || answer === STORED, `${answer} for sequence ${next}`);
      next += 2;
    }
  }
  await Promise.all(late);
  service.setRates({});
  assert.deepEqual(await texts(one.stream.read()), numbered(200, ''));
});

it('finds the offsets of older retries among other records, unless they are gone or too far back', async (t) => {
  const { one, other } = await twoListeners(t);
  await one.stream.append('before');
  await Promise.all([one.send(0, 2), one.send(2, 3), one.send(5, 2)]);
  await one.stream.publisher('another').append(3, 'between');
  await one.send(7);
  await one.stream.trim(3);
  assert.deepEqual([await other.send(0, 2), await other.send(2, 3), await other.send(5, 2)], [STORED, 3, 6]);
  const records = stagedOf(['2']);
  const retry = { stream: other.stream, reference: '@kafka-producer:7', firstId: 2, records };
  assert.deepEqual([await checkOriginal(retry, undefined), await checkOriginal(retry, undefined, 1)], [3, undefined]);
});

it('never acknowledges other records under sequences that are stored', async (t) => {
  const store = await openStore(t);
  const before = await listener(store);
  await Promise.all([before.send(0, 2), before.send(2, 2)]);
  for (const { send } of [before, await listener(store)]) {
    assert.deepEqual(
      [await send(0, 2, 0, 'x'), await send(2, 2, 0, 'x'), await send(2, 5_000, 0, 'x')],
      [GAP, GAP, GAP],
    );
  }
});

it('lets a producer go on that has expired', async (t) => {
  let ahead = 0;
  const clock = { now: () => systemClock.now() + ahead, monotonic: () => systemClock.monotonic() + ahead };
  const folder = new StoreFolder(t, { ...systemEnvironment, clock });
  const store = await folder.open();
  const { stream, send } = await listener(store);
  await send(0, 2);
  for (const id of [8, 9]) {
    await stream.publisher(`@kafka-producer:${id}`).append(0, 'other');
    await store.flush();
    ahead += 86_400_000;
  }
  assert.equal(store.stats().tracking?.publishers, 1);
  await store.close();
  const later = await listener(await folder.open());
  assert.deepEqual([await later.send(2, 2), await later.send(2, 2), await later.send(4)], [4, 4, 6]);
});
