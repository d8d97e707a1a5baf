import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { MillraceError } from '../../../src/index.ts';
import { type CodeName, CODES } from '../../../src/products/kafka/errors.ts';
import type { KafkaOptions } from '../../../src/products/kafka/index.ts';
import { type Fields, startKafka } from '../../support/kafka.ts';
import { texts } from '../../support/test-store.ts';

const [SET, DELETE, APPEND, SUBTRACT] = [0, 1, 2, 3];
const TOPIC = { resourceType: 2, resourceName: 'x' };
const BROKER = { resourceType: 4, resourceName: '1' };

function expectCodes(answers: Fields[], ...names: CodeName[]): void {
  assert.deepEqual(
    answers.map(({ errorCode }) => errorCode),
    names.map((name) => CODES[name]),
    JSON.stringify(answers),
  );
}

function entries(configs: Record<string, string | null>, configOperation = SET): Fields[] {
  return Object.entries(configs).map(([name, value]) => ({ name, value, configOperation }));
}

async function start(t: TestContext, options: KafkaOptions = {}) {
  const started = await startKafka(t, options);
  const client = await started.connect();
  return {
    ...started,
    client,
    create: async (given: Fields[], validateOnly = false) => {
      const topics = given.map((topic) => ({ name: 'x', numPartitions: -1, replicationFactor: -1, ...topic }));
      return (await client.call('CreateTopics', 7, { topics, validateOnly })).topics;
    },
    metadata: async (version: number, topics: Fields, allowAutoTopicCreation = false) =>
      (await client.call('Metadata', version, { topics, allowAutoTopicCreation })).topics,
    edit: async (configs: Fields[], resource = TOPIC, validateOnly = false) =>
      (await client.call('IncrementalAlterConfigs', 1, { resources: [{ ...resource, configs }], validateOnly }))
        .responses,
    described: async (name: string, resource = TOPIC) => {
      const { results } = await client.call('DescribeConfigs', 4, {
        resources: [{ ...resource, configurationKeys: [name] }],
      });
      return [results[0].configs[0].value, results[0].configs[0].configSource];
    },
  };
}

test('Metadata creates a topic once, if both the request and the options allow it', async (t) => {
  const { metadata, connect } = await start(t, { defaultPartitions: 3 });
  const topics = [{ name: 'x' }];
  expectCodes(await metadata(4, topics), 'UNKNOWN_TOPIC_OR_PARTITION');
  const answers = await Promise.all(
    [0, 1, 3].map(async (version) => (await connect()).call('Metadata', version, { topics })),
  );
  for (const answer of answers) assert.equal(answer.topics[0].partitions.length, 3);
  for (const name of ['', '..', 'x@1', '@kafka-commits', 'y\n', 'y'.repeat(250)])
    expectCodes(await metadata(9, [{ name }], true), 'INVALID_TOPIC_EXCEPTION');
  expectCodes(await metadata(9, [{ name: 'y'.repeat(249) }], true), 'NONE');
  const strict = await start(t, { autoCreateTopics: false });
  expectCodes(await strict.metadata(4, topics, true), 'UNKNOWN_TOPIC_OR_PARTITION');
});

test('Metadata lists all topics, none, or those with given ids', async (t) => {
  const { metadata, store } = await start(t);
  for (const name of ['x', 'not a topic', '@kafka-other']) await store.stream(name);
  expectCodes(await metadata(0, []), 'NONE');
  expectCodes(await metadata(1, []));
  const [{ topicId }] = await metadata(12, null);
  expectCodes(await metadata(12, [{ topicId }, { topicId: 'f'.repeat(32) }]), 'NONE', 'UNKNOWN_TOPIC_ID');
  expectCodes(await metadata(11, [{ topicId }]), 'INVALID_REQUEST');
});

test('CreateTopics checks counts, replicas and duplicates', async (t) => {
  const { create, metadata } = await start(t);
  const assignments = [1, 0].map((partitionIndex) => ({ partitionIndex, brokerIds: [1] }));
  for (const numPartitions of [0, -2, 10_001]) expectCodes(await create([{ numPartitions }]), 'INVALID_PARTITIONS');
  for (const replicationFactor of [0, -2, 2])
    expectCodes(await create([{ replicationFactor }]), 'INVALID_REPLICATION_FACTOR');
  for (const wrong of [assignments[0], { brokerIds: [2] }, { brokerIds: [1, 1] }, { brokerIds: [] }])
    expectCodes(await create([{ assignments: [wrong] }]), 'INVALID_REPLICA_ASSIGNMENT');
  expectCodes(await create([{ assignments, numPartitions: 2 }]), 'INVALID_REQUEST');
  expectCodes(await create([{}, {}]), 'INVALID_REQUEST');
  expectCodes(await create([{ numPartitions: 10_000 }, { name: 'y' }], true), 'NONE', 'POLICY_VIOLATION');
  expectCodes(await metadata(1, null));
  assert.equal((await create([{ assignments }]))[0].numPartitions, 2);
  expectCodes(await create([{}], true), 'TOPIC_ALREADY_EXISTS');
});

