import assert from 'node:assert/strict';
import { test } from 'node:test';
import kafkajs from 'kafkajs';
import { atEnd } from '../../support/at-end.ts';
import { startKafka } from '../../support/kafka.ts';

test('kafkajs administers topics', async (t) => {
  const { kafka, store, errors } = await startKafka(t);
  const admin = kafka.admin();
  atEnd(t, () => admin.disconnect());
  await admin.connect();
  await store.stream('plain');
  assert.equal(await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3 }] }), true);
  assert.deepEqual(await admin.listTopics(), ['orders', 'plain']);
  assert.equal((await admin.fetchTopicMetadata({ topics: ['orders'] })).topics[0]?.partitions.length, 3);
  await admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 4 }] });
  const resource = { type: kafkajs.ConfigResourceTypes.TOPIC, name: 'orders' };
  await admin.alterConfigs({
    validateOnly: false,
    resources: [{ ...resource, configEntries: [{ name: 'retention.ms', value: '5000' }] }],
  });
  assert.deepEqual((await store.findStream('orders@3'))?.config.retention, { maxAge: 5_000 });
  const { resources } = await admin.describeConfigs({
    includeSynonyms: true,
    resources: [{ ...resource, configNames: ['retention.ms'] }],
  });
  assert.deepEqual(
    resources[0]?.configEntries.map((entry) => [entry.configValue, entry.isDefault, entry.configSynonyms.length]),
    [['5000', false, 2]],
  );
  assert.equal((await admin.describeCluster()).controller, 1);
  await admin.deleteTopics({ topics: ['orders'] });
  assert.deepEqual(await store.streams({ prefix: 'orders' }), []);
  assert.deepEqual(errors, []);
});
