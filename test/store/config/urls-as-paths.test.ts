/** URLs where the path of a directory belongs: a store in folders named `s3:` is not what anybody meant. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { backups, open, restore } from '../../../src/index.ts';
import { settingsOf } from '../../../src/store/config/options.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

const SECRET = 'hunter2';

test('a URL is taken for no directory, makes none, and is not repeated with its password', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  for (const url of [`postgresql://user:${SECRET}@host/db`, `s3://key:${SECRET}@bucket/prefix/`]) {
    const calls: readonly (() => Promise<unknown>)[] = [
      () => open(url),
      () => open(new URL(url)),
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

test('a file URL names a directory', async (t) => {
  const { parent } = new StoreFolder(t);
  const [dir, objects] = [pathToFileURL(join(parent, 'a store')), pathToFileURL(join(parent, 'its objects'))];
  const store = await open(dir, { objects });
  await (await store.stream('s')).append('x');
  await store.close();
  await using again = await open({ dir: dir.href, objects: objects.href, readOnly: true });
  assert.equal(String((await (await again.stream('s')).get(0))?.value), 'x');
  assert.deepEqual(readdirSync(parent).sort(), ['a store', 'its objects']);
});

test(':memory: and an address are refused, unless they are written as paths', async (t) => {
  const folder = new StoreFolder(t);
  for (const [name, advice] of [
    [':memory:', 'temporary: true'],
    ['127.0.0.1:6455', 'http://127.0.0.1:6455'],
    ['[::1]:6455/', 'http://'],
  ] as const) {
    const refused = coded('ERR_MILLRACE_INVALID_ARGUMENT', advice, `write ./${name}`);
    await assert.rejects(open(name), refused);
    await assert.rejects(folder.open({ objects: name }), refused);
    assert.deepEqual([existsSync(name), existsSync(folder.dir)], [false, false]);
    assert.equal(settingsOf(`./${name}`).dir, `./${name}`);
  }
});
