/** A backward read returns what a forward one does, in the opposite order. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import * as fc from 'fast-check';
import type { ReadFrom, ReadOptions, Store, Stream, StreamRecord } from '../../src/index.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import { until } from '../support/child-processes.ts';
import { openInThread, SINGLE_THREAD } from '../support/single-thread.ts';
import { coded, collect, numbered, StoreFolder } from '../support/test-store.ts';
import { watchedStores } from '../support/watched-stores.ts';
import { shortOrLong } from '../support/length.ts';

const WAL = { slots: 2, slotBytes: 2 * 1024 * 1024, flushInterval: 3_600_000 };

const record = fc.record({
  key: fc.constantFrom('a', 'b', 'c', undefined),
  bytes: fc.constantFrom(0, 10, 3_000, 40_000),
  timestamp: fc.integer({ min: 1, max: 50 }),
});
const change = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant('append'), records: fc.array(record, { maxLength: 12 }) }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('flush', 'flush', 'compact') }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom('trim', 'truncate'), share: fc.nat(100) }) },
);
type Change = typeof change extends fc.Arbitrary<infer Value> ? Value : never;

interface World {
  readonly writer: Store;
  readonly reader: Store;
}

const WORLDS: Record<string, (t: TestContext) => Promise<World>> = {
  local: async (t) => {
    const store = await openInThread(t, { wal: WAL, compaction: false });
    return { writer: store, reader: store };
  },
  diskless: (t) => watchedStores(t),
  'read-only': (t) => watchedStores(t, { readOnly: true }),
};

let serial = 0;

/** Returns where a truncation has ended the stream. */
async function apply({ writer, reader }: World, stream: Stream, what: Change): Promise<number> {
  const { firstOffset, nextOffset } = await stream.info();
  const part = 'share' in what ? Math.floor(((nextOffset - firstOffset) * what.share ** 3) / 100 ** 3) : 0;
  if (what.kind === 'append') {
    const records = what.records.map(({ key, bytes, timestamp }) => {
      return { value: `${(serial += 1)}`.padEnd(bytes), timestamp, ...(key === undefined ? {} : { key }) };
    });
    await stream.appendMany(records);
  } else if (what.kind === 'flush') await writer.flush();
  else if (what.kind === 'compact') await writer.compact({ stream: stream.name, force: true });
  else if (what.kind === 'trim') await stream.trim(firstOffset + part);
  else if (writer === reader) {
    await stream.truncate({ after: nextOffset - part - 1 });
    return nextOffset - part;
  }
  return Infinity;
}

async function streamAfter(world: World, changes: readonly Change[]): Promise<[Stream, Stream]> {
  const written = await world.writer.stream(`s${(serial += 1)}`, { cleanup: 'compact', compression: 'none' });
  for (const what of changes) await apply(world, written, what);
  return [written, await world.reader.stream(written.name)];
}

function described({ offset, timestamp, epoch, key, value }: StreamRecord): string {
  return `${offset} ${timestamp} ${epoch} ${String(key)} ${value?.length} ${value?.toString('latin1', 0, 8)}`;
}

async function offsetsBack(stream: Stream, options: ReadOptions = {}): Promise<number[]> {
  return (await collect(stream.read({ reverse: true, ...options }))).map(({ offset }) => offset);
}

