import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { type RawClient, type StartedKafka, startKafka } from '../../support/kafka.ts';
import type { Answer } from './subject.ts';

async function start(t: TestContext): Promise<StartedKafka & { client: RawClient }> {
  const started = await startKafka(t);
  for (const name of ['a', 'b']) await (await started.store.stream(name)).appendMany(['1', '2', '3']);
  return { ...started, client: await started.connect() };
}

function topic(name: string, fields: object = {}): object {
  return { name, partitions: [{ partitionIndex: 0, committedOffset: 2n, ...fields }] };
}

function codesOf({ topics }: Answer): number[] {
  return topics.map(({ partitions }) => partitions[0].errorCode);
}

test('every version returns what was committed, exactly', async (t) => {
  const { client } = await start(t);
  for (const [index, committedOffset] of [
    0n,
    -1n,
    3n,
    99n,
    2n ** 63n - 1n,
    -(2n ** 63n),
    2n ** 53n + 1n,
    1n,
  ].entries()) {
    const version = index + 1;
    const committedMetadata = index === 0 ? null : 'é'.repeat(4096);
    const topics = [topic('a', { committedOffset, committedMetadata, committedLeaderEpoch: 3 })];
    assert.deepEqual(codesOf(await client.call('OffsetCommit', version, { groupId: '', topics })), [0]);
    const wanted = { groupId: '', topics: [{ name: 'a', partitionIndexes: [0, 1, 0] }] };
    const response = await client.call<Answer>('OffsetFetch', version, { ...wanted, groups: [wanted] });
    const committedLeaderEpoch = version >= 6 ? 3 : -1;
    assert.deepEqual((response.groups[0] ?? response).topics[0].partitions, [
      { partitionIndex: 0, committedOffset, committedLeaderEpoch, metadata: committedMetadata ?? '', errorCode: 0 },
      { partitionIndex: 1, committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode: 0 },
    ]);
  }
});

test('partitions fail alone, and batched groups get all their topics', async (t) => {
  const { client } = await start(t);
  const topics = [
    topic('a'),
    topic('none'),
    topic('a', { partitionIndex: 1 }),
    topic('b', { committedMetadata: 'm'.repeat(4097) }),
  ];
  const stale = { groupId: 'h', generationIdOrMemberEpoch: 4, topics };
  assert.deepEqual(codesOf(await client.call('OffsetCommit', 8, stale)), [22, 3, 3, 22]);
  assert.deepEqual(codesOf(await client.call('OffsetCommit', 8, { groupId: 'g', topics })), [0, 3, 3, 12]);
  const { groups } = await client.call<Answer>('OffsetFetch', 8, {
    groups: ['g', 'h', 'g'].map((groupId) => ({ groupId })),
  });
  assert.deepEqual(
    groups.map((group) => group.topics.map(({ name }) => name)),
    [['a'], []],
  );
});

test('OffsetDelete spares the topics that members subscribe to', async (t) => {
  const { client, store } = await start(t);
  const topics = [topic('a'), topic('b'), topic('none')];
  const remove = (groupId: string): Promise<Answer> => client.call('OffsetDelete', 0, { groupId, topics });
  const subscriptionToA = Buffer.from('000000000001000161ffffffff', 'hex');
  for (const groupId of ['consumer', 'connect', 'simple']) {
    await client.call('OffsetCommit', 8, { groupId, topics });
    const join = { groupId, protocolType: groupId, protocols: [{ name: 'range', metadata: subscriptionToA }] };
    if (groupId !== 'simple') await client.call('JoinGroup', 0, { ...join, sessionTimeoutMs: 600_000 });
  }
  assert.deepEqual(codesOf(await remove('consumer')), [CODES.GROUP_SUBSCRIBED_TO_TOPIC, 0, 3]);
  assert.deepEqual(codesOf(await remove('simple')), [0, 0, 3]);
  assert.equal((await remove('simple')).errorCode, CODES.GROUP_ID_NOT_FOUND);
  assert.equal((await remove('connect')).errorCode, CODES.NON_EMPTY_GROUP);
  assert.equal((await remove('')).errorCode, CODES.INVALID_GROUP_ID);
  assert.deepEqual(await (await store.stream('b')).offsets(), [{ reference: 'connect', offset: 1, lag: 1 }]);
});

test('with a lost log, topics are served and requests about commits are refused', async (t) => {
  const { client, store, broker } = await start(t);
  await client.call('OffsetCommit', 8, { groupId: 'g', topics: [topic('a')] });
  await broker.close();
  await store.deleteStream('@kafka-commits');
  const next = await (await startKafka(t, {}, store)).connect();
  const wanted = { groupId: 'g', topics: [{ name: 'a', partitionIndexes: [0] }] };
  assert.deepEqual(codesOf(await next.call('OffsetFetch', 1, wanted)), [CODES.COORDINATOR_NOT_AVAILABLE]);
  assert.deepEqual(codesOf(await next.call('Metadata', 1, wanted)), [0]);
});
