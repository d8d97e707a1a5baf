/** Atomic batches in a store with a WAL. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { attachProducer, type Store, type Stream } from '../../src/index.ts';
import { MIB, REFERENCES_MAX } from '../../src/limits/limits.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, numbered, openStore, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const FILLER = Buffer.alloc(8_000, 'f');

interface Pipeline {
  readonly folder: StoreFolder;
  readonly store: Store;
  /** Has ten records. */
  readonly input: Stream;
  readonly output: Stream;
}

async function pipeline(t: TestContext, wal = {}): Promise<Pipeline> {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: { ...SMALL_WAL, ...wal } });
  const [input, output] = [await store.stream('input'), await store.stream('output')];
  await input.appendMany(numbered(10));
  return { folder, store, input, output };
}

async function fillRing(store: Store): Promise<() => Promise<unknown>> {
  const stream = await store.stream('filler');
  return () => Promise.all(Array.from({ length: 40 }, () => stream.append(FILLER)));
}

test('records and offsets of several streams are stored together, and survive a kill and a flush', async (t) => {
  const { folder, store, input, output } = await pipeline(t);
  const firstOffsets = await store
    .batch()
    .append(output, ['a', { value: 'b', key: 'k', timestamp: 5 }], { expectedOffset: 0 })
    .storeOffset(input, 'stage', 3)
    .append(input.json<string>(), [{ value: 'c' }])
    .append(output, [], { expectedOffset: 2 })
    .storeOffset(output, 'stage', 2)
    .append(output, ['d'], { expectedOffset: 2 })
    .commit();
  assert.deepEqual(firstOffsets, [0, 10, 2, 2]);
  const killed = await folder.openKilled();
  await store.close();
  for (const reopened of [killed, await folder.open()]) {
    const [from, to] = [await reopened.stream('input'), await reopened.stream('output')];
    assert.deepEqual(await texts(to.read()), ['a', 'b', 'd']);
    assert.deepEqual([String((await to.get(1))?.key), (await to.get(1))?.timestamp], ['k', 5]);
    assert.deepEqual(await texts(from.read({ from: 10 })), ['"c"']);
    assert.deepEqual([await from.queryOffset('stage'), await to.queryOffset('stage')], [3, 2]);
  }
  assert.deepEqual(await killed.batch().commit(), []);
});

test('8 MiB of small records take one block of the log on defaults', async (t) => {
  const store = await openStore(t, { wal: {} });
  const streams = await Promise.all(numbered(4, 's').map((name) => store.stream(name)));
  const batch = store.batch();
  for (const stream of streams) {
    batch.append(stream, Array<string>((2 * MIB) / 32).fill('x'.repeat(32))).storeOffset(stream, 'c', 7);
  }
  const before = store.stats().wal?.blocks ?? NaN;
  assert.deepEqual(await batch.commit(), [0, 0, 0, 0]);
  assert.equal(store.stats().wal?.blocks, before + 1);
  for (const stream of streams) assert.equal((await stream.info()).userBytes, 2 * MIB);
});

test('a batch is refused whole, by commit, whichever part is wrong', async (t) => {
  useThreads(t);
  const { folder, store, input, output } = await pipeline(t);
  const [held, deleted, foreign] = [await store.stream('held'), await store.stream('x'), (await pipeline(t)).input];
  await held.append('x');
  await store.deleteStream('x');
  const producer = await attachProducer(await store.producer());
  await producer.stream('held');
  const begun = () => store.batch().append(output, ['never']).storeOffset(input, 'stage', 1);
  const refusals = [
    ['ERR_MILLRACE_OFFSET_CONFLICT', begun().append(input, ['x'], { expectedOffset: 9 })],
    ['ERR_MILLRACE_OFFSET_CONFLICT', begun().append(output, ['x'], { expectedOffset: 0 })],
    ['ERR_MILLRACE_BATCH_TOO_LARGE', begun().append(input, Array<Buffer>(8).fill(FILLER))],
    ['ERR_MILLRACE_RECORD_TOO_LARGE', begun().append(input, [Buffer.alloc(60_000)])],
    ['ERR_MILLRACE_STREAM_HELD', begun().append(held, ['x'])],
    ['ERR_MILLRACE_STREAM_HELD', begun().storeOffset(held, 'stage', 0)],
    ['ERR_MILLRACE_STREAM_NOT_FOUND', begun().append(deleted, ['x'])],
    ['ERR_MILLRACE_OFFSET_OUT_OF_RANGE', begun().storeOffset(output, 'stage', 1)],
    ['ERR_MILLRACE_INVALID_REFERENCE', begun().storeOffset(input, '', 1)],
    ['ERR_MILLRACE_INVALID_ARGUMENT', begun().append(foreign, ['x'])],
    ['ERR_MILLRACE_INVALID_ARGUMENT', begun().append('input' as never, ['x'])],
    ['ERR_MILLRACE_INVALID_ARGUMENT', begun().append(input, 'x' as never)],
    ['ERR_MILLRACE_INVALID_ARGUMENT', begun().append(input, [{ value: 1 } as never])],
    ['ERR_MILLRACE_INVALID_ARGUMENT', begun().append(input, ['x'], { expected: 1 } as never)],
  ] as const;
  for (const [code, batch] of refusals) await assert.rejects(batch.commit(), coded(code));
  await assert.rejects(begun().commit({ signal: AbortSignal.abort() }), coded('ERR_MILLRACE_ABORTED'));
  await producer.close();
  assert.equal(await input.queryOffset('stage'), undefined);
  await store.close();
  const reader = await folder.open({ readOnly: true, wal: undefined });
  const [from, to] = [await reader.stream('input'), await reader.stream('output')];
  assert.deepEqual([(await from.info()).records, (await to.info()).records, await from.offsets()], [10, 0, []]);
  await assert.rejects(reader.batch().append(to, ['x']).commit(), coded('ERR_MILLRACE_READ_ONLY'));
});

