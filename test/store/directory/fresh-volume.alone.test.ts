/** The root of a volume counts as empty, and its `lost+found` is never entered. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { NodeFileSystem } from '../../../src/base/node-file-system.ts';
import { restore } from '../../../src/index.ts';
import { StoreFolder } from '../../support/test-store.ts';

test('fresh volumes take a store, its objects, a backup and a restore', async (t) => {
  const folder = new StoreFolder(t);
  const at = (name: string): string => join(folder.parent, name);
  const volumes = ['store', 'store/objects', 'backup', 'restored', 'segments'];
  for (const name of volumes) mkdirSync(join(at(name), 'lost+found'), { recursive: true });
  // Permissions would not stop root.
  const list = t.mock.method(NodeFileSystem.prototype, 'listSync');
  const store = await folder.open();
  await (await store.stream('a')).append('x');
  await store.backup(at('backup'));
  const place = { dir: at('restored'), objects: at('segments') };
  await restore(at('backup'), place);
  const restored = await folder.open(place);
  assert.equal(String((await (await restored.stream('a')).get(0))?.value), 'x');
  await restored.removeOrphans();
  const entered = list.mock.calls.map((call) => call.arguments[0]).filter((path) => path.includes('lost+found'));
  assert.deepEqual(entered, []);
  for (const name of volumes) assert.ok(existsSync(join(at(name), 'lost+found')));
});