for (const [name, openWorld] of Object.entries(WORLDS)) {
  test(`${name}: from any place, it is the forward read reversed`, async (t) => {
    const world = await openWorld(t);
    const property = fc.property(fc.array(change, { maxLength: 12 }), fc.nat(), async (changes, pick) => {
      const [, stream] = await streamAfter(world, changes);
      const all = await collect(stream.read());
      const { firstOffset, nextOffset } = await stream.info();
      const check = async (from: ReadFrom, expected: StreamRecord[], limit = Infinity): Promise<void> => {
        const found: string[] = [];
        for await (const batch of stream.readBatches({ reverse: true, from, limit, reuse: pick % 2 === 0 })) {
          assert.ok(batch.length > 0);
          found.push(...Array.from(batch, described));
        }
        assert.deepEqual(found, expected.toReversed().slice(0, limit).map(described), JSON.stringify(from));
      };
      await check('last', all);
      await check('next', all, pick % 10);
      await check('first', all.slice(0, 1));
      for (let from = firstOffset; from <= nextOffset; from += 1) {
        const below = all.filter(({ offset }) => offset <= from);
        await check(from, below, from % 8 === pick % 8 ? Infinity : 2);
      }
      for (const timestamp of [0, pick % 50, 45.5, 50]) {
        await check({ timestamp }, all.slice(0, all.findLastIndex((found) => found.timestamp <= timestamp) + 1));
      }
    });
    await fc.assert(property, { numRuns: shortOrLong(6, 12) });
  });

  test(`${name}: in both directions, to ends a read where the same from starts one`, async (t) => {
    const world = await openWorld(t);
    const property = fc.property(fc.array(change, { maxLength: 12 }), fc.nat(), async (changes, pick) => {
      const [, stream] = await streamAfter(world, changes);
      const { nextOffset } = await stream.info();
      const read = async (options: ReadOptions): Promise<string[]> =>
        (await collect(stream.read({ ...options, onTrimmed: 'skip' }))).map(described);
      const offsets = [0, pick % (nextOffset + 1), nextOffset];
      for (const reverse of [false, true]) {
        const found: string[] = [];
        let from: ReadFrom = reverse ? 'last' : 'first';
        for (const to of reverse ? offsets.toReversed() : offsets) {
          found.push(...(await read({ from, to, reverse })));
          from = to;
        }
        assert.deepEqual([...found, ...(await read({ from, reverse }))], await read({ reverse }));
      }
    });
    await fc.assert(property, { numRuns: shortOrLong(6, 12) });
  });

  test(`${name}: whatever happens between its batches, it misses only records that were removed`, async (t) => {
    const world = await openWorld(t);
    const changes = fc.array(change, { minLength: 4, maxLength: 10 });
    const property = fc.property(changes, changes, async (before, meanwhile) => {
      const [written, stream] = await streamAfter(world, before);
      const all = await collect(stream.read());
      const found: StreamRecord[] = [];
      const pending = [...meanwhile];
      let isTruncated = false;
      try {
        for await (const batch of stream.readBatches({ reverse: true })) {
          assert.ok(!isTruncated, 'a truncation of returned records ends the read');
          if (written === stream) assert.ok(batch.offset(batch.length - 1) >= (await stream.info()).firstOffset);
          found.push(...batch);
          for (const what of pending.splice(0, 3))
            isTruncated ||= (await apply(world, written, what)) <= found[0]!.offset;
        }
      } catch (error) {
        coded('ERR_MILLRACE_STREAM_TRUNCATED')(error);
        assert.ok(isTruncated);
      }
      const returned = new Set(found.map(described));
      const left = new Set(isTruncated ? [] : (await collect(stream.read())).map(described));
      const expected = all.map(described).filter((text) => returned.has(text) || left.has(text));
      assert.deepEqual(found.map(described), expected.reverse());
    });
    await fc.assert(property, { numRuns: 15 });
  });
}

test('read, readable and json() start at the newest record, across the memtable and segments', async (t) => {
  const store = await openInThread(t);
  const stream = await store.stream('s');
  assert.deepEqual(await offsetsBack(stream), []);
  await stream.appendMany(numbered(3, ''));
  await store.flush();
  await stream.appendMany(numbered(2, '', 3));
  const pending = stream.append('5');
  assert.deepEqual(await offsetsBack(stream, { from: 5 }), [4, 3, 2, 1, 0], 'only durable records are read');
  await pending;
  const records = await collect<StreamRecord>(stream.readable({ reverse: true, limit: 4 }));
  assert.equal(records.map(({ value }) => value).join(), '5,4,3,2');
  const parsed = await collect(stream.json<number>().read({ reverse: true, from: 3 }));
  assert.equal(parsed.map(({ value }) => value).join(), '3,2,1,0');
});

