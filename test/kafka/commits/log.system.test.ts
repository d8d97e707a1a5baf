import assert from 'node:assert/strict';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { restore, type Store } from '../../../src/index.ts';
import { CHECKPOINT_STREAM, LOG_STREAM } from '../../../src/products/kafka/commits/recovery.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { numbered } from '../../support/test-store.ts';
import { DAY, Subject } from './subject.ts';

const UNAVAILABLE = `error ${CODES.COORDINATOR_NOT_AVAILABLE}`;

test('the log stays short without compaction, also when the listener restarts often', async (t) => {
  const subject = await Subject.open(t, { wal: { slots: 2, slotBytes: 4 * 1024 * 1024 } });
  await subject.commit('idle', 7);
  for (let round = 1; round <= 30; round += 1) {
    await Promise.all(numbered(50).map((group) => subject.commit(group, round, 'm'.repeat(4096))));
    assert.ok((await (await subject.store.stream(LOG_STREAM)).info()).records < 750);
    if (round % 5 === 0) await subject.restart();
  }
  assert.deepEqual([await subject.fetch('idle'), await subject.fetch('record 0'), subject.errors], [7, 30, []]);
  assert.equal((await (await subject.store.stream(CHECKPOINT_STREAM)).info()).records, 1);
});

test('a crash at either write of a snapshot loses nothing', async (t) => {
  const subject = await Subject.open(t);
  await subject.commit('g', 7);
  for (const writes of [0, 1]) {
    subject.around = () => Promise.reject(new Error('a failed write calls for a snapshot'));
    await subject.commit('g', 8);
    subject.batches = 0;
    subject.around = (commit) => (subject.batches > writes ? Promise.reject(new Error('crash')) : commit());
    await subject.commit('g', 8);
    await subject.restart();
    assert.equal(await subject.fetch('g'), 7);
  }
});

const LOSSES: Record<string, (store: Store) => Promise<unknown>> = {
  deleted: (store) => store.deleteStream(LOG_STREAM),
  trimmed: (store) => store.stream(LOG_STREAM).then(async (log) => log.trim((await log.info()).nextOffset)),
  truncated: (store) =>
    store.stream(LOG_STREAM).then(async (log) => log.truncate({ after: (await log.info()).firstOffset - 1 })),
};

for (const [name, lose] of Object.entries(LOSSES)) {
  test(`a log that is ${name} is repaired by a running listener, and stops the groups of a later one`, async (t) => {
    const subject = await Subject.open(t);
    await subject.commit('g', 4);
    for (const notice of [() => subject.commit('h', 1), () => subject.pass(DAY), () => subject.parts.commits.close()]) {
      await lose(subject.store);
      await notice();
      await subject.restart();
      assert.equal(await subject.fetch('g'), 4);
      assert.match(String(subject.errors.pop()), /written again/);
    }
    await lose(subject.store);
    await subject.restart();
    assert.equal(await subject.fetch('g'), UNAVAILABLE);
    assert.equal(await subject.commit('g', 1), CODES.COORDINATOR_NOT_AVAILABLE);
    assert.match(String(subject.errors), /deleting @kafka-commits and @kafka-checkpoint/);

    for (const stream of [LOG_STREAM, CHECKPOINT_STREAM]) await subject.store.deleteStream(stream);
    subject.time.passAtOnce(DAY);
    while ((await subject.fetch('g')) !== -1) await new Promise(setImmediate);
  });
}

test('foreign records are reported and skipped, but one of a newer version stops the groups', async (t) => {
  const subject = await Subject.open(t);
  await subject.commit('g', 4);
  for (const name of [LOG_STREAM, CHECKPOINT_STREAM]) await (await subject.store.stream(name)).append('hello');
  await subject.restart();
  assert.equal(await subject.fetch('g'), 4);
  assert.match(String(subject.errors), /not commits: 1/);
  await (await subject.store.stream(LOG_STREAM)).append('{"kafkaCommits":2}');
  await subject.restart();
  assert.equal(await subject.fetch('g'), UNAVAILABLE);
});

test('a corrupt log stops the groups, but not the listener', async (t) => {
  const subject = await Subject.open(t);
  await subject.commit('g', 0);
  await subject.store.close();
  for (const name of readdirSync(subject.folder.dir, { recursive: true, encoding: 'utf8' })) {
    const path = subject.folder.path(name);
    if (name.endsWith('.seg')) writeFileSync(path, Buffer.alloc(statSync(path).size));
  }
  subject.store = await subject.folder.open();
  await subject.restart();
  assert.equal(await subject.fetch('g'), UNAVAILABLE);
});

test('a restored backup has the commits', async (t) => {
  const subject = await Subject.open(t);
  await subject.commit('g', 4);
  const [backup, dir] = [join(subject.folder.parent, 'backup'), join(subject.folder.parent, 'restored')];
  await subject.store.backup(backup);
  await restore(backup, dir);
  subject.store = await subject.folder.open({ dir });
  await subject.restart();
  assert.equal(await subject.fetch('g'), 4);
});
