import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import * as fc from 'fast-check';
import { type Feed, type FeedRecord, MillraceError, type Store, type Stream } from '../../src/index.ts';
import { Slicer } from '../../src/base/slices.ts';
import type { RunsAnswer } from '../../src/coordinator/coordinator.ts';
import { StandbyLag } from '../../src/backends/postgres/standby-lag.ts';
import { SkippingWindow } from '../../src/feeds/skip-removed/skipping-window.ts';
import { shortOrLong } from '../support/length.ts';
import { openStreamsOf } from '../support/open-streams.ts';
import { type Steer, steered } from '../support/steered-object-store.ts';
import { coded, collect, numbered, StoreFolder, texts } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 8 * 1024 * 1024, flushInterval: 3_600_000 };

interface Setup {
  readonly folder: StoreFolder;
  readonly store: Store;
  readonly feed: Feed;
  readonly streams: Stream[];
  readonly a: Stream;
  readonly b: Stream;
}

async function setUp(t: TestContext, count = 2, steer?: Steer): Promise<Setup> {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: WAL, ...(steer && { objects: steered(`${folder.parent}/objects`, steer) }) });
  store.pauseCompaction();
  const feed = await store.feed('all', { prefix: 's' });
  const streams = await Promise.all(numbered(count, 's').map((name) => store.stream(name)));
  return { folder, store, feed, streams, a: streams[0]!, b: streams[1]! };
}

/** Each value is the record's position. */
async function interleave(streams: readonly Stream[], count: number, from = 0): Promise<void> {
  await Promise.all(
    numbered(count, '', from).map((value, at) => streams[at % streams.length]!.append(value, { key: 'k' })),
  );
}

/** What the streams' own reads give, in the order of the positions that the values begin with. */
async function expected(store: Store): Promise<FeedRecord[]> {
  const all: FeedRecord[] = [];
  for (const { name } of await store.streams()) {
    for await (const record of (await store.stream(name)).read()) {
      all.push({ ...record, stream: name, position: parseInt(String(record.value ?? record.key)) });
    }
  }
  return all.sort((left, right) => left.position - right.position);
}

/** Sends the answers of `findManyRuns` through `change`. */
function steerLookups(t: TestContext, feed: Feed, change: (answers: RunsAnswer[]) => Promise<void> | void): void {
  const { context } = feed.target.readParts();
  const { coordinator } = context;
  const findManyRuns: typeof coordinator.findManyRuns = async (...question) => {
    const answers = await coordinator.findManyRuns(...question);
    await change(answers);
    return answers;
  };
  const get = (target: object, name: string): unknown =>
    name === 'findManyRuns' ? findManyRuns : Reflect.get(target, name);
  Object.assign(context, { coordinator: new Proxy(coordinator, { get }) });
  t.after(() => void Object.assign(context, { coordinator }));
}

test('any range of a feed has what its streams have, whatever was done to them', async (t) => {
  const kinds = fc.constantFrom(
    'append',
    'append',
    'many',
    'many',
    'large',
    'flush',
    'compact',
    'trim',
    'cut',
    'delete',
  );
  const steps = fc.array(fc.tuple(kinds, fc.nat(2), fc.nat(400)), { minLength: 25, maxLength: 30 });
  const property = fc.property(steps, async (plan) => {
    const { store, feed } = await setUp(t, 0);
    let end = 0;
    for (const [kind, index, number] of plan) {
      const stream = await store.stream(`s${index}`, {
        cleanup: index === 0 ? 'compact' : 'delete',
        compression: index === 1 ? 'none' : 'lz4',
      });
      const { firstOffset, nextOffset } = await stream.info();
      const offset = Math.min(nextOffset, firstOffset + number);
      const append = (bytes: number): Promise<number> =>
        stream.append(String(end++).padEnd(bytes), { key: `k${end % 90}` });
      if (kind === 'append') await stream.append(null, { key: String(end++), headers: [['number', String(number)]] });
      else if (kind === 'many') await Promise.all(Array.from({ length: number }, (_, at) => append(at)));
      else if (kind === 'large') await append(number * 4_000);
      else if (kind === 'flush') await store.flush();
      else if (kind === 'compact') await store.compact({ force: true });
      else if (kind === 'trim') await stream.trim(offset);
      else if (kind === 'cut') await stream.truncate({ after: offset - 1 });
      else await store.deleteStream(stream.name);
      const range = { from: (7 * number) % (end + 1), to: 11 * number, limit: 1 + (number % 40) };
      const inRange = (await expected(store)).filter(({ position }) => position >= range.from && position < range.to);
      assert.deepEqual(await collect(feed.read(range)), inRange.slice(0, range.limit));
    }
    assert.deepEqual(await collect(feed.read()), await expected(store));
    await store.close();
  });
  await fc.assert(property, { numRuns: shortOrLong(2, 4), endOnFailure: true });
});

