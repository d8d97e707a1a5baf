import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import { type Feed, type FeedReadOptions, open, type OvertakenMessage, type Store } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { coded, collect, numbered, StoreFolder } from '../support/test-store.ts';

const DISKLESS = { wal: false, diskless: { interval: 1 } } as const;

/** A position that was read, or a gap. */
type Seen = number | [from: number, to: number];

async function trace(feed: Feed, options: FeedReadOptions, afterFirst?: () => Promise<unknown>): Promise<Seen[]> {
  const seen: Seen[] = [];
  for await (const { position } of feed.read({ ...options, skipped: (...gap) => seen.push(gap) })) {
    if (seen.push(position) === 1) await afterFirst?.();
  }
  return seen;
}

const gapsIn = (seen: Seen[]): Seen[] => seen.filter((each) => typeof each !== 'number');
const prune = (store: Store): Promise<unknown> => store.flush().then(() => store.compact({ force: true }));

/** Each letter is a record of the stream of that name. Those of `k` replace each other. */
async function setUp(t: TestContext, letters: string) {
  const folder = new StoreFolder(t);
  const store = await folder.open({ compaction: false });
  const feed = await store.feed('all', { prefix: '' });
  const [a, b] = [await store.stream('a'), await store.stream('b')];
  const k = await store.stream('k', { cleanup: 'compact' });
  await Promise.all(Array.from(letters, (name) => ({ a, b, k })[name]!.append('1', { key: 'key' })));
  const events: OvertakenMessage[] = [];
  store.on('overtaken', (event) => events.push(event));
  return { folder, store, feed, a, b, k, events };
}

interface Modelled {
  readonly name: string;
  readonly offset: number;
  fate: 'live' | 'lost' | 'quiet';
}

function expectedTrace(model: readonly Modelled[], from: number, limit: number): Seen[] {
  const seen: Seen[] = [];
  for (let position = from, left = limit; position < model.length && left > 0; position += 1) {
    const [{ fate }, last] = [model[position]!, seen.at(-1)];
    if (fate === 'quiet') continue;
    if (fate === 'lost' && Array.isArray(last)) last[1] = position + 1;
    else seen.push(fate === 'live' ? position : [position, position + 1]);
    if (fate === 'live') left -= 1;
  }
  return seen;
}

/** `a` and `b` are trimmed and deleted, `cut` is truncated if there is a WAL, and `keyed` is compacted. */
async function runModel(seed: number, hasWal: boolean, join: (readOnly: boolean) => Promise<Store>): Promise<void> {
  const random = new SeededRandom(seed);
  const model: Modelled[] = [];
  const remove = (name: string, fate: Modelled['fate'], isGone: (offset: number) => boolean): void => {
    for (const each of model) if (each.name === name && each.fate === 'live' && isGone(each.offset)) each.fate = fate;
  };
  const check = async (store: Store): Promise<void> => {
    const feed = await store.feed('all');
    assert.deepEqual(await trace(feed, { from: 0 }), expectedTrace(model, 0, Infinity));
    assert.deepEqual(gapsIn(await trace(feed, { onTrimmed: 'error' })), []);
    const [from, limit] = [random.below(model.length), 1 + random.below(5)];
    const [seen, expected] = [await trace(feed, { from, limit }), expectedTrace(model, from, limit)];
    // Inside a pruned gap, only its end is known.
    if (Array.isArray(seen[0]) && Array.isArray(expected[0]) && seen[0][0] === from) expected[0][0] = from;
    assert.deepEqual(seen, expected);
  };
  const store = await join(false);
  await store.feed('all', { prefix: '' });
  const keyed = await store.stream('keyed', { cleanup: 'compact' });
  for (let step = 1; step <= (hasWal ? 72 : 36); step += 1) {
    const name = ['a', 'b', 'cut', 'keyed'][random.below(4)]!;
    const stream = await store.stream(name);
    const { firstOffset, nextOffset } = await stream.info();
    const records = numbered(1 + random.below(4), '').map((value) => ({ key: 'key', value }));
    await stream.appendMany(records);
    model.push(...records.map((_, at): Modelled => ({ name, offset: nextOffset + at, fate: 'live' })));
    const edge = firstOffset + random.below(nextOffset + records.length - firstOffset + 1);
    const choice = name === 'keyed' ? Infinity : random.below(10);
    if (choice < 3 && name === 'cut' && hasWal) {
      await stream.truncate({ after: edge - 1 });
      remove(name, 'quiet', (offset) => offset >= edge);
    } else if (choice < 3) {
      await (choice === 0 ? store.deleteStream(name) : stream.trim(edge));
      remove(name, 'lost', (offset) => choice === 0 || offset < edge);
    }
    if (step % 18 === 0) {
      await prune(store);
      const left = (await collect(keyed.read())).map(({ offset }) => offset);
      remove('keyed', 'quiet', (offset) => !left.includes(offset));
    }
    if (step % 6 === 0) await check(store);
  }
  assert.equal(new Set(model.map(({ fate }) => fate)).size, 3);
  await check(await join(true));
  assert.deepEqual((await store.verify()).problems, []);
  await store.close();
  await check(await join(false));
}

