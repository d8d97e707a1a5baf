/** Conditional appends and batches where the coordinator decides. Stores share one, as processes share a database. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { suite, test, type TestContext } from 'node:test';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import { MillraceError, open, type OpenOptions, restore, type Store, type Stream } from '../../../src/index.ts';
import { MIB, REFERENCES_MAX } from '../../../src/limits/limits.ts';
import { SLOT_GENERATION_ENTRIES_MAX } from '../../../src/tracking/shared-slot-generation.ts';
import { atEnd } from '../../support/at-end.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { collect, StoreFolder } from '../../support/test-store.ts';

const SMALL: Partial<OpenOptions> = { wal: false, diskless: { slotBytes: 64 * 1024, interval: 5 }, compaction: false };
/** Default slots, uploaded when they are full or flushed. */
const UNHURRIED: Partial<OpenOptions> = { ...SMALL, diskless: { interval: 3_600_000 } };
/** Nothing is uploaded or written before it is asked for. */
const PATIENT = { diskless: { slotBytes: 64 * 1024, interval: 3_600_000 }, tracking: { maxInterval: 3_600_000 } };

type Replace = (inner: Coordinator) => Partial<Record<keyof Coordinator, unknown>>;

/** Returns what opens one more store on the same coordinator, with some of its members replaced. */
async function share(t: TestContext): Promise<(replace?: Replace, more?: Partial<OpenOptions>) => Promise<Store>> {
  const objects = new StoreFolder(t).dir;
  const { options } = await sharedStores(64 * MIB);
  return async (replace, more) => {
    const inner = await options.coordinator!.open({});
    const replaced = replace?.(inner) ?? {};
    const get = (_: unknown, name: string): unknown => Reflect.get(name in replaced ? replaced : inner, name);
    const coordinator = { open: async () => new Proxy<Coordinator>(inner, { get }) };
    const store = await open({ ...options, objects, coordinator, ...more });
    atEnd(t, () => store.close());
    return store;
  };
}

async function valuesOf(stream: Stream): Promise<string[]> {
  return (await collect(stream.read())).map(({ value }) => String(value));
}

/** The value, or the code and the actual offset. */
function outcomes(calls: readonly Promise<unknown>[]): Promise<unknown[]> {
  const told = ({ code, details }: MillraceError): string => `${code.slice(13)} ${String(details['actual'] ?? '')}`;
  return Promise.all(calls.map((call) => call.catch((error: unknown) => told(error as MillraceError).trim())));
}

