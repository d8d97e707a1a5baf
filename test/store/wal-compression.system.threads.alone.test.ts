/** `wal.compression` with real threads. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { Worker } from 'node:worker_threads';
import {
  type OpenOptions,
  setWorkerFiles,
  type Store,
  type WalCompression,
  type WalCompressionStats,
} from '../../src/index.ts';
import { WalWorker } from '../../src/store/threads/wal-workers.ts';
import { workerFiles } from '../../src/thread/worker-files.ts';
import { until } from '../support/child-processes.ts';
import { coded, flushesSettled, numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';
import { ProducerWorker } from './producers/producer-worker.ts';

const TEXT = 'compressible '.repeat(80);
/** Records of one call: three calls fill a slot. */
const GROUP = 80;

function options(compression: WalCompression): Partial<OpenOptions> {
  return { wal: { ...SMALL_WAL, slotBytes: 256 * 1024, compression } };
}

function statsOf(store: Store): WalCompressionStats {
  const stats = store.stats().wal?.compression;
  assert.ok(stats !== undefined);
  return stats;
}

/** Appends groups of records to the stream `a`, one after the other. */
async function ingest(store: Store, groups: number): Promise<void> {
  const stream = await store.stream('a');
  for (let group = 0; group < groups; group += 1) await stream.appendMany(numbered(GROUP, TEXT, group * GROUP));
}

/** The records are there now, after a kill, and in verified segments. */
async function checkHolds(folder: StoreFolder, store: Store, records: number): Promise<void> {
  const expected = numbered(records, TEXT);
  assert.deepEqual(await texts((await store.stream('a')).read()), expected);
  await flushesSettled(store);
  const killed = await folder.openKilled();
  assert.deepEqual(await texts((await killed.stream('a')).read()), expected);
  await store.flush();
  assert.deepEqual((await store.verify()).problems, []);
  assert.deepEqual(await texts((await store.stream('a')).read()), expected);
}

function moduleUrl(path: string): string {
  return JSON.stringify(new URL(`../../${path}.ts`, import.meta.url));
}

/** Until the test ends, the WAL worker and the compressor run `source` first. */
function precede(t: TestContext, folder: StoreFolder, source: string): void {
  const file = join(folder.parent, 'wal.mjs');
  const head = `import { workerData } from 'node:worker_threads'; const isCompressor = 'role' in workerData;`;
  writeFileSync(file, `${head}\n${source}\nawait import(${moduleUrl('workers/wal.worker')});`);
  const { wal } = workerFiles;
  setWorkerFiles({ wal: pathToFileURL(file) });
  t.after(() => setWorkerFiles({ wal }));
}

test("'always' compresses over many rounds of the ring, and stats and metrics say how much", async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open(options('always'));
  await ingest(store, 20);
  const { mode, active, blocks, rawBytes, storedBytes } = statsOf(store);
  assert.deepEqual([mode, active, blocks], ['always', true, store.stats().wal?.blocks]);
  assert.ok(rawBytes > 20 * GROUP * TEXT.length && storedBytes > 0 && storedBytes < rawBytes / 4);
  assert.match(store.metrics(), new RegExp(`^millrace_wal_compression_input_bytes_total\\S* ${rawBytes}$`, 'm'));
  assert.match(store.metrics(), new RegExp(`^millrace_wal_compression_output_bytes_total\\S* ${storedBytes}$`, 'm'));
  await checkHolds(folder, store, 20 * GROUP);
});

test("'never' compresses nothing, and recovers a WAL that is compressed", async (t) => {
  const folder = new StoreFolder(t);
  await ingest(await folder.open(options('always')), 2);
  const store = await folder.open({ ...options('never'), dir: folder.kill() });
  const stream = await store.stream('a');
  await stream.appendMany(numbered(GROUP, TEXT, 2 * GROUP));
  assert.deepEqual(statsOf(store), { mode: 'never', active: false, blocks: 0, rawBytes: 0, storedBytes: 0 });
  assert.deepEqual(await texts(stream.read()), numbered(3 * GROUP, TEXT));
});