test('places that a stream does not have, and options without a meaning backwards, are refused', async (t) => {
  const stream = await (await openInThread(t)).stream('s');
  await stream.appendMany(numbered(5));
  await stream.trim(2);
  for (const from of [-2, 1.5, 6]) {
    await assert.rejects(offsetsBack(stream, { from }), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE', String(from)));
  }
  const skipped = (): void => assert.fail('nothing is passed over');
  // Where the last batch of a reading continues, with and without a trim.
  for (const from of [-1, 1]) assert.deepEqual(await offsetsBack(stream, { from, skipped }), []);
  assert.deepEqual(await offsetsBack(stream, { follow: false }), [4, 3, 2]);
  for (const [options, mention] of [
    [{ reverse: true, follow: true }, 'follow'],
    [{ reverse: true, from: { reference: 'c' } }, 'queryOffset'],
    [{ reverse: 1 as unknown as boolean }, 'reverse'],
  ] as const) {
    assert.throws(() => stream.read(options), coded('ERR_MILLRACE_INVALID_ARGUMENT', mention));
    assert.throws(() => stream.readBatches(options), coded('ERR_MILLRACE_INVALID_ARGUMENT', mention));
  }
});

test('every member of a batch goes by its order', async (t) => {
  const store = await openInThread(t);
  const stream = await store.stream('s', { cleanup: 'compact' });
  await stream.appendMany(
    ['a', 'b', 'b', 'c', 'd', 'd'].map((key, offset) => {
      return { key, value: `v${offset}`, timestamp: 10 * offset, headers: [[`h${offset}`, null]] };
    }),
  );
  await store.flush();
  await store.compact({ force: true });
  const [batch] = await collect(stream.readBatches({ reverse: true }));
  assert.ok(batch !== undefined);
  const facts = (part: typeof batch): unknown[] => {
    return [part.firstOffset, Array.from(part, ({ offset }) => offset).join(), part.nextOffset];
  };
  assert.deepEqual(facts(batch), [5, '5,3,2,0', -1]);
  assert.deepEqual(facts(batch.copy()), [5, '5,3,2,0', -1]);
  assert.deepEqual(facts(batch.first(2)), [5, '5,3', 2]);
  assert.deepEqual(facts(batch.rest(1).first(2)), [3, '3,2', 0]);
  assert.deepEqual(facts(batch.rest(4)), [-1, '', -1]);
  assert.deepEqual(
    [batch.offset(1), batch.timestamp(1), batch.epoch(1), String(batch.key(1)), String(batch.value(1))],
    [3, 30, 0, 'c', 'v3'],
  );
  assert.deepEqual(batch.headers(1), [['h3', null]]);
  assert.deepEqual(
    [0, 1, 2, 3, 4, 5, 6].map((offset) => batch.find(offset)?.offset),
    [0, undefined, 2, 3, undefined, 5, undefined],
  );
  assert.deepEqual(
    [99, 30, 29, 0, -1].map((timestamp) => batch.indexOfTimestamp(timestamp)),
    [0, 1, 2, 3, -1],
  );
  assert.throws(() => batch.record(4), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
});

/** Three runs of five records. */
async function inRuns(store: Store): Promise<Stream> {
  const stream = await store.stream('s');
  for (let run = 0; run < 3; run += 1) {
    await stream.appendMany(numbered(5));
    await store.flush();
  }
  return stream;
}

for (const [code, end] of [
  ['ERR_MILLRACE_ABORTED', (_: Store, abort: AbortController) => abort.abort()],
  ['ERR_MILLRACE_CLOSED', (store: Store) => store.close()],
  ['ERR_MILLRACE_STREAM_NOT_FOUND', (store: Store) => store.deleteStream('s')],
] as const) {
  test(`an open read ends with ${code}`, async (t) => {
    const store = await openInThread(t);
    const abort = new AbortController();
    const batches = (await inRuns(store)).readBatches({ reverse: true, signal: abort.signal });
    await batches.next();
    await batches.next();
    await end(store, abort);
    await assert.rejects(batches.next(), coded(code));
  });
}

test('a trim ends an open read at the new log start, also inside a run that it has looked up', async (t) => {
  const stream = await inRuns(await openInThread(t));
  const batches = stream.readBatches({ reverse: true });
  await batches.next();
  await batches.next();
  await stream.trim(3);
  const rest = (await collect(batches)).flatMap((batch) => Array.from(batch, ({ offset }) => offset));
  assert.deepEqual(rest, [4, 3]);
});

const OVERTAKEN: Record<string, (t: TestContext) => Promise<World>> = {
  ...WORLDS,
  'read-only': (t) => watchedStores(t, { readOnly: true }),
};

for (const [name, worldOf] of Object.entries(OVERTAKEN)) {
  for (const isFlushed of name === 'local' ? [true, false] : [true]) {
    test(`${name}, ${isFlushed ? 'in segments' : 'in memory'}: a read that a trim overtakes says so if asked`, async (t) => {
      const { writer, reader } = await worldOf(t);
      const written = await writer.stream('s');
      for (const value of numbered(12)) {
        await written.append(JSON.stringify(value.padEnd(10_000)));
        if (isFlushed) await writer.flush();
      }
      await written.trim(2);
      const stream = await reader.stream('s');
      const gaps: number[][] = [];
      const skipped = (from: number, to: number): void => void gaps.push([from, to]);
      const strict = { reverse: true, onTrimmed: 'error', skipped } as const;
      assert.equal((await collect(stream.read(strict))).length, 10);
      assert.deepEqual(await collect(stream.read({ ...strict, from: 1 })), []);
      const failing = [stream.read(strict), stream.json().read(strict), stream.readBatches(strict)];
      const limited = stream.read({ ...strict, limit: 2 });
      const [told, quiet] = [stream.read({ reverse: true, skipped }), stream.read({ reverse: true })];
      for (const reading of [...failing, limited, told, quiet]) await reading.next();
      await written.trim(5);
      for (const reading of failing) {
        await assert.rejects(collect<unknown>(reading), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE', 'offsets 2 to 4'));
      }
      assert.deepEqual([(await collect(limited)).length, (await collect(quiet)).length, gaps], [1, 6, []]);
      assert.deepEqual([(await collect(told)).at(-1)?.offset, gaps], [5, [[2, 5]]]);
    });
  }
}

test('only the offsets that were not returned count as skipped', async (t) => {
  const stream = await inRuns(await openInThread(t));
  const gaps: number[][] = [];
  const batches = stream.readBatches({ reverse: true, skipped: (from, to) => gaps.push([from, to]) });
  const lowest = [...(await batches.next()).value!].at(-1)?.offset;
  await stream.trim((await stream.info()).nextOffset);
  assert.deepEqual([await collect(batches), gaps], [[], [[0, lowest]]]);
});

test('it goes on in merged objects when those that it has looked up are gone', async (t) => {
  const store = await openInThread(t, { compaction: { deleteGrace: 0 } });
  const batches = (await inRuns(store)).readBatches({ reverse: true });
  await batches.next();
  await batches.next();
  await store.compact({ force: true });
  const rest = (await collect(batches)).flatMap((batch) => Array.from(batch, ({ offset }) => offset));
  assert.deepEqual(rest, [4, 3, 2, 1, 0]);
});

test('a truncation before the first record is returned moves the start', async (t) => {
  const stream = await inRuns(await openInThread(t));
  const read = t.mock.method(SegmentAccess.prototype, 'scan');
  read.mock.mockImplementationOnce(async function* (this: SegmentAccess, ...given) {
    await stream.truncate({ after: 2 });
    await stream.appendMany(numbered(20));
    yield* this.scan(...given);
  });
  assert.deepEqual(await offsetsBack(stream), [2, 1, 0]);
});

for (const after of [7, 14]) {
  test(`a read-only store learns whether a truncation after ${after} truncated what it has returned`, async (t) => {
    const folder = new StoreFolder(t, SINGLE_THREAD);
    const store = await folder.open();
    const stream = await inRuns(store);
    const reader = await folder.open({ readOnly: true });
    const batches = (await reader.stream('s')).readBatches({ reverse: true });
    await batches.next();
    await stream.truncate({ after });
    await stream.appendMany(numbered(20));
    await store.flush();
    const seen = await reader.stream('s');
    await until('a refresh', async () => (await seen.info()).nextOffset === after + 21);
    if (after < 14) await assert.rejects(batches.next(), coded('ERR_MILLRACE_STREAM_TRUNCATED'));
    else assert.equal((await batches.next()).value?.firstOffset, 9);
  });
}