suite('conditional appends without a WAL', () => {
  test('a conflict fails nothing else in its object, also on its own stream', async (t) => {
    const store = await new StoreFolder(t).open(SMALL);
    const [a, b] = [await store.stream('a'), await store.stream('b')];
    const told = await outcomes([
      a.append('plain 0'),
      a.append('lost', { expectedOffset: 0 }),
      a.appendMany(['plain 1', 'plain 2']),
      a.appendMany([], { expectedOffset: 3 }),
      b.append('other'),
      a.append('won 3', { expectedOffset: 3, headers: [['h', null]] }),
      a.appendMany(['won 4', 'won 5'], { expectedOffset: 4 }),
      a.appendMany([], { expectedOffset: 5 }),
      a.append('plain 6'),
    ]);
    assert.deepEqual(told, [0, 'OFFSET_CONFLICT 1', 1, 3, 0, 3, 4, 'OFFSET_CONFLICT 6', 6]);
    assert.deepEqual([store.stats().flush?.segments, store.stats().flush?.refusedRuns], [1, 0]);
    assert.deepEqual(await valuesOf(a), ['plain 0', 'plain 1', 'plain 2', 'won 3', 'won 4', 'won 5', 'plain 6']);
    const aroundRefusal = [a.appendMany([]), a.append('lost', { expectedOffset: 0 }), a.appendMany([])];
    assert.deepEqual(await outcomes(aroundRefusal), [7, 'OFFSET_CONFLICT 7', 7], 'refused records are not counted');
    const backwards = (await collect(a.read({ reverse: true }))).map(({ value }) => String(value));
    assert.deepEqual(backwards.reverse(), await valuesOf(a));
    assert.deepEqual((await a.get(3))?.headers, [['h', null]]);
    assert.equal(String((await a.get(5))?.value), 'won 5');
    assert.deepEqual((await store.verify()).problems, []);
  });

  test('the answers to many runs are prepared in slices, and a flush waits for them', async (t) => {
    const store = await new StoreFolder(t).open(UNHURRIED);
    const stream = await store.stream('s');
    const offsets = Array.from({ length: 9_000 }, (_, offset) => offset);
    const answers: number[] = [];
    let afterOneTurn: number | undefined;
    store.once('flush', () => setImmediate(() => (afterOneTurn = answers.length)));
    for (const expectedOffset of offsets) void stream.append('x', { expectedOffset }).then((at) => answers.push(at));
    await store.flush();
    assert.equal(afterOneTurn, 0);
    assert.deepEqual(answers, offsets);
  });

  test('of racing stores exactly one wins each offset, and the others can read it', async (t) => {
    const join = await share(t);
    const streams = await Promise.all([0, 1, 2].map(async () => (await join()).stream('s')));
    for (let offset = 0; offset < 5; offset += 1) {
      const told = await outcomes(streams.map((stream, who) => stream.append(`${who}`, { expectedOffset: offset })));
      const lost = `OFFSET_CONFLICT ${offset + 1}`;
      assert.deepEqual([...told].sort(), [offset, lost, lost]);
      for (const stream of streams) assert.equal(String((await stream.get(offset))?.value), `${told.indexOf(offset)}`);
    }
  });

  test('those in flight all win, across objects and a full ring, around appends that span objects', async (t) => {
    const stream = await (await (await share(t))()).stream('s');
    const large = Buffer.alloc(20_000);
    const calls = [0, 10, 20].flatMap((first) => [
      ...[0, 1, 2].map((index) => stream.append(large, { expectedOffset: first + index })),
      stream.append(large, { expectedOffset: first }),
      stream.appendMany(Array.from({ length: 7 }, () => large)),
    ]);
    const expected = [0, 10, 20].flatMap((at) => [at, at + 1, at + 2, `OFFSET_CONFLICT ${at + 3}`, at + 3]);
    assert.deepEqual(await outcomes(calls), expected);
    assert.equal((await valuesOf(stream)).length, 30);
  });

  test('very many at once are spread over objects with a bounded number of runs', async (t) => {
    const store = await new StoreFolder(t).open(UNHURRIED);
    const stream = await store.stream('s');
    const offsets = Array.from({ length: SLOT_GENERATION_ENTRIES_MAX + 10 }, (_, index) => index);
    const told = Promise.all(offsets.map((expectedOffset) => stream.append('v', { expectedOffset })));
    await store.flush();
    assert.deepEqual(await told, offsets);
    assert.equal((await stream.info()).segments, 2);
  });

  test('a commit whose reply was lost is answered as it was judged', async (t) => {
    const join = await share(t);
    const other = await (await join()).stream('s');
    const seen = new Set<string>();
    const store = await join((inner) => ({
      commitBatches: async (...[commit]: Parameters<typeof inner.commitBatches>) => {
        const answer = await inner.commitBatches(commit);
        if (seen.has(commit.key)) return answer;
        seen.add(commit.key);
        await other.storeOffset('c', await other.append('meanwhile'), { durable: true });
        throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the reply was lost');
      },
    }));
    const stream = await store.stream('s');
    const calls = [0, 0].map((expectedOffset) => stream.append('v', { expectedOffset }));
    assert.deepEqual(await outcomes(calls), [0, 'OFFSET_CONFLICT 1']);
    const check = store.batch().append(stream, [], { expectedOffset: 2 }).storeOffset(stream, 'c', 0);
    assert.deepEqual(await check.commit(), [2]);
    assert.deepEqual([await valuesOf(stream), await stream.queryOffset('c')], [['v', 'meanwhile', 'meanwhile'], 2]);
  });
});

