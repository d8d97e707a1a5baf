/** Compacted streams lose no live key to `retention.maxBytes`, and no deletion or compaction in silence. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { markExpiry, markStart } from '../../../src/coordinator/expiry-markers.ts';
import type { Store, Stream } from '../../../src/index.ts';
import { SegmentAccess } from '../../../src/read/segment-access.ts';
import { LiveBytes } from '../../../src/deletion/retention/compacted-size-trims.ts';
import { warningsOf } from '../../support/coded-warnings.ts';
import { noise, SimulatedHost } from '../../support/simulated-host.ts';
import { collect, numbered } from '../../support/test-store.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const LIMITED = { cleanup: 'compact', retention: { maxBytes: 20_000 } } as const;
const rows = (keys: string[]) => keys.map((key) => ({ key, value: noise(100) }));
const hot = () => rows(Array.from({ length: 50 }, () => 'hot'));
const keysOf = async (compacted: Stream) => new Set((await collect(compacted.read())).map(({ key }) => String(key)));

async function feed(
  host: SimulatedHost,
  store: Store,
  compacted: Stream,
  next: (turn: number) => ReturnType<typeof rows>,
) {
  for (let turn = 0; turn < 20; turn += 1) {
    await compacted.appendMany(next(turn));
    await store.flush();
    await host.pass(20_000, 2);
  }
}

for (const isPaused of [false, true]) {
  test(`hot keys push no cold key out with compaction ${isPaused ? 'paused' : 'on'}`, async (t) => {
    const warnings = warningsOf(t, 'MILLRACE_TABLE_OVER_LIMIT');
    const host = new SimulatedHost(t);
    const store = await host.open();
    if (isPaused) store.pauseCompaction();
    const compacted = await store.stream('table', { ifNew: LIMITED });
    await compacted.appendMany(rows(numbered(50, 'k')));
    await feed(host, store, compacted, hot);
    assert.equal((await compacted.info()).userBytes > 40_000, isPaused);
    const reads = t.mock.method(SegmentAccess.prototype, 'chunks');
    await host.pass(HOUR);
    if (isPaused) assert.equal(reads.mock.callCount(), 0);
    assert.equal(warnings().length, Number(isPaused));
    await store.compact();
    assert.equal((await keysOf(compacted)).size, 51);
    assert.ok((await compacted.info()).userBytes <= 25_000);
  });
}

test('without compaction, the limit takes the oldest of too many live keys, and leading replaced values', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  store.pauseCompaction();
  const [growing, changing] = [
    await store.stream('growing', { ifNew: LIMITED }),
    await store.stream('changing', { ifNew: LIMITED }),
  ];
  await feed(host, store, growing, (turn) => rows(numbered(50, `${turn}/`)));
  await feed(host, store, changing, hot);
  for (const compacted of [growing, changing]) {
    const { records } = await compacted.info();
    assert.ok(records >= 190 && records <= 350, `${records} records`);
  }
});

test('with more keys than fit in memory, only compacted records count towards the limit', async (t) => {
  const compacted = await (await new SimulatedHost(t).open()).stream('table');
  await compacted.appendMany(rows(['a', 'b', 'e', 'c', 'd', 'e']));
  const [batch] = await collect(compacted.readBatches());
  const counted = [1_000, 100].map((room) => {
    const live = new LiveBytes(room);
    for (let index = 5; index >= 0; index -= 1) live.add(batch!, index, index < 3);
    return [live.bytes, live.needsCompaction];
  });
  assert.deepEqual(counted, [
    [505, false],
    [202, true],
  ]);
});

/** Offsets 0 to 3 are values, 4 and 5 tombstones that have expired, and 6 and 7 values of one key. */
async function expire(host: SimulatedHost, store: Store): Promise<Stream> {
  store.pauseCompaction();
  const compacted = await store.stream('users', { cleanup: 'compact' });
  await compacted.appendMany(rows(['a', 'b', 'c', 'd']));
  for (const key of ['c', 'd']) await compacted.append(null, { key });
  await compacted.appendMany(rows(['e', 'e']));
  await compacted.storeOffset('away', 3);
  await compacted.storeOffset('current', 5);
  await outliveTombstones(host, store);
  return compacted;
}

async function outliveTombstones(host: SimulatedHost, store: Store): Promise<void> {
  await store.flush();
  for (let turn = 0; turn < 3; turn += 1) {
    await store.compact({ force: true });
    await host.pass(25 * HOUR);
  }
}

async function steps(compacted: Stream, reference: string, limit = 100): Promise<(number | string)[]> {
  const seen: (number | string)[] = [];
  const skipped = (from: number, to: number): void => void seen.push(`${from}-${to}`);
  for await (const { offset } of compacted.read({ from: { reference }, onTrimmed: 'error', skipped, limit })) {
    seen.push(offset);
  }
  return seen;
}

