/** In a file of its own, because only the first backup of a process loads the code. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { register } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { StoreFolder } from '../support/test-store.ts';

const SLOW_LOAD = `export async function resolve(name, context, next) {
  if (name.endsWith('/backup/backup.ts')) await new Promise((done) => setTimeout(done, 1500));
  return next(name, context);
}`;

test('`close` does not overtake a backup whose code is still loading', async (t) => {
  const folder = new StoreFolder(t);
  const [store, target] = [await folder.open(), join(folder.parent, 'backups')];
  await (await store.stream('s')).append('x');
  register(`data:text/javascript,${encodeURIComponent(SLOW_LOAD)}`);
  const ended = Promise.allSettled([store.backup(target)]);
  await store.close();
  const hasBegun = existsSync(target);
  await ended;
  assert.ok(hasBegun);
});
