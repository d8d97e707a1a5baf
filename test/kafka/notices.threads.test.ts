import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { startKafka } from '../support/kafka.ts';

for (const [api, request] of [
  ['FindCoordinator', { key: 'id', keyType: 1 }],
  ['InitProducerId', { transactionalId: 'id' }],
] as const) {
  test(`onError hears once that a client wants transactions: ${api}`, async (t) => {
    const { connect, errors } = await startKafka(t);
    for (const client of [await connect(), await connect()]) await client.call(api, 1, request);
    assert.equal(errors.length, 1);
    assert.ok(isMillraceError(errors[0], 'ERR_MILLRACE_UNSUPPORTED'));
    assert.match(String(errors), /asked for transactions.*transactional\.id/);
  });
}

test('onError hears once of each limit on messages that the store cannot meet', async (t) => {
  const { connect, kafka, errors } = await startKafka(t, { maxMessageBytes: 7_000_000 });
  const client = await connect();
  const limit = (bytes: number) => [{ name: 'max.message.bytes', value: String(bytes) }];
  const topics = Object.entries({ large: limit(5e6), small: limit(1e6), one: [], two: [] });
  await client.call('CreateTopics', 7, {
    topics: topics.map(([name, configs]) => ({ name, configs, numPartitions: 1, replicationFactor: 1 })),
  });
  await client.call('AlterConfigs', 1, {
    resources: [{ resourceType: 2, resourceName: 'small', configs: limit(6e6) }],
  });
  assert.equal(errors.length, 2);
  const producer = kafka.producer();
  await producer.connect();
  for (const [topic] of topics) await producer.send({ topic, messages: [{ value: 'x' }] });
  await producer.disconnect();
  assert.deepEqual(
    errors.map((error) => /topic (\w+) allows messages of (\d+).*maxRecordBytes/.exec(String(error))?.slice(1).join()),
    ['large,5000000', 'small,6000000', 'one,7000000'],
  );
});
