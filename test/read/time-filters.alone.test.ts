/** `since` and `until` give what a plain filter gives, and read little else. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import * as fc from 'fast-check';
import type { BatchReadOptions, ReadOptions, Store, Stream } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { CHUNK_FIELD } from '../../src/segment/chunk-format.ts';
import { RunTotals } from '../../src/segment/run-totals.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { openInThread } from '../support/single-thread.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { coded, collect } from '../support/test-store.ts';
import { watchedStores } from '../support/watched-stores.ts';
import { shortOrLong } from '../support/length.ts';

const OPTIONS = { compaction: false, wal: { slots: 2, slotBytes: 8 * MIB, flushInterval: 3_600_000 } } as const;

function times(length: number, timeOf: (index: number) => number): number[] {
  return Array.from({ length }, (_, index) => timeOf(index));
}

/** Eight records make a chunk. */
function append(stream: Stream, timestamps: readonly number[]): Promise<number> {
  return stream.appendMany(
    timestamps.map((time) => ({ key: `${time}`, value: `${time}`.padEnd(8_000), timestamp: time })),
  );
}

async function withRuns(store: Store, runs: readonly (readonly number[])[], name = 's'): Promise<Stream> {
  const stream = await store.stream(name, { compression: 'none' });
  for (const run of runs) {
    await append(stream, run);
    await store.flush();
  }
  return stream;
}

async function offsetsOf(records: AsyncIterable<{ offset: number }>): Promise<number[]> {
  return (await collect(records)).map(({ offset }) => offset);
}

async function rowsOf(stream: Stream, options: BatchReadOptions): Promise<[offset: number, time: number][]> {
  const rows: [number, number][] = [];
  for await (const batch of stream.readBatches(options)) {
    assert.ok(batch.length > 0);
    for (const { offset, value } of batch) rows.push([offset, Number(value?.toString('latin1', 0, 8))]);
  }
  return rows;
}

async function checkAgainstPlainFilter(stream: Stream): Promise<void> {
  const time = fc.integer({ min: -5, max: 210 });
  const offset = fc.nat((await stream.info()).nextOffset);
  const place = fc.oneof(offset, fc.record({ timestamp: time }));
  const some = { requiredKeys: [] };
  const ranges = fc.record({ from: place, to: offset, reverse: fc.boolean(), reuse: fc.boolean() }, some);
  const filters = fc.record({ since: time, until: time, limit: fc.nat(60) }, some);
  const property = fc.property(ranges, filters, async ({ from, to, ...way }, filter) => {
    const { since = -Infinity, until: end = Infinity, limit } = filter;
    for (const range of [{}, { from }, { to }, { from, to }]) {
      const options = { ...range, ...way, onTrimmed: 'skip' } as BatchReadOptions;
      const expected = (await rowsOf(stream, options)).filter(([, at]) => at >= since && at < end).slice(0, limit);
      assert.deepEqual(await rowsOf(stream, { ...options, ...filter }), expected, JSON.stringify(options));
    }
  });
  await fc.assert(property, { numRuns: shortOrLong(10, 20) });
}

for (const hasWal of [true, false]) {
  test(`a filtered read equals a plain read and a filter, ${hasWal ? 'with' : 'without'} a WAL`, async (t) => {
    const store = await openInThread(
      t,
      hasWal ? OPTIONS : { wal: false, compaction: false, diskless: { interval: 1 } },
    );
    const stream = await withRuns(store, [
      times(90, (index) => (index % 41 === 40 ? index - 35 : index)),
      [95, 3],
      times(50, (index) => 100 + ((index * 37) % 50)),
      times(70, (index) => 200 - 2 * index),
    ]);
    await stream.trim(11);
    if (hasWal) await stream.truncate({ after: 199 });
    await append(
      stream,
      times(20, (index) => (index * 73) % 200),
    );
    await stream.storeOffset('reader', 20);
    await checkAgainstPlainFilter(stream);
    await store.flush();
    const { records } = await stream.info();
    await stream.configure({ cleanup: 'compact' });
    await store.compact({ force: true });
    assert.ok((await stream.info()).records < records);
    await checkAgainstPlainFilter(stream);
  });
}