/** Another process removes records of streams beyond the reader's first window, before the read and during it. */
async function removeAhead(t: TestContext, join: (readOnly: boolean) => Promise<Store>): Promise<void> {
  const writer = await join(false);
  await writer.feed('far', { prefix: 'far-' });
  for (const [name, count] of Object.entries({ a: 300, old: 2, b: 1, trimmed: 3, deleted: 2, c: 2 })) {
    await (await writer.stream(`far-${name}`)).appendMany(numbered(count, ''));
  }
  const [trimmed, last] = [await writer.stream('far-trimmed'), await writer.stream('far-c')];
  await Promise.all([writer.deleteStream('far-old'), trimmed.trim(1), last.trim(1)]);
  const reader = await join(true);
  const feed = await reader.feed('far');
  const { context } = feed.target.readParts();
  const logStarts = t.mock.fn(context.coordinator.logStarts.bind(context.coordinator));
  Object.assign(context, {
    coordinator: Object.create(context.coordinator, { logStarts: { value: logStarts } }) as object,
  });
  for (const short of [{ limit: 10 }, { limit: 1_000 }, { to: 10 }])
    assert.deepEqual(gapsIn(await trace(feed, short)), []);
  assert.equal(logStarts.mock.callCount(), 0);
  const seen = await trace(feed, {}, async () => {
    await trimmed.trim(2);
    await writer.deleteStream('far-deleted');
    await until('the deletion shows', async () => (await reader.findStream('far-deleted')) === undefined);
  });
  assert.deepEqual(seen.slice(299), [299, 302, [304, 305], 305, [306, 308], 309]);
  assert.equal(logStarts.mock.callCount(), 1);
  assert.deepEqual([...(await logStarts('far-', 3)).values()], [0, 0, 2]);
  // Beyond a survey that is full, old gaps are reported too.
  const others = Array.from({ length: 2 ** 18 - 2 }, (_, at) => [at - 2 ** 18, 0] as const);
  const full = new Map([...others, ...(await logStarts('far-', 2))]);
  logStarts.mock.mockImplementation(() => Promise.resolve(full));
  assert.deepEqual((await trace(feed, {})).slice(299), [299, 302, [303, 305], 305, [306, 309], 309]);
}

for (const [seed, mode] of [{}, DISKLESS].entries()) {
  test(`gaps are the lost records, also once pruned, ${seed === 0 ? 'with' : 'without'} a WAL`, async (t) => {
    const folder = new StoreFolder(t);
    const join = (readOnly: boolean) => folder.open(readOnly ? { readOnly } : { ...mode, compaction: false });
    await runModel(seed + 1, seed === 0, join);
  });

  test(`a read-only store tells new gaps from old ones, ${seed === 0 ? 'with' : 'without'} a WAL`, async (t) => {
    const folder = new StoreFolder(t);
    await removeAhead(t, (readOnly) => folder.open(readOnly ? { readOnly } : { ...mode, compaction: false }));
  });
}

test('gaps are the lost records in a shared store', async (t) => {
  const programs = findPostgres();
  if ('missing' in programs) {
    t.skip(programs.missing);
    return;
  }
  const server = await PostgresServer.start(programs.bin);
  atEnd(t, () => server.stop());
  const [objects, database] = [new StoreFolder(t).parent, { ...server.options, schema: newSchema() }];
  const join = async (readOnly: boolean): Promise<Store> => {
    const store = await open({
      wal: false,
      ...(readOnly ? { readOnly } : { ...DISKLESS, compaction: false }),
      objects,
      coordinator: postgres(database),
    });
    atEnd(t, () => store.close());
    return store;
  };
  await runModel(3, false, join);
  await removeAhead(t, () => join(false));
});

test('the consumers in one gap share one read, and only those before a removed record are overtaken', async (t) => {
  const { store, feed, b } = await setUp(t, 'abbbkkka');
  for (let position = 0; position < 8; position += 1) await feed.storeOffset(`c${position}`, position);
  await b.trim(3);
  await prune(store);
  const { mock } = t.mock.method(feed, 'read');
  const consumers = await feed.offsets();
  assert.deepEqual(
    consumers.map(({ lag }) => lag),
    [2, 2, 2, 2, 2, 2, 1, 0],
  );
  assert.deepEqual(
    consumers.filter(({ overtaken }) => overtaken).map(({ offset }) => offset),
    [0, 1, 2],
  );
  assert.equal(mock.callCount(), 2);
});

test('a consumer is told of each gap in its range, and a new one of none', async (t) => {
  const { store, feed, b, events } = await setUp(t, 'abbabbabb');
  await feed.storeOffset('c', 0);
  await b.trim(6);
  const from = { reference: 'c' };
  for (let round = 0; round < 2; round += 1) {
    events.length = 0;
    assert.deepEqual(await trace(feed, { from: { reference: 'new' } }), [0, 3, 6]);
    assert.deepEqual(await feed.offsets(), [{ reference: 'c', offset: 0, lag: 6, overtaken: true }]);
    await collect(feed.read({ from, limit: 1 }));
    await nextTurn();
    assert.deepEqual(events, [{ storeId: store.id, stream: 'feed/all', feed: 'all', reference: 'c', from: 1, to: 3 }]);
    assert.deepEqual(await trace(feed, { from }), [[1, 3], 3, [4, 6], 6, [7, 9]]);
    assert.deepEqual(await trace(feed, { from, to: 5 }), [[1, 3], 3, [4, 5]]);
    assert.deepEqual(await trace(feed, { from: 3, to: 4 }), [3]);
    await prune(store);
  }
});

