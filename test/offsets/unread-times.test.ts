/** The age of each consumer's oldest unread record, and what finding it costs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Feed, Store, Stream } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { ConsumerSource } from '../../src/store/consumer-source.ts';
import { until } from '../support/child-processes.ts';
import { numbered, openStore, StoreFolder } from '../support/test-store.ts';
import { leaveWaiting } from '../support/waiting-records.ts';

const DAY = 86_400_000;
const aged = (...days: number[]) => days.map((age) => ({ value: 'v', key: 'k', timestamp: Date.now() - age * DAY }));

async function daysIn(store: Store): Promise<Record<string, number>> {
  const consumers = await store.lagGauge.list();
  return Object.fromEntries(consumers.map((each) => [each.reference, Math.round(each.oldestUnreadAge! / DAY)]));
}

test('the age follows offsets, trims and truncations, in the writer and in a reader', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const feed = await store.feed('f', { prefix: 's' });
  const [stream, truncated] = [await store.stream('s'), await store.stream('cut')];
  for (const each of [stream, truncated]) await each.appendMany(aged(9, 8, 7, 6, -5));
  await store.flush();
  const offsets = { slow: 0, early: 3, done: 4 };
  for (const [name, offset] of Object.entries(offsets)) await stream.storeOffset(name, offset, { durable: true });
  await feed.storeOffset('fed', 1, { durable: true });
  await truncated.storeOffset('cut', 1, { durable: true });
  assert.deepEqual(await daysIn(store), { slow: 8, early: 0, done: 0, fed: 7, cut: 7 });
  await stream.trim(3);
  await stream.appendMany(aged(2));
  await truncated.truncate({ after: 1 });
  await truncated.appendMany(aged(1));
  const expected = { slow: 6, early: 0, done: 2, fed: 6, cut: 1 };
  assert.deepEqual(await daysIn(store), expected);
  assert.deepEqual(await daysIn(await folder.open({ readOnly: true })), expected);
  await store.flush();
  assert.deepEqual(await daysIn(store), expected);
});

test('a record that key compaction has removed is not unread, but one that waits is', async (t) => {
  const store = await openStore(t, { compaction: false });
  const [compacted, jobs] = [await store.stream('table', { cleanup: 'compact' }), await store.stream('jobs')];
  for (const each of [compacted, jobs]) await each.appendMany(aged(9, 8, 7));
  await compacted.storeOffset('reader', 0);
  await leaveWaiting(jobs);
  assert.deepEqual(await daysIn(store), { reader: 8, deliver: 8 });
  await store.flush();
  await store.compact({ force: true });
  await jobs.appendMany(aged(3));
  assert.deepEqual(await daysIn(store), { reader: 7, deliver: 8 });
});

/** Runs the consumer `mail` until `waiting` records wait. Those from `failsFrom` on fail, and the others succeed. */
async function retry(source: Stream | Feed, failsFrom: number, waiting: number): Promise<void> {
  const stop = new AbortController();
  const handle = ({ offset }: { offset: number }) => (offset < failsFrom ? undefined : Promise.reject(new Error('no')));
  const options = { backoff: () => 3_600_000, retryWaiting: true, failed: () => undefined, signal: stop.signal };
  const running = consume(source as Stream, 'mail', handle, options);
  const lags = () => ('lags' in source ? source.lags() : source.offsets());
  await until('the records wait', async () => (await lags()).some((c) => c.waiting === waiting && c.lag === waiting));
  stop.abort();
  await running;
}

for (const kind of ['stream', 'feed', 'stream with a deletion deadline']) {
  test(`the age follows the oldest waiting record of a ${kind}, whatever its key`, async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const jobs = await store.stream('jobs', kind.includes('deadline') ? { ifNew: { deletionDeadline: DAY } } : {});
    const source = kind === 'feed' ? await store.feed('f', { prefix: 'jobs' }) : jobs;
    await jobs.appendMany(aged(9, 8, 7, 6).map((record, index) => ({ ...record, key: `k${index % 2}` })));
    await retry(source, 0, 4);
    assert.deepEqual(await daysIn(store), { mail: 9 });
    await retry(source, 1, 3);
    assert.deepEqual(await daysIn(store), { mail: 8 });
    await retry(source, 2, 2);
    await store.flush();
    await store.compact({ force: true });
    assert.deepEqual(await daysIn(store), { mail: 7 });
    assert.deepEqual(await daysIn(await folder.open({ readOnly: true })), { mail: 7 });
    await retry(source, 4, 0);
    await jobs.appendMany(aged(2));
    assert.deepEqual(await daysIn(store), { mail: 2 });
  });
}

