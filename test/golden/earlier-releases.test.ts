/** A clean close leaves no version that the release which wrote the store would refuse. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { viewOf } from '../../src/base/bytes.ts';
import type { FileSystem } from '../../src/base/file-system.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { readFileAtSync } from '../../src/base/whole-file.ts';
import { BLOCK_FIELD, blockBytes } from '../../src/coordinator/manifest/format.ts';
import { attachProducer, type Store } from '../../src/index.ts';
import { type StoreEnvironment, systemEnvironment } from '../../src/store/config/environment.ts';
import {
  type DiskSnapshot,
  openIn,
  randomSurvival,
  SimulatedDisk,
  SimulatedEnvironment,
} from '../../src/testing/index.ts';
import { readSlotHeader } from '../../src/wal/slot-format.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';
import { contentOf } from './content.ts';
import { copyGolden, filesBelow, readBytes } from './fixtures.ts';
import { compressedBlocksIn } from './wal-blocks.ts';

/** Larger than a file that grows on demand is at first. */
const LARGE = { slots: 2, slotBytes: 512 * 1024 } as const;
const AS_FOUND = { wal: {}, compaction: false } as const;
const STEPPING: StoreEnvironment = { ...SINGLE_THREAD, jobLimits: { stepRuns: 24 } };

function golden(t: TestContext, name: string, version: number, environment = STEPPING): StoreFolder {
  const folder = new StoreFolder(t, environment);
  copyGolden(name, folder.dir, version);
  return folder;
}

function manifestVersion(dir: string, fileSystem: FileSystem = systemEnvironment.fileSystem): number {
  let version = 0;
  for (const name of fileSystem.listSync(join(dir, 'manifest'))) {
    const path = join(dir, 'manifest', name);
    const bytes = Buffer.alloc(fileSystem.statSync(path)?.size ?? 0);
    readFileAtSync(fileSystem, path, bytes);
    for (let at = 0; at < bytes.length; at += blockBytes(bytes.readUInt32LE(at + BLOCK_FIELD.payloadBytes))) {
      version = Math.max(version, bytes.readUInt16LE(at + BLOCK_FIELD.version));
    }
  }
  return version;
}

function slotVersions(folder: StoreFolder): number[] {
  const files = filesBelow(folder.dir).filter((file) => file.endsWith('.wal'));
  return files.map((file) => readSlotHeader(viewOf(readBytes(folder.path(file)))).version);
}

async function closesWithSnapshot(folder: StoreFolder, store: Store): Promise<boolean> {
  const snapshot = (): string | undefined =>
    filesBelow(folder.path('manifest')).find((file) => file.endsWith('.snapshot'));
  const before = snapshot();
  await store.close();
  return snapshot() !== before;
}

async function mergeInSteps(store: Store): Promise<void> {
  const streams = await Promise.all(numbered(16, 'device-').map((name) => store.stream(name)));
  for (const value of numbered(2)) await Promise.all([...streams.map((stream) => stream.append(value)), store.flush()]);
  await store.compact({ force: true });
}

async function trimUnflushed(store: Store): Promise<void> {
  const stream = await store.stream('recent');
  await stream.trim((await stream.appendMany(['old', 'new'])) + 1);
}

function formatWarnings(t: TestContext): () => number {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  return () => mock.calls.filter((call) => JSON.stringify(call.arguments).includes('MILLRACE_NEWER_FORMAT')).length;
}

for (const [name, version, work, raised] of [
  ['clean', 1, mergeInSteps, 7],
  ['clean', 1, trimUnflushed, 2],
  ['diskless', 1, mergeInSteps, 7],
  ['compacted', 6, mergeInSteps, 7],
] as const) {
  test(`the ${name} store of version ${version} returns to it from version ${raised}, with one snapshot`, async (t) => {
    const folder = golden(t, name, version);
    const options = name === 'diskless' ? ({ ...AS_FOUND, wal: false } as const) : AS_FOUND;
    const store = await folder.open(options);
    await work(store);
    await store.flush();
    const content = await contentOf(store, true);
    assert.equal(manifestVersion(folder.dir), raised);
    await store.close();
    assert.equal(manifestVersion(folder.dir), version);
    const reopened = await folder.open(options);
    assert.deepEqual(await contentOf(reopened, true), content);
    await (await reopened.stream('later')).append('plain');
    assert.equal(await closesWithSnapshot(folder, reopened), false);
  });
}

for (const [name, version] of [
  ['trimmed', 2],
  ['stepped', 7],
] as const) {
  test(`opening and closing removes the version ${version} that an earlier process left`, async (t) => {
    const folder = golden(t, name, version);
    await (await folder.open(AS_FOUND)).close();
    assert.equal(manifestVersion(folder.dir), 1);
    assert.deepEqual((await (await folder.open(AS_FOUND)).verify()).problems, []);
  });
}

