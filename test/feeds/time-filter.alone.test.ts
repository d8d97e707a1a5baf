import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { StandbyLag } from '../../src/backends/postgres/standby-lag.ts';
import { SeededRandom } from '../../src/base/random.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { TimeSeeker } from '../../src/feeds/reading/time-seeker.ts';
import { WindowPlan } from '../../src/feeds/reading/window-plan.ts';
import { type Feed, type FeedReadOptions, MillraceError, type Store } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { shortOrLong } from '../support/length.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { coded, collect, numbered, StoreFolder } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 8 * MIB, flushInterval: 3_600_000 };
const START = 1_700_000_000_000;

/** Appends records one by one to `s0`, `s1` and so on in turn. Each timestamp is `START` plus the position. */
async function fill(store: Store, streamCount: number, from: number, to: number): Promise<void> {
  const streams = await Promise.all(numbered(streamCount, 's').map((name) => store.stream(name)));
  for (let first = from; first < to; first += 10_000) {
    const append = (_: unknown, at: number) =>
      streams[(first + at) % streamCount]!.append(String(first + at), { timestamp: START + first + at });
    await Promise.all(Array.from({ length: Math.min(10_000, to - first) }, append));
  }
}

async function setUp(t: TestContext, streamCount: number, records: number) {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: WAL });
  store.pauseCompaction();
  const feed = await store.feed('all', { prefix: '' });
  await fill(store, streamCount, 0, records);
  await store.flush();
  return { folder, store, feed };
}

async function positions(feed: Feed, options: FeedReadOptions): Promise<number[]> {
  return (await collect(feed.read(options))).map(({ position }) => position);
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}

/** Returns a function that tells how many positions all readers have passed by seeks. */
function watchSeeks(t: TestContext): () => number {
  const seek: TimeSeeker['seek'] = Reflect.get(TimeSeeker.prototype, 'seek');
  let passed = 0;
  t.mock.method(TimeSeeker.prototype, 'seek', async function (this: TimeSeeker, from: number, end: number) {
    const position = await seek.call(this, from, end);
    passed += position - from;
    return position;
  });
  return () => passed;
}

function steerLookups(t: TestContext, feed: Feed, replace: (inner: Coordinator) => Partial<Coordinator>): void {
  const { context } = feed.target.readParts();
  const { coordinator } = context;
  const replaced = replace(coordinator);
  const get = (target: object, name: string): unknown => Reflect.get(name in replaced ? replaced : target, name);
  Object.assign(context, { coordinator: new Proxy(coordinator, { get }) });
  t.after(() => void Object.assign(context, { coordinator }));
}

test('a range of times costs about the same beside ten times the history', async (t) => {
  const bytes: number[] = [];
  const slots: number[][] = [];
  for (const records of [30_000, 300_000]) {
    const { folder, store } = await setUp(t, 8, records - 1_000);
    // This stream has no entry in most of the index.
    await (await store.stream('late')).append('', { timestamp: START + records - 1_000 });
    await fill(store, 8, records - 999, records);
    await store.flush();
    await store.compact({ force: true });
    await store.close();
    const planned: number[] = [];
    for (const first of [records - 1_000, records / 2, 0, records]) {
      const reader = await folder.open({ readOnly: true });
      const feed = await reader.feed('all');
      const { mock } = t.mock.method(DirectoryObjectStore.prototype, 'read');
      const never = t.mock.method(DirectoryObjectStore.prototype, 'readNow', () => false).mock;
      const plans = t.mock.method(WindowPlan.prototype, 'fill').mock;
      const found = await positions(feed, { since: START + first, until: START + first + 1_000 });
      assert.deepEqual(found, range(first, Math.min(records, first + 1_000)));
      if (planned.length === 0) bytes.push(mock.calls.reduce((sum, call) => sum + call.arguments[2], 0));
      planned.push(plans.calls.reduce((sum, call) => sum + (call.this as WindowPlan).slots, 0));
      for (const each of [mock, never, plans]) each.restore();
      await reader.close();
    }
    slots.push(planned);
  }
  assert.ok(bytes[1]! < 1.5 * bytes[0]!, `the last range read ${bytes.join(' and ')} bytes`);
  for (const [at, count] of slots[1]!.entries()) assert.ok(count < 2 * slots[0]![at]!, JSON.stringify(slots));
});

