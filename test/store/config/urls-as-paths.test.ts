/** URLs where the path of a directory belongs: a store in folders named `s3:` is not what anybody meant. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { backups, open, restore } from '../../../src/index.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

const SECRET = 'hunter2';

test('a URL is taken for no directory, makes none, and is not repeated with its password', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  for (const url of [`postgresql://user:${SECRET}@host/db`, `s3://key:${SECRET}@bucket/prefix/`]) {
    const calls: readonly (() => Promise<unknown>)[] = [
      () => open(url),
      () => open(new URL(url) as unknown as string),
      () => open({ dir: folder.path('other'), objects: url }),
      () => store.backup(url),
      () => backups(url),
      () => restore(folder.parent, url),
      () => restore(folder.parent, { dir: folder.path('other'), objects: url }),
    ];
    for (const call of calls) {
      await assert.rejects(call, (error: Error) => {
        assert.ok(!error.message.includes(SECRET), error.message);
        return coded('ERR_MILLRACE_INVALID_ARGUMENT', 'directory path')(error);
      });
    }
  }
  assert.ok(!existsSync(folder.path('other')));
  assert.deepEqual(
    readdirSync('.').filter((name) => /^(postgresql|s3):/.test(name)),
    [],
  );
});

test('the URL of a directory is refused, and the error says what makes a path of it', async (t) => {
  const url = pathToFileURL(new StoreFolder(t).path('store'));
  await assert.rejects(open(url as unknown as string), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'fileURLToPath'));
});