test('the largest batch that the error names fits', async (t) => {
  const { store, output } = await pipeline(t);
  const commit = (bytes: number) =>
    store
      .batch()
      .append(output, [FILLER])
      .append(output, [Buffer.alloc(bytes)])
      .commit();
  const { details } = (await commit(56_000).catch((error: unknown) => error)) as { details: Record<string, number> };
  assert.deepEqual(await commit(56_000 - (details['bytes']! - details['maxBatchBytes']!)), [0, 1]);
});

test('a batch copies its records as they are added, and is committed once', async (t) => {
  const { store, output } = await pipeline(t);
  const bytes = Buffer.from('one');
  const batch = store.batch().append(output, [{ value: bytes, key: bytes }]);
  batch.append(output, [bytes.fill('2')]);
  bytes.fill('3');
  await batch.commit();
  await assert.rejects(batch.commit(), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'already'));
  assert.throws(() => batch.append(output, ['late']), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'already'));
  assert.deepEqual([await texts(output.read()), String((await output.get(0))?.key)], [['one', '222'], 'one']);
});

test('an offset is not visible before the records of its batch', async (t) => {
  const { store, input, output } = await pipeline(t);
  await input.storeOffset('stage', 1);
  const commit = (offset: number) =>
    store.batch().append(output, ['x']).storeOffset(input, 'stage', offset).storeOffset(input, 'new', offset).commit();
  const committed = Promise.all([commit(2), commit(3)]);
  const early = Promise.all([input.queryOffset('stage'), input.queryOffset('new'), input.offsets()]);
  assert.deepEqual(await early, [1, undefined, [{ reference: 'stage', offset: 1, lag: 8 }]]);
  await committed;
  assert.deepEqual([await input.queryOffset('stage'), await input.queryOffset('new')], [3, 3]);
});

for (const isFull of [false, true]) {
  test(`offsets in and outside batches hold in the order of their calls${isFull ? ', on a full ring' : ''}`, async (t) => {
    const { folder, store, input } = await pipeline(t);
    const fill = await fillRing(store);
    const calls = [
      isFull ? fill() : Promise.resolve(),
      input.storeOffset('batch last', 1),
      store.batch().storeOffset(input, 'batch last', 2).storeOffset(input, 'batch first', 2).commit(),
      input.storeOffset('batch first', 3, { durable: true }),
    ];
    await Promise.all(calls);
    const query = (stream: Stream) =>
      Promise.all([stream.queryOffset('batch last'), stream.queryOffset('batch first')]);
    assert.deepEqual(await query(input), [2, 3]);
    await store.close();
    assert.deepEqual(await query(await (await folder.open()).stream('input')), [2, 3]);
  });
}

test('batches that wait for a full ring are decided in their turn, and close waits for them', async (t) => {
  const { folder, store, input, output } = await pipeline(t);
  const filled = (await fillRing(store))();
  const commits = [0, 0, 1].map((expectedOffset, index) =>
    store.batch().append(output, [FILLER], { expectedOffset }).storeOffset(input, `c${index}`, 0).commit(),
  );
  const results = Promise.allSettled(commits);
  await Promise.all([store.close(), filled]);
  assert.deepEqual(
    (await results).map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  );
  const offsets = await (await (await folder.open()).stream('input')).offsets();
  assert.deepEqual(
    offsets.map(({ reference }) => reference),
    ['c0', 'c2'],
  );
});

test('a batch that would exceed the limit of consumers stores nothing', async (t) => {
  const { store, input, output } = await pipeline(t, { slotBytes: 8 * MIB });
  const most = store.batch();
  for (const reference of numbered(REFERENCES_MAX - 1, 'c')) most.storeOffset(input, reference, 0);
  await most.commit();
  const withOne = () => store.batch().append(output, ['x']).storeOffset(input, 'c0', 1).storeOffset(input, 'one', 1);
  await assert.rejects(withOne().storeOffset(input, 'two', 1).commit(), coded('ERR_MILLRACE_TOO_MANY_REFERENCES'));
  assert.deepEqual(await withOne().commit(), [0]);
});