test('Metadata leaves topics beyond the limit of a request to the next one', async (t) => {
  const { metadata, store, errors } = await start(t, { defaultPartitions: 6_000 });
  await store.stream('x@1');
  expectCodes(await metadata(1, [{ name: 'x' }, { name: 'y' }]), 'POLICY_VIOLATION', 'LEADER_NOT_AVAILABLE');
  assert.match(String(errors), /x@1/);
});

test('Metadata reports an outage with the code that clients retry', async (t) => {
  const { metadata, store } = await start(t);
  await store.stream('x');
  const [{ topicId }] = await metadata(12, [{ name: 'x' }]);
  for (const code of ['ERR_MILLRACE_UNAVAILABLE', 'ERR_MILLRACE_CLOSED'] as const) {
    t.mock.method(store.catalogue, 'describe', () => Promise.reject(new MillraceError(code, 'down')));
    for (const topic of [{ name: 'x' }, { topicId }]) expectCodes(await metadata(12, [topic]), 'LEADER_NOT_AVAILABLE');
  }
});

test('the guarantees of a compacted topic reach every partition, when it is created and altered', async (t) => {
  const { create, edit, described, store } = await start(t);
  const declared = {
    'cleanup.policy': 'compact',
    'min.compaction.lag.ms': '90000000',
    'delete.retention.ms': '100',
    'min.cleanable.dirty.ratio': '0.01',
    'segment.ms': '100',
    'min.insync.replicas': '2',
  };
  expectCodes(await create([{ numPartitions: 2, configs: entries(declared) }]), 'NONE');
  for (const [name, value] of Object.entries(declared)) assert.deepEqual(await described(name), [value, 1]);
  const second = await store.stream('x@1');
  for (const value of 'ab') await second.append(value, { key: 'key' });
  await store.flush();
  assert.equal((await store.compact({ force: true })).recordsDropped, 0);
  const maxLag = entries({ 'max.compaction.lag.ms': '60000' });
  expectCodes(await edit(maxLag), 'INVALID_CONFIG');
  expectCodes(await edit([...maxLag, ...entries({ 'min.compaction.lag.ms': null }, DELETE)]), 'NONE');
  assert.deepEqual(second.config.keyCompaction, { maxLag: 60_000, tombstoneRetention: 100 });
  assert.equal((await store.compact({ force: true })).recordsDropped, 1);
  expectCodes(await edit(entries({ 'cleanup.policy': 'delete' })), 'NONE');
  assert.equal(second.config.keyCompaction, undefined);
});

test("a tombstone retention equal to the store's is kept beside a lag, and other edits keep the times", async (t) => {
  const { create, edit, store } = await start(t);
  const tombstoneRetention = 86_400_000;
  const declared = { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '5', 'delete.retention.ms': '86400000' };
  expectCodes(await create([{ configs: entries(declared) }]), 'NONE');
  const stream = await store.stream('x');
  const seen = [stream.config.keyCompaction];
  expectCodes(await edit(entries({ 'min.compaction.lag.ms': '0' })), 'NONE');
  seen.push(stream.config.keyCompaction);
  await stream.configure({ cleanup: 'delete', keyCompaction: { minLag: 9, tombstoneRetention: null } });
  expectCodes(await edit(entries({ 'segment.ms': '100' })), 'NONE');
  seen.push(stream.config.keyCompaction);
  assert.deepEqual(seen, [{ minLag: 5, tombstoneRetention }, { tombstoneRetention }, { minLag: 9 }]);
});

