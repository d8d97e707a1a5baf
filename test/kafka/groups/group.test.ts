import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assigned, outcome, protocols, REBALANCE, SESSION, SimulatedGroup } from './simulated-group.ts';

test('only the leader learns the members, and followers wait for its assignments', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.joined();
  assert.match(a.memberId, /^a-[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
  assert.deepEqual([a.joined?.members?.length, b.joined?.members, b.joined?.leader], [2, [], a.memberId]);
  const waiting = b.sync();
  group.pass(2 * SESSION, a);
  assert.equal(outcome(waiting), 'waiting');
  assert.deepEqual([a.sync(), waiting, b.sync()].map(assigned), ['a2', 'b2', 'b2']);
  group.pass(3 * REBALANCE, a, b);
  assert.equal(group.status(), 'Stable a b');
});

test('requests with a wrong member, generation or protocol leave the group alone', () => {
  const group = new SimulatedGroup();
  const [a] = group.stable();
  assert.equal(a.heartbeat({ generationId: 1 }), 'ILLEGAL_GENERATION');
  assert.equal(outcome(a.sync({ generationId: 3 })), 'ILLEGAL_GENERATION');
  for (const wrong of [{ memberId: 'x' }, { groupInstanceId: 'x' }, { groupId: 'x' }]) {
    const outcomes = [
      a.heartbeat(wrong),
      outcome(a.sync(wrong)),
      outcome(group.client('c').join({ ...a.identity, ...wrong })),
    ];
    assert.deepEqual(new Set(outcomes), new Set(['UNKNOWN_MEMBER_ID']));
  }
  const joins = [protocols(), protocols('other'), { protocolType: 'connect' }].map((wrong) => a.join(wrong));
  for (const answer of [...joins, a.sync({ protocolName: 'other' }), a.sync({ protocolType: 'connect' })]) {
    assert.equal(outcome(answer), 'INCONSISTENT_GROUP_PROTOCOL');
  }
  assert.equal(group.status(), 'Stable a b');
});

test('the protocol with the most votes among those that all support is chosen', () => {
  const group = new SimulatedGroup({ initialRebalanceDelay: 1 });
  const answers = group.client('a').join(protocols('x', 'x', 'range', 'sticky'));
  group.client('b').join(protocols('x', 'sticky', 'range'));
  group.client('c').join(protocols('sticky', 'range'));
  group.pass(2);
  assert.equal(answers[0]?.protocolName, 'sticky');
  assert.deepEqual(answers[0].members?.[0]?.metadata, new TextEncoder().encode('sticky'));
});

test('a pending member holds up a rebalance until it joins, leaves or expires', () => {
  for (const end of ['join', 'leave', 'expire'] as const) {
    const group = new SimulatedGroup();
    const [a, b] = group.stable();
    const c = group.client('c');
    assert.equal(outcome(c.join({ asksForId: true })), 'MEMBER_ID_REQUIRED');
    assert.equal(group.status(), 'Stable a b');
    a.join();
    b.join();
    group.pass(SESSION - 1);
    assert.equal(group.status(), 'PreparingRebalance a b');
    if (end === 'expire') group.pass(1);
    else c[end]();
    assert.equal(group.status(), `CompletingRebalance a b${end === 'join' ? ' c' : ''}`);
  }
});

test('the initial delay repeats while members arrive, up to the rebalance timeout', () => {
  for (const [arrivals, duration] of [
    [0, 8_000],
    [1, 16_000],
    [4, REBALANCE],
  ] as const) {
    const group = new SimulatedGroup({ initialRebalanceDelay: 8_000 });
    const first = group.client('a').join();
    for (let index = 0; index < arrivals; index += 1)
      group.time.after(index * 8_000 + 1, () => group.client('b').join());
    group.pass(duration - 1);
    assert.equal(outcome(first), 'waiting');
    group.pass(1);
    assert.equal(first[0]?.members?.length, arrivals + 1);
  }
});

test('a silent leader is replaced after its session timeout', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.stable();
  group.pass(SESSION - 1, b);
  assert.equal(b.heartbeat(), 'NONE');
  group.pass(1);
  assert.deepEqual([a.heartbeat(), b.heartbeat()], ['UNKNOWN_MEMBER_ID', 'REBALANCE_IN_PROGRESS']);
  assert.equal(b.join()[0]?.leader, b.memberId);
});

