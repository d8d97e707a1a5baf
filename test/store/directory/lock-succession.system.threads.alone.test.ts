/** Where the lock excludes nobody, each writer fences the one before it. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, closeSync, mkdirSync, openSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { Fence, identityAt } from '../../../src/base/fence.ts';
import { NodeFileSystem } from '../../../src/base/node-file-system.ts';
import { attachProducer, isMillraceError } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { lockStore } from '../../../src/store/directory/lock.ts';
import { until } from '../../support/child-processes.ts';
import { SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';

function fenced(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_WRITE_FAILED') && error.details['reason'] === 'fenced';
}

/** Until the test ends, `flock` reports success and locks nothing. */
function unlockedFolder(t: TestContext, environment = systemEnvironment): StoreFolder {
  const folder = new StoreFolder(t, environment);
  const searched = process.env['PATH'];
  writeFileSync(join(folder.parent, 'flock'), '#!/bin/sh\nexit 0\n', { mode: 0o755 });
  process.env['PATH'] = `${folder.parent}${delimiter}${searched}`;
  t.after(() => (process.env['PATH'] = searched));
  mkdirSync(folder.dir);
  return folder;
}

for (const kind of ['a WAL', 'a producer', 'no WAL']) {
  test(`busy writers with ${kind} replace each other, and lose no acknowledged record`, async (t) => {
    const folder = unlockedFolder(t);
    const options = { wal: kind !== 'no WAL' && SMALL_WAL, compaction: { deleteGrace: 0 } } as const;
    const acknowledged: [number, string][] = [];
    let store = await folder.open(options);
    for (let round = 0; round < 3; round += 1) {
      const stream = await (kind === 'a producer' ? await attachProducer(await store.producer()) : store).stream('a');
      const goal = acknowledged.length + (kind === 'no WAL' ? 5 : 60);
      let isReplaced = false;
      const write = async (): Promise<void> => {
        for (let isLast = false; !isLast;) {
          isLast = isReplaced;
          const value = `${round} ${acknowledged.length}`;
          acknowledged.push([await stream.append(value), value]);
        }
      };
      const stopped = assert.rejects(write(), fenced);
      await until('appends', async () => acknowledged.length >= goal);
      const replaced = store;
      store = await folder.open(options);
      isReplaced = true;
      await stopped;
      await Promise.allSettled([replaced.flush(), replaced.compact(), replaced.close()]);
    }
    await store.close();
    const values = await texts((await (await folder.open(options)).stream('a')).read());
    for (const [offset, value] of acknowledged) assert.equal(values[offset], value);
  });
}

test('a writer that slept through a whole successor is fenced, and leaves the next lock alone', async (t) => {
  const { dir } = unlockedFolder(t);
  const first = await lockStore(dir);
  await (await lockStore(dir)).release();
  const third = await lockStore(dir);
  assert.throws(() => first.fence.check(), fenced);
  await first.release('unborn');
  third.fence.check();
  await third.release();
});

test('a failed open leaves the names that it found, and the predecessor fenced', async (t) => {
  const { dir } = unlockedFolder(t);
  const first = await lockStore(dir);
  const names = readdirSync(dir, { recursive: true });
  await (await lockStore(dir)).release('existing');
  assert.deepEqual(readdirSync(dir, { recursive: true }), names);
  assert.throws(() => first.fence.check(), fenced);
  await first.release();
});

test('the lock file is replaced only for a predecessor without a token', async (t) => {
  const folder = unlockedFolder(t);
  const [file, marker] = [folder.path('LOCK'), folder.path('LOCK.socket')];
  const descriptor = openSync(file, 'w');
  t.after(() => closeSync(descriptor));
  chmodSync(file, 0o666);
  mkdirSync(marker);
  const first = new Fence({ directory: folder.dir, lock: [file, marker].map((path) => [path, identityAt(path)]) });
  const second = await lockStore(folder.dir);
  assert.throws(() => first.check(), fenced);
  assert.equal(statSync(file).mode & 0o777, 0o666);
  const identity = identityAt(file);
  const third = await lockStore(folder.dir);
  assert.equal(identityAt(file), identity);
  assert.throws(() => second.fence.check(), fenced);
  for (const lock of [second, third]) await lock.release();
});

test('a lock file that was replaced is locked again', async (t) => {
  const { parent } = new StoreFolder(t);
  mkdirSync(join(parent, 'LOCK.socket'));
  const lock = await lockStore(parent);
  assert.throws(() => execFileSync('flock', ['-n', join(parent, 'LOCK'), 'true']), { status: 1 });
  await lock.release();
});

for (const age of ['new', 'reopened']) {
  test(`a busy thread pool delays no write to a ${age} manifest until a successor has written`, async (t) => {
    const fileSystem = new NodeFileSystem();
    const openFile = fileSystem.openSync.bind(fileSystem);
    let inPool = async (): Promise<void> => undefined;
    fileSystem.openSync = (path, mode) => {
      const file = openFile(path, mode);
      file.write = (...range) => inPool().then(() => file.writeSync(...range));
      file.sync = () => inPool().then(() => file.syncSync());
      return file;
    };
    const folder = unlockedFolder(t, { ...systemEnvironment, fileSystem });
    if (age === 'reopened') await (await folder.open()).close();
    const first = await folder.open();
    inPool = async () => {
      inPool = async () => undefined;
      const second = await folder.open();
      await (await second.stream('second')).append('kept');
      await second.close();
    };
    await assert.rejects(first.stream('first'), fenced);
    assert.deepEqual(await texts((await (await folder.open()).stream('second')).read()), ['kept']);
  });
}

const skip = process.getuid?.() !== 0 && 'only root can act as two users';

test('a lock file that another user replaces keeps its group', { skip }, (t) => {
  const { parent } = new StoreFolder(t);
  const file = join(parent, 'LOCK');
  writeFileSync(file, '');
  chownSync(file, 1001, 2000);
  chmodSync(parent, 0o777);
  const module = new URL('../../../src/store/directory/lock-succession.ts', import.meta.url);
  const program = `import { replaceLockFile } from ${JSON.stringify(module)};
    process.setgroups([2000]); process.setgid(1002); process.setuid(1002); replaceLockFile('LOCK');`;
  execFileSync(process.execPath, ['--input-type=module', '--eval', program], { cwd: parent });
  assert.deepEqual([statSync(file).uid, statSync(file).gid], [1002, 2000]);
});
