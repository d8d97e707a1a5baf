/** The files of the guide to custom backends, as they stand: its contract tests, and stores on its backends. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { CoordinatorComponent } from '../../src/coordinator/component.ts';
import { open, type Store, verifyBackup } from '../../src/index.ts';
import type { ObjectStoreComponent } from '../../src/objects.ts';
import { openMemoryCoordinator } from '../../src/testing/index.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { collect } from '../support/test-store.ts';
import { fileNameOf, pageAt, ROOT } from './snippets.ts';

/** Below the package: modules find it by its own name. */
const folder = mkdtempSync(join(import.meta.dirname, 'backends-'));
after(() => rmSync(folder, { recursive: true }));
for (const { code } of pageAt('docs/reference/custom-backends.md').snippets) {
  const name = fileNameOf(code);
  assert.ok(name, 'every snippet is a file');
  writeFileSync(join(folder, name), code);
}
for (const name of ['file-store.js', 'slow-calls.js', 'backend-contracts.js']) {
  cpSync(join(ROOT, 'examples', name), join(folder, name));
}

const load = (name: string): Promise<unknown> => import(pathToFileURL(join(folder, name)).href);
const { files } = (await load('file-store.js')) as { files: (root: string) => ObjectStoreComponent };
const { openShared } = (await load('slow-calls.js')) as {
  openShared: (database: CoordinatorComponent, root: string) => Promise<Store>;
};
// Declares the tests of both contract suites.
await load('backend-contracts.js');

function workplace(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  return directory.path;
}

/** Flushes and merges run in worker threads, which must reach the object store by its descriptor. */
async function appendAndMerge(store: Store): Promise<string[]> {
  const stream = await store.stream('greetings');
  for (const value of ['a', 'b']) await stream.append(value).then(() => store.flush());
  assert.ok((await store.compact({ force: true })).jobs > 0);
  assert.deepEqual((await store.verify()).problems, []);
  return (await collect(stream.read({ from: 'first' }))).map(({ value }) => String(value));
}

test('the program stores its record in the object store, which also takes merges and backups', async (t) => {
  const cwd = workplace(t);
  await promisify(execFile)(process.execPath, [join(folder, 'main.js')], { cwd });
  assert.equal(readdirSync(join(cwd, 'objects')).filter((name) => name.endsWith('.seg')).length, 1);
  const store = await open({ dir: join(cwd, 'data'), objects: files(join(cwd, 'objects')) });
  try {
    assert.deepEqual(await appendAndMerge(store), ['hello', 'a', 'b']);
    assert.equal(store.stats().ownership?.isOwner, true);
    await store.backup(files(join(cwd, 'backup')));
  } finally {
    await store.close();
  }
  assert.deepEqual((await verifyBackup(files(join(cwd, 'backup')))).problems, []);
});

test('a diskless store works on both backends, and closes the coordinator', async (t) => {
  const { coordinator } = await openMemoryCoordinator();
  const store = await openShared({ open: () => Promise.resolve(coordinator) }, join(workplace(t), 'objects'));
  assert.deepEqual(await appendAndMerge(store).finally(() => store.close()), ['a', 'b']);
  await assert.rejects(coordinator.stats(), { code: 'ERR_MILLRACE_CLOSED' });
});

test('the object store removes what a crashed writer left, once it is old enough', async (t) => {
  const root = workplace(t);
  const objects = await files(root).open();
  const writer = await objects.create('left');
  t.after(() => writer.abort());
  assert.deepEqual([await objects.removeUnfinished(0), await objects.removeUnfinished(Infinity, true)], [0, 1]);
  assert.deepEqual([await objects.removeUnfinished(Infinity), readdirSync(root)], [1, []]);
});