test('a minimum lag that one partition cannot take changes none', async (t) => {
  const { create, edit, store } = await start(t);
  expectCodes(await create([{ numPartitions: 3, configs: entries({ 'cleanup.policy': 'compact' }) }]), 'NONE');
  await (await store.stream('x@2')).configure({ deletionDeadline: 3_600_000 });
  const before = await store.streams();
  expectCodes(await edit(entries({ 'min.compaction.lag.ms': '5' })), 'POLICY_VIOLATION');
  assert.deepEqual(await store.streams(), before);
  expectCodes(await edit(entries({ 'max.compaction.lag.ms': '5' })), 'NONE');
});

test("a declared tombstone retention reaches every partition, also if it equals the store's", async (t) => {
  const { create, edit, store } = await start(t);
  const [{ configs }] = await create([{ numPartitions: 2, configs: entries({ 'cleanup.policy': 'compact' }) }]);
  const second = await store.stream('x@1');
  assert.equal(second.config.keyCompaction, undefined);
  expectCodes(await edit(configs), 'NONE');
  assert.deepEqual(second.config.keyCompaction, { tombstoneRetention: 86_400_000 });
});

test('configs that cannot be honoured are refused by name, and the defaults are accepted', async (t) => {
  const { create } = await start(t);
  const compact = entries({ 'cleanup.policy': 'compact' });
  const others = entries({
    constructor: '1',
    'delete.retention.ms': '-1',
    'retention.ms': '1e3',
    'retention.bytes': null,
    'min.insync.replicas': '0',
    'message.timestamp.after.max.ms': '1',
    'remote.storage.enable': 'true',
    'message.format.version': '0.10.2',
    'leader.replication.throttled.replicas': `${'0:1,'.repeat(256)}0:1`,
  });
  for (const config of others) {
    const answers = await create([{ configs: [...compact, config] }]);
    expectCodes(answers, 'INVALID_CONFIG');
    assert.ok(answers[0].errorMessage.includes(config.name));
  }
  const [{ configs }] = await create([{ configs: compact }], true);
  expectCodes(await create([{ configs }]), 'NONE');
});

test('retention applies only while the cleanup policy includes delete', async (t) => {
  const { create, edit, described, store, client } = await start(t);
  await create([{ numPartitions: 2, configs: entries({ 'cleanup.policy': 'compact', 'retention.ms': '5' }) }]);
  const stream = await store.stream('x@1');
  const settings = () => [stream.config.cleanup, stream.config.retention];
  await edit(entries({ 'cleanup.policy': 'delete' }), TOPIC, true);
  assert.deepEqual(settings(), ['compact', {}]);
  await edit(entries({ 'cleanup.policy': 'delete' }, APPEND));
  assert.deepEqual(settings(), ['compact', { maxAge: 5 }]);
  await edit(entries({ 'cleanup.policy': 'compact' }, SUBTRACT));
  assert.deepEqual(settings(), ['delete', { maxAge: 5 }]);
  await client.call('AlterConfigs', 2, { resources: [{ ...TOPIC, configs: entries({ 'retention.bytes': '9' }) }] });
  assert.deepEqual(settings(), ['delete', { maxBytes: 9 }]);
  await edit(entries({ 'retention.bytes': null }, DELETE));
  assert.deepEqual(await described('retention.bytes'), ['-1', 5]);
});

test("the application's settings are reported, and an unrelated change does not undo them", async (t) => {
  const { create, edit, described, store } = await start(t);
  await create([{ numPartitions: 2 }]);
  await (await store.stream('x')).configure({ retention: { maxAge: 77 } });
  await (await store.stream('x@1')).configure({ retention: { maxBytes: 5 } });
  expectCodes(await edit(entries({ 'segment.ms': '1' })), 'NONE');
  assert.deepEqual(await described('retention.ms'), ['77', 1]);
  assert.deepEqual((await store.stream('x@1')).config.retention, { maxAge: 77, maxBytes: 5 });
});

test('malformed changes of configs are refused', async (t) => {
  const { create, edit, client } = await start(t);
  const one = { 'retention.ms': '1' };
  expectCodes(await edit([]), 'UNKNOWN_TOPIC_OR_PARTITION');
  await create([{}]);
  for (const configs of [[...entries(one), ...entries(one)], entries(one, 4), entries({ 'flush.ms': null })])
    expectCodes(await edit(configs), 'INVALID_REQUEST');
  expectCodes(await edit(entries(one, APPEND)), 'INVALID_CONFIG');
  for (const resourceType of [4, 32]) expectCodes(await edit([], { ...TOPIC, resourceType }), 'INVALID_REQUEST');
  expectCodes((await client.call('AlterConfigs', 0, { resources: [TOPIC, TOPIC] })).responses, 'INVALID_REQUEST');
  const resources = Array.from({ length: 10_001 }, () => ({ ...TOPIC, configurationKeys: ['none'] }));
  expectCodes((await client.call('DescribeConfigs', 0, { resources })).results.slice(-2), 'NONE', 'POLICY_VIOLATION');
});

