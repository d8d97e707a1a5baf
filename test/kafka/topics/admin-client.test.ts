import assert from 'node:assert/strict';
import { test } from 'node:test';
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
  assert.deepEqual(errors, []);
});
