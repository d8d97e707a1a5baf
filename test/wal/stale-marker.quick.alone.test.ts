/** A shutdown marker that was not removed hides no record. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { open, restore, type Store } from '../../src/index.ts';
import { shutdownMarkerName } from '../../src/wal/shutdown-marker.ts';
import { slotFileName } from '../../src/wal/slot-files.ts';
import { openReader } from '../support/stepped-reader.ts';
import { copyOpenStore, numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const wal = { ...SMALL_WAL, flushInterval: 3_600_000 };
const MARKER = join('wal', shutdownMarkerName(0));
/** Of the slot generation after the first close. */
const SLOT = join('wal', slotFileName(0, 1));

async function read(store: Store, name: string): Promise<unknown[]> {
  return texts((await store.stream(name)).read());
}

async function problemsOf(dir: string): Promise<readonly unknown[]> {
  const reader = await open({ dir, readOnly: true });
  return (await reader.inspectLog().finally(() => reader.close())).problems;
}

/** A closed store, and a way to get what a kill leaves of a run on a copy of it, if the marker stays. */
async function closedStore(t: TestContext, slotBytes: number = SMALL_WAL.slotBytes) {
  const folder = new StoreFolder(t);
  const first = await folder.open({ wal: { ...wal, slotBytes } });
  for (const name of ['a', 'b']) await (await first.stream(name)).append('old');
  await first.close();
  const killedRun = async (name: string, values: readonly string[]): Promise<string> => {
    const copy = new StoreFolder(t);
    copyOpenStore(folder.dir, copy.dir);
    const stream = await (await copy.open({ wal: { ...wal, slotBytes } })).stream(name);
    for (const value of values) await stream.append(value);
    const dir = copy.kill();
    cpSync(folder.path(MARKER), join(dir, MARKER));
    return dir;
  };
  return { folder, killedRun };
}

test('a reader, a backup and a writer find the records behind a stale marker', async (t) => {
  const { folder, killedRun } = await closedStore(t);
  const dir = await killedRun('a', numbered(3));
  const [target, restored] = [join(folder.parent, 'backups'), join(folder.parent, 'restored')];
  const reader = await folder.open({ dir, readOnly: true });
  await reader.backup(target);
  await restore(target, { dir: restored });
  for (const store of [reader, await folder.open({ dir: restored }), await folder.open({ dir })]) {
    assert.deepEqual(await read(store, 'a'), ['old', ...numbered(3)]);
    await store.close();
  }
});

const TWO_PAGES = 'x'.repeat(PAGE_BYTES);

for (const [kind, first, last] of [
  ['offsets', numbered(6), ['x', 'y']],
  ['blocks', numbered(6), [TWO_PAGES]],
  ['times', ['x', TWO_PAGES, ...numbered(4)], [TWO_PAGES]],
  ['sequences', [TWO_PAGES, ...numbered(4)], ['x', 'y']],
] as const) {
  test(`a run that overwrote the start of a longer one is recovered, although their ${kind} do not join`, async (t) => {
    const { folder, killedRun } = await closedStore(t);
    const [earlier, dir] = [await killedRun('a', first), await killedRun('b', last)];
    const mixed = readFileSync(join(earlier, SLOT));
    readFileSync(join(dir, SLOT)).copy(mixed, 0, 0, 3 * PAGE_BYTES);
    writeFileSync(join(dir, SLOT), mixed);
    assert.equal((await problemsOf(dir)).length, 1);
    const warnings = t.mock.method(process, 'emitWarning', () => undefined);
    const store = await folder.open({ dir });
    assert.deepEqual([await read(store, 'a'), await read(store, 'b')], [['old'], ['old', ...last]]);
    await store.close();
    const [, copy] = /remaining 4 blocks.* moved to (.*)/.exec(String(warnings.mock.calls[0]?.arguments[0]))!;
    assert.ok(readFileSync(copy!).equals(mixed));
  });
}

for (const block of [0, 2]) {
  for (const [kind, byte, from, to] of [
    ['a wrong payload', 0xff, 100, 101],
    ['a zeroed header', 0, 0, 512],
    ['garbage', 0xa5, 0, PAGE_BYTES],
  ] as const) {
    test(`${kind} in block ${block} is reported and salvaged as without a marker`, async (t) => {
      const { folder, killedRun } = await closedStore(t);
      const dir = await killedRun('a', numbered(6));
      assert.deepEqual(await problemsOf(dir), []);
      const at = (block + 1) * PAGE_BYTES;
      const corrupted = readFileSync(join(dir, SLOT)).fill(byte, at + from, at + to);
      writeFileSync(join(dir, SLOT), corrupted);
      await assert.rejects(folder.open({ dir }), { code: 'ERR_MILLRACE_WAL_CORRUPT' });
      assert.ok(readFileSync(join(dir, SLOT)).equals(corrupted));
      cpSync(folder.path(MARKER), join(dir, MARKER));
      const store = await folder.open({ dir, salvage: true });
      assert.deepEqual(await read(store, 'a'), ['old', ...numbered(6).toSpliced(block, 1)]);
      await store.close();
    });
  }
}

test('a salvage finds records behind a stale marker and any number of zeros', async (t) => {
  const { folder, killedRun } = await closedStore(t, 256 * PAGE_BYTES);
  const dir = await killedRun('a', numbered(72));
  writeFileSync(join(dir, SLOT), readFileSync(join(dir, SLOT)).fill(0, PAGE_BYTES, 71 * PAGE_BYTES));
  const store = await folder.open({ dir, salvage: true });
  assert.deepEqual(await read(store, 'a'), ['old', ...numbered(72).slice(70)]);
  await store.close();
});

test('a gap in the first block behind a stale marker is reported, and the log stays as it is', async (t) => {
  const folder = new StoreFolder(t);
  const empty = await folder.open();
  await empty.stream('a');
  await empty.close();
  const dir = join(folder.parent, 'fork');
  copyOpenStore(folder.dir, dir);
  for (const [index, path] of [dir, folder.dir].entries()) {
    const store = await folder.open({ dir: path });
    await (await store.stream('a')).appendMany(numbered(index + 1));
    await store.close();
  }
  await (await (await folder.open({ wal })).stream('a')).append('later');
  const log = readFileSync(folder.path(SLOT));
  writeFileSync(join(dir, SLOT), log);
  await assert.rejects(folder.open({ dir }), { code: 'ERR_MILLRACE_WAL_GAP' });
  assert.ok(readFileSync(join(dir, SLOT)).equals(log));
});

test('an idle reader checks a marker with one read, and notices when it turns stale', async (t) => {
  const { folder, killedRun } = await closedStore(t);
  const dir = await killedRun('a', ['new']);
  const fileSystem = new NodeFileSystem();
  const { store, poll } = await openReader(fileSystem, folder.dir);
  const [opens, lists] = [t.mock.method(fileSystem, 'openSync'), t.mock.method(fileSystem, 'listSync')];
  await poll();
  // One read and both listings are for the folder as a whole.
  assert.deepEqual([opens.mock.callCount(), lists.mock.callCount()], [2, 2]);
  writeFileSync(folder.path(SLOT), readFileSync(join(dir, SLOT)));
  await poll();
  assert.deepEqual(await read(store, 'a'), ['old', 'new']);
  await store.close();
});