test('a consumer, who must hear of every gap, skips the chunks outside the times', async (t) => {
  const store = await new StoreFolder(t).open({ wal: WAL });
  const feed = await store.feed('all', { prefix: '' });
  const stream = await store.stream('s', { compression: 'none' });
  await stream.appendMany(range(0, 4_000).map((at) => ({ value: 'x'.repeat(1_000), timestamp: START + at })));
  await stream.trim(10);
  await store.flush();
  const { mock } = t.mock.method(DirectoryObjectStore.prototype, 'read');
  t.mock.method(DirectoryObjectStore.prototype, 'readNow', () => false);
  const gaps: number[][] = [];
  const options = { from: 0, since: START + 2_000, until: START + 2_010 };
  assert.deepEqual(await positions(feed, { ...options, skipped: (...gap) => gaps.push(gap) }), range(2_000, 2_010));
  assert.deepEqual(gaps, [[0, 10]]);
  const bytes = mock.calls.reduce((sum, call) => sum + call.arguments[2], 0);
  assert.ok(bytes < MIB / 4, `${bytes} bytes`);
});

/** Writes a history with busy, quiet and short-lived streams, stray timestamps and every kind of removal. */
async function writeHistory(store: Store, random: SeededRandom, hasWal: boolean): Promise<number> {
  let now = START;
  for (let round = 0; round < 12; round += 1) {
    if (round === 1) await store.feed('all', { prefix: '' });
    const names = ['busy-0', 'busy-1', 'keyed', `round-${round >> 1}`];
    const streams = await Promise.all(
      [...names, 'quiet'].map((name) => store.stream(name, { cleanup: name === 'keyed' ? 'compact' : 'delete' })),
    );
    const record = () => {
      const stray = random.below(15_000) === 0 ? random.below(120_000) - 60_000 : random.below(50);
      return { value: `{"n":${now % 3}}`, key: `k${random.below(3_000)}`, timestamp: (now += 1) + stray };
    };
    const append = () => {
      const stream = streams[random.below(400) === 0 ? names.length : random.below(names.length)]!;
      return stream.appendMany(Array.from({ length: 1 + random.below(30) }, record));
    };
    await Promise.all(Array.from({ length: 300 }, append));
    const stream = streams[random.below(streams.length)]!;
    const { firstOffset, nextOffset } = await stream.info();
    const offset = firstOffset + random.below(nextOffset - firstOffset + 1);
    if (round % 3 === 1) await stream.trim(offset);
    if (round % 3 === 2 && hasWal) await stream.truncate({ after: offset - 1 });
    if (round === 7) await store.deleteStream('round-1');
    if (round < 11) await store.flush();
    if (round === 5 || round === 9) await store.compact({ force: true });
  }
  return now;
}

for (const [seed, kind] of ['local', 'read-only', 'diskless', 'shared'].entries()) {
  test(`the records and gaps of a range of times are those of a whole read of a ${kind} store`, async (t) => {
    const folder = new StoreFolder(t);
    const hasWal = kind === 'local' || kind === 'read-only';
    const shared = { ...(await sharedStores(64 * MIB)).options, objects: folder.parent };
    const diskless = { wal: false, diskless: { interval: 1 } } as const;
    const store = await folder.open(hasWal ? { wal: WAL } : kind === 'shared' ? shared : diskless);
    if (kind !== 'shared') store.pauseCompaction();
    const random = new SeededRandom(seed);
    const last = await writeHistory(store, random, hasWal);
    const reader = kind === 'read-only' ? await folder.open({ readOnly: true }) : store;
    const feed = await reader.feed('all');
    const lost: [number, number][] = [];
    const all = await collect(feed.read({ from: 0, skipped: (...gap) => lost.push(gap) }));
    const passed = watchSeeks(t);
    for (let round = 0; round < shortOrLong(16, 400); round += 1) {
      const since = round % 8 === 7 ? 0 : START + random.below(last - START + 1_000);
      const until = round % 8 === 6 ? 2 * START : Math.max(since, START) + random.below(2_000);
      const from = round % 4 === 1 ? random.below(all.length) : 0;
      const to = round % 5 === 1 ? from + random.below(all.length) : Infinity;
      const limit = round % 5 === 2 ? 1 + random.below(20) : Infinity;
      const where = round % 3 === 1 ? { n: 1 } : undefined;
      const expected = all
        .filter(
          ({ position, timestamp }) => position >= from && position < to && timestamp >= since && timestamp < until,
        )
        .filter(({ value }) => where === undefined || String(value) === '{"n":1}')
        .slice(0, limit);
      const gaps: [number, number][] = [];
      const isTold = round % 4 === 0;
      const start = round % 8 === 0 || from > 0 ? { from } : {};
      const told = isTold ? { skipped: (...gap: [number, number]) => gaps.push(gap) } : {};
      assert.deepEqual(await collect(feed.read({ since, until, where, to, limit, ...start, ...told })), expected);
      if (round % 8 !== 0) assert.deepEqual(gaps, []);
      else if (to === Infinity && limit === Infinity) {
        for (const [low, high] of lost) assert.ok(gaps.some((gap) => gap[0] <= low && high <= gap[1]));
      }
    }
    assert.ok(lost.length > 0 && passed() > all.length, `seeks passed ${passed()} positions`);
  });
}

