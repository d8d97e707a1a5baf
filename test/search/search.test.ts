/** What a caller of `store.search` gets. `model.test.ts` tries the same at random. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MillraceError } from '../../src/index.ts';
import { KIB } from '../../src/limits/limits.ts';
import { overriding, sharedStores } from '../support/shared-stores.ts';
import { steered } from '../support/steered-object-store.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';
import { fill, placeOf, placesOf, T0 } from './searches.ts';

const WAL = { slots: 2, slotBytes: 4_096 * KIB, flushInterval: 3_600_000 };
const inTurn = (stream: number, index: number) => ({ timestamp: T0 + 10 * index + stream, value: 'x'.repeat(100) });

test('records come by timestamp, stream and offset, from runs and from the memtable', async (t) => {
  const store = await openStore(t);
  const append = async (name: string, ...times: number[]) =>
    (await store.stream(name)).appendMany(times.map((time) => ({ value: '', timestamp: T0 + time })));
  await append('log.b', 5, 1, 5);
  await append('log.a', 9, 5);
  await append('other', 2);
  await store.flush();
  await append('log.b', 0);
  await append('log.a', 5, 7);
  const expected = ['log.b:3', 'log.b:1', 'log.a:1', 'log.a:2', 'log.b:0', 'log.b:2', 'log.a:3', 'log.a:0'];
  assert.deepEqual(await placesOf(store.search({ prefix: 'log.' })), expected);
  assert.deepEqual(await placesOf(store.search({ prefix: 'log.', reverse: true })), expected.toReversed());
  for (const reverse of [false, true]) {
    const records = await Array.fromAsync(store.search({ prefix: 'log.', reverse }));
    for (const [at, after] of records.entries()) {
      const rest = await placesOf(store.search({ prefix: 'log.', reverse, after }));
      assert.deepEqual(rest, records.slice(at + 1).map(placeOf));
    }
  }
});

test('a record has all that a read gives, and the name of its stream', async (t) => {
  const store = await openStore(t, { wal: WAL });
  const stream = await store.stream('s');
  await stream.appendMany([
    { value: 'plain' },
    { value: '', key: '' },
    { value: null, key: 'gone' },
    { value: 'x'.repeat(300_000), key: 'k', headers: { a: '1' } },
    { value: 'no key', headers: { b: null } },
  ]);
  const expected = await Array.fromAsync(stream.read(), (record) => ({ stream: 's', ...record }));
  assert.deepEqual(await Array.fromAsync(store.search()), expected);
});

test('the streams that the store keeps for itself are left out, whatever the prefix', async (t) => {
  const store = await openStore(t);
  await store.feed('all', { prefix: '' });
  await (await store.stream('s')).append('1');
  await store.flush();
  const { coordinator } = (await store.stream('s')).readParts().context;
  const [index] = (await coordinator.streams()).filter(({ name }) => name !== 's');
  assert.ok((await coordinator.streamTotals(index!.streamId)).records > 0);
  assert.deepEqual(await placesOf(store.search()), ['s:0']);
  assert.deepEqual(await placesOf(store.search({ prefix: index!.name })), []);
});

test('a time such as 1h counts from the call, and records that come later are not returned', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.appendMany([{ value: 'old', timestamp: Date.now() - 7_200_000 }, 'new']);
  const found = [];
  for await (const { value } of store.search({ since: '1h' })) {
    found.push(String(value));
    await stream.append('later');
  }
  assert.deepEqual(found, ['new']);
});

test('the JSON form parses values, and its limit counts only the valid ones', async (t) => {
  const store = await openStore(t);
  const values = ['{"n":0}', 'bad', 'bad', '{"n":3}', '{"n":4}'];
  await fill(store, 1, 5, (_, index) => ({ timestamp: T0 + index, value: values[index]! }));
  const [first] = await Array.fromAsync(store.search({ limit: 1 }).json());
  assert.deepEqual(first, {
    stream: 's0',
    offset: 0,
    timestamp: T0,
    key: null,
    value: { n: 0 },
    headers: [],
    epoch: 0,
  });
  await assert.rejects(
    Array.fromAsync(store.search().json()),
    coded('ERR_MILLRACE_INVALID_ARGUMENT', 'offset 1 of s0', "json({ onInvalid: 'skip' })"),
  );
  const search = store.search({ limit: 2 });
  assert.deepEqual(await placesOf(search.json({ onInvalid: 'skip' })), ['s0:0', 's0:3']);
  assert.deepEqual(search.position, { timestamp: T0 + 3, stream: 's0', offset: 3 });
  const invalid: string[] = [];
  await Array.fromAsync(store.search().json({ onInvalid: (record) => invalid.push(placeOf(record)) }));
  assert.deepEqual(invalid, ['s0:1', 's0:2']);
});

test('a bad option is refused by the call, and so is a second use of a search', async (t) => {
  const store = await openStore(t);
  const refusals: [options: unknown, mention: string][] = [
    [null, 'options object'],
    [{ follow: true }, 'follow'],
    [{ prefix: 7 }, 'prefix'],
    [{ prefix: 'logs.*' }, 'write "logs." in place of "logs.*"'],
    [{ limit: -1 }, 'limit'],
    [{ reverse: 'yes' }, 'reverse'],
    [{ ordered: 0 }, 'ordered'],
    [{ since: 1_700_000_000 }, 'since'],
    [{ until: 'soon' }, 'until'],
    [{ where: 'level=50' }, 'where'],
    [{ signal: {} }, 'signal'],
    [{ maxScanBytes: 'much' }, 'maxScanBytes'],
    [{ maxScanBytes: '1MiB', ordered: false }, 'resumed'],
    ...[null, T0, 's', { timestamp: T0 }, { timestamp: NaN, stream: 's', offset: 0 }].map(
      (after): [unknown, string] => [{ after }, 'after'],
    ),
  ];
  for (const [options, mention] of refusals)
    assert.throws(() => store.search(options as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', mention));
  assert.throws(() => store.search().json({ limit: 1 } as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'limit'));
  const search = store.search({ prefix: 'a*b', limit: Infinity, maxScanBytes: '1MiB' });
  assert.deepEqual([await placesOf(search), search.isComplete], [[], true]);
  await assert.rejects(search.count(), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'only once'));
  await store.close();
  assert.throws(() => store.search(), coded('ERR_MILLRACE_CLOSED'));
});

test('an abort ends a search at once, even while a request hangs, and its position resumes it', async (t) => {
  const folder = new StoreFolder(t);
  const hang = Promise.withResolvers<void>();
  const controller = new AbortController();
  let reads = -Infinity;
  const objects = steered(`${folder.parent}/objects`, (call) => {
    if (call !== 'read' || (reads += 1) !== 3) return undefined;
    controller.abort();
    return hang.promise;
  });
  const store = await folder.open({ wal: WAL, objects, cacheBytes: 0 });
  const all = await fill(store, 9, 5, (stream, index) => ({ timestamp: T0 + 5 * stream + index, value: '' }));
  await store.flush();
  reads = 0;
  const search = store.search({ signal: controller.signal, limit: 100 });
  const found: string[] = [];
  await assert.rejects(
    Array.fromAsync(search, (record) => found.push(placeOf(record))),
    coded('ERR_MILLRACE_ABORTED'),
  );
  hang.resolve();
  assert.deepEqual([found.length, search.isComplete], [10, false]);
  assert.deepEqual([...found, ...(await placesOf(store.search({ after: search.position })))], all.map(placeOf));
  assert.equal(reads, 3 + 7, 'the aborted search has read no more');
  await assert.rejects(store.search({ signal: controller.signal }).count(), coded('ERR_MILLRACE_ABORTED'));
});

test('a search ends with an error when its store closes', async (t) => {
  const store = await openStore(t, { wal: WAL });
  await fill(store, 2, 1_000, inTurn);
  const search = store.search();
  await search.next();
  await store.close();
  await assert.rejects(placesOf(search), coded('ERR_MILLRACE_CLOSED'));
});

test('records that are removed while they wait are left out, and others fill the limit', async (t) => {
  const store = await openStore(t, { wal: WAL });
  const all = await fill(store, 4, 1_000, inTurn);
  await store.flush();
  const search = store.search({ limit: 1_000 });
  const found = [placeOf((await search.next()).value!)];
  await store.deleteStream('s0');
  await (await store.stream('s1')).trim(900);
  await (await store.stream('s2')).truncate({ after: 199 });
  found.push(...(await placesOf(search)));
  const remain = ({ stream, offset }: (typeof all)[0]) =>
    stream === 's3' || (stream === 's2' && offset < 200) || (stream === 's1' && offset >= 900);
  assert.deepEqual(found, [all[0]!, ...all.filter(remain)].slice(0, 1_000).map(placeOf));
});

for (const isFlushed of [false, true]) {
  test(`a read-only store leaves out what ${isFlushed ? 'flushed ' : ''}truncations remove, and no more`, async (t) => {
    const folder = new StoreFolder(t);
    const writer = await folder.open({ wal: WAL });
    const all = await fill(writer, 3, 1_000, inTurn);
    await writer.flush();
    const reader = await folder.open({ readOnly: true });
    const { coordinator } = (await reader.stream('s0')).readParts().context;
    const search = reader.search();
    const found = [placeOf((await search.next()).value!)];
    const truncate = async (name: string, after: number) => {
      const stream = await writer.stream(name);
      await stream.truncate({ after });
      await stream.appendMany(Array(100).fill({ value: 'new', timestamp: T0 }));
      if (isFlushed) await writer.flush();
      await coordinator.refresh();
    };
    await truncate('s1', 699);
    while (found.length < 900) found.push(placeOf((await search.next()).value!));
    await truncate('s1', 599);
    await truncate('s2', 949);
    found.push(...(await placesOf(search)));
    const ends: Record<string, number> = { s0: 1_000, s1: 600, s2: 950 };
    assert.deepEqual(found, all.filter(({ stream, offset }) => offset < ends[stream]!).map(placeOf));
  });
}

test('a search goes on when a merge deletes the objects that it has looked up, and fails if one is lost', async (t) => {
  const folder = new StoreFolder(t);
  let isLost = false;
  const read = new Set<string>();
  const objects = steered(`${folder.parent}/objects`, (call, key) => {
    if (call === 'read') read.add(key);
    if (call === 'read' && isLost) throw new MillraceError('ERR_MILLRACE_OBJECT_NOT_FOUND', key);
  });
  const store = await folder.open({ wal: WAL, objects, cacheBytes: 0, compaction: { deleteGrace: 0 } });
  store.pauseCompaction();
  const all = [];
  for (let flush = 0; flush < 6; flush += 1) {
    all.push(...(await fill(store, 3, 10, (stream, index) => inTurn(stream, 10 * flush + index))));
    await store.flush();
  }
  const before = (await store.objects()).map(({ key }) => key);
  const search = store.search({ limit: 1_000 });
  const found = [placeOf((await search.next()).value!)];
  await store.compact({ force: true });
  const bucket = await objects.open();
  assert.deepEqual(await Promise.all(before.map((key) => bucket.size(key))), Array(6).fill(undefined));
  read.clear();
  found.push(...(await placesOf(search)));
  assert.deepEqual(found, all.map(placeOf));
  assert.equal(before.filter((key) => read.has(key)).length, 1, 'one missing object has all runs looked up again');
  isLost = true;
  await assert.rejects(placesOf(store.search()), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
});

test('a coordinator that falls back to an older state fails the search, instead of hiding records', async (t) => {
  const folder = new StoreFolder(t);
  const { options } = await sharedStores();
  let lookups = -Infinity;
  const coordinator = overriding(options.coordinator!, (inner) => ({
    async findManyRuns(questions, limits) {
      if ((lookups += 1) < 2) return inner.findManyRuns(questions, limits);
      return questions.map(() => ({ firstOffset: 0, nextOffset: 0, epoch: 0, runs: [] }));
    },
  }));
  const store = await folder.open({ ...options, coordinator, objects: `${folder.parent}/objects` });
  await fill(store, 1, 3, inTurn);
  lookups = 0;
  await assert.rejects(placesOf(store.search()), coded('ERR_MILLRACE_UNAVAILABLE', 'older state'));
});

test('the removals of other processes are learned in a few requests, not in one for each stream', async (t) => {
  const folder = new StoreFolder(t);
  const { options } = await sharedStores();
  const store = await folder.open({ ...options, objects: `${folder.parent}/objects` });
  const all = await fill(store, 100, 2, (stream, index) => ({ timestamp: T0 + 2 * stream + index, value: '' }));
  const { coordinator, removals } = (await store.stream('s0')).readParts().context;
  const { streamId } = await store.stream('s99');
  const search = store.search();
  await search.next();
  await coordinator.trim(streamId, 1);
  for (let polls = 0; polls < 10; polls += 1) removals.suspected();
  const { mock } = t.mock.method(coordinator, 'findManyRuns');
  assert.deepEqual(await placesOf(search), all.toSpliced(-2, 1).slice(1).map(placeOf));
  assert.ok(mock.callCount() < 10, `${mock.callCount()} requests`);
});
