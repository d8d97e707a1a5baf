/** What `open` says about a mistaken value of `objects` or `coordinator`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { open, restore } from '../../../src/index.ts';
import { describeDirectory } from '../../../src/object/directory-component.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

test('the error for a wrong backend mentions custom ones', async (t) => {
  const folder = new StoreFolder(t);
  const [dir, wrong] = [folder.path('store'), {} as never];
  const mentions = (text: string) => coded('ERR_MILLRACE_INVALID_ARGUMENT', text);
  await assert.rejects(open({ dir, objects: wrong }), mentions('custom object store'));
  await assert.rejects(restore(folder.parent, { dir, objects: wrong }), mentions('custom object store'));
  await assert.rejects(open({ dir, wal: false, coordinator: wrong }), mentions('custom coordinator'));
});

test('a descriptor whose module is not an absolute URL as a string gets one warning, and reads work', async (t) => {
  const folder = new StoreFolder(t);
  const [dir, root] = [folder.path('store'), folder.path('objects')];
  const emitWarning = t.mock.method(process, 'emitWarning', () => undefined);
  const writer = await open({ dir, objects: root });
  await (await writer.stream('a')).append('kept');
  await writer.close();
  assert.equal(emitWarning.mock.callCount(), 0);

  for (const [module, warnings] of [
    [import.meta.url, 0],
    [new URL(import.meta.url), 1],
    ['./file-store.js', 1],
  ] as const) {
    emitWarning.mock.resetCalls();
    const objects = { ...describeDirectory(root, true), descriptor: { module: module as string, options: {} } };
    const reader = await open(dir, { readOnly: true, objects });
    const record = await (await reader.stream('a')).get(0);
    await reader.close();
    assert.equal(String(record?.value), 'kept');
    assert.deepEqual(
      emitWarning.mock.calls.map((call) => call.arguments[1]),
      Array.from({ length: warnings }, () => ({ code: 'MILLRACE_INVALID_DESCRIPTOR' })),
    );
  }
});
