/** Trims, truncations and deletions of records that are only in the WAL. */
import assert from 'node:assert/strict';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { restore, type Store, type Stream } from '../../src/index.ts';
import { behindOutages } from '../support/outage-object-store.ts';
import { coded, numbered, StoreFolder, texts } from '../support/test-store.ts';
import { ProducerWorker } from './producers/producer-worker.ts';

const OUT_OF_RANGE = coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE');
const DEADLINE = { deletionDeadline: 3_600_000 };

/** Records 0 to 9 in a segment, 10 to 19 in the WAL. */
async function halfFlushed(store: Store): Promise<Stream> {
  const stream = await store.stream('a');
  await stream.appendMany(numbered(10));
  await store.flush();
  await stream.appendMany(numbered(10, 'record ', 10));
  return stream;
}

async function assertHolds(store: Store, first: number, next: number): Promise<void> {
  const stream = await store.stream('a');
  const expected = numbered(next - first, 'record ', first);
  assert.deepEqual(await texts(stream.read()), expected);
  assert.deepEqual(await texts(stream.read({ from: { timestamp: 0 } })), expected);
  assert.deepEqual(await texts(stream.read({ from: 0, onTrimmed: 'skip' })), expected);
  assert.deepEqual(await texts(stream.read({ from: first })), expected);
  assert.deepEqual(await texts(stream.read({ from: 'last' })), expected.slice(-1));
  await assert.rejects(texts(stream.read({ from: first - 1 })), OUT_OF_RANGE);
  assert.equal(await stream.get(first - 1), undefined);
  assert.equal((await stream.get(first))?.value?.toString(), expected[0]);
  const { firstOffset, nextOffset, durableOffset, records } = await stream.info();
  assert.deepEqual([firstOffset, nextOffset, durableOffset, records], [first, next, next, next - first]);
  assert.deepEqual((await store.verify()).problems, []);
}

for (const first of [15, 20]) {
  test(`a trim to ${first} of 20 writes no segment, and holds at once, after a kill and after the flush`, async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const stream = await halfFlushed(store);
    const told = new Promise((resolve) => store.once('trim', ({ firstOffset }) => resolve(firstOffset)));
    await stream.trim(first);
    assert.equal(store.stats().flush?.segments, 1);
    assert.equal(await told, first);
    await assertHolds(store, first, 20);
    await assert.rejects(stream.truncate({ after: first - 2 }), OUT_OF_RANGE);
    await assertHolds(await folder.openKilled(), first, 20);
    await store.flush();
    await assertHolds(store, first, 20);
  });
}

test('a trim passes a truncation that is not flushed', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('a');
  await stream.appendMany(numbered(30, 'truncated '));
  await store.flush();
  await stream.truncate({ after: 4 });
  await stream.appendMany(numbered(15, 'record ', 5));
  await stream.trim(12);
  assert.equal(store.stats().flush?.segments, 1);
  await assertHolds(store, 12, 20);
  await assertHolds(await folder.openKilled(), 12, 20);
  await store.flush();
  await assertHolds(store, 12, 20);
});

test('a trim waits until its records are durable, and is refused when a truncation took them first', async (t) => {
  const stream = await (await new StoreFolder(t).open()).stream('a');
  let isDurable = false;
  void stream.appendMany(numbered(10)).then(() => (isDurable = true));
  await stream.trim(5);
  assert.ok(isDurable);
  await Promise.all([stream.truncate({ after: 6 }), assert.rejects(stream.trim(9), OUT_OF_RANGE)]);
  assert.deepEqual(await texts(stream.read()), numbered(2, 'record ', 5));
});

test('a reader that rests in the memtable is overtaken', async (t) => {
  const stream = await (await new StoreFolder(t).open()).stream('a');
  await stream.append('record 0');
  const reader = stream.readBatches({ follow: true });
  await reader.next();
  await stream.appendMany(numbered(9, 'record ', 1));
  await stream.trim(5);
  await assert.rejects(reader.next(), OUT_OF_RANGE);
});

