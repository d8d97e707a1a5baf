/** Readers of a diskless directory, beside a writer whose last commit is not on disk. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { Store } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { openReader } from '../support/stepped-reader.ts';
import { texts } from '../support/test-store.ts';

const DIR = '/store';
const UNSYNCED = 'MILLRACE_MANIFEST_UNSYNCED';

function openWriter(fileSystem: SimulatedDisk): Promise<Store> {
  const options = { dir: DIR, compaction: false, wal: false, diskless: { slotBytes: 64 * 1024 } } as const;
  return openIn(new SimulatedEnvironment({ fileSystem }), options);
}

async function commit(writer: Store, value: string): Promise<void> {
  await Promise.all([(await writer.stream('a')).append(value), writer.flush()]);
}

async function valuesIn(store: Store) {
  return texts((await store.stream('a')).read());
}

async function start(t: TestContext) {
  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (_: string, { code }: { code: string }) => {
    if (code === UNSYNCED) warnings.push(code);
  });
  const disk = new SimulatedDisk();
  const writer = await openWriter(disk);
  await commit(writer, 'first');
  return { disk, writer, warnings };
}

function failSyncs(disk: SimulatedDisk, error: 'EIO' | 'EACCES') {
  const syncs = { count: 0 };
  disk.onCall = ({ operation, path }) => {
    if (operation !== 'sync' || !path.endsWith('.log')) return undefined;
    syncs.count += 1;
    return { error };
  };
  return syncs;
}

test('a commit whose writer was killed before its sync survives a power cut once it was shown', async (t) => {
  const { disk, writer, warnings } = await start(t);
  let killed = disk;
  disk.onCall = ({ operation, path }) => {
    if (operation === 'sync' && path.endsWith('.log')) killed = disk.copy();
    return undefined;
  };
  await commit(writer, 'unsynced');
  const loss = survivingPages(() => false);
  const afterCut = async () => valuesIn(await openWriter(SimulatedDisk.afterPowerLoss(killed.snapshot(), loss)));
  assert.deepEqual(await afterCut(), ['first']);
  assert.deepEqual(await valuesIn((await openReader(killed, DIR)).store), ['first', 'unsynced']);
  assert.deepEqual([await afterCut(), warnings], [['first', 'unsynced'], []]);
});

test('a reader whose sync fails leaves out only the last commit, and does not sync it again', async (t) => {
  const { disk, writer, warnings } = await start(t);
  const { store, poll } = await openReader(disk, DIR);
  for (const value of ['proven', 'doubtful']) await commit(writer, value);
  const syncs = failSyncs(disk, 'EIO');
  for (let round = 0; round < 3; round += 1) await poll();
  assert.deepEqual([await valuesIn(store), syncs.count, warnings], [['first', 'proven'], 1, [UNSYNCED]]);
  disk.onCall = undefined;
  await commit(writer, 'later');
  await poll();
  assert.deepEqual(await valuesIn(store), ['first', 'proven', 'doubtful', 'later']);
});

test("a reader that opens after the writer's failed sync leaves out what only the page cache has", async (t) => {
  const { disk, writer, warnings } = await start(t);
  failSyncs(disk, 'EIO');
  await assert.rejects(commit(writer, 'cached'));
  disk.onCall = undefined;
  const killed = disk.copy();
  const { store, poll } = await openReader(killed, DIR);
  await poll();
  assert.deepEqual([await valuesIn(store), warnings], [['first'], [UNSYNCED]]);
  const next = await openWriter(killed);
  await commit(next, 'later');
  await poll();
  assert.deepEqual(await valuesIn(store), ['first', 'cached', 'later']);
  await Promise.all([store.close(), next.close()]);
  assert.equal(killed.openHandles, 0);
});

test('a commit that fails during the sync of a reader is left out too', async (t) => {
  const { disk, writer } = await start(t);
  const opens = t.mock.method(disk, 'open');
  const { store, poll } = await openReader(disk, DIR);
  const log = await opens.mock.calls.find(({ arguments: [path] }) => path.endsWith('.log'))!.result!;
  await commit(writer, 'second');
  t.mock.method(log, 'sync').mock.mockImplementationOnce(async () => {
    failSyncs(disk, 'EIO');
    await assert.rejects(commit(writer, 'cached'));
    log.syncSync();
  });
  await poll();
  disk.onCall = undefined;
  await poll();
  assert.deepEqual(await valuesIn(store), ['first', 'second']);
});

test('a torn write costs a reader no sync', async (t) => {
  const { disk } = await start(t);
  const path = `${DIR}/manifest/${disk.listSync(`${DIR}/manifest`).find((name) => name.endsWith('.log'))}`;
  disk.put(path, Buffer.concat([disk.contentOf(path), Buffer.alloc(200, 1)]));
  const syncs = failSyncs(disk, 'EIO');
  const { store, poll } = await openReader(disk, DIR);
  await poll();
  assert.deepEqual([await valuesIn(store), syncs.count], [['first'], 0]);
});

test('a reader that may not sync warns once and shows every commit', async (t) => {
  const { disk, writer, warnings } = await start(t);
  failSyncs(disk, 'EACCES');
  const { store, poll } = await openReader(disk, DIR);
  disk.onCall = undefined;
  await commit(writer, 'second');
  failSyncs(disk, 'EACCES');
  await poll();
  assert.deepEqual([await valuesIn(store), warnings], [['first', 'second'], [UNSYNCED]]);
});

test('a closed store is read without a sync', async (t) => {
  const { disk, writer, warnings } = await start(t);
  await writer.close();
  const syncs = failSyncs(disk, 'EIO');
  const { store, poll } = await openReader(disk, DIR);
  await poll();
  assert.deepEqual([await valuesIn(store), syncs.count, warnings], [['first'], 0, []]);
});