test('a waiting record keeps its age after a trim, and loses it to a move back', async (t) => {
  const store = await openStore(t);
  const [trimmed, moved] = [await store.stream('trimmed'), await store.stream('moved')];
  await trimmed.appendMany(aged(9, 8, 7));
  await retry(trimmed, 1, 2);
  await trimmed.trim(3);
  assert.deepEqual(await daysIn(store), { mail: 8 });
  await store.deleteStream('trimmed');
  await moved.appendMany(aged(9, 8, 7));
  await retry(moved, 2, 1);
  await moved.storeOffset('mail', 0, { durable: true });
  assert.deepEqual(await daysIn(store), { mail: 8 });
});

test('a survey reads few entries again while a backlog drains, also beside ten times as many', async (t) => {
  for (const records of [300, 3_000]) {
    const store = await openStore(t);
    const jobs = await store.stream('jobs');
    await jobs.appendMany(aged(9, 8, ...Array.from({ length: records - 2 }, () => 5)));
    const entriesReadFor = async (days: number): Promise<number> => {
      const { mock } = t.mock.method(JSON, 'parse');
      assert.deepEqual(await daysIn(store), { mail: days });
      const entries = mock.calls.filter(({ arguments: [text] }) => text.includes('"pieces"'));
      mock.restore();
      return entries.length;
    };
    await retry(jobs, 0, records);
    await store.lagGauge.list();
    await jobs.appendMany(aged(1));
    await retry(jobs, 0, records + 1);
    assert.equal(await entriesReadFor(9), 1);
    await retry(jobs, 1, records);
    assert.ok((await entriesReadFor(8)) < 256);
    await retry(jobs, records, 1);
    assert.ok((await entriesReadFor(1)) <= 1);
  }
});

test('the age follows a backlog of several keys, also if a survey has missed its tombstones', async (t) => {
  const store = await openStore(t);
  const jobs = await store.stream('jobs');
  const days = Array.from({ length: 900 }, (_, index) => 900 - index);
  await jobs.appendMany(aged(...days).map((record, index) => ({ ...record, key: `k${index % 3}` })));
  for (const failsFrom of [0, 1, 2, 400]) {
    await retry(jobs, failsFrom, 900 - failsFrom);
    const age = { mail: 900 - failsFrom };
    assert.deepEqual(await Promise.all([daysIn(store), daysIn(store)]), [age, age]);
  }
  // With nothing left to wait, a consumer may trim its state.
  await retry(jobs, 900, 0);
  const state = await new ConsumerSource(jobs).openPart('mail', 'state');
  await state.trim((await state.info()).nextOffset - 1);
  await jobs.appendMany(aged(3));
  await retry(jobs, 0, 1);
  assert.deepEqual(await daysIn(store), { mail: 3 });
});

test('a survey reads a record only for the consumer that has moved, also beside ten times as many', async (t) => {
  for (const streams of [10, 100]) {
    const store = await openStore(t);
    await Promise.all(
      numbered(streams, 's').map(async (name) => {
        const stream = await store.stream(name);
        await stream.appendMany(aged(3, 2, 1));
        await stream.storeOffset('c', 0);
      }),
    );
    await store.flush();
    await store.lagGauge.list();
    await (await store.stream('s0')).storeOffset('c', 1);
    await (await store.stream('s1')).append('more');
    const { mock } = t.mock.method(RecordBatch.prototype, 'timestamp');
    await store.lagGauge.list();
    assert.equal(mock.callCount(), 1);
    mock.restore();
  }
});

test('a survey reads the offsets of an unopened stream again only if they have changed', async (t) => {
  for (const streams of [10, 100]) {
    const folder = new StoreFolder(t);
    const writer = await folder.open({ compaction: false });
    await Promise.all(
      numbered(streams, 's').map(async (name) => {
        const stream = await writer.stream(name);
        await stream.appendMany(aged(3, 2, 1));
        await stream.storeOffset('c', 0, { durable: true });
      }),
    );
    await writer.flush();
    const reader = await folder.open({ readOnly: true });
    await reader.lagGauge.list();
    const [moved, logged] = [await writer.stream('s0'), await writer.stream('s1')];
    await moved.storeOffset('c', 1, { durable: true });
    await writer.flush();
    await logged.storeOffset('new', 2, { durable: true });
    const firstOffsets = async () => (await reader.lagGauge.list()).slice(0, 3).map(({ offset }) => offset);
    const { mock } = t.mock.method(SegmentAccess.prototype, 'trackingChunk');
    await until('the reader has both offsets', async () => String(await firstOffsets()) === '1,0,2');
    assert.ok(mock.callCount() <= 2, `${mock.callCount()} reads for ${streams} streams`);
    mock.restore();
  }
});
