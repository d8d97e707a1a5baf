import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { until } from '../../support/child-processes.ts';
import { type Fields, type RawClient, simulatedKafka, startKafka } from '../../support/kafka.ts';
import { openStore } from '../../support/test-store.ts';

const metadata = Buffer.from('metadata');
const assignment = Buffer.from('assignment');
const JOIN = {
  groupId: 'g',
  sessionTimeoutMs: 1_800_000,
  rebalanceTimeoutMs: 1_800_000,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata }],
};

/** Makes the client the only member of a stable group, and returns what identifies it. */
async function settle(client: RawClient, groupInstanceId: string | null = null): Promise<Fields> {
  const { memberId, generationId } = await client.call('JoinGroup', groupInstanceId === null ? 3 : 5, {
    ...JOIN,
    groupInstanceId,
  });
  const member = { groupId: 'g', memberId, generationId };
  await client.call('SyncGroup', 3, { ...member, assignments: [{ memberId, assignment }] });
  return member;
}

function rebalancing(client: RawClient, member: Fields): Promise<void> {
  return until('the rebalance', async () => (await client.call('Heartbeat', 4, member)).errorCode !== CODES.NONE);
}

test('FindCoordinator names this broker for groups, and refuses transactions with a reason', async (t) => {
  const { connect, broker } = await startKafka(t);
  const client = await connect();
  for (let version = 0; version <= 6; version += 1) {
    const find = async (keyType: number): Promise<Fields> => {
      const response = await client.call('FindCoordinator', version, {
        keyType,
        key: 'g',
        coordinatorKeys: ['f', 'g'],
      });
      return version < 4 ? response : response.coordinators[1];
    };
    const { errorCode, nodeId, host, port } = await find(0);
    assert.deepEqual([errorCode, nodeId, `${host}:${port}`], [0, 1, broker.address]);
    if (version === 0) continue;
    const refused = await find(1);
    assert.deepEqual([refused.errorCode, refused.nodeId, (await find(2)).errorCode], [53, -1, CODES.INVALID_REQUEST]);
    assert.match(refused.errorMessage, /does not support transactions/);
  }
});

test('a member with the longest client id joins, syncs and leaves in every version', async (t) => {
  const client = await (await startKafka(t)).connect();
  client.clientId = '€'.repeat(10_922);
  for (let version = 0; version <= 9; version += 1) {
    let joined = await client.call('JoinGroup', version, JOIN);
    const { memberId } = joined;
    if (version >= 4) {
      assert.deepEqual([joined.errorCode, joined.generationId, joined.protocolName], [79, -1, version < 7 ? '' : null]);
      joined = await client.call('JoinGroup', version, { ...JOIN, memberId });
    }
    assert.deepEqual(joined.members, [{ memberId, groupInstanceId: null, metadata }]);
    const member = { groupId: 'g', memberId, generationId: 2 * version + 1 };
    assert.equal((await client.call('SyncGroup', 5, member)).errorCode, CODES.INCONSISTENT_GROUP_PROTOCOL);
    const sync = {
      ...member,
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: [{ memberId, assignment }],
    };
    assert.deepEqual((await client.call('SyncGroup', version % 6, sync)).assignment, assignment);
    assert.equal((await client.call('Heartbeat', version % 5, member)).errorCode, CODES.NONE);
    await client.call('LeaveGroup', version % 6, { ...member, members: [member] });
    assert.equal((await client.call('LeaveGroup', 0, member)).errorCode, CODES.UNKNOWN_MEMBER_ID);
  }
});

test('LeaveGroup answers for each member of a batch', async (t) => {
  const client = await (await startKafka(t)).connect();
  await settle(client, 'i');
  const members = [{ memberId: 'x', groupInstanceId: 'i' }, {}, { groupInstanceId: 'i' }, { groupInstanceId: 'i' }];
  const left = await client.call('LeaveGroup', 5, { groupId: 'g', members });
  assert.deepEqual(
    [left, ...left.members].map(({ errorCode }: Fields): unknown => errorCode),
    [0, 82, 25, 0, 25],
  );
  assert.equal((await client.call('LeaveGroup', 5, { members })).errorCode, CODES.INVALID_GROUP_ID);
});

test('a member whose connection ends during its join stays in the group', async (t) => {
  const { connect } = await startKafka(t);
  const [first, second] = [await connect(), await connect()];
  const member = await settle(first);
  second.send('JoinGroup', 3, JOIN);
  await rebalancing(first, member);
  second.socket.end();
  second.socket.resume();
  await second.closed;
  assert.equal((await first.call('JoinGroup', 3, { ...JOIN, ...member })).members.length, 2);
});

