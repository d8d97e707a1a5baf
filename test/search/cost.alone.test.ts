/** What a search costs: the chunks that it decodes, the bytes that it reads, its memory, its files and its stalls. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test, type TestContext } from 'node:test';
import type { FileHandle } from '../../src/base/file-system.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { SeededRandom } from '../../src/base/random.ts';
import type { Store } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import type { SearchPosition } from '../../src/search/position.ts';
import type { SearchOptions } from '../../src/search/search-options.ts';
import { Sorter } from '../../src/search/sorter.ts';
import { until } from '../support/child-processes.ts';
import { collectGarbage, usedBytes } from '../support/garbage.ts';
import { shortOrLong } from '../support/length.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { coded, StoreFolder } from '../support/test-store.ts';
import { byPosition, countWork, fill, placeOf, placesOf, searchWith, T0, workOf } from './searches.ts';

const random = new SeededRandom(1);
const text = (bytes: number): string => Buffer.from(random.bytes(bytes / 2)).toString('hex');

async function storeOf(t: TestContext): Promise<Store> {
  const wal = { slots: 2, slotBytes: 32 * MIB, flushInterval: 3_600_000 };
  const store = await new StoreFolder(t, SINGLE_THREAD).open({ wal });
  store.pauseCompaction();
  return store;
}

async function storedBytes(store: Store): Promise<number> {
  return (await store.objects()).reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Returns the records of all pages. `each` gets the work of each page. */
async function inPages(store: Store, options: SearchOptions, each?: (bytes: number) => void): Promise<string[]> {
  const found: string[] = [];
  for (let after: SearchPosition | undefined, isComplete = false; !isComplete;) {
    const search = store.search({ ...options, after });
    found.push(...(await placesOf(search)));
    each?.(search.scannedBytes);
    ({ isComplete, position: after } = search);
  }
  return found;
}

test('a search with a limit reads only the runs whose times can matter, and a count reads none', async (t) => {
  const store = await storeOf(t);
  const work = countWork(t);
  const all: SearchPosition[] = [];
  for (let flush = 0; flush < 20; flush += 1) {
    all.push(...(await fill(store, 5, 10, (_, index) => ({ timestamp: T0 + 10 * flush + index, value: 'x' }))));
    await store.flush();
  }
  const chunksOf = async (options: SearchOptions, expected: SearchPosition[]): Promise<number> => {
    const check = async () => assert.deepEqual(await placesOf(store.search(options)), expected.map(placeOf));
    return (await workOf(work, check)).chunks;
  };
  assert.equal(await chunksOf({ limit: 1 }, all.slice(0, 1)), 1);
  assert.equal(await chunksOf({ limit: 50 }, all.slice(0, 50)), 5);
  assert.equal(await chunksOf({ limit: 60, reverse: true }, all.slice(-60).reverse()), 10);
  assert.equal(await chunksOf({ limit: 20, after: all[510] }, all.slice(511, 531)), 5);
  assert.equal(await chunksOf({ since: T0 + 190 }, all.slice(-50)), 5);
  const count = async () => assert.equal(await store.search({ since: T0 + 5 }).count(), 975);
  assert.equal((await workOf(work, count)).chunks, 5, 'only the runs that the time cuts');
});

for (const isPacked of [false, true]) {
  test(`of a large ${isPacked ? 'packed ' : ''}run, only the chunks whose times can matter are decoded`, async (t) => {
    const store = await storeOf(t);
    const work = countWork(t);
    const all = await fill(store, 2, 4_000, (_, index) => ({ timestamp: T0 + index, value: text(1_000) }));
    await store.flush();
    if (isPacked) await store.compact({ force: true });
    const whole = await workOf(work, () => placesOf(store.search()));
    assert.ok(whole.chunks >= 30, `${whole.chunks} chunks`);
    const ranges: [SearchOptions, SearchPosition[]][] = [
      [{ limit: 10 }, all.slice(0, 10)],
      [{ limit: 10, reverse: true }, all.slice(-10).reverse()],
      [{ limit: 10, reverse: true, key: null }, all.slice(-10).reverse()],
      [{ limit: 10, after: all[4_020] }, all.slice(4_021, 4_031)],
      [{ limit: 10, after: all[4_030], reverse: true }, all.slice(4_020, 4_030).reverse()],
      [{ since: T0 + 2_010, until: T0 + 2_015 }, all.slice(4_020, 4_030)],
    ];
    for (const [options, expected] of ranges) {
      const check = async () => assert.deepEqual(await placesOf(store.search(options)), expected.map(placeOf));
      const { chunks, readBytes } = await workOf(work, check);
      assert.equal(chunks, 2, JSON.stringify(options));
      assert.ok(readBytes < whole.readBytes / 8, `${readBytes} bytes for ${JSON.stringify(options)}`);
    }
  });
}

