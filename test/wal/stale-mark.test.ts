/** A shutdown marker that was not removed hides no record. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { restore, type Store } from '../../src/index.ts';
import { cleanMarkName } from '../../src/wal/clean-mark.ts';
import { slotFileName } from '../../src/wal/slot-files.ts';
import { numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const wal = { ...SMALL_WAL, flushInterval: 3_600_000 };
const MARK = join('wal', cleanMarkName(0));
/** Of the filling after the first close. */
const SLOT = join('wal', slotFileName(0, 1));

async function read(store: Store, name: string): Promise<unknown[]> {
  return texts((await store.stream(name)).read());
}

/** A closed store, and a way to get what a kill leaves of a run on a copy of it, if the marker stays. */
async function closedStore(t: TestContext) {
  const folder = new StoreFolder(t);
  const first = await folder.open();
  for (const name of ['a', 'b']) await (await first.stream(name)).append('old');
  await first.close();
  const killedRun = async (name: string, values: readonly string[]): Promise<string> => {
    const copy = new StoreFolder(t);
    cpSync(folder.dir, copy.dir, { recursive: true });
    const stream = await (await copy.open({ wal })).stream(name);
    for (const value of values) await stream.append(value);
    const dir = copy.kill();
    cpSync(folder.path(MARK), join(dir, MARK));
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

for (const [kind, last] of [
  ['offsets', ['x', 'y']],
  ['blocks', ['x'.repeat(PAGE_BYTES)]],
] as const) {
  test(`a run that overwrote the start of a longer one is recovered, although their ${kind} do not join`, async (t) => {
    const { folder, killedRun } = await closedStore(t);
    const [earlier, dir] = [await killedRun('a', numbered(6)), await killedRun('b', last)];
    const mixed = readFileSync(join(earlier, SLOT));
    readFileSync(join(dir, SLOT)).copy(mixed, 0, 0, 3 * PAGE_BYTES);
    writeFileSync(join(dir, SLOT), mixed);
    const warnings = t.mock.method(process, 'emitWarning', () => undefined);
    const store = await folder.open({ dir });
    assert.deepEqual([await read(store, 'a'), await read(store, 'b')], [['old'], ['old', ...last]]);
    assert.match(String(warnings.mock.calls[0]?.arguments[0]), /remaining 4 blocks/);
    await store.close();
  });
}

test('a corrupt first block behind a stale marker is reported, and the log stays as it is', async (t) => {
  const { folder, killedRun } = await closedStore(t);
  const dir = await killedRun('a', numbered(3));
  const damaged = readFileSync(join(dir, SLOT)).fill(0, PAGE_BYTES, PAGE_BYTES + 8);
  writeFileSync(join(dir, SLOT), damaged);
  await assert.rejects(folder.open({ dir }), { code: 'ERR_MILLRACE_WAL_CORRUPT' });
  assert.ok(readFileSync(join(dir, SLOT)).equals(damaged));
});
