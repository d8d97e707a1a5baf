/** In a file of its own, because only the first backup of a process loads the code. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { type LoadHookSync, registerHooks } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { StoreFolder } from '../support/test-store.ts';

const slowly: LoadHookSync = (url, context, next) => {
  const loaded = next(url, context);
  if (!url.endsWith('/src/backup/backup.ts')) return loaded;
  const source = Buffer.from(loaded.source as string).toString();
  return { ...loaded, source: `${source}\nawait new Promise((done) => setTimeout(done, 1500));` };
};

test('`close` does not overtake a backup whose code is still loading', async (t) => {
  const folder = new StoreFolder(t);
  const [store, target] = [await folder.open(), join(folder.parent, 'backups')];
  await (await store.stream('s')).append('x');
  registerHooks({ load: slowly });
  const ended = Promise.allSettled([store.backup(target)]);
  await store.close();
  const hasBegun = existsSync(target);
  await ended;
  assert.ok(hasBegun);
});
