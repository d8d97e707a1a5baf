/** The requests that consoles and exporters send. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import kafkajs from 'kafkajs';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { CODES } from '../../src/products/kafka/errors.ts';
import { atEnd } from '../support/at-end.ts';
import { type Fields, type RawClient, startKafka } from '../support/kafka.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { numbered, openStore } from '../support/test-store.ts';
import { produce } from './produce/requests.ts';
import { batchOf } from './records/batches.ts';

async function firstUse(client: RawClient, name: string): Promise<number> {
  return (await client.call('Metadata', 1, { topics: [{ name }] })).topics[0].errorCode;
}

async function sizes(client: RawClient, topics: Fields = null): Promise<string[]> {
  const [directory] = (await client.call('DescribeLogDirs', 4, { topics })).results;
  assert.equal(directory.errorCode, 0);
  return directory.topics.flatMap(({ name, partitions }: Fields) =>
    partitions.map(({ partitionIndex, partitionSize }: Fields) => `${name}/${partitionIndex} ${partitionSize}`),
  );
}

for (const mode of ['local', 'shared']) {
  test(`DescribeLogDirs gives the size of each partition in a ${mode} store`, async (t) => {
    const store = await openStore(t, mode === 'shared' ? (await sharedStores()).options : {});
    const client = await (await startKafka(t, { defaultPartitions: 3 }, store)).connect();
    await firstUse(client, 't');
    await store.deleteStream('t@2');
    await store.stream('not a topic');
    const stream = await store.stream('t@1');
    await stream.append('x'.repeat(500));
    if (mode === 'local') assert.deepEqual(await sizes(client), ['t/0 0', 't/1 500', 't/2 0']);
    await store.flush();
    const stored = `t/1 ${(await stream.info()).storedBytes}`;
    assert.deepEqual(await sizes(client), ['t/0 0', stored, 't/2 0']);
    const asked = ['t', 'missing', 'not a topic', 't'].map((name) => ({ name, partitionIndexes: [-1, 1, 1, 3] }));
    assert.deepEqual(await sizes(client, asked), [stored]);
    assert.deepEqual(await sizes(client, []), []);
    await stream.trim(1);
    assert.deepEqual(await sizes(client, asked), ['t/1 0']);
  });
}

test('DescribeLogDirs goes beyond a page of streams, and opens none', async (t) => {
  const { store, connect } = await startKafka(t);
  await Promise.all(numbered(1_001).map((_, index) => store.catalogue.create(`idle${index}`, {})));
  await (await store.stream('last')).append('four');
  const all = await sizes(await connect());
  assert.deepEqual([all.length, all.at(-1), store.catalogue.opened('idle0')], [1_002, 'last/0 4', undefined]);
});

test('DescribeLogDirs describes the volume, and reports an outage', async (t) => {
  const { store, connect, errors } = await startKafka(t);
  const client = await connect();
  const describe = async () => (await client.call('DescribeLogDirs', 4, { topics: null })).results[0];
  await store.stream('t');
  const { logDir, totalBytes, usableBytes } = await describe();
  assert.equal(logDir, store.directory);
  assert.ok(usableBytes > 0 && usableBytes <= totalBytes);
  const outage = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'an outage');
  t.mock.method(store.catalogue, 'sizes', () => Promise.reject(outage));
  assert.deepEqual([(await describe()).errorCode, errors], [CODES.KAFKA_STORAGE_ERROR, [outage]]);
});

test('DescribeProducers gives the last stored batch of each idempotent producer', async (t) => {
  const { store, connect } = await startKafka(t);
  const client = await connect();
  const describe = async (name: string, partitionIndexes = [0]) =>
    (await client.call('DescribeProducers', 0, { topics: [{ name, partitionIndexes }] })).topics[0].partitions;
  await Promise.all([store.stream('t'), store.stream('other')]);
  await produce(client, batchOf(['plain']));
  // The third is a retry, and the fourth is refused.
  for (const sequence of [0, 2, 0, 9]) {
    await produce(client, batchOf(['a', { timestampDelta: sequence }], { producer: 7, epoch: 1, sequence }));
  }
  const [known, unknown] = await describe('t', [0, 0, 1]);
  const state = { producerId: 7n, producerEpoch: 1, lastSequence: 3, lastTimestamp: 1_002 };
  assert.deepEqual(known.activeProducers, [{ ...state, coordinatorEpoch: -1, currentTxnStartOffset: -1 }]);
  assert.equal(unknown.errorCode, CODES.UNKNOWN_TOPIC_OR_PARTITION);
  assert.equal((await describe('missing'))[0].errorCode, CODES.UNKNOWN_TOPIC_OR_PARTITION);
  assert.equal((await describe('not a topic'))[0].errorCode, CODES.INVALID_TOPIC_EXCEPTION);
  await store.deleteStream('t');
  await store.stream('t');
  for (const name of ['t', 'other']) assert.deepEqual((await describe(name))[0].activeProducers, []);
});

test('there are no ACLs and no quotas', async (t) => {
  const { kafka, connect } = await startKafka(t);
  const admin = kafka.admin();
  await admin.connect();
  atEnd(t, () => admin.disconnect());
  const describing = admin.describeAcls({
    resourceType: kafkajs.AclResourceTypes.ANY,
    resourcePatternType: kafkajs.ResourcePatternTypes.ANY,
    operation: kafkajs.AclOperationTypes.ANY,
    permissionType: kafkajs.AclPermissionTypes.ANY,
  });
  await assert.rejects(describing, { type: 'SECURITY_DISABLED' });
  const { errorCode, entries } = await (await connect()).call('DescribeClientQuotas', 1);
  assert.deepEqual([errorCode, entries], [0, []]);
});

test("Kafka's internal topics are not created on first use, but a stream of that name is served", async (t) => {
  const { store, connect } = await startKafka(t);
  const client = await connect();
  for (const name of ['__consumer_offsets', '__transaction_state', '__share_group_state']) {
    assert.equal(await firstUse(client, name), CODES.UNKNOWN_TOPIC_OR_PARTITION);
  }
  assert.deepEqual(await store.streams(), []);
  await store.stream('__consumer_offsets');
  for (const name of ['__consumer_offsets', '__mine']) assert.equal(await firstUse(client, name), 0);
});