const REMOVALS: Record<string, (setup: Setup) => Promise<unknown>> = {
  trim: ({ b }) => b.trim(30),
  deletion: ({ store }) => store.deleteStream('s1'),
  truncation: ({ b }) => b.truncate({ after: 9 }).then(() => b.append('100')),
  'flushed truncation': ({ store, b }) => b.truncate({ after: 9 }).then(() => store.flush()),
  'key compaction': async ({ store, b }) => {
    await b.configure({ cleanup: 'compact' });
    await store.flush();
    await store.compact({ force: true });
  },
};

for (const [name, remove] of Object.entries(REMOVALS)) {
  for (const moment of ['between two records', 'during the lookup']) {
    test(`a ${name} ${moment} takes effect at once`, async (t) => {
      const setup = await setUp(t);
      const { store, feed, streams } = setup;
      await interleave(streams, 50);
      await store.flush();
      await interleave(streams, 50, 50);
      let removal: Promise<unknown> | undefined;
      if (moment === 'during the lookup')
        steerLookups(t, feed, async () => {
          await (removal ??= remove(setup));
        });
      const reader = feed.read({ limit: 90 });
      await reader.next();
      await (removal ?? remove(setup));
      const rest = (await expected(store)).slice(1);
      assert.ok(rest.length < 80);
      assert.deepEqual(await collect(reader), rest);
    });
  }
}

test('a consumer that trims behind itself gets every record', async (t) => {
  const { store, feed, streams } = await setUp(t);
  await interleave(streams, 30);
  const seen: string[] = [];
  for await (const { stream, offset, value } of feed.read({ limit: 25 })) {
    seen.push(String(value));
    await (await store.stream(stream)).trim(offset + 1);
  }
  assert.deepEqual(seen, numbered(25, ''));
});

test('a read-only store notices removals in what it has loaded', async (t) => {
  const { folder, store, streams, a, b } = await setUp(t);
  await interleave(streams, 4_000);
  await store.flush();
  const feed = await (await folder.open({ readOnly: true })).feed('all');
  const reader = feed.read({ limit: 4_000 });
  await reader.next();
  await a.trim(1_990);
  await b.truncate({ after: 9 });
  await store.flush();
  const { context } = feed.target.readParts();
  await context.coordinator.refresh();
  context.removals.suspected();
  assert.deepEqual(await collect(reader), await expected(store));
});

test('thousands of runs take few requests and no stream handles', async (t) => {
  let reads = 0;
  const steer: Steer = (call) => void (reads += Number(call === 'read'));
  const { folder, store, streams } = await setUp(t, 1_000, steer);
  for (let round = 0; round < 4; round += 1) {
    await interleave(streams, 2_000, 2_000 * round);
    await store.flush();
  }
  await store.close();
  const reopened = await folder.open({
    readOnly: true,
    cacheBytes: 0,
    objects: steered(`${folder.parent}/objects`, steer),
  });
  const feed = await reopened.feed('all');
  const before = [...openStreamsOf(reopened).recent()].length;
  reads = 0;
  assert.deepEqual(await texts(feed.read()), numbered(8_000, ''));
  assert.ok(reads > 0 && reads <= 20, `${reads} requests`);
  assert.deepEqual([...openStreamsOf(reopened).recent()].length, before);
});

test('a million trimmed positions take few lookups', async (t) => {
  const { feed, a } = await setUp(t);
  const values = Array<string>(100_000).fill('');
  for (let round = 0; round < 10; round += 1) await a.appendMany(values);
  await a.trim(999_000);
  let lookups = 0;
  steerLookups(t, feed, () => void (lookups += 1));
  assert.deepEqual(
    (await collect(feed.read({ limit: 1 }))).map(({ position }) => position),
    [999_000],
  );
  assert.ok(lookups <= 12, `${lookups} lookups`);
});

