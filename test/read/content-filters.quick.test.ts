/** `key` and `where` in reads of streams and feeds. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { OpenOptions, StreamRecord } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { ReadFilter } from '../../src/read/read-filter.ts';
import { coded, collect, openStore } from '../support/test-store.ts';

const ring = { slots: 2, slotBytes: 256 * KIB };
const offsetsOf = async (records: AsyncIterable<{ offset: number }>) =>
  (await collect(records)).map(({ offset }) => offset);
const isTo = (city: string) => (record: StreamRecord) => String(record.value).includes(`"${city}"`);

async function opened(t: TestContext, options: Partial<OpenOptions> = { wal: ring }) {
  const store = await openStore(t, options);
  return { store, feed: await store.feed('all', { prefix: 's' }), stream: await store.stream('s') };
}

for (const options of [{ wal: ring }, { wal: false, diskless: { ...ring, interval: 1 } }] as const) {
  test(`filters select among flushed and new records, ${options.wal ? 'with' : 'without'} a WAL`, async (t) => {
    const { store, stream, feed } = await opened(t, options);
    const random = new SeededRandom(3);
    for (let part = 0; part < 4; part += 1) {
      await store.flush();
      const records = Array.from({ length: 1_500 }, () => ({
        key: ['k1', 'k2', '', null][random.below(4)]!,
        value:
          random.below(9) === 0
            ? 'no JSON'
            : JSON.stringify({ to: ['LAX', 'ORD', 'SFO'][random.below(3)], n: { part } }),
        timestamp: 2e12 + 1_000 * part + random.below(1_500),
        ...(random.below(3) === 0 && { headers: { h: 'k1' } }),
      }));
      await stream.appendMany([...records, { key: 'k1', value: null }]);
    }
    const all = await collect(stream.read());
    await Promise.all([stream, feed].map((source) => source.storeOffset('c', 2_999)));
    const [since, until] = [2e12 + 1_600, 2e12 + 1_700];
    for (const [filter, matches] of [
      [{ key: 'k1' }, ({ key }) => key?.toString() === 'k1'],
      [{ key: new Uint8Array(0) }, ({ key }) => key?.length === 0],
      [{ key: null }, ({ key }) => key === null],
      [{ where: { to: 'LAX' } }, isTo('LAX')],
      [{ where: { to: { gt: 'LAW', lt: 'LAY' } } }, isTo('LAX')],
      [{ contains: 'LAX' }, (record) => String(record.value).includes('LAX')],
      [
        { key: 'k2', where: { 'n.part': [0, 3] } },
        ({ key, value }) => String(key) === 'k2' && /:[03]/.test(String(value)),
      ],
      [{ since, until }, ({ timestamp }) => timestamp >= since && timestamp < until],
      [{ since, where: { to: 'ORD' } }, (record) => record.timestamp >= since && isTo('ORD')(record)],
    ] as [object, (record: StreamRecord) => boolean][]) {
      const expected = all.filter(matches);
      const offsets = expected.map(({ offset }) => offset);
      assert.ok(offsets.length > 50);
      assert.deepEqual(await collect(stream.read(filter)), expected);
      assert.deepEqual(await offsetsOf(stream.read({ ...filter, reverse: true })), offsets.toReversed());
      assert.deepEqual(await offsetsOf(stream.read({ ...filter, reverse: true, limit: 1 })), offsets.slice(-1));
      assert.deepEqual(await offsetsOf(feed.read(filter)), offsets);
      for (const source of [stream, feed]) {
        assert.deepEqual(await offsetsOf(source.read({ ...filter, limit: 50 })), offsets.slice(0, 50));
        const resumed = await offsetsOf(
          source.read({ ...filter, from: { reference: 'c' }, to: 5_000, onTrimmed: 'error' }),
        );
        assert.deepEqual(
          resumed,
          offsets.filter((offset) => offset >= 3_000 && offset < 5_000),
        );
      }
    }
    const where = { to: 'SFO' };
    const expected = all.filter(isTo('SFO')).map(({ value }) => JSON.parse(String(value)) as unknown);
    for (const view of [stream.json(), feed.json()]) {
      const records = await collect<{ value: unknown }>(view.read({ where }));
      assert.deepEqual(
        records.map(({ value }) => value),
        expected,
      );
      const batches = await collect<{ length: number }>(view.readBatches({ where, onInvalid: 'skip', limit: 700 }));
      assert.equal(
        batches.reduce((sum, { length }) => sum + length, 0),
        700,
      );
    }
  });
}

test('followers with other filters each get their records, and are told that they have caught up', async (t) => {
  const { stream, feed } = await opened(t);
  await stream.append('{"n":0}');
  const followers = [stream, feed].flatMap((source) =>
    [1, 2].map((n) => {
      const { promise, resolve } = Promise.withResolvers<number>();
      return {
        promise,
        offsets: offsetsOf(source.read({ where: { n }, follow: true, limit: 2, onCaughtUp: resolve })),
      };
    }),
  );
  await Promise.all(followers.map(({ promise }) => promise));
  for (const n of [1, 0, 2, 2, 0, 1]) await stream.append(`{"n":${n}}`);
  const expected = [
    [1, 6],
    [3, 4],
  ];
  assert.deepEqual(await Promise.all(followers.map(({ offsets }) => offsets)), [...expected, ...expected]);
});

test('a filtered feed tells of removed records, and not of those that it passes over', async (t) => {
  const { store, stream, feed } = await opened(t);
  const other = await store.stream('s2');
  await other.append('{"n":0}');
  await stream.appendMany(['{"n":0}', '{"n":0}', '{"n":0}', '{"n":1}', '{"n":0}']);
  await stream.trim(2);
  const gaps: number[][] = [];
  const records = feed.read({ from: 0, where: { n: 1 }, skipped: (from, to) => void gaps.push([from, to]) });
  assert.deepEqual([await offsetsOf(records), gaps], [[3], [[1, 3]]]);
});

test('a read that finds nothing lets the event loop turn, and can be aborted', async (t) => {
  const { store, stream, feed } = await opened(t, { wal: { slots: 2, slotBytes: 16 * MIB, flushInterval: 3_600_000 } });
  const lines = `{"pad":"${'x'.repeat(500)}"}\n`.repeat(2_000);
  for (let part = 0; part < 6; part += 1) await stream.appendLines(lines);
  for (const isFlushed of [false, true]) {
    if (isFlushed) await store.flush();
    for (const filter of [{ key: 'k' }, { where: { n: 1 } }]) {
      for (const read of [
        (signal: AbortSignal) => stream.read({ ...filter, signal }),
        (signal: AbortSignal) => stream.read({ ...filter, signal, reverse: true }),
        (signal: AbortSignal) => feed.read({ ...filter, signal }),
      ]) {
        const controller = new AbortController();
        setImmediate(() => setImmediate(() => controller.abort()));
        await assert.rejects(read(controller.signal).next(), coded('ERR_MILLRACE_ABORTED'));
      }
    }
  }
});

test('a feed reads no run whose times are not wanted', async (t) => {
  const { store, stream, feed } = await opened(t, { wal: ring, compaction: false });
  for (let day = 0; day < 10; day += 1) {
    await stream.append('{}', { timestamp: 2e12 + day });
    await store.flush();
  }
  const visited = t.mock.method(ReadFilter.prototype, 'admits');
  assert.deepEqual(await offsetsOf(feed.read({ since: 2e12 + 7, until: 2e12 + 9 })), [7, 8]);
  assert.equal(visited.mock.callCount(), 2);
});

test('a rare match does not keep the records around it in memory', async (t) => {
  const { stream } = await opened(t);
  const records = Array.from({ length: 2_000 }, (_, n) => ({ key: `k${n % 100}`, value: `{"n":${n % 100}}` }));
  await stream.appendMany(records);
  for (const filter of [{ key: 'k7' }, { where: { n: 7 } }]) {
    const matches = await collect(stream.read(filter));
    const keptBytes = new Set(matches.map(({ value }) => value!.buffer))
      .values()
      .reduce((sum, { byteLength }) => sum + byteLength, 0);
    assert.deepEqual([matches.length, keptBytes < 20 * 50], [20, true]);
  }
});

test('a bad filter is refused when the read is made', async (t) => {
  const { stream, feed } = await opened(t);
  for (const source of [stream, feed])
    assert.throws(
      () => source.read({ where: { a: undefined as never } }),
      coded('ERR_MILLRACE_INVALID_ARGUMENT', '"a"'),
    );
});