test('a consumer is told where tombstones expired ahead of it, also in later processes', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const compacted = await expire(host, store);
  const events: unknown[] = [];
  store.on('overtaken', ({ stream, reference, from, to }) => events.push({ stream, reference, from, to }));
  assert.deepEqual([await steps(compacted, 'away'), await steps(compacted, 'current')], [['4-7', 7], [7]]);
  await host.pass(MINUTE, 1);
  assert.deepEqual(events, [{ stream: 'users', reference: 'away', from: 4, to: 7 }]);
  assert.deepEqual(
    (await compacted.offsets()).map(({ reference }) => reference),
    ['away', 'current'],
  );
  await compacted.storeOffset('early', 0);
  await store.close();
  for (const readOnly of [true, false]) {
    const later = await host.open({ readOnly });
    assert.deepEqual(await steps(await later.stream('users'), 'early'), [1, '2-7', 7]);
    assert.deepEqual(await steps(await later.stream('users'), 'new'), [0, 1, 7]);
    await later.close();
  }
});

test('a consumer that began after the expiry is not told when it resumes', async (t) => {
  const host = new SimulatedHost(t);
  const compacted = await expire(host, await host.open());
  assert.deepEqual(await steps(compacted, 'new', 1), [0]);
  await compacted.storeOffset('new', 0);
  assert.deepEqual(await steps(compacted, 'new'), [1, 7]);
});

test('a consumer of a feed is told too, after its index was pruned, and its read does not fail', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const all = await store.feed('all', { prefix: '' });
  await expire(host, store);
  const read = async (reference: string, stored?: number): Promise<unknown[]> => {
    if (stored !== undefined) await all.storeOffset(reference, stored);
    const seen: unknown[] = [];
    const skipped = (from: number, to: number): void => void seen.push(`${from}-${to}`);
    for await (const { position } of all.read({ from: { reference }, onTrimmed: 'error', skipped })) {
      seen.push(position);
    }
    return seen;
  };
  assert.deepEqual(await read('away', 0), [1, '5-6', 7]);
  assert.deepEqual(await read('current', 5), [7]);
  assert.deepEqual(await read('new'), [0, 1, 7]);
  assert.deepEqual(await read('new', 0), [1, 7]);
});

test('a new consumer of a feed that reads in pages is told only of later expiries', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const all = await store.feed('all', { prefix: '' });
  await (await store.stream('other')).appendMany(numbered(3_000));
  const compacted = await expire(host, store);
  const gaps: number[] = [];
  const page = async (): Promise<boolean> => {
    const options = { from: { reference: 'new' }, limit: 500, skipped: (from: number) => void gaps.push(from) };
    const last = (await collect(all.read(options))).at(-1);
    if (last !== undefined) await all.storeOffset('new', last.position);
    return last !== undefined;
  };
  while (await page());
  assert.deepEqual(gaps, []);
  await compacted.append(null, { key: 'a' });
  await compacted.appendMany(rows(['f']));
  await outliveTombstones(host, store);
  while (await page());
  assert.deepEqual(gaps, [3_008]);
  await all.deleteOffset('new');
  while (await page());
  assert.deepEqual(gaps, [3_008]);
});

test('a truncation takes the markers of the offsets that it frees', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const compacted = await expire(host, store);
  await steps(compacted, 'new');
  await compacted.storeOffset('new', 0);
  await compacted.truncate({ after: 1 });
  await compacted.appendMany(rows(['q', 'q', 'q', 'q', 'q', 'q']));
  await outliveTombstones(host, store);
  await compacted.storeOffset('away', 0);
  assert.deepEqual(await steps(compacted, 'away'), [1, 7]);
  // A job that was leased before the truncation.
  await markExpiry(compacted.readParts().context.coordinator, compacted.streamId, 5, new Set(['gone']));
  assert.deepEqual(await steps(compacted, 'away'), [1, 7]);
  await compacted.truncate({ after: 1 });
  await compacted.appendMany([{ key: 'b', value: null }, ...rows(['r'])]);
  await outliveTombstones(host, store);
  assert.deepEqual(await steps(compacted, 'new'), ['1-3', 3]);
});

