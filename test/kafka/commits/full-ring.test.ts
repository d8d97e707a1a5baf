import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { until } from '../../support/child-processes.ts';
import { storeBehindOutages } from '../../support/full-ring.ts';
import { type RawClient, simulatedKafka } from '../../support/kafka.ts';

async function commit(client: RawClient, committedOffset: bigint): Promise<number> {
  const topics = [{ name: 't', partitions: [{ committedOffset }] }];
  return (await client.call('OffsetCommit', 8, { groupId: 'g', topics })).topics[0].partitions[0].errorCode;
}

async function committed(client: RawClient): Promise<bigint> {
  return (await client.call('OffsetFetch', 2, { groupId: 'g' })).topics[0].partitions[0].committedOffset;
}

async function joinAndSync(client: RawClient, groupId: string): Promise<number> {
  const join = { groupId, sessionTimeoutMs: 1_800_000, protocolType: 'consumer', protocols: [{ name: 'range' }] };
  const { memberId, generationId } = await client.call('JoinGroup', 0, join);
  return (await client.call('SyncGroup', 0, { groupId, memberId, generationId })).errorCode;
}

/** The group has committed 1, and its commit of 2 waits for room. */
async function stalled(t: TestContext) {
  const { store, fill, recover, queuedBytes } = await storeBehindOutages(t);
  await store.stream('t');
  const listener = await simulatedKafka(t, store);
  const client = await listener.connect();
  await commit(client, 1n);
  fill();
  const before = queuedBytes();
  const waiting = commit(client, 2n);
  await until('it waits', async () => queuedBytes() > before);
  return { ...listener, store, client, waiting, recover };
}

test('commits time out, so that heartbeats get through, and those that have not begun are dropped', async (t) => {
  const { client, waiting, time, recover } = await stalled(t);
  const codes: number[] = [];
  for (const answer of [waiting, commit(client, 3n)]) void answer.then((code) => codes.push(code));
  await until('both are answered', async () => (time.advance(5_000), codes.length === 2)).finally(recover);
  assert.deepEqual(codes, [CODES.COORDINATOR_NOT_AVAILABLE, CODES.COORDINATOR_NOT_AVAILABLE]);
  await client.call('OffsetDelete', 0, { groupId: 'g' });
  assert.equal(await committed(client), 2n);
});

test("a partition's next owner sees the commit that was under way, and other groups do not wait", async (t) => {
  const { connect, waiting, recover } = await stalled(t);
  const [next, other] = [await connect(), await connect()];
  const position = joinAndSync(next, 'g').then(() => committed(next));
  for (const group of ['a', 'b', 'c']) assert.equal(await joinAndSync(other, group), 0);
  recover();
  assert.deepEqual([await waiting, await position], [0, 2n]);
});

test('a listener reads the commits only when its predecessor has stopped writing them', async (t) => {
  const { store, broker, time, recover, waiting } = await stalled(t);
  waiting.catch(() => undefined);
  let isClosed = false;
  void broker.close().then(() => (isClosed = true));
  await until('it is closed', async () => (time.advance(5_000), isClosed));
  let hasStarted = false;
  const starting = simulatedKafka(t, store, {}, time).finally(() => (hasStarted = true));
  await until('the next has started', async () => hasStarted || (time.advance(5_000), false));
  const client = await (await starting).connect();
  recover();
  await until('it has loaded', async () => (await client.call('OffsetFetch', 2)).errorCode === 0);
  assert.equal(await committed(client), 2n);
});