test('a read-only store and its backup show no trimmed record', async (t) => {
  const folder = new StoreFolder(t);
  await (await halfFlushed(await folder.open())).trim(15);
  const reader = await folder.open({ readOnly: true });
  await assertHolds(reader, 15, 20);
  const [backups, restored] = [join(folder.parent, 'backups'), join(folder.parent, 'restored')];
  await reader.backup(backups);
  await restore(backups, restored);
  const store = await folder.open({ dir: restored });
  await (await store.stream('a')).append('record 20');
  await assertHolds(store, 15, 21);
});

test('a trim frees segments while the object store takes no flush', async (t) => {
  const folder = new StoreFolder(t);
  const outage = join(folder.parent, 'outage');
  const store = await folder.open({ objects: behindOutages({ root: join(folder.parent, 'objects'), outage }) });
  const stream = await halfFlushed(store);
  writeFileSync(outage, '');
  await stream.trim(15);
  assert.deepEqual(await store.objects(), []);
  await assertHolds(store, 15, 20);
  rmSync(outage);
});

test('a stream that a producer holds is trimmed without a flush', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const producer = await ProducerWorker.start(store);
  t.after(() => producer.kill());
  await producer.do({ type: 'stream', name: 'a' });
  await producer.do({ type: 'appendMany', name: 'a', values: numbered(20) });
  await (await store.stream('a')).trim(15);
  assert.equal(store.stats().flush?.segments, 0);
  await assertHolds(store, 15, 20);
  await assertHolds(await folder.openKilled(), 15, 20);
});

test('a trim whose records the WAL has lost removes those that are left, and none that follow', async (t) => {
  const folder = new StoreFolder(t);
  const stream = await halfFlushed(await folder.open());
  const shorter = join(folder.parent, 'shorter');
  cpSync(folder.path('wal'), shorter, { recursive: true });
  await stream.appendMany(numbered(10, 'lost '));
  await stream.trim(25);
  const dir = folder.kill();
  cpSync(shorter, join(dir, 'wal'), { recursive: true });
  const store = await folder.open({ dir });
  assert.equal(await (await store.stream('a')).append('record 20'), 20);
  await assertHolds(store, 20, 21);
  await store.close();
  await assertHolds(await folder.open({ dir }), 20, 21);
});

test('a truncation starts its deadline before it is flushed', async (t) => {
  const store = await new StoreFolder(t).open({ compaction: false });
  const stream = await store.stream('a', { ifNew: DEADLINE });
  await stream.appendMany(numbered(10));
  await store.flush();
  await stream.truncate({ after: 4 });
  const truncatedBy = Date.now();
  while (Date.now() <= truncatedBy) await new Promise(setImmediate);
  await store.flush();
  const [object] = await store.objects();
  assert.ok((object?.rewriteBy ?? Infinity) <= truncatedBy + DEADLINE.deletionDeadline);
});

test('deleting a stream with a deadline does not wait for a blocked producer', async (t) => {
  const store = await new StoreFolder(t).open();
  const producer = await ProducerWorker.start(store);
  await producer.do({ type: 'stream', name: 'b' });
  await (await store.stream('a', { ifNew: DEADLINE })).append('deleted');
  void producer.do({ type: 'spin', milliseconds: 3_600_000 });
  assert.equal(await store.deleteStream('a').finally(() => producer.kill()), true);
});

test('unflushed records of a deleted stream with a deadline reach no segment', async (t) => {
  const store = await new StoreFolder(t).open({ compaction: false });
  await (await store.stream('a', { ifNew: DEADLINE })).append('deleted');
  await (await store.stream('b')).append('kept');
  await store.deleteStream('a');
  await store.flush();
  const [object] = await store.objects();
  assert.deepEqual([object?.liveRuns, object?.rewriteBy], [1, undefined]);
});
