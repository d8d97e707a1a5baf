import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Budget } from '../../../src/products/kafka/groups/budget.ts';
import { VACANT_GROUPS_MAX, VACANT_RETENTION } from '../../../src/products/kafka/groups/coordinator.ts';
import { assigned, outcome, SESSION, SimulatedGroup } from './simulated-group.ts';

test('a refused join creates no group', () => {
  const group = new SimulatedGroup();
  const wrong = [{ groupId: '' }, { sessionTimeoutMs: 5_999 }, { sessionTimeoutMs: 1_800_001 }, { protocolType: '' }];
  assert.deepEqual(
    wrong.map((fields) => outcome(group.client('a').join(fields))),
    ['INVALID_GROUP_ID', 'INVALID_SESSION_TIMEOUT', 'INVALID_SESSION_TIMEOUT', 'INCONSISTENT_GROUP_PROTOCOL'],
  );
  assert.deepEqual(group.coordinator.list(), []);
});

test('members commit unless they await assignments, and outsiders only while there are no members', () => {
  const group = new SimulatedGroup();
  const outsider = group.client('x');
  assert.deepEqual([outsider.commit(), outsider.commit(1)], ['NONE', 'ILLEGAL_GENERATION']);
  const [a] = group.joined();
  assert.deepEqual([a.commit(), outsider.commit()], ['REBALANCE_IN_PROGRESS', 'UNKNOWN_MEMBER_ID']);
  a.sync();
  group.pass(SESSION - 1);
  assert.deepEqual([a.commit(), a.commit(1), a.commit(-1)], ['NONE', 'ILLEGAL_GENERATION', 'ILLEGAL_GENERATION']);
  group.pass(SESSION - 1);
  assert.deepEqual([group.status(), a.commit()], ['PreparingRebalance a', 'NONE']);
  a.leave();
  assert.deepEqual([outsider.commit(), a.commit()], ['NONE', 'UNKNOWN_MEMBER_ID']);
});

test('an unreadable subscription counts as one to every topic', () => {
  const group = new SimulatedGroup();
  const subscribed = (): string[] => ['t', 'u'].filter((topic) => group.coordinator.isSubscribed('g', topic));
  const a = group.client('a');
  a.join();
  assert.deepEqual(subscribed(), ['t', 'u']);
  a.join({ protocols: [{ name: 'range', metadata: Buffer.from('000300000001000174ffffffff', 'hex') }] });
  assert.deepEqual(subscribed(), ['t']);
  a.leave();
  assert.deepEqual(subscribed(), []);
});

test('maxMembers counts the members and pending members of all groups', () => {
  const group = new SimulatedGroup({ maxMembers: 3 });
  const [a] = group.stable('a', 'B');
  const c = group.client('c');
  c.join({ groupId: 'h', asksForId: true });
  for (const asksForId of [true, false])
    assert.equal(outcome(group.client('d').join({ asksForId })), 'GROUP_MAX_SIZE_REACHED');
  assert.deepEqual([c.join({ groupId: 'h' }), group.client('B').join()].map(outcome), ['NONE', 'NONE']);
  a.leave();
  assert.equal(outcome(group.client('d').join({ groupId: 'i' })), 'NONE');
});

test('metadata and assignments beyond the budget are refused, and the group goes on', () => {
  const group = new SimulatedGroup({}, new Budget(10, 2_000));
  const [a, b] = group.joined('a', 'B');
  const large = Buffer.alloc(1_500);
  const joins = [a, group.client('B'), group.client('c')].map((client) =>
    client.join({ protocols: [{ name: 'range', metadata: large }] }),
  );
  assert.equal(group.status(), 'CompletingRebalance B a');
  const syncs = [b.sync(), a.sync({ assignments: [{ memberId: a.memberId, assignment: large }] })];
  for (const answer of [...joins, ...syncs]) assert.equal(outcome(answer), 'GROUP_MAX_SIZE_REACHED');
  a.join();
  b.join();
  assert.equal(assigned(a.sync()), 'a3');
});

test('groups without members are forgotten by count and by age', () => {
  const group = new SimulatedGroup();
  group.client('a').join();
  group.pass(SESSION);
  const clients = group.stable();
  for (let index = 0; index < VACANT_GROUPS_MAX + 5; index += 1) group.client('x').join({ groupId: `${index}` });
  group.pass(SESSION, ...clients);
  assert.equal(group.coordinator.list().length, VACANT_GROUPS_MAX + 1);
  group.pass(VACANT_RETENTION, ...clients);
  assert.deepEqual(group.coordinator.list(), [{ groupId: 'g', groupState: 'Stable', protocolType: 'consumer' }]);
});

test('closing ends every wait and timer', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.joined();
  const waiting = b.sync();
  group.client('c').join({ asksForId: true });
  group.coordinator.close();
  assert.deepEqual(
    new Set([outcome(waiting), outcome(a.join()), a.heartbeat(), a.commit()]),
    new Set(['NOT_COORDINATOR']),
  );
  assert.equal(group.time.next(), false);
});
