/** Who may enter the directories that hold a copy of a store, and the forms in which calls take them. */
import assert from 'node:assert/strict';
import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { backups, restore, verifyBackup } from '../../src/index.ts';
import { coded, StoreFolder } from '../support/test-store.ts';

const skip = process.platform === 'win32' && 'Windows has no modes';

for (const [mode, expected] of [
  [0o755, 0o750],
  [0o710, 0o710],
  [0o700, 0o700],
] as const) {
  test(`the copies of a store with mode ${mode.toString(8)} get ${expected.toString(8)}`, { skip }, async (t) => {
    const umask = process.umask(0o022);
    t.after(() => process.umask(umask));
    const folder = new StoreFolder(t);
    const at = (name: string): string => join(folder.parent, name);
    mkdirSync(folder.dir, { mode });
    mkdirSync(at('existing'));
    const replica = { target: at('replica') };
    const store = await folder.open({ replica, objects: at('objects') });
    await (await store.stream('s')).append('private');
    for (const name of ['parent/backup', 'existing']) await store.backup(at(name));
    await store.close();
    await restore(at('parent/backup'), { dir: at('restored'), objects: at('restored-objects') });
    await (await folder.open({ dir: at('revived'), objects: at('revived-objects'), replica })).close();
    const modesOf = (...names: string[]): number[] => [
      ...new Set(names.map((name) => statSync(at(name)).mode & 0o777)),
    ];
    const copies = ['parent/backup', 'replica', 'restored', 'restored-objects', 'revived', 'revived-objects'];
    assert.deepEqual(
      [modesOf(...copies), modesOf('objects'), modesOf('parent', 'existing')],
      [[expected], [mode], [0o755]],
    );
  });
}

test('backups take file URLs and instants, and refuse options in the wrong place', async (t) => {
  const folder = new StoreFolder(t);
  const at = (name: string): URL => pathToFileURL(join(folder.parent, name));
  const [target, store] = [at('backups'), await folder.open()];
  await (await store.stream('s')).append('a');
  await store.backup(target);
  const [first] = await backups(target.href);
  assert.deepEqual((await verifyBackup(target)).problems, []);
  const time = Temporal.Instant.fromEpochMilliseconds(first!.createdAt);
  assert.equal((await restore(target, { dir: at('one'), objects: at('objects'), at: time })).records, 1);
  assert.equal((await restore(target, at('two'))).records, 1);
  const invalid = coded('ERR_MILLRACE_INVALID_ARGUMENT');
  await assert.rejects(
    Reflect.apply(restore, undefined, [target, at('three'), { backup: 1 }]) as Promise<unknown>,
    invalid,
  );
  await assert.rejects(Reflect.apply(backups, undefined, [target, { backup: 1 }]) as Promise<unknown>, invalid);
});