test('the first records come after a small part of each run, also if it is small once it is packed', async (t) => {
  const store = await storeOf(t);
  const work = countWork(t);
  await fill(store, 3, 4_000, (_, index) => ({ timestamp: T0 + index, value: 'x'.repeat(1_000) }));
  await store.flush();
  await store.compact({ force: true });
  assert.ok((await storedBytes(store)) < 256 * KIB);
  await using search = store.search();
  const { records } = await workOf(work, () => Promise.all(Array.from({ length: 30 }, () => search.next())));
  assert.ok(records < 3_000, `${records} of 12,000 records`);
});

test('the memory of waiting matches is freed without the garbage collector, and records stay whole', async (t) => {
  const store = await storeOf(t);
  await fill(store, 4, 1_000, (stream, index) => ({ timestamp: T0 + index, value: `${stream}:${index}`.padEnd(500) }));
  await store.flush();
  const { mock } = t.mock.method(Sorter.prototype, 'add');
  const records = await Array.fromAsync(store.search());
  assert.deepEqual(
    records.map(({ value }) => `s${String(value).trim()}`),
    records.map(placeOf),
  );
  const keptBytes = mock.calls.reduce((sum, call) => sum + call.arguments[0].length, 0);
  assert.ok(records.length === 4_000 && keptBytes < 100 * KIB, `${keptBytes} bytes`);
});

test('a search for one string decodes hardly any packed chunk that lacks it', async (t) => {
  const store = await storeOf(t);
  const work = countWork(t);
  const valueOf = (stream: number, index: number) =>
    JSON.stringify({ id: `${stream}-${index}`, text: 'x'.repeat(900) });
  await fill(store, 4, 2_000, (stream, index) => ({ timestamp: T0 + index, value: valueOf(stream, index) }));
  await store.flush();
  await store.compact({ force: true });
  for (const options of [{}, { reverse: true, limit: 10 }]) {
    const search = store.search({ ...options, where: { id: '2-1000' } });
    const { records } = await workOf(work, async () => assert.deepEqual(await placesOf(search), ['s2:1000']));
    assert.ok(records < 1_000, `${records} of 8,000 records`);
  }
});

test('a condition that Bloom filters cannot decide makes a search with a limit fetch no more chunks', async (t) => {
  const store = await storeOf(t);
  const work = countWork(t);
  const value = () => JSON.stringify({ level: 50, id: text(16), text: 'x'.repeat(200) });
  await fill(store, 2, 4_000, (_, index) => ({ timestamp: T0 + index, value: value() }));
  await store.flush();
  await store.compact({ force: true });
  const bytesOf = async (options: SearchOptions) =>
    (await workOf(work, () => placesOf(store.search({ ...options, reverse: true, limit: 10 })))).readBytes;
  // The first search also reads the footer.
  await bytesOf({});
  assert.equal(await bytesOf({ where: { level: { gte: 50 } } }), await bytesOf({}));
});

const SHAPES: Record<string, [streams: number, count: number, timeOf: (stream: number, index: number) => number]> = {
  '200 streams': [200, 50, (stream, index) => 200 * index + stream],
  'large runs that all span the whole time': [10, 1_000, (_, index) => index],
  'timestamps in random order': [10, 1_000, () => random.below(1e6)],
  'one timestamp': [10, 1_000, () => 0],
};

for (const [name, [streams, count, timeOf]] of Object.entries(SHAPES)) {
  test(`with ${name}, each record is decoded once, and pages add up to few searches`, async (t) => {
    const store = await storeOf(t);
    const work = countWork(t);
    const all = await fill(store, streams, count, (...at) => ({ timestamp: T0 + timeOf(...at), value: text(600) }));
    await store.flush();
    const bytes = await storedBytes(store);
    for (const reverse of [false, true]) {
      const search = searchWith(await store.stream('s0'), { budgetBytes: MIB }, { reverse });
      const expected = (reverse ? all.toReversed() : all).map(placeOf);
      const once = await workOf(work, async () => assert.deepEqual(await placesOf(search), expected));
      assert.equal(once.records, all.length);
      assert.ok(once.readBytes < 2 * bytes, `${once.readBytes} of ${bytes} bytes`);
      const paged = await workOf(work, () => inPages(store, { reverse, key: 'none', maxScanBytes: 0 }));
      assert.ok(paged.records <= 4 * all.length, `${paged.records} records in pages`);
    }
  });
}

test('while nothing matches, pages end after bounded work, and the position moves within a page', async (t) => {
  const store = await storeOf(t);
  const valueOf = (index: number) => (index === 3_900 ? 'needle' : text(1_000));
  await fill(store, 3, 4_000, (_, index) => ({ timestamp: T0 + index, value: valueOf(index) }));
  await store.flush();
  for (const reverse of [false, true]) {
    const pages: number[] = [];
    const options = { reverse, contains: 'needle', limit: 100, maxScanBytes: '1MiB' };
    const found = await inPages(store, options, (bytes) => pages.push(bytes));
    assert.deepEqual(found.sort(), ['s0:3900', 's1:3900', 's2:3900']);
    assert.ok(pages.length >= 12 && pages.length <= 24 && Math.max(...pages) < 1.25 * MIB, pages.join());
  }
  const search = store.search({ contains: 'needle' });
  const seen = new Set<number | undefined>();
  const first = search.next();
  for (let isFound = false; !isFound; seen.add(search.position?.timestamp))
    isFound = await Promise.race([first.then(() => true), new Promise<boolean>((go) => setImmediate(go, false))]);
  assert.ok(seen.size > 5, [...seen].join());
  await search.return(undefined);
});

