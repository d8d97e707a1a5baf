import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';

test('a sweep of many objects lets the event loop run', async (context) => {
  const fileSystem = new SimulatedDisk({ directories: ['/objects'] });
  for (let index = 0; index < 1_000; index += 1) fileSystem.put(`/objects/${index}`, new Uint8Array(1));
  const { mock } = context.mock.method(fileSystem, 'statSync');
  const atFirstTurn = new Promise<number>((resolve) => setImmediate(() => resolve(mock.callCount())));
  await new DirectoryObjectStore({ root: '/objects', fileSystem }).removeUnfinished(0);
  assert.ok((await atFirstTurn) < 500);
});