test('every kind of reader fails at a gap on request, after the records in front of it', async (t) => {
  const { feed, b } = await setUp(t, 'abaabab');
  await feed.storeOffset('c', 0);
  await b.trim(3);
  const removed = (position: number) => ({
    code: 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    details: { feed: 'all', position, nextPosition: position + 1 },
  });
  const cases: [FeedReadOptions, number[], object][] = [
    [{ from: 1, onTrimmed: 'error' }, [], removed(1)],
    [{ from: 5, onTrimmed: 'error', follow: true }, [5], removed(6)],
    [{ from: { reference: 'c' }, onTrimmed: 'error' }, [], removed(1)],
    [{ from: 2, skipped: () => assert.fail('refused') }, [2, 3], { message: 'refused' }],
  ];
  for (const [options, positions, error] of cases) {
    for (const reader of [feed, feed.json()].flatMap((view) => [view.read(options), view.readBatches(options)])) {
      const seen: number[] = [];
      await assert.rejects(async () => {
        for await (const item of reader) for (const each of 'length' in item ? item : [item]) seen.push(each.position);
      }, error);
      assert.deepEqual(seen, positions);
    }
  }
  for (const wrong of [{ onTrimmed: 'ignore' }, { skipped: 1 }]) {
    assert.throws(() => feed.read(wrong as never), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
});

test('JSON batches that pass over invalid records report no gap beyond their limit', async (t) => {
  const { feed, a, b } = await setUp(t, 'ab');
  await Promise.all([a.append('{'), a.append('1'), b.append('1'), a.append('1')]);
  await b.trim(2);
  const [positions, gaps]: [number[], Seen[]] = [[], []];
  const skipped = (from: number, to: number): number => gaps.push([from, to]);
  for await (const batch of feed.json().readBatches({ from: 0, limit: 2, onInvalid: 'skip', skipped })) {
    positions.push(...Array.from(batch, ({ position }) => position));
    assert.equal(batch.caughtUp, false);
  }
  assert.deepEqual({ positions, gaps }, { positions: [0, 3], gaps: [[1, 2]] });
});

test('a reader from the oldest record is told of what goes while it reads', async (t) => {
  const loaded = await setUp(t, 'ababab');
  await loaded.b.trim(1);
  assert.deepEqual(await trace(loaded.feed, {}, () => loaded.b.trim(2)), [0, 2, [3, 4], 4, 5]);
  for (const isPruned of [false, true]) {
    const { store, feed } = await setUp(t, `${'a'.repeat(300)}${'b'.repeat(5_000)}a`);
    await store.flush();
    const seen = await trace(feed, {}, () => store.deleteStream('b').then(() => isPruned && prune(store)));
    assert.deepEqual(gapsIn(seen), [[300, 5_300]]);
  }
});

test('a follower hears of a gap at the end before it is caught up', async (t) => {
  const { feed, a } = await setUp(t, '');
  const seen: unknown[] = [];
  const onCaughtUp = async (): Promise<void> => {
    if (seen.push('caught up') > 1) return;
    await a.appendMany(['1', '2']);
    await a.trim(2);
  };
  await collect(feed.read({ follow: true, to: 2, onCaughtUp, skipped: (...gap) => seen.push(gap) }));
  assert.deepEqual(seen, ['caught up', [0, 2], 'caught up']);
});

test('a pruned entry is lost only as far as it was trimmed', async (t) => {
  const { store, feed, k } = await setUp(t, 'kkkkak');
  await k.trim(2);
  await prune(store);
  assert.deepEqual(await trace(feed, { from: 0 }), [[0, 2], 4, 5]);
});

test('thousands of gaps take few batches and events, and no room once nothing lies between them', async (t) => {
  const { store, feed, events } = await setUp(t, 'kb'.repeat(5_000));
  await feed.storeOffset('c', 0);
  await store.deleteStream('b');
  let missed = 0;
  const options: FeedReadOptions = { from: { reference: 'c' }, skipped: (from, to) => (missed += to - from) };
  assert.ok((await collect(feed.readBatches(options))).length < 10);
  await nextTurn();
  assert.equal(missed, 5_000);
  assert.ok(events.length < 400, `${events.length} events`);
  for (let lost = 1; lost < 10_000; lost += 2) assert.ok(events.some(({ from, to }) => from <= lost && lost < to));
  await prune(store);
  assert.deepEqual(await trace(feed, { from: 0 }), [[1, 9_998], 9_998, [9_999, 10_000]]);
  assert.ok((await feed.info()).storedBytes < 1_024);
});