test('objects that a merge replaced after the lookup are looked up again', async (t) => {
  const { folder, store, feed, streams } = await setUp(t);
  await interleave(streams, 10).then(() => store.flush());
  await interleave(streams, 10, 10).then(() => store.flush());
  const inputs = await store.objects();
  const { segments } = feed.target.readParts().context;
  const lose = async (): Promise<void> => {
    await store.compact({ force: true });
    for (const { key } of inputs) rmSync(folder.path(key), { force: true });
    throw new MillraceError('ERR_MILLRACE_OBJECT_NOT_FOUND', 'replaced');
  };
  t.mock.method(segments, 'withBytes', lose, { times: 1 });
  assert.deepEqual(await texts(feed.read({ limit: 1 })), ['0']);
  assert.deepEqual(await texts(feed.read()), numbered(20, ''));
});

test('the records in front of a corrupt run are delivered, then its error', async (t) => {
  const { store, feed, streams } = await setUp(t);
  await interleave(streams, 70).then(() => store.flush());
  await interleave(streams, 70, 70).then(() => store.flush());
  const { segments } = feed.target.readParts().context;
  const intact = segments.withBytes.bind(segments);
  const corrupted: typeof intact = (run, position, length, use) =>
    intact(run, position, length, (bytes) => use(run.firstOffset > 0 ? bytes.fill(7, 120, 130) : bytes));
  t.mock.method(segments, 'withBytes', corrupted);
  const seen: string[] = [];
  await assert.rejects(async () => {
    for await (const { value } of feed.read()) seen.push(String(value));
  }, coded('ERR_MILLRACE_SEGMENT_CORRUPT'));
  assert.deepEqual(seen, numbered(70, ''));
});

test('only a follower waits through an outage', async (t) => {
  const { feed, streams } = await setUp(t);
  await interleave(streams, 3);
  let failures = 2;
  steerLookups(t, feed, () => {
    if (failures-- > 0) throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');
  });
  await assert.rejects(feed.read().next(), coded('ERR_MILLRACE_UNAVAILABLE'));
  assert.deepEqual(await texts(feed.read({ follow: true, to: 3 })), numbered(3, ''));
});

test('a follower that cannot learn where the feed ends fails instead of starting later', async (t) => {
  const { feed } = await setUp(t);
  const down = (): never => {
    throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');
  };
  t.mock.method(feed.target.readParts().context.tail, 'durableNextOffset', down, { times: 1 });
  await assert.rejects(feed.read({ from: 'next', to: 0, follow: true }).next(), coded('ERR_MILLRACE_UNAVAILABLE'));
});

test('a waiting follower gets new records, and ends by return, signal, deletion or closing', async (t) => {
  const { store, feed, a } = await setUp(t);
  const controller = new AbortController();
  const returned = feed.read({ follow: true });
  const other = await store.feed('other', { prefix: 's' });
  const readers = [
    returned,
    feed.read({ follow: true, signal: controller.signal }),
    feed.read({ follow: true }),
    other.read({ follow: true }),
  ];
  const firsts = Promise.all(readers.map((reader) => reader.next()));
  await a.append('0');
  for (const first of await firsts) assert.deepEqual([first.value], await expected(store));
  const ends = readers.map((reader) =>
    reader.next().then(
      ({ done }) => done,
      (error: unknown) => (error as MillraceError).code,
    ),
  );
  await store.flush();
  await returned.return?.();
  assert.equal(await ends[0], true);
  controller.abort();
  assert.equal(await ends[1], 'ERR_MILLRACE_ABORTED');
  await store.deleteFeed('all');
  assert.equal(await ends[2], 'ERR_MILLRACE_STREAM_NOT_FOUND');
  await store.close();
  assert.equal(await ends[3], 'ERR_MILLRACE_CLOSED');
});