test('the event loop turns after every few thousand records, in the memtable, in runs and in files', async (t) => {
  const store = await storeOf(t);
  const work = countWork(t);
  await fill(store, 1, 60_000, () => ({ timestamp: T0 + random.below(1e6), value: '' }));
  for (const isFlushed of [false, true]) {
    if (isFlushed) await store.flush();
    let most = 0;
    let turns = 0;
    const turn = (): void => {
      most = Math.max(most, work.records);
      work.records = 0;
      turns += 1;
      timer = setImmediate(turn);
    };
    let timer = setImmediate(turn);
    for await (const _ of searchWith(await store.stream('s0'), { budgetBytes: 8 * MIB })) work.records += 1;
    clearImmediate(timer);
    assert.ok(Math.max(most, work.records) <= 20_000, `${most} records in one turn`);
    assert.ok(turns >= 30, `${turns} turns`);
  }
});

test('memory takes little for each stream, and does not grow with the records that wait', async (t) => {
  const store = await storeOf(t);
  const streams = shortOrLong(10_000, 100_000);
  const all = await fill(store, streams, 2, (_, index) => ({ timestamp: T0 + index, value: text(1_000) }));
  await store.flush();
  const stream = await store.stream('s0');
  await store.streams({ limit: 1 });
  collectGarbage();
  const before = usedBytes();
  let most = 0;
  let count = 0;
  for await (const record of searchWith(stream, { budgetBytes: 16 * MIB })) {
    assert.equal(byPosition(record, all[count]!), 0);
    if ((count += 1) % (streams / 2) !== 0) continue;
    collectGarbage();
    most = Math.max(most, usedBytes() - before);
  }
  assert.equal(count, 2 * streams);
  t.diagnostic(`${(most / MIB).toFixed(1)} MiB for ${streams} streams`);
  assert.ok(most < 6 * MIB + 150 * streams, `${most} bytes`);
});

test('the files of a search are closed however it ends, and their failures have codes', async (t) => {
  const store = await storeOf(t);
  await fill(store, 1, 8_000, () => ({ timestamp: T0 + random.below(1e6), value: `"${text(1_000)}"` }));
  await store.flush();
  const stream = await store.stream('s0');
  let files = 0;
  const searchOf = (change?: (file: FileHandle) => void, options?: SearchOptions) => {
    const fileSystem = new NodeFileSystem();
    fileSystem.openSync = (path, mode) => {
      const file = new NodeFileSystem().openSync(path, mode);
      const close = file.close.bind(file);
      files += 1;
      file.close = () => close().then(() => void (files -= 1));
      change?.(file);
      return file;
    };
    const spillPlace = { fileSystem, random, directory: store.directory! };
    return searchWith(stream, { budgetBytes: 16 * MIB, spillPlace }, options);
  };
  const started = async (options?: SearchOptions) => {
    const search = searchOf(undefined, options);
    for (let count = 0; count < 10; count += 1) await search.next();
    assert.ok(files > 0);
    return search;
  };
  const closed = () => until('the files to close', async () => files === 0);
  await placesOf(await started());
  await closed();
  await (await started()).return(undefined);
  await closed();
  const controller = new AbortController();
  const { signal } = controller;
  await started();
  await started({ signal });
  await searchOf().json({ onInvalid: 'skip' }).next();
  await until('the files of dropped searches to close', async () => (collectGarbage(), files === 0));
  assert.deepEqual(getEventListeners(signal, 'abort'), []);
  const aborted = await started({ signal });
  controller.abort();
  await closed();
  await assert.rejects(placesOf(aborted), coded('ERR_MILLRACE_ABORTED'));
  const failing = (...given: Parameters<typeof searchOf>) => placesOf(searchOf(...given));
  const full = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  const refuse = (file: { write: unknown }) => (file.write = () => Promise.reject(full));
  await assert.rejects(failing(refuse), coded('ERR_MILLRACE_DISK_FULL', 'search', 'limit'));
  assert.equal((await failing(refuse, { limit: 100 })).length, 100);
  assert.equal((await failing(refuse, { ordered: false })).length, 8_000);
  await assert.rejects(
    failing((file) => {
      const write = file.write.bind(file);
      file.write = (bytes, ...rest) => write(bytes.fill(0, 100 * KIB, 101 * KIB), ...rest);
    }),
    coded('ERR_MILLRACE_READ_FAILED', 'checksum'),
  );
  await closed();
  const last = await started();
  await store.close();
  await closed();
  await assert.rejects(placesOf(last), coded('ERR_MILLRACE_CLOSED'));
});
