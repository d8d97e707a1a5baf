/** A backward read costs what it returns. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import type { ReadOptions, Stream } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { Follower } from '../../src/read/followers.ts';
import { DirectLocator } from '../../src/read/locator.ts';
import { Removals } from '../../src/read/removals.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { commitRuns, makeStream, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { type Coordinator, SimulatedDisk } from '../../src/testing/index.ts';
import { asShared } from '../../src/testing/memory-coordinator.ts';
import { collect, StoreFolder } from '../support/test-store.ts';
import { watchedStores } from '../support/watched-stores.ts';

const WAL = { slots: 2, slotBytes: 16 * MIB, flushInterval: 3_600_000 };
const CHUNK_BYTES = 65 * 1024;

interface Cost {
  readonly offsets: number[];
  /** Length of each request to the object store. */
  readonly reads: number[];
  readonly decodedBytes: number;
}

async function costOf(t: TestContext, stream: Stream, options: ReadOptions): Promise<Cost> {
  const read = t.mock.method(DirectoryObjectStore.prototype, 'read');
  const decode = t.mock.method(RecordBatch, 'decode');
  const offsets = (await collect(stream.read({ reverse: true, ...options }))).map(({ offset }) => offset);
  const reads = read.mock.calls.map((call) => call.arguments[2]);
  const decodedBytes = sum(decode.mock.calls.map((call) => call.arguments[0].length));
  t.mock.reset();
  return { offsets, reads, decodedBytes };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

test('few records cost a chunk of a long run or memtable, and all of them reads that grow to a MiB', async (t) => {
  const store = await new StoreFolder(t).open({ wal: WAL, compaction: false });
  const stream = await store.stream('s', { compression: 'none' });
  await stream.appendMany(
    Array.from({ length: 10_000 }, (_, timestamp) => ({ value: Buffer.alloc(1_000), timestamp })),
  );
  assert.ok((await costOf(t, stream, { from: 5_000, limit: 20 })).decodedBytes <= 2 * CHUNK_BYTES);
  await store.flush();
  const newest = await costOf(t, stream, { limit: 1 });
  assert.deepEqual([newest.offsets, newest.reads.length], [[9_999], 2], 'the footer and a chunk');
  for (const [from, chunks] of [[5_000, 2] as const, [{ timestamp: 5_000 }, 4] as const]) {
    const { offsets, reads, decodedBytes } = await costOf(t, stream, { from, limit: 20 });
    assert.equal(offsets.at(-1), 4_981);
    assert.ok(reads.length <= chunks && Math.max(sum(reads), decodedBytes) <= chunks * CHUNK_BYTES, reads.join());
  }
  const some = await costOf(t, stream, { limit: 1_000 });
  assert.ok(sum(some.reads) > 1.5 * MIB && sum(some.reads) < 4 * MIB, 'one read is under way ahead of the reader');
  const { offsets, reads } = await costOf(t, stream, {});
  assert.equal(offsets.length, 10_000);
  assert.ok(reads.length <= 16 && Math.max(...reads) <= MIB && sum(reads) < 10 * MIB, reads.join());
});

test('a compacted gap inside a run costs no read', async (t) => {
  const store = await new StoreFolder(t).open({ wal: WAL, compaction: false });
  const stream = await store.stream('s', { cleanup: 'compact', compression: 'none' });
  const value = Buffer.alloc(1_000);
  await stream.appendMany(Array.from({ length: 8_000 }, (_, index) => (index < 1_000 ? value : { key: 'k', value })));
  await store.flush();
  await store.compact({ force: true });
  const { offsets, reads } = await costOf(t, stream, { limit: 3 });
  assert.deepEqual(offsets, [7_999, 999, 998]);
  assert.ok(reads.length <= 3 && sum(reads) <= 3 * CHUNK_BYTES, reads.join());
});

test('5,000 empty runs cost no read and few lookups', async (t) => {
  const { writer, reader, coordinator, calls } = await watchedStores(t);
  const written = await writer.stream('s');
  await written.append('oldest');
  // Their object does not exist, so reading one would fail.
  const empty = Array.from({ length: 5_000 }, (_, run) => sampleRun(1, 1 + 9 * run, 0, { nextOffset: 10 + 9 * run }));
  await commitRuns(coordinator, empty);
  await written.append('newest');
  const stream = await reader.stream('s');
  calls.length = 0;
  const { offsets, reads } = await costOf(t, stream, {});
  assert.deepEqual([offsets, reads.length], [[45_001, 0], 2]);
  // A poll of the store may make the reader confirm the log start, once for each of its two batches.
  assert.ok(calls.filter((name) => name.startsWith('findRuns')).length <= 3 + 2, calls.join());
  await written.trim(1);
  assert.deepEqual((await costOf(t, stream, { from: 'first' })).offsets, [45_001]);
});

/** Offsets and records of each run. */
type Shape = readonly (readonly [span: number, records: number])[];

async function coordinatorWith(shape: Shape): Promise<Coordinator> {
  const place = { fileSystem: new SimulatedDisk(), directory: '/manifest', storeId: new Uint8Array(16) };
  const coordinator = await openEmbeddedCoordinator(place).then(asShared);
  const streamId = await makeStream(coordinator, 's');
  let end = 0;
  const runs = shape.map(([span, records]) => sampleRun(streamId, end, records, { nextOffset: (end += span) }));
  await commitRuns(coordinator, runs);
  return coordinator;
}

/** First offsets of up to `wanted` runs before `end`, and the calls that it took. */
async function walk(inner: Coordinator, end: number, wanted: number): Promise<[number[], number]> {
  let calls = 0;
  const findRunsBefore: Coordinator['findRunsBefore'] = (...given) => {
    calls += 1;
    return inner.findRunsBefore(...given);
  };
  const source = { coordinator: { findRunsBefore } as Coordinator, removals: new Removals() };
  const before = new DirectLocator(source, 1, new Follower());
  const found: number[] = [];
  while (found.length < wanted) {
    const { runs } = await before.find(found.at(-1) ?? end, true);
    if (runs.length === 0) break;
    found.push(...runs.map(({ firstOffset }) => firstOffset));
  }
  return [found.slice(0, wanted), calls];
}

test('lookups do not grow with the stream or its gaps', async (t) => {
  const times = (count: number, span: number, records: number): Shape => Array(count).fill([span, records]) as Shape;
  const coordinator = await coordinatorWith([...times(5_000, 10, 10), ...times(10_000, 100, 0), [10, 10]]);
  t.after(() => coordinator.close());
  const end = 1_050_010;
  assert.deepEqual(await walk(coordinator, end, 2), [[end - 10, 49_990], 2]);
  const [all, calls] = await walk(coordinator, 50_000, Infinity);
  assert.ok(all.length === 5_000 && calls < 5_000 / 25, `${calls} calls`);
});
