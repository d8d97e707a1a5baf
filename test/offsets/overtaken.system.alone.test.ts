/** Consumers whose records were removed: caught-up ones keep their offset, overtaken ones are told. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { suite, test } from 'node:test';
import { open, type OpenOptions, type OvertakenMessage, type Stream } from '../../src/index.ts';
import { atEnd } from '../support/at-end.ts';
import { checkOvertaken, overtake, resumed } from '../support/consumer-gaps.ts';
import { openInThread, SINGLE_THREAD } from '../support/single-thread.ts';
import { coded, collect, flushesSettled, numbered, SMALL_WAL, StoreFolder } from '../support/test-store.ts';

const DAY = 86_400_000;
const KINDS: Record<string, Partial<OpenOptions>> = {
  'with a WAL': { wal: SMALL_WAL },
  diskless: { wal: false, diskless: { interval: 10, slotBytes: 64 * 1024 } },
};

for (const [kind, options] of Object.entries(KINDS)) {
  suite(kind, () => {
    test('offsets below the log start last through a merge and a reopening, also read-only', async (t) => {
      const folder = new StoreFolder(t, SINGLE_THREAD);
      const store = await folder.open({ ...options, compaction: false });
      await overtake(store);
      await checkOvertaken(store);
      await store.close();
      const merging = await folder.open(options);
      await merging.compact({ force: true });
      await merging.close();
      await checkOvertaken(await folder.open(options));
      const reader = await open({ dir: folder.dir, readOnly: true });
      atEnd(t, () => reader.close());
      await checkOvertaken(reader);
    });

    test('a consumer that has read everything keeps its offset when all expires, and stores it again', async (t) => {
      const store = await openInThread(t, options);
      const stream = await store.stream('orders', { ifNew: { retention: { maxAge: DAY } } });
      await stream.appendMany(numbered(3).map((value) => ({ value, timestamp: Date.now() - 2 * DAY })));
      await stream.storeOffset('billing', 2, { durable: true });
      await store.flush();
      await store.compact();
      assert.equal((await stream.info()).firstOffset, 3);
      await stream.storeOffset('audit', 2, { durable: true });
      assert.deepEqual(await stream.offsets(), [
        { reference: 'audit', offset: 2, lag: 0 },
        { reference: 'billing', offset: 2, lag: 0 },
      ]);
    });

    test('a read by name fails behind removed records, unless it asks to skip them', async (t) => {
      const store = await openInThread(t, options);
      await overtake(store);
      const stream = await store.stream('orders');
      const from = { reference: 'slow' };
      const details = { stream: 'orders', reference: 'slow', offset: 5, firstOffset: 10 };
      const refusal = { code: 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE', message: /onTrimmed: 'skip'/, details };
      const skipped = (): void => undefined;
      for (const strict of [{ from }, { from, follow: true }, { from, skipped, onTrimmed: 'error' }] as const) {
        for (const read of [stream.read(strict), stream.readBatches(strict), stream.json().read(strict)])
          await assert.rejects(read.next(), refusal);
      }
      const lenient = [
        { from, skipped },
        { from: 5, skipped },
        { from: { reference: 'new' } },
        { from: { reference: 'done' } },
      ];
      for (const each of lenient) assert.equal((await collect(stream.read(each)))[0]?.offset, 10);
    });

    test('a feed goes on behind removed records, unless its consumer asks for an error', async (t) => {
      const store = await openInThread(t, options);
      const feed = await store.feed('all', { prefix: '' });
      const stream = await store.stream('orders');
      await stream.appendMany(numbered(5));
      await Promise.all([feed.storeOffset('slow', 0), feed.storeOffset('done', 2), stream.trim(3)]);
      const read = (reference: string, onTrimmed?: 'error') =>
        collect(feed.read({ from: { reference }, ...(onTrimmed && { onTrimmed }) }));
      await assert.rejects(read('slow', 'error'), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
      for (const found of [await read('slow'), await read('done', 'error'), await read('new', 'error')])
        assert.equal(found[0]?.position, 3);
      assert.deepEqual(await feed.offsets(), [
        { reference: 'done', offset: 2, lag: 2 },
        { reference: 'slow', offset: 0, lag: 2, overtaken: true },
      ]);
    });

    for (const [what, change, expected] of [
      ['a trim to a buffered offset', (queue: Stream) => queue.storeOffset('c', 7).then(() => queue.trim(8)), 8],
      ['a step back', (queue: Stream) => queue.storeOffset('c', 1), 2],
      ['a deletion', (queue: Stream) => queue.deleteOffset('c'), 0],
    ] as const) {
      test(`after ${what} and a crash, the consumer resumes at ${expected}`, async (t) => {
        const folder = new StoreFolder(t, SINGLE_THREAD);
        const queue = await (await folder.open(options)).stream('queue');
        await queue.appendMany(numbered(10));
        await queue.storeOffset('c', 4, { durable: true });
        await change(queue);
        const reopened = await (await folder.open({ ...options, dir: folder.kill() })).stream('queue');
        assert.equal((await collect(reopened.read({ from: { reference: 'c' } })))[0]?.offset, expected);
      });
    }

    test('the store tells of a gap, until the consumer is deleted', async (t) => {
      const store = await openInThread(t, options);
      await overtake(store);
      const stream = await store.stream('orders');
      const told = once(store, 'overtaken') as Promise<[OvertakenMessage]>;
      await collect(stream.read({ from: { reference: 'slow' }, onTrimmed: 'skip' }));
      const [message] = await told;
      assert.deepEqual(message, { storeId: message.storeId, stream: 'orders', reference: 'slow', from: 5, to: 10 });
      assert.equal(await stream.deleteOffset('slow'), true);
      assert.deepEqual(await resumed(stream, 'slow'), { at: 10, gaps: [] });
    });

    test('an overtaken consumer is still told after a year, in a store with an old eviction marker', async (t) => {
      const folder = new StoreFolder(t, SINGLE_THREAD);
      const first = await folder.open(options);
      const stream = await first.stream('orders');
      await stream.appendMany(numbered(10));
      const { context, state } = stream.readParts();
      await context.trackers!.of(state).store(`\u0001${Math.floor(Date.now() / DAY)}`, 4, true);
      await stream.storeOffset('slow', 4);
      await stream.trim(8);
      await first.close();
      const slow = { reference: 'slow', offset: 4, lag: 2, overtaken: true };
      await using reader = await open({ dir: folder.dir, readOnly: true });
      assert.deepEqual(await (await reader.stream('orders')).offsets(), [slow]);
      const later = Date.now() + 365 * DAY;
      t.mock.method(Date, 'now', () => later);
      const again = await (await folder.open(options)).stream('orders');
      await again.storeOffset('active', 9, { durable: true });
      assert.deepEqual(await again.offsets(), [{ reference: 'active', offset: 9, lag: 0 }, slow]);
      assert.deepEqual(await resumed(again, 'slow'), { at: 8, gaps: [[5, 8]] });
    });
  });
}

test('offsets below the log start are recovered from the WAL, also behind a truncation', async (t) => {
  const folder = new StoreFolder(t, SINGLE_THREAD);
  const store = await folder.open({ compaction: false });
  await overtake(store);
  const stream = await store.stream('orders');
  await stream.append('cut');
  await stream.truncate({ after: 14 });
  await flushesSettled(store);
  await checkOvertaken(await folder.openKilled());
});

test('a truncation to the log start leaves its consumers caught up', async (t) => {
  const store = await openInThread(t);
  await overtake(store);
  const stream = await store.stream('orders');
  await stream.storeOffset('done', 14);
  await stream.truncate({ after: 9 });
  assert.deepEqual((await stream.offsets())[0], { reference: 'done', offset: 9, lag: 0 });
  assert.deepEqual(await resumed(stream, 'slow'), { at: undefined, gaps: [[5, 10]] });
});

test('a new consumer that has received a record is not overtaken in silence', async (t) => {
  const store = await openInThread(t);
  await overtake(store);
  const stream = await store.stream('orders');
  const batches = stream.readBatches({ from: { reference: 'new' } });
  assert.equal((await batches.next()).value?.nextOffset, 15);
  await stream.appendMany(numbered(5));
  await stream.trim(18);
  await assert.rejects(batches.next(), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
});

test('the last record and the lag are those of the records that exist', async (t) => {
  const folder = new StoreFolder(t, SINGLE_THREAD);
  let store = await folder.open();
  let stream = await store.stream('state', { cleanup: 'compact' });
  await stream.appendMany(['a', 'b', 'c'].map((key) => ({ key, value: key })));
  await stream.append(null, { key: 'c' });
  await stream.storeOffset('behind', 0);
  await stream.storeOffset('done', 1);
  await store.flush();
  await store.compact({ force: true });
  await store.close();
  const later = Date.now() + 2 * DAY;
  t.mock.method(Date, 'now', () => later);
  store = await folder.open();
  stream = await store.stream('state');
  await store.compact({ force: true });
  const seen = async (): Promise<number[][]> => [
    (await collect(stream.read({ from: 'last' }))).map(({ offset }) => offset),
    (await stream.offsets()).map(({ lag }) => lag),
  ];
  assert.deepEqual(await seen(), [[1], [1, 0]]);
  await stream.append('d', { key: 'd' });
  assert.deepEqual(await seen(), [[4], [4, 3]]);
  await stream.truncate({ after: 2 });
  assert.deepEqual(await seen(), [[1], [1, 0]]);
  await stream.trim(2);
  assert.deepEqual(await seen(), [[], [0, 0]]);
});
