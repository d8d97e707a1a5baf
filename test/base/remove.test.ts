import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { removeTreeSync } from '../../src/base/remove.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

test('files and trees are removed where rm does nothing, and links are not followed', async (t) => {
  const folder = temporaryDirectory();
  const at = (name: string): string => join(folder.path, name);
  t.mock.method(fs, 'rmSync', () => undefined);
  t.mock.method(fs.promises, 'rm', async () => undefined);
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
    folder.remove();
  });
  fs.mkdirSync(at('tree/inner'), { recursive: true });
  for (const name of ['a', 'b', 'kept', 'tree/inner/c']) fs.writeFileSync(at(name), '');
  fs.symlinkSync(folder.path, at('tree/link'));
  for (const state of ['present', 'missing']) {
    new NodeFileSystem().removeSync(at('a'));
    await new NodeFileSystem().remove(at('b'));
    removeTreeSync(at('tree'));
    assert.deepEqual(fs.readdirSync(folder.path), ['kept'], state);
  }
});