test('a seek finds records at offsets that the reader has passed before a truncation', async (t) => {
  const { store, feed } = await setUp(t, 2, 0);
  const reused = await store.stream('reused');
  await reused.appendMany(range(0, 10).map(() => ({ value: '', timestamp: START })));
  await fill(store, 2, 10, 30_000);
  await reused.truncate({ after: 2 });
  await reused.append('', { timestamp: START + 59_999 });
  await fill(store, 2, 30_001, 60_000);
  await store.flush();
  const passed = watchSeeks(t);
  assert.deepEqual(await positions(feed, { since: START + 59_999 }), [30_000, 59_999]);
  assert.ok(passed() > 20_000);
});

test('a seek for a range of positions does not go through the rest of the index', async (t) => {
  const { store, feed } = await setUp(t, 2, 0);
  // The search finds no entry of this stream, whose only timely record lies before the range.
  await (await store.stream('quiet')).append('', { timestamp: START });
  await fill(store, 2, 1, 100_000);
  await store.flush();
  const passed = watchSeeks(t);
  const plans = t.mock.method(WindowPlan.prototype, 'fill').mock;
  assert.deepEqual(await positions(feed, { from: 1, to: 20_000, until: START + 1 }), []);
  const slots = plans.calls.reduce((sum, call) => sum + (call.this as WindowPlan).slots, 0);
  assert.ok(passed() > 0 && slots < 50_000, `${slots} slots were planned, and seeks passed ${passed()} positions`);
});

test('a reader from the oldest record seeks only while it has no gap to report', async (t) => {
  const { store, feed } = await setUp(t, 2, 10_000);
  const rare = await store.stream('rare');
  await rare.append('', { timestamp: START });
  await fill(store, 2, 10_001, 80_000);
  for (const _ of range(0, 2)) await rare.append('', { timestamp: START });
  await rare.trim(2);
  await store.flush();
  const passed = watchSeeks(t);
  const gaps: number[][] = [];
  const options = { since: START + 20_000, until: START + 20_002, skipped: (...gap: number[]) => gaps.push(gap) };
  assert.deepEqual(await positions(feed, options), [20_000, 20_001]);
  assert.deepEqual(gaps, []);
  assert.ok(passed() > 50_000);
  // Position 80,000 was lost before this reader began, and only the next one is lost while it reads.
  for await (const { position } of feed.read(options)) if (position === 20_000) await rare.trim(3);
  assert.deepEqual(gaps, [[80_001, 80_002]]);
});

test('a follower seeks to the last records, and then gets new ones', async (t) => {
  const { store, feed } = await setUp(t, 2, 30_000);
  const passed = watchSeeks(t);
  let appended: Promise<void> | undefined;
  const onCaughtUp = (): void => void (appended ??= fill(store, 2, 30_000, 30_002));
  assert.deepEqual(
    await positions(feed, { since: START + 30_000, follow: true, limit: 2, onCaughtUp }),
    [30_000, 30_001],
  );
  assert.ok(passed() > 20_000);
});

test('a seek passes only the positions that a lagging standby has', async (t) => {
  const { feed } = await setUp(t, 2, 40_000);
  const passed = watchSeeks(t);
  steerLookups(t, feed, (inner) => ({
    async findManyRuns(questions, limits) {
      if (questions[0]!.streamId !== feed.target.streamId) return inner.findManyRuns(questions, limits);
      return questions.map((_, at) => ({ firstOffset: 0, nextOffset: at === 0 ? 20_000 : 10_000, epoch: 0, runs: [] }));
    },
  }));
  assert.deepEqual(await positions(feed, { since: START + 30_000, limit: 2 }), [30_000, 30_001]);
  assert.ok(passed() > 10_000);
  const place = { name: 'standby' } as ConstructorParameters<typeof StandbyLag>[0];
  new StandbyLag(place, [{ streamId: 1, nextOffset: 4 }]).checkFeeds();
  const lag = new StandbyLag(place, [{ streamId: 1, isFeed: true, nextOffset: 4 }]);
  assert.throws(() => lag.checkFeeds(), coded('ERR_MILLRACE_UNAVAILABLE'));
});

test('a reader whose seek fails goes on with windows, and an abort during a seek ends the read', async (t) => {
  const { feed } = await setUp(t, 2, 30_000);
  const controller = new AbortController();
  let seeks = 0;
  steerLookups(t, feed, (inner) => ({
    async logStarts(prefix, limit) {
      if (++seeks === 1) throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'an outage');
      controller.abort();
      return inner.logStarts(prefix, limit);
    },
  }));
  assert.deepEqual(await positions(feed, { since: START + 29_999 }), [29_999]);
  const reading = positions(feed, { since: START + 29_999, signal: controller.signal });
  await assert.rejects(reading, coded('ERR_MILLRACE_ABORTED'));
  assert.equal(seeks, 2);
});