test('heartbeats do not save a member that fails to join again', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.stable();
  a.join({ rebalanceTimeoutMs: 1 });
  group.pass(REBALANCE - 1, b);
  assert.equal(group.status(), 'PreparingRebalance a b');
  group.pass(1);
  assert.equal(group.status(), 'CompletingRebalance a');
});

test('heartbeats do not save a leader or follower that fails to sync', () => {
  for (const [index, expected] of [
    [0, 'NONE'],
    [1, 'REBALANCE_IN_PROGRESS'],
  ] as const) {
    const group = new SimulatedGroup();
    const clients = group.joined();
    const answer = clients[index].sync();
    group.pass(REBALANCE, ...clients);
    assert.deepEqual([outcome(answer), group.status()], [expected, `PreparingRebalance ${clients[index].name}`]);
  }
});

test('a first join waits five minutes at most', () => {
  const group = new SimulatedGroup();
  const clients = group.stable();
  const answer = group.client('c').join({ rebalanceTimeoutMs: 3_600_000 });
  group.pass(299_999, ...clients);
  assert.equal(outcome(answer), 'waiting');
  group.pass(1);
  assert.equal(outcome(answer), 'UNKNOWN_MEMBER_ID');
});

test('a follower starts a rebalance only with new metadata, as after a cooperative revocation', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.stable();
  assert.deepEqual([b.join()[0]?.generationId, group.status()], [2, 'Stable a b']);
  b.join({ protocols: [{ name: 'range', metadata: Buffer.from('owns less') }] });
  assert.equal(outcome(a.sync()), 'REBALANCE_IN_PROGRESS');
  assert.deepEqual([a.join()[0]?.generationId, a.join()[0]?.generationId], [3, 3]);
});

test('a static member that restarts keeps its assignment and fences its former self', () => {
  const group = new SimulatedGroup();
  const [a, former] = group.stable('A', 'B');
  const b = group.client('B');
  assert.equal(b.join({ asksForId: true })[0]?.skipAssignment, false);
  assert.equal(assigned(b.sync()), 'B2');
  const outcomes = [
    former.heartbeat(),
    former.commit(),
    former.leave(),
    outcome(former.sync()),
    outcome(former.join()),
  ];
  assert.deepEqual(new Set(outcomes), new Set(['FENCED_INSTANCE_ID']));
  group.pass(2 * REBALANCE, a, b);
  assert.equal(group.status(), 'Stable A B');
});

test('a static leader that restarts is kept from assigning', () => {
  const group = new SimulatedGroup();
  group.stable('A', 'B');
  const [newer] = group.client('A').join();
  assert.deepEqual([newer?.leader, newer?.skipAssignment, newer?.members?.length], [newer?.memberId, true, 2]);
  const [older] = group.client('A').join({ canSkipAssignment: false });
  assert.deepEqual([older?.leader, older?.members, group.status()], [newer?.memberId, [], 'Stable A B']);
});

test('a static restart rebalances while the leader assigns, or if it changes the protocol', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.joined('A', 'B');
  const answers = [b.sync(), group.client('B').join(), group.client('B').join(protocols('sticky', 'range'))];
  assert.deepEqual(answers.map(outcome), ['FENCED_INSTANCE_ID', 'FENCED_INSTANCE_ID', 'waiting']);
  a.join();
  assert.equal(assigned(a.sync()), 'A3');
  group.client('A').join(protocols('sticky', 'range'));
  assert.equal(group.status(), 'PreparingRebalance A B');
});

test('a static member that misses a rebalance stays a member, but not the leader', () => {
  const group = new SimulatedGroup();
  const [a, b] = group.stable('A', 'b');
  b.leave();
  group.pass(2 * REBALANCE, a);
  assert.equal(group.status(), 'PreparingRebalance A');
  const c = group.client('c');
  c.join();
  group.pass(REBALANCE, a);
  assert.deepEqual([c.joined?.leader, group.status()], [c.memberId, 'CompletingRebalance A c']);
});
