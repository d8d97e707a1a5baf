import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { Consumer, Kafka } from 'kafkajs';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { startKafka } from '../../support/kafka.ts';

interface Member {
  readonly consumer: Consumer;
  readonly values: string[];
  partitions: number[];
}

async function join(t: TestContext, kafka: Kafka): Promise<Member> {
  const timeouts = { sessionTimeout: 600_000, rebalanceTimeout: 600_000, heartbeatInterval: 20, maxWaitTimeInMs: 20 };
  const consumer = kafka.consumer({ groupId: 'g', ...timeouts });
  atEnd(t, () => consumer.disconnect());
  const member: Member = { consumer, values: [], partitions: [] };
  consumer.on(
    consumer.events.GROUP_JOIN,
    ({ payload }) => (member.partitions = Object.values(payload.memberAssignment).flat()),
  );
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void member.values.push(String(message.value)) });
  return member;
}

test('kafkajs consumers share the partitions, and one goes on where the other left', async (t) => {
  const { kafka, store, errors } = await startKafka(t, { defaultPartitions: 2 });
  const append = async (value: string): Promise<void> => {
    for (const name of ['orders', 'orders@1']) await (await store.stream(name)).append(value);
  };
  const first = await join(t, kafka);
  const second = await join(t, kafka);
  await until('the rebalance', async () => first.partitions.length === 1);
  await append('shared');
  await until('both records', async () => first.values.length + second.values.length >= 2);
  await first.consumer.disconnect();
  await until('the takeover', async () => second.partitions.length === 2);
  await append('alone');
  await until('the later records', async () => second.values.length >= 3);
  assert.deepEqual([first.values, second.values, errors], [['shared'], ['shared', 'alone', 'alone'], []]);
});

test('after a restart a group with commits is empty, and deleting it deletes them', async (t) => {
  const before = await startKafka(t);
  await (await before.store.stream('orders')).append('one');
  const { consumer } = await join(t, before.kafka);
  await consumer.commitOffsets([{ topic: 'orders', partition: 0, offset: '1' }]);
  await consumer.disconnect();
  await before.broker.close();

  const admin = (await startKafka(t, {}, before.store)).kafka.admin();
  atEnd(t, () => admin.disconnect());
  assert.deepEqual((await admin.listGroups()).groups, [{ groupId: 'g', protocolType: 'consumer' }]);
  assert.equal((await admin.describeGroups(['g'])).groups[0]?.state, 'Empty');
  await admin.deleteGroups(['g']);
  assert.deepEqual([(await admin.listGroups()).groups, await admin.fetchOffsets({ groupId: 'g' })], [[], []]);
});