test('the broker reports its options, and stores only configs that have no effect', async (t) => {
  const { edit, described, client, broker } = await start(t, { defaultPartitions: 4 });
  assert.deepEqual(await described('num.partitions', BROKER), ['4', 4]);
  expectCodes(await edit(entries({ 'log.retention.ms': '1' }), BROKER), 'INVALID_CONFIG');
  await edit(entries({ 'num.io.threads': '5' }), { ...BROKER, resourceName: '' });
  await edit(entries({ 'num.io.threads': '6' }), BROKER, true);
  assert.deepEqual(await described('num.io.threads', BROKER), ['5', 3]);
  await edit(entries({ 'num.io.threads': '6' }), BROKER);
  assert.deepEqual(await described('num.io.threads', BROKER), ['6', 2]);
  const [{ host, port }] = (await client.call('DescribeCluster', 0)).brokers;
  assert.equal(`${host}:${port}`, broker.address);
  expectCodes([await client.call('DescribeCluster', 1, { endpointType: 2 })], 'MISMATCHED_ENDPOINT_TYPE');
  assert.deepEqual((await client.call('ListPartitionReassignments', 0)).topics, []);
});

test('CreatePartitions raises the count, also of an ordinary stream, whose id stays', async (t) => {
  const { client, store, metadata } = await start(t);
  const grow = async (topic: Fields, validateOnly = false) =>
    (await client.call('CreatePartitions', 3, { topics: [{ name: 'x', ...topic }], validateOnly })).results;
  expectCodes(await grow({ count: 2 }), 'UNKNOWN_TOPIC_OR_PARTITION');
  await (await store.stream('x')).configure({ cleanup: 'compact' });
  const [{ topicId }] = await metadata(12, null);
  for (const count of [1, 10_001]) expectCodes(await grow({ count }), 'INVALID_PARTITIONS');
  const assignments = [{ brokerIds: [1] }];
  expectCodes(await grow({ count: 3, assignments }), 'INVALID_REPLICA_ASSIGNMENT');
  expectCodes(await grow({ count: 3 }, true), 'NONE');
  expectCodes(await grow({ count: 2, assignments }), 'NONE');
  assert.equal((await metadata(12, [{ topicId }]))[0].partitions.length, 2);
  assert.equal((await store.stream('x@1')).config.cleanup, 'compact');
});

test('DeleteTopics takes either a name or an id', async (t) => {
  const { client, create } = await start(t);
  const remove = async (...topics: Fields[]) => (await client.call('DeleteTopics', 6, { topics })).responses;
  const [{ name, topicId }] = await create([{ numPartitions: 2 }]);
  expectCodes(await remove({}, { name, topicId }), 'INVALID_REQUEST', 'INVALID_REQUEST');
  expectCodes(await remove({ name }, { topicId }), 'INVALID_REQUEST', 'INVALID_REQUEST');
  expectCodes(await remove({ name: 'x@1' }, { topicId }), 'UNKNOWN_TOPIC_OR_PARTITION', 'NONE');
  expectCodes(await remove({ topicId }), 'UNKNOWN_TOPIC_ID');
});

test('DeleteRecords trims up to the high watermark, unless the topic is only compacted', async (t) => {
  const { client, store } = await start(t);
  const stream = await store.stream('x');
  await stream.appendMany(['a', 'b', 'c']);
  const trim = async (offset: number, partitionIndex = 0) =>
    (await client.call('DeleteRecords', 2, { topics: [{ name: 'x', partitions: [{ partitionIndex, offset }] }] }))
      .topics[0].partitions;
  for (const offset of [-2, 4]) expectCodes(await trim(offset), 'OFFSET_OUT_OF_RANGE');
  expectCodes(await trim(0, 1), 'UNKNOWN_TOPIC_OR_PARTITION');
  for (const offset of [2, 1, 0]) assert.equal((await trim(offset))[0].lowWatermark, 2);
  assert.deepEqual(await texts(stream.read()), ['c']);
  assert.equal((await trim(-1))[0].lowWatermark, 3);
  await stream.configure({ cleanup: 'compact' });
  expectCodes(await trim(3), 'POLICY_VIOLATION');
});
