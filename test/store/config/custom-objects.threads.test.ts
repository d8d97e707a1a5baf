/** What `open` says about a mistaken value of `objects` or `coordinator`. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { open, restore } from '../../../src/index.ts';
import { describeDirectory } from '../../../src/object/directory-object-store.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

test('the error for a wrong backend mentions custom ones', async (t) => {
  const folder = new StoreFolder(t);
  const [dir, wrong] = [folder.path('store'), {} as never];
  const mentions = (text: string) => coded('ERR_MILLRACE_INVALID_ARGUMENT', text);
  await assert.rejects(open({ dir, objects: wrong }), mentions('custom object store'));
  await assert.rejects(restore(folder.parent, { dir, objects: wrong }), mentions('custom object store'));
  await assert.rejects(open({ dir, wal: false, coordinator: wrong }), mentions('custom coordinator'));
});

test('a descriptor whose module is not an absolute URL as a string is refused', async (t) => {
  const folder = new StoreFolder(t);
  const [dir, root] = [folder.path('store'), folder.path('objects')];
  for (const module of [new URL(import.meta.url), './file-store.js', undefined]) {
    const objects = { ...describeDirectory(root, false), descriptor: { module: module as string, options: {} } };
    await assert.rejects(open(dir, { objects }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'descriptor.module'));
  }
  assert.ok(!existsSync(dir));
});