test('every way to read takes the filter, and what is no time is refused', async (t) => {
  const store = await openInThread(t, OPTIONS);
  const stream = await withRuns(store, [[20, 30, 25, 10, 20]]);
  await stream.storeOffset('billing', 0);
  const options = { from: { reference: 'billing' }, since: new Date(20), until: 29.5 };
  const json = stream.json().read({ ...options, onInvalid: 'skip' });
  for (const records of [stream.read(options), stream.readable(options), json]) {
    assert.deepEqual(await offsetsOf(records), [2, 4]);
  }
  const feed = await store.feed('all', { prefix: 's' });
  const code = 'ERR_MILLRACE_INVALID_ARGUMENT';
  for (const name of ['since', 'until']) {
    for (const time of [null, NaN, new Date(NaN), 1n, { timestamp: 1 }]) {
      for (const source of [stream, feed])
        assert.throws(() => source.read({ [name]: time }), { code, message: new RegExp(`^${name} must`) });
    }
  }
});

function countReads(t: TestContext): () => { bytes: number; requests: number } {
  t.mock.method(DirectoryObjectStore.prototype, 'readNow', () => false);
  const { mock } = t.mock.method(DirectoryObjectStore.prototype, 'read');
  return () => {
    const bytes = mock.calls.reduce((sum, call) => sum + call.arguments[2], 0);
    const requests = mock.callCount();
    mock.resetCalls();
    return { bytes, requests };
  };
}

for (const isRemote of [false, true]) {
  test(`a short range costs its own bytes ${isRemote ? 'behind a block cache' : 'in a directory'}`, async (t) => {
    const objects = temporaryDirectory();
    atEnd(t, () => objects.remove());
    const store = await openInThread(t, { ...OPTIONS, ...(isRemote && { objects: objects.path }) });
    const stream = await withRuns(
      store,
      times(16, Number).map((run) => times(100, (index) => 100 * run + index)),
    );
    const bytesRead = countReads(t);
    const check = async (): Promise<void> => {
      for (const [since, reverse] of [
        [330, false],
        [1_030, true],
      ] as const) {
        bytesRead();
        assert.equal((await rowsOf(stream, { since, until: since + 16, reverse })).length, 16);
        const { bytes, requests } = bytesRead();
        assert.ok(requests <= 5, `${requests} requests`);
        assert.ok(bytes > 128_000 && bytes < (isRemote ? MIB : 300_000), `${bytes} of 12.8 MB`);
      }
    };
    await check();
    await store.compact({ force: true });
    assert.equal((await stream.info()).runs, 1);
    await check();
    assert.deepEqual(
      [await rowsOf(stream, { until: 0 }), await rowsOf(stream, { since: 1_600 }), bytesRead().bytes],
      [[], [], 0],
    );
  });
}

/** Runs are written as by releases up to 0.3.0. */
function withoutLateness(t: TestContext): void {
  const footerRun = Reflect.get(RunTotals.prototype, 'footerRun');
  t.mock.method(RunTotals.prototype, 'footerRun', function (this: RunTotals, ...place: [number, number, number]) {
    return { ...footerRun.apply(this, place), lateness: 0 };
  });
}

test('a late record is found whatever its delay', async (t) => {
  const store = await openInThread(t, OPTIONS);
  for (const time of [39, 38, 37, 36, 35, 34, 7, 6, -Number.MAX_SAFE_INTEGER]) {
    const stream = await withRuns(store, [[...times(40, Number), time]], `s${time}`);
    assert.equal((await offsetsOf(stream.read({ since: time, until: time + 1 }))).at(-1), 40);
  }
  assert.deepEqual((await store.verify()).problems, []);
});