test('a reading starts at a position, behind a consumer or at the end, and refuses other numbers', async (t) => {
  const { feed, streams } = await setUp(t);
  await interleave(streams, 3);
  await feed.storeOffset('c', 1);
  assert.deepEqual(await texts(feed.read({ from: { reference: 'c' } })), ['2']);
  assert.deepEqual(await texts(feed.read({ from: { reference: 'new' } })), numbered(3, ''));
  for (const options of [{ from: 3 }, { from: 'next' }, { limit: 0 }, { from: 2, to: 1 }] as const) {
    assert.deepEqual(await texts(feed.read(options)), []);
  }
  for (const from of [4, -1, 0.5, NaN, Infinity]) {
    await assert.rejects(feed.read({ from }).next(), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
  }
});

test('a window of large records ends early, and loses none', async (t) => {
  const { store, feed, streams } = await setUp(t, 3);
  const mebibyte = 1024 * 1024;
  for (let at = 0; at < 90; at += 1) await streams[at % 3]!.append(Buffer.alloc(mebibyte, at));
  await store.flush();
  const { mock } = t.mock.method(SkippingWindow.prototype, 'load');
  let count = 0;
  for await (const { value } of feed.read()) assert.ok(value?.equals(Buffer.alloc(mebibyte, count++)));
  assert.equal(count, 90);
  assert.ok(mock.callCount() > 3);
  for (const call of mock.calls) assert.ok((call.this as SkippingWindow).held.bytes <= 32 * mebibyte);
});

for (const wal of [WAL, false] as const) {
  test(`a follower gets long runs while they are flushed, ${wal ? 'with' : 'without'} a WAL`, async (t) => {
    const store = await new StoreFolder(t).open({ wal });
    const feed = await store.feed('all', { prefix: 's' });
    const stream = await store.stream('s', { compression: 'none' });
    const followed = texts(feed.read({ follow: true, limit: 21_000 }));
    for (let from = 0; from < 21_000; from += 7_000) {
      await stream.appendMany(numbered(7_000, '', from));
      await store.flush();
    }
    assert.deepEqual(await followed, numbered(21_000, ''));
    assert.deepEqual(await texts(feed.read({ from: 13_990, limit: 20 })), numbered(20, '', 13_990));
  });
}

test('a flush that empties memory half way through a large window changes no record', async (t) => {
  const { store, feed, a } = await setUp(t);
  const values = numbered(70_000, '');
  await a.appendMany(values);
  const visits = t.mock.method(feed.target.readParts().context.tail.unflushed, 'visit').mock;
  let flushed: Promise<void> | undefined;
  const isFarIn = (): boolean => visits.calls.some(({ arguments: [, from] }) => from > 50_000);
  t.mock.method(Slicer.prototype, 'spend', () =>
    flushed === undefined && isFarIn() ? (flushed = store.flush()) : undefined,
  );
  const read = await texts(feed.read());
  assert.ok(flushed !== undefined);
  assert.deepEqual([read.length, read.findIndex((value, at) => value !== values[at])], [values.length, -1]);
});

test('what a lagging standby lacks is an outage, not a removal', async (t) => {
  const { store, feed, streams } = await setUp(t);
  await interleave(streams, 4).then(() => store.flush());
  Object.assign(feed.target.readParts().context, { shared: true });
  steerLookups(t, feed, (answers) => void answers.fill({ firstOffset: 0, nextOffset: 0, epoch: 0, runs: [] }));
  await assert.rejects(feed.read().next(), coded('ERR_MILLRACE_UNAVAILABLE'));
  const place = { name: 'standby' } as ConstructorParameters<typeof StandbyLag>[0];
  const lag = new StandbyLag(place, [{ streamId: 1, isFeed: true, nextOffset: 4 }]);
  assert.throws(() => lag.checkAbsent(2), coded('ERR_MILLRACE_UNAVAILABLE'));
});

test('records stay as they are while later windows and other readers use the memory of theirs', async (t) => {
  const { store, feed, streams } = await setUp(t, 4);
  const sizes = [0, 10, 300, 3_000, 3_000, 3_000];
  const valueOf = (at: number): string =>
    `${at}`.padEnd(at % 500 === 499 ? 200_000 : sizes[at % sizes.length]!, `,${at}`);
  const append = (at: number) => streams[at % 4]!.append(valueOf(at), { key: `k${at}`, headers: [['at', `${at}`]] });
  await Promise.all(Array.from({ length: 6_000 }, (_, at) => append(at)));
  await store.flush();
  const kept = await Promise.all([collect(feed.read()), collect(feed.read({ limit: 5_000 }))]);
  await collect(feed.read({ from: 1_000 }));
  const all = await expected(store);
  assert.deepEqual(kept, [all, all.slice(0, 5_000)]);
});

test('a reading that the close of its store interrupts hands out no record of another store', async (t) => {
  const [first, second] = [await setUp(t, 1), await setUp(t, 1)];
  await first.a.appendMany(new Array<string>(200).fill('1'.repeat(3_000)));
  await second.a.appendMany(new Array<string>(2_000).fill('2'.repeat(3_000)));
  const records = first.feed.read({ follow: true });
  await records.next();
  await first.store.close();
  await collect(second.feed.read());
  assert.equal(String(((await records.next()).value as FeedRecord).value), '1'.repeat(3_000));
});

test('a large record that is kept retains no more than its own size', async (t) => {
  const { feed, a } = await setUp(t, 1);
  await a.appendMany(new Array<Buffer>(20).fill(Buffer.alloc(33_000)));
  const sizes = (await collect(feed.read())).map(({ value }) => value!.buffer.byteLength);
  assert.deepEqual(sizes, new Array(20).fill(33_000));
});