test('closing the listener sends a waiting member to look for the coordinator', async (t) => {
  const { connect, broker } = await startKafka(t, { shutdownGrace: 3_600_000 });
  const [first, second] = [await connect(), await connect()];
  const member = await settle(first);
  const waiting = second.call('JoinGroup', 3, JOIN);
  await rebalancing(first, member);
  await broker.close();
  assert.equal((await waiting).errorCode, CODES.NOT_COORDINATOR);
});

test('a group is listed and described, and deleted only once it is empty', async (t) => {
  const client = await (await startKafka(t)).connect();
  const member = await settle(client, 'i');
  const overview = { groupId: 'g', protocolType: 'consumer', groupState: 'Stable' };
  const list = async (filter: object): Promise<unknown> => (await client.call('ListGroups', 5, filter)).groups;
  assert.deepEqual(await list({ statesFilter: ['STABLE'], typesFilter: ['Classic'] }), [
    { ...overview, groupType: 'classic' },
  ]);
  assert.deepEqual([await list({ statesFilter: ['Empty'] }), await list({ typesFilter: ['consumer'] })], [[], []]);

  const { groups } = await client.call('DescribeGroups', 5, {
    groups: ['g', 'g', 'x'],
    includeAuthorizedOperations: true,
  });
  const who = { memberId: member.memberId, groupInstanceId: 'i', clientId: 'test', clientHost: '/127.0.0.1' };
  const members = [{ ...who, memberMetadata: metadata, memberAssignment: assignment }];
  assert.deepEqual(groups[0], { ...overview, errorCode: 0, protocolData: 'range', members, authorizedOperations: 328 });
  assert.deepEqual([groups[1].errorCode, groups[1].groupState], [0, 'Dead']);

  const remove = async (): Promise<unknown> =>
    (await client.call('DeleteGroups', 2, { groupsNames: ['g'] })).results[0].errorCode;
  assert.equal(await remove(), CODES.NON_EMPTY_GROUP);
  await client.call('LeaveGroup', 0, member);
  assert.deepEqual([await remove(), await remove(), await list({})], [CODES.NONE, CODES.GROUP_ID_NOT_FOUND, []]);
});

test('a consumer of KIP-848 is told to use the classic protocol', async (t) => {
  const client = await (await startKafka(t)).connect();
  const { errorCode, errorMessage } = await client.call('ConsumerGroupHeartbeat', 1);
  assert.equal(errorCode, CODES.UNSUPPORTED_VERSION);
  assert.match(errorMessage, /group\.protocol=classic/);
});

test('while the commits cannot be read, no group is reported as missing', async (t) => {
  const { store, broker, connect } = await startKafka(t);
  await store.stream('t');
  await (
    await connect()
  ).call('OffsetCommit', 8, { groupId: 'g', generationIdOrMemberEpoch: -1, topics: [{ name: 't', partitions: [{}] }] });
  await broker.close();
  await store.deleteStream('@kafka-commits');
  const client = await (await startKafka(t, {}, store)).connect();
  const answers = [
    await client.call('ListGroups', 5),
    (await client.call('DescribeGroups', 5, { groups: ['g'] })).groups[0],
    (await client.call('DeleteGroups', 2, { groupsNames: ['g'] })).results[0],
  ];
  for (const { errorCode } of answers) assert.equal(errorCode, CODES.COORDINATOR_NOT_AVAILABLE);
});

test('after a restart, nothing is assigned until the former members know of it or miss a heartbeat', async (t) => {
  const store = await openStore(t);
  await store.stream('t');
  let listener = await simulatedKafka(t, store, { initialRebalanceDelay: 1_000 });
  const restart = async () => {
    await listener.broker.close();
    listener = await simulatedKafka(t, store);
  };
  const call = async (name: string, fields: Fields) => (await listener.connect()).call(name, 3, fields);
  const join = () => call('JoinGroup', { ...JOIN, sessionTimeoutMs: 45_000 });
  const described = async () => (await call('DescribeGroups', { groups: ['g'] })).groups[0];
  const reaches = (count: number) => until('they join', async () => (await described()).members.length === count);
  const topics = [{ name: 't', partitions: [{}] }];
  await call('OffsetCommit', { groupId: 'g', generationIdOrMemberEpoch: -1, retentionTimeMs: -1, topics });
  const both = Promise.all([join(), join()]);
  await reaches(2);
  listener.time.advance(2_000);
  const former = await both;

  await restart();
  await restart();
  const newcomers = Promise.all([join(), join()]);
  await reaches(2);
  for (const { memberId } of [former[0], ...former]) {
    assert.equal((await described()).groupState, 'PreparingRebalance');
    assert.equal((await call('Heartbeat', { groupId: 'g', memberId })).errorCode, CODES.UNKNOWN_MEMBER_ID);
  }
  await newcomers;

  await restart();
  const alone = join();
  await reaches(1);
  listener.time.advance(14_999);
  assert.equal((await described()).groupState, 'PreparingRebalance');
  listener.time.advance(1);
  assert.equal((await alone).members.length, 1);
});