test('the rest of a run that states no lateness is read once, in large requests', async (t) => {
  withoutLateness(t);
  const store = await openInThread(t, OPTIONS);
  const stream = await withRuns(store, [[...times(400, Number), 1]]);
  t.mock.restoreAll();
  assert.deepEqual((await store.verify()).problems, []);
  const bytesRead = countReads(t);
  assert.deepEqual(await offsetsOf(stream.read({ until: 2 })), [0, 1, 400]);
  assert.ok(bytesRead().requests < 10);
  assert.deepEqual(await offsetsOf(stream.read({ until: 2, reverse: true })), [400, 1, 0]);
  assert.equal(bytesRead().requests, 2);
});

test('corruption that raises the earliest time in a chunk header hides no record', async (t) => {
  const store = await openInThread(t, OPTIONS);
  const stream = await withRuns(store, [[...times(99, Number), 1]]);
  const root = String(store.directory);
  const path = join(root, String(readdirSync(root, { recursive: true }).find((name) => String(name).endsWith('.seg'))));
  const bytes = readFileSync(path);
  const header = bytes.lastIndexOf('MRCK') - CHUNK_FIELD.magic;
  bytes.writeUInt8(96, header + CHUNK_FIELD.firstTimestamp);
  writeFileSync(path, bytes);
  await assert.rejects(rowsOf(stream, { until: 2 }), coded('ERR_MILLRACE_SEGMENT_CORRUPT'));
});

for (const isShared of [false, true]) {
  test(`the last match of a follower is caught up, in a ${isShared ? 'shared' : 'local'} store`, async (t) => {
    const shared = isShared ? await watchedStores(t) : undefined;
    const store = shared?.writer ?? (await openInThread(t, OPTIONS));
    const written = await withRuns(store, [[1], [50], [2], [0, 50], [50]]);
    const stream = await (shared?.reader ?? store).stream('s');
    const seen: string[] = [];
    const onCaughtUp = (next: number) => next === 6 && seen.push('told');
    const follow = async (): Promise<void> => {
      const options = { since: 1, until: 10, limit: 3, follow: true, reuse: true, onCaughtUp };
      for await (const batch of stream.readBatches(options)) seen.push(`${Number(batch.value(0))} ${batch.caughtUp}`);
    };
    const following = follow();
    await until('the follower has caught up', async () => seen.includes('told'));
    await append(written, [60]);
    await append(written, [3, 60]);
    await following;
    assert.deepEqual(seen, ['1 false', '2 true', 'told', '3 true']);
  });
}

test('a filtered reader hears of a trim, after the records before it', async (t) => {
  const stream = await withRuns(await openInThread(t, OPTIONS), [[1], [2], [3], [50], [4]]);
  const seen: unknown[] = [];
  const strict = stream.read({ until: 10 });
  const backward = stream.read({ until: 10, reverse: true, onTrimmed: 'error' });
  await Promise.all([strict.next(), backward.next()]);
  const skipped = (...gap: number[]): number => seen.push(gap);
  for await (const { offset } of stream.read({ until: 10, to: 5, follow: true, onTrimmed: 'skip', skipped })) {
    seen.push(offset);
    await stream.trim(4);
  }
  assert.deepEqual(seen, [0, 1, [2, 4], 4]);
  for (const rest of [strict, backward]) await assert.rejects(collect(rest), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
});

test('a follower that has had no match yet hears of a trim that overtakes it', async (t) => {
  const store = await openInThread(t, OPTIONS);
  const stream = await withRuns(store, [[50]]);
  const onCaughtUp = async (): Promise<void> => {
    await append(stream, [1, 2]);
    await store.flush();
    await stream.trim(2);
  };
  await assert.rejects(
    stream.read({ until: 10, follow: true, onCaughtUp }).next(),
    coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'),
  );
});

test('a follower goes back after a truncation of records that it has skipped', async (t) => {
  const store = await openInThread(t, OPTIONS);
  const stream = await withRuns(store, [[50], [50, 50]]);
  const onCaughtUp = async (): Promise<void> => {
    await stream.truncate({ after: 0 });
    await append(stream, [1, 1, 1]);
  };
  assert.deepEqual(await offsetsOf(stream.read({ until: 10, follow: true, limit: 3, onCaughtUp })), [1, 2, 3]);
});