test('start markers go with their offsets and are bounded, and markers are replaced without room', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const compacted = await expire(host, store);
  const { coordinator } = compacted.readParts().context;
  const markers = async () => [...(await coordinator.trackedOffsets(compacted.streamId)).offsets.values()];
  await steps(compacted, 'new');
  await compacted.deleteOffset('new');
  await compacted.storeOffset('new', 3);
  assert.deepEqual(await steps(compacted, 'new'), ['4-7', 7]);
  for (const name of numbered(1_010)) await markStart(coordinator, compacted.streamId, name, 5);
  assert.equal((await markers()).length, 1_001);
  t.mock.method(coordinator, 'hasRoomForDates', () => Promise.resolve(false));
  await compacted.appendMany([{ key: 'a', value: null }, ...rows(['f'])]);
  await outliveTombstones(host, store);
  assert.deepEqual(await markers(), [8]);
});

test('a compacted stream that minLag holds above its limit is not read again for trims, or by an idle process', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_TABLE_OVER_LIMIT');
  const host = new SimulatedHost(t);
  const store = await host.open();
  const config = { keyCompaction: { minLag: 99 * HOUR }, retention: { maxBytes: 20_000, maxAge: HOUR } };
  const compacted = await store.stream('table', { ifNew: { ...LIMITED, ...config } });
  store.pauseCompaction();
  for (let turn = 0; turn < 40; turn += 1) {
    const timestamp = host.time.now() - HOUR + (turn + 1) * MINUTE;
    await compacted.appendMany([...rows([`cold${turn}`]), ...hot()].map((row) => ({ ...row, timestamp })));
    await store.flush();
  }
  await host.pass(20_000, 2);
  const { mock } = t.mock.method(LiveBytes.prototype, 'add');
  await host.pass(32 * MINUTE, 64);
  assert.ok((await compacted.info()).firstOffset > 1_000);
  assert.deepEqual([mock.callCount(), warnings().length], [0, 1]);
  await store.close();
  await (await host.open()).close();
  assert.equal(mock.callCount(), 0);
  const writing = await host.open();
  await (await writing.stream('table')).appendMany(hot());
  await writing.close();
  assert.ok(mock.callCount() > 0);
});

test('idle compacted streams above their limit cost no request each', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  store.pauseCompaction();
  for (const [name, later] of [
    ['near', rows(numbered(200, 'b'))],
    ['far', Array.from({ length: 8 }, hot).flat()],
  ] as const) {
    const compacted = await store.stream(name, { ifNew: LIMITED });
    for (const records of [rows(numbered(10, 'a')), later]) {
      await compacted.appendMany(records);
      await store.flush();
    }
  }
  await host.pass(MINUTE, 6);
  const counts = () =>
    ['streamTotals', 'findManyRuns', 'trim'].map((name) => store.stats().coordinator[name]?.durations.count ?? 0);
  const before = counts();
  assert.notEqual(before[0], 0);
  await host.pass(2 * MINUTE, 12);
  assert.deepEqual(counts(), before);
});

test('a timestamp in the future that holds up compaction gets one warning, whose advice works', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_COMPACTION_HELD_UP');
  const host = new SimulatedHost(t);
  const store = await host.open();
  const compactedStreams: Stream[] = [];
  for (const [name, timestamp, minLag] of [
    ['future', host.time.now() + 9_000 * HOUR, HOUR],
    ['past', 1, HOUR],
    ['lagless', host.time.now() + 9_000 * HOUR, 0],
  ] as const) {
    const compacted = await store.stream(name, { ifNew: { cleanup: 'compact', keyCompaction: { minLag } } });
    await compacted.appendMany([{ key: 'stray', value: null, timestamp }, ...hot()]);
    compactedStreams.push(compacted);
  }
  await store.flush();
  for (let turn = 0; turn < 4; turn += 1) {
    await host.pass(25 * HOUR);
    await store.compact();
  }
  const counts = () => Promise.all(compactedStreams.map(async (compacted) => (await compacted.info()).records));
  assert.deepEqual(await counts(), [51, 1, 1]);
  assert.deepEqual(
    warnings().map((message) => message.split(' ')[1]),
    ['future'],
  );
  await compactedStreams[0]!.configure({ keyCompaction: null });
  await store.compact({ force: true });
  assert.deepEqual(await counts(), [2, 1, 1]);
});

test('minLag counts from the storing of records whose timestamps are in seconds', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const compacted = await store.stream('table', {
    ifNew: { cleanup: 'compact', keyCompaction: { minLag: 48 * HOUR } },
  });
  const timestamp = Math.floor(host.time.now() / 1_000);
  await compacted.appendMany(['a', 'b', 'c'].map((value) => ({ key: 'k', value, timestamp })));
  await store.flush();
  const counts: number[] = [];
  for (const hours of [1, 24, 25]) {
    await host.pass(hours * HOUR);
    await store.compact({ force: true });
    counts.push((await compacted.info()).records);
  }
  assert.deepEqual(counts, [3, 3, 1]);
});