test("'auto' is the default, and starts the compressor when the policy asks for it", async (t) => {
  const folder = new StoreFolder(t);
  const policy = `(await import(${moduleUrl('src/wal/compression-policy')})).CompressionPolicy.prototype`;
  precede(t, folder, `Object.assign(${policy}, { wouldBegin: () => true, ends: () => false });`);
  const store = await folder.open({ wal: { ...SMALL_WAL, slots: 4 } });
  const stream = await store.stream('a');
  let records = 0;
  await until('a block is compressed', async () => {
    await stream.appendMany(numbered(500, TEXT, records));
    records += 500;
    return statsOf(store).blocks > 0;
  });
  assert.equal(statsOf(store).mode, 'auto');
  assert.deepEqual(await texts(stream.read()), numbered(records, TEXT));
});

test('the lane of a producer is compressed, also for the successor of one that was killed', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open(options('always'));
  for (const round of [0, 1]) {
    const before = statsOf(store).blocks;
    const producer = await ProducerWorker.start(store, { slots: 2, slotBytes: 256 * 1024 });
    t.after(() => producer.kill());
    await producer.do({ type: 'stream', name: 'a' });
    await producer.do({ type: 'appendMany', name: 'a', values: numbered(2_000, TEXT, round * 2_000) });
    assert.ok(statsOf(store).blocks > before);
    await producer.kill();
    await until('the lane is free', () => Promise.resolve(store.stats().producers.length === 0));
  }
  await checkHolds(folder, store, 4_000);
});

test('an unknown value of wal.compression is refused by name', async (t) => {
  const folder = new StoreFolder(t);
  for (const value of ['lz4', 'ALWAYS', '', true, 0, null, ['auto']]) {
    await assert.rejects(
      folder.open(options(value as WalCompression)),
      coded('ERR_MILLRACE_INVALID_ARGUMENT', 'wal.compression', "'auto', 'always' or 'never'"),
    );
  }
});

/** Runs `end` at the compressor's 40th write of a shared word, in the middle of a block. */
const midway = (end: string): string =>
  `const { store } = Atomics; let left = 40;
  Atomics.store = (...all) => { if (--left === 0) ${end}; return store(...all); };`;

const FAILURES: readonly (readonly [name: string, source: string, errors: number])[] = [
  ['cannot start', `throw new Error('boo');`, 1],
  ['throws in the middle of a block', midway(`throw new Error('boo')`), 1],
  ['exits in the middle of a block', midway('process.exit(3)'), 0],
];

for (const [name, source, count] of FAILURES) {
  test(`when the compressor ${name}, nothing is lost and appends go on`, async (t) => {
    const errors: unknown[] = [];
    const listen = (message: unknown): number => errors.push((message as { where: string }).where);
    subscribe('millrace:error', listen);
    t.after(() => unsubscribe('millrace:error', listen));
    const folder = new StoreFolder(t);
    precede(t, folder, `if (isCompressor) { ${source} }`);
    const store = await folder.open(options('always'));
    await ingest(store, 11);
    await until('the failure is reported', () => Promise.resolve(errors.length >= count));
    assert.ok(statsOf(store).blocks < (store.stats().wal?.blocks ?? 0));
    assert.equal(store.stats().wal?.failure, undefined);
    await checkHolds(folder, store, 11 * GROUP);
    assert.deepEqual(errors, new Array<string>(count).fill('compressor'));
  });
}

test('closing writes the appends under way, and leaves no thread', async (t) => {
  // The store would take the spare worker of an earlier test.
  WalWorker.closeIdle();
  const workers: Worker[] = [];
  const note = (worker: Worker): number => workers.push(worker);
  process.on('worker', note);
  t.after(() => process.off('worker', note));
  const folder = new StoreFolder(t);
  const store = await folder.open(options('always'));
  const appended = (await store.stream('a')).appendMany(numbered(GROUP, TEXT));
  await store.close();
  assert.equal(await appended, 0);
  assert.ok(workers.length >= 2);
  await until('every thread has ended', () => Promise.resolve(workers.every(({ threadId }) => threadId === -1)));
  assert.deepEqual(await texts((await (await folder.open()).stream('a')).read()), numbered(GROUP, TEXT));
});

test('a store with an idle compressor does not keep the process alive', async (t) => {
  const given = JSON.stringify({ dir: new StoreFolder(t).dir, ...options('always') });
  const program = `
    const store = await (await import(${moduleUrl('src/index')})).open(${given});
    await (await store.stream('a')).append('v'.repeat(20_000));
    process.stdout.write(String(store.stats().wal.compression.blocks));`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  assert.equal(stdout, '1');
});
