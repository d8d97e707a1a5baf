/** Timestamps in topics that have a retention. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { startKafka } from '../../support/kafka.ts';
import { numbered, openStore, texts } from '../../support/test-store.ts';
import { batchOf } from '../records/batches.ts';
import { produce } from './requests.ts';

const DAY = 86_400_000;

async function started(t: TestContext) {
  const { store, connect, kafka, errors } = await startKafka(t, {}, await openStore(t));
  const stream = await store.stream('t', { ifNew: { retention: { maxAge: 7 * DAY } } });
  return { stream, kafka, errors, client: await connect() };
}

for (const producer of [-1, 7]) {
  const who = producer < 0 ? 'a plain producer' : 'an idempotent producer';
  it(`refuses microseconds from ${who} for good, stores none of the batch, and goes on`, async (t) => {
    const { stream, client } = await started(t);
    const now = Date.now();
    await produce(client, batchOf(['first'], { producer, timestamp: now }));
    // The second is too large for a slot, and would be stored in parts.
    for (const before of [['a'], numbered(40, 'v'.repeat(10_000))]) {
      const batch = batchOf([...before, { timestampDelta: 999 * now }], { producer, sequence: 1, timestamp: now });
      assert.equal((await produce(client, batch)).errorCode, CODES.INVALID_TIMESTAMP);
    }
    const { errorCode } = await produce(client, batchOf(['next'], { producer, sequence: 1, timestamp: now }));
    assert.deepEqual([errorCode, await texts(stream.read())], [CODES.NONE, ['first', 'next']]);
  });
}

it('takes the records of an ordinary producer, and expired ones of a forwarder', async (t) => {
  const { stream, kafka, errors } = await started(t);
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  const old = [Math.floor(Date.now() / 1_000), Date.UTC(2015, 0), Date.now() - 30 * DAY].map((time) => ({
    value: 'old',
    timestamp: String(time),
  }));
  try {
    for (const topic of ['t', 'created-on-first-use']) {
      for (const messages of [[{ value: 'new' }], old]) await producer.send({ topic, messages });
    }
  } finally {
    await producer.disconnect();
  }
  assert.deepEqual([(await stream.info()).nextOffset, errors], [4, []]);
});