suite('batches without a WAL', () => {
  test("conditions count the batch's earlier appends, and an offset may name one of its records", async (t) => {
    const store = await new StoreFolder(t).open(SMALL);
    const [a, b] = [await store.stream('a'), await store.stream('b')];
    const batch = (first: number, second: number): Promise<number[]> =>
      store
        .batch()
        .append(a, ['1', '2'], { expectedOffset: first })
        .append(b, ['x'])
        .append(a, ['3'], { expectedOffset: second })
        .append(b, [])
        .storeOffset(a, 'c', second)
        .commit();
    const told = await outcomes([batch(0, 1), batch(0, 2), batch(0, 2), store.batch().commit()]);
    assert.deepEqual(told, ['OFFSET_CONFLICT 2', [0, 0, 2, 1], 'OFFSET_CONFLICT 3', []]);
    assert.deepEqual([await valuesOf(a), await valuesOf(b), await a.queryOffset('c')], [['1', '2', '3'], ['x'], 2]);
  });

  test('nothing is stored when a stream is gone, an offset is out of range or references run out', async (t) => {
    const join = await share(t);
    const [store, other] = [await join(undefined, { diskless: { interval: 5 } }), await join()];
    const [kept, gone, full] = [await store.stream('kept'), await store.stream('gone'), await store.stream('full')];
    const filling = store.batch().append(full, ['v']);
    for (let index = 0; index < REFERENCES_MAX; index += 1) filling.storeOffset(full, `${index}`, 0);
    await filling.commit();
    await other.deleteStream('gone');
    const batch = () => store.batch().append(kept, ['no']).storeOffset(kept, 'c', 0);
    const told = await outcomes([
      batch().append(gone, ['no']).commit(),
      batch().append(gone, []).commit(),
      batch().storeOffset(full, '0', 1).commit(),
      batch().storeOffset(full, 'one more', 0).commit(),
      kept.append('yes'),
    ]);
    assert.deepEqual(told, ['STREAM_NOT_FOUND', 'STREAM_NOT_FOUND', 'OFFSET_OUT_OF_RANGE', 'TOO_MANY_REFERENCES', 0]);
    assert.deepEqual([await valuesOf(kept), await kept.queryOffset('c')], [['yes'], undefined]);
  });

  test('publishers go on beside batches, and one that has moved on fails no batch', async (t) => {
    const join = await share(t);
    const [stream, other] = [await (await join()).stream('s'), await (await join()).stream('s')];
    const [p, q] = [stream.publisher('p'), stream.publisher('q')];
    await Promise.all([p.lastPublishingId(), q.lastPublishingId()]);
    await other.publisher('q').append(1, 'elsewhere');
    const told = await outcomes([
      p.append(1, 'p1').then(({ offset }) => offset),
      stream.append('lost', { expectedOffset: 0 }),
      q.append(1, 'stale'),
      stream.append('won', { expectedOffset: 2 }),
      p.append(2, 'p2').then(({ offset }) => offset),
    ]);
    assert.deepEqual(told, [1, 'OFFSET_CONFLICT 2', 'CONFLICT', 2, 3]);
    assert.deepEqual(await other.publisher('p').append(2, 'again'), { offset: 3, duplicate: true });
  });

  test('offsets hold in the order of their calls, and those of a batch show only once it is committed', async (t) => {
    const join = await share(t);
    const store = await join(undefined, PATIENT);
    const [stream, other] = [await store.stream('s'), await (await join()).stream('s')];
    await other.appendMany(Array.from('0123456789'));
    const batch = (reference: string, offset: number, expectedOffset = 10): Promise<unknown> =>
      store.batch().append(stream, [], { expectedOffset }).storeOffset(stream, reference, offset).commit();
    const calls: Promise<unknown>[] = [stream.storeOffset('unawaited', 1), batch('unawaited', 2)];
    for (const reference of ['before', 'refused']) await stream.storeOffset(reference, 1);
    calls.push(batch('before', 2), batch('refused', 2, 0), batch('after', 2), batch('between', 2));
    for (const reference of ['after', 'between']) await stream.storeOffset(reference, 3);
    calls.push(batch('between', 4), batch('durable', 2), stream.storeOffset('durable', 3, { durable: true }));
    const offsetsIn = async (of: Stream): Promise<unknown[]> =>
      Promise.all(['unawaited', 'before', 'refused', 'after', 'between'].map((name) => of.queryOffset(name)));
    assert.deepEqual(await offsetsIn(stream), [1, 1, 1, 3, 3]);
    const ended = outcomes(calls);
    await store.flush();
    assert.deepEqual(
      (await ended).filter((told) => typeof told === 'string'),
      ['OFFSET_CONFLICT 10'],
    );
    for (const handle of [stream, other]) assert.deepEqual(await offsetsIn(handle), [2, 2, 1, 3, 4]);
    assert.equal(await other.queryOffset('durable'), 3);
  });

  test('on defaults 8 MiB of small records fit, while plain appends keep their object size', async (t) => {
    const store = await new StoreFolder(t).open(UNHURRIED);
    const stream = await store.stream('s', { compression: 'none' });
    const records = new Array<Buffer>((8 * MIB) / 32).fill(Buffer.alloc(32));
    await Promise.all([stream.appendMany(records), stream.appendMany(records), store.flush()]);
    assert.deepEqual([(await stream.info()).segments, store.stats().ring?.slotBytes], [4, 8 * MIB]);
    const [firstOffsets] = await Promise.all([store.batch().append(stream, records).commit(), store.flush()]);
    assert.deepEqual(firstOffsets, [2 * records.length]);
    assert.equal((await stream.info()).segments, 5);
    await assert.rejects(stream.append(Buffer.alloc(8 * MIB)), { code: 'ERR_MILLRACE_RECORD_TOO_LARGE' });
  });

  test('an explicit slot size bounds a batch', async (t) => {
    const stream = await (await new StoreFolder(t).open(SMALL)).stream('s');
    const records = [Buffer.alloc(40_000), Buffer.alloc(40_000)];
    await assert.rejects(stream.appendMany(records, { expectedOffset: 0 }), { code: 'ERR_MILLRACE_BATCH_TOO_LARGE' });
    assert.equal(await stream.append('v', { expectedOffset: 0 }), 0);
  });

  test('refused records are in no backup, and replace no key', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open({ ...SMALL, compaction: {} });
    const stream = await store.stream('s', { cleanup: 'compact' });
    const put = (key: string, value: string, expectedOffset: number) => stream.append(value, { key, expectedOffset });
    await outcomes([put('a', 'old', 0), put('b', 'b', 1), put('b', 'no', 1), put('a', 'a', 2), put('a', 'no', 2)]);
    await store.backup(`${folder.dir}-backup`);
    await restore(`${folder.dir}-backup`, { dir: `${folder.dir}-copy` });
    const copy = await folder.open({ ...SMALL, dir: `${folder.dir}-copy` });
    assert.deepEqual(await valuesOf(await copy.stream('s')), ['old', 'b', 'a']);
    await store.compact({ force: true });
    assert.deepEqual(await valuesOf(stream), ['b', 'a']);
    for (const each of [store, copy]) assert.deepEqual((await each.verify()).problems, []);
  });

  test('refused records are erased within the deletion deadline of their stream', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open({ ...SMALL, compaction: { deleteGrace: 0 } });
    const stream = await store.stream('s', { ifNew: { compression: 'none', deletionDeadline: 1_000 } });
    await outcomes([stream.append('kept'.repeat(5_000)), stream.append('refused', { expectedOffset: 0 })]);
    await store.compact();
    const segments = folder.path('objects', 'segments');
    const holding = (text: string): number =>
      readdirSync(segments).filter((name) => readFileSync(`${segments}/${name}`).includes(text)).length;
    assert.deepEqual([holding('kept'), holding('refused')], [1, 0]);
  });
});