for (const [name, version, work] of [
  ['compacted', 6, trimUnflushed],
  ['clean', 8, mergeInSteps],
] as const) {
  test(`a store that needs version ${version} writes no snapshot for an earlier one`, async (t) => {
    const folder = golden(t, name, version);
    const store = await folder.open(AS_FOUND);
    await work(store);
    assert.equal(await closesWithSnapshot(folder, store), false);
  });
}

test('a WAL that has grown to its full size is not taken for one of 0.1.0 until it is preallocated', async (t) => {
  const folder = new StoreFolder(t, SINGLE_THREAD);
  const first = await folder.open({ wal: LARGE });
  const stream = await first.stream('large');
  for (const value of numbered(12)) await stream.append(value.padEnd(100_000));
  await first.close();
  assert.equal(readBytes(folder.path('wal', 'lane-000-slot-001.wal')).length, LARGE.slotBytes);
  const second = await folder.open(AS_FOUND);
  await trimUnflushed(second);
  assert.equal(await closesWithSnapshot(folder, second), false);
  await (await folder.open({ wal: { preallocate: true } })).close();
  assert.deepEqual(slotVersions(folder), [1, 1]);
});

test('a store of 0.1.0 gets WAL files of version 1 for another geometry and for a producer', async (t) => {
  const folder = golden(t, 'clean', 1, systemEnvironment);
  const store = await folder.open({ wal: LARGE, compaction: false });
  await (await attachProducer(await store.producer(LARGE))).close();
  await store.close();
  assert.deepEqual(slotVersions(folder), [1, 1, 1, 1]);
});

test('without room for such files, they grow on demand, with a warning', async (t) => {
  const warnings = formatWarnings(t);
  const folder = golden(t, 'clean', 1, { ...SINGLE_THREAD, freeBytes: () => 100 * 2 ** 20 });
  await (await folder.open({ wal: { slots: 2, slotBytes: 32 * 2 ** 20 }, compaction: false })).close();
  assert.deepEqual([slotVersions(folder), warnings()], [[2, 2], 1]);
});

test('a store of 0.1.0 keeps no compressed WAL block', async (t) => {
  const folder = golden(t, 'clean', 1);
  const store = await folder.open({ wal: { compression: 'always' }, compaction: false });
  const values = numbered(30, 'flour '.repeat(150));
  await (await store.stream('bulk')).appendMany(values);
  assert.ok(compressedBlocksIn(folder.dir) > 0);
  await store.close();
  assert.equal(compressedBlocksIn(folder.dir), 0);
  assert.deepEqual(await texts((await (await folder.open(AS_FOUND)).stream('bulk')).read()), values);
});

test('a snapshot that does not fit is left to the next close, with a warning', async (t) => {
  const warnings = formatWarnings(t);
  const folder = golden(t, 'stepped', 7);
  const { fileSystem } = STEPPING;
  const rename = fileSystem.renameSync.bind(fileSystem);
  const { mock } = t.mock.method(fileSystem, 'renameSync', (from: string, to: string) => {
    if (to.endsWith('.snapshot')) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    rename(from, to);
  });
  await (await folder.open(AS_FOUND)).close();
  mock.restore();
  assert.deepEqual([manifestVersion(folder.dir), warnings()], [7, 1]);
  await (await folder.open(AS_FOUND)).close();
  assert.deepEqual([manifestVersion(folder.dir), warnings()], [1, 1]);
});

test('a power loss at any step of such a close loses nothing, and the next close finishes it', async () => {
  const during = async (fileSystem: SimulatedDisk, use?: (store: Store) => Promise<void>): Promise<void> => {
    const environment = new SimulatedEnvironment({ fileSystem });
    const store = await openIn(environment, { dir: '/store', wal: SMALL_WAL, compaction: false });
    await use?.(store);
    await store.close();
    environment.dispose();
    assert.equal(manifestVersion('/store', fileSystem), 1);
  };
  const disk = new SimulatedDisk();
  const steps: DiskSnapshot[] = [];
  await during(disk);
  await during(disk, async (store) => {
    await trimUnflushed(store);
    await store.flush();
    disk.onStep = () => steps.push(disk.snapshot());
  });
  assert.ok(steps.length > 10);
  const random = new SeededRandom(1);
  for (const step of steps) {
    await during(SimulatedDisk.afterPowerLoss(step, randomSurvival(random)), async (store) => {
      assert.deepEqual(await texts((await store.stream('recent')).read()), ['new']);
    });
  }
});
