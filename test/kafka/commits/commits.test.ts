import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MillraceError } from '../../../src/index.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { numbered } from '../../support/test-store.ts';
import { DAY, Subject } from './subject.ts';

test('the log appears with the first commit, which survives a kill together with its mirror', async (t) => {
  const subject = await Subject.open(t);
  await subject.occupy('g');
  await subject.pass(DAY);
  assert.equal((await subject.store.streams()).length, 1);
  assert.equal(await subject.commit('g', 4), 0);
  subject.store = await subject.folder.openKilled();
  await subject.restart();
  assert.equal(await subject.fetch('g'), 4);
  assert.equal(subject.parts.commits.protocolType('g'), 'consumer');
  assert.equal(await (await subject.store.stream('t')).queryOffset('g'), 3);
});

test('a repeated commit is not written, but waits for the first', async (t) => {
  const subject = await Subject.open(t);
  await subject.occupy('g');
  await subject.commit('g', 1);
  const events: unknown[] = [];
  let repeated: Promise<unknown> | undefined;
  subject.around = async (commit) => {
    repeated ??= subject.commit('g', 2).then(() => events.push('answered'));
    events.push(await subject.fetch('g'));
    return commit().finally(() => events.push('durable'));
  };
  await subject.commit('g', 2);
  await repeated;
  assert.deepEqual(events, [1, 'durable', 'answered']);
});

test('concurrent commits or deletions share a batch, and the last of a partition counts', async (t) => {
  const subject = await Subject.open(t);
  await subject.occupy('g');
  await subject.commit('g', 1);
  subject.batches = 0;
  const others = numbered(50).map((group) => subject.commit(group, 3));
  await Promise.all([...others, subject.commit('g', 2), subject.commit('g', 1)]);
  assert.ok(subject.batches <= 2);
  subject.batches = 0;
  await Promise.all(numbered(50).map((group) => subject.parts.commits.deleteGroup(group)));
  assert.deepEqual([subject.batches, ...subject.parts.commits.groups()], [1, 'g']);
  assert.equal(await subject.fetch('g'), 1);
});

test('a write with an unknown outcome cannot outlive the next acknowledged commit', async (t) => {
  const subject = await Subject.open(t);
  await subject.occupy('g');
  await subject.commit('g', 1);
  subject.around = (commit) =>
    commit().then(() => Promise.reject(new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'lost')));
  assert.equal(await subject.commit('g', 2), CODES.COORDINATOR_NOT_AVAILABLE);
  subject.around = (commit) => commit();
  assert.equal(await subject.commit('g', 1), 0);
  await subject.restart();
  assert.equal(await subject.fetch('g'), 1);
});

test('a listener that has lost the lease changes nothing', async (t) => {
  const subject = await Subject.open(t, (await sharedStores()).options);
  const [lease, stream] = [await subject.store.stream('@lease'), await subject.store.stream('t')];
  subject.around = (commit, batch) => {
    batch.append(lease, [], { expectedOffset: 0 });
    return commit();
  };
  await subject.commit('g', 5);
  await lease.append('taken');
  assert.equal(await subject.commit('g', 0), CODES.NOT_COORDINATOR);
  await assert.rejects(subject.parts.commits.deleteGroup('g'), { code: CODES.NOT_COORDINATOR });
  await subject.restart();
  assert.deepEqual([await subject.fetch('g'), await stream.queryOffset('g'), subject.errors], [5, 4, []]);
});

test('more than a slot holds goes in steps, and a record that no slot holds is refused alone', async (t) => {
  const subject = await Subject.open(t);
  const groups = numbered(40);
  const codes = await Promise.all(
    ['\0'.repeat(30_000), ...groups].map((group) => subject.commit(group, 3, 'm'.repeat(4096))),
  );
  assert.deepEqual(codes, [CODES.INVALID_COMMIT_OFFSET_SIZE, ...groups.map(() => 0)]);
  await subject.restart();
  assert.deepEqual([...subject.parts.commits.groups()], groups);
});

test('at the memory limit, new commits are refused and existing ones move on', async (t) => {
  const subject = await Subject.open(t);
  await subject.restart({ maxBytes: 2_100 });
  const full = CODES.INVALID_COMMIT_OFFSET_SIZE;
  assert.deepEqual(await Promise.all(['a', 'b', 'c'].map((group) => subject.commit(group, 1))), [0, 0, full]);
  assert.equal(await subject.commit('a', 2), 0);
  assert.equal(await subject.commit('a', 3, 'm'.repeat(100)), full);
  await subject.parts.commits.deleteGroup('b');
  assert.equal(await subject.commit('c', 1), 0);
});

test('an idle group keeps its commits through a long downtime, and restarts do not put off its expiry', async (t) => {
  const subject = await Subject.open(t);
  await subject.commit('g', 4);
  await subject.occupy('g');
  await subject.restart({ downtime: 30 * DAY });
  await subject.restart({ downtime: 6 * DAY });
  assert.equal(await subject.fetch('g'), 4);
  await subject.pass(DAY);
  assert.equal(await subject.fetch('g'), -1);
  assert.deepEqual(await (await subject.store.stream('t')).offsets(), []);
});

test('retention counts from the last member or the last commit, and ignores a jump of the clock', async (t) => {
  const subject = await Subject.open(t);
  const kept = (): string[] => [...subject.parts.commits.groups()];
  await subject.occupy('left');
  await subject.commit('left', 1);
  await subject.pass(30 * DAY);
  await subject.occupy('left', false);
  await subject.commit('simple', 1);
  await subject.commit('brief', 1, '', DAY);
  await subject.pass(6 * DAY);
  assert.deepEqual(kept(), ['left', 'simple']);
  await subject.commit('simple', 1);
  await subject.restart({ downtime: DAY });
  subject.time.jump(subject.time.now() + 100 * DAY);
  await subject.pass(DAY);
  assert.deepEqual(kept(), ['simple']);
  await subject.pass(5 * DAY);
  assert.deepEqual(kept(), []);
});

test('a topic that is created again has no commits', async (t) => {
  const subject = await Subject.open(t);
  await subject.commit('g', 4);
  await subject.store.deleteStream('t');
  await subject.store.stream('t');
  assert.equal(await subject.fetch('g'), -1);
  await subject.pass(DAY);
  assert.equal(subject.parts.commits.protocolType('g'), undefined);
});
