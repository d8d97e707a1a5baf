import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, beforeEach, suite, test } from 'node:test';
import type { FileHandle } from '../../src/base/file-system.ts';
import { systemError } from '../../src/testing/disk/calls.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** What the system answers to the first, the second and every later question; `undefined` is success. */
let answers: (string | undefined)[] = [];
let questions = 0;

function answer(): Error | null {
  const code = answers[questions];
  questions += 1;
  return code === undefined ? null : systemError(code);
}

// Before the engine takes them.
Object.assign(fs, {
  fchown: (_file: number, _owner: number, _group: number, done: (error: Error | null) => void) => done(answer()),
  fchownSync: () => {
    const error = answer();
    if (error !== null) throw error;
  },
});
syncBuiltinESMExports();
const { NodeFileSystem } = await import('../../src/base/node-file-system.ts');

suite('a file system that is asked for its journal', () => {
  const fileSystem = new NodeFileSystem();
  const directory = temporaryDirectory();
  let file: FileHandle;

  beforeEach(async () => {
    questions = 0;
    file = await fileSystem.open(join(directory.path, 'file'), { access: 'create' });
  });
  afterEach(async () => {
    await file.close();
    directory.remove();
    fs.mkdirSync(directory.path);
  });

  const syncs: [string, () => Promise<void>][] = [
    ['sync', () => file.sync()],
    ['syncSync', async () => file.syncSync()],
    ['syncDirectorySync', async () => fileSystem.syncDirectorySync(directory.path)],
  ];
  for (const [name, sync] of syncs) {
    for (const code of ['EROFS', 'EIO']) {
      test(`fails ${name} when it refuses with ${code} only when asked again`, async () => {
        answers = [undefined, code];
        await assert.rejects(sync(), { code });
      });
    }

    test(`does not fail ${name} when it cannot be asked`, async () => {
      answers = ['EPERM', 'EPERM'];
      await sync();
      assert.ok(questions > 0);
    });
  }
});
