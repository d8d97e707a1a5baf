/** Read-only stores whose directory is restored, replaced or moved. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  cpSync,
  linkSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { loadManifest, writeGeneration } from '../../src/coordinator/manifest/manifest.ts';
import { restore, type Store } from '../../src/index.ts';
import { serve } from '../../src/server.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { readIdentity } from '../../src/store/directory/identity.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { THREADS_IF_LONG } from '../support/single-thread.ts';
import { coded, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const REPLACED = coded('ERR_MILLRACE_FOREIGN_FILE', 'restored or replaced');
const TREE = { recursive: true, preserveTimestamps: true } as const;

/** Each file keeps its inode, as with `cp`. */
function overwrite(from: string, to: string): void {
  for (const name of readdirSync(from, { recursive: true, encoding: 'utf8' })) {
    if (statSync(join(from, name)).isFile()) writeFileSync(join(to, name), readFileSync(join(from, name)));
  }
}

/** Beside the store lie a backup, an older copy, another store, and the link that the reader has opened. */
const CHANGES: Readonly<Record<string, (dir: string) => unknown>> = {
  'deleted and restored under the same id': (dir) => {
    rmSync(dir, TREE);
    return restore(`${dir}.backups`, { dir, sameStore: true });
  },
  'emptied and restored in place': (dir) => {
    for (const name of readdirSync(dir)) rmSync(join(dir, name), TREE);
    return restore(`${dir}.backups`, { dir, sameStore: true });
  },
  'replaced by another store': (dir) => {
    renameSync(dir, `${dir}.away`);
    renameSync(`${dir}.other`, dir);
  },
  'a link that is switched to an equal copy': (dir) => {
    cpSync(dir, `${dir}.equal`, TREE);
    rmSync(`${dir}.link`, TREE);
    symlinkSync(`${dir}.equal`, `${dir}.link`);
  },
  'replaced by an older copy': (dir) => {
    rmSync(dir, TREE);
    cpSync(`${dir}.older`, dir, TREE);
  },
  'overwritten with an older copy': (dir) => overwrite(`${dir}.older`, dir),
  'overwritten with another store': (dir) => {
    for (const name of ['STORE', 'manifest/CURRENT'])
      writeFileSync(join(dir, name), readFileSync(join(`${dir}.other`, name)));
  },
  'given an older manifest': (dir) => {
    rmSync(join(dir, 'manifest'), TREE);
    cpSync(join(`${dir}.older`, 'manifest'), join(dir, 'manifest'), TREE);
  },
};

async function append(store: Store, value: string): Promise<Store> {
  await (await store.stream('a')).append(value);
  return store;
}

for (const [name, change] of Object.entries(CHANGES)) {
  for (const wal of [SMALL_WAL, false] as const) {
    test(`every read fails, ${wal ? 'with' : 'without'} a WAL, if the directory is ${name}`, async (t) => {
      const folder = new StoreFolder(t, THREADS_IF_LONG);
      const { dir } = folder;
      await (await folder.open({ dir: `${dir}.other`, wal })).close();
      const writer = await folder.open({ wal });
      await writer.feed('all', { prefix: '' });
      await append(writer, 'first');
      if (name.includes('restored')) await writer.backup(`${dir}.backups`);
      await writer.close();
      cpSync(dir, `${dir}.older`, TREE);
      await (await append(await folder.open({ wal }), 'second')).close();
      symlinkSync(dir, `${dir}.link`);
      const reader = await folder.open({ dir: `${dir}.link`, readOnly: true });
      const sources = [await reader.stream('a'), await reader.feed('all')];
      const followers = sources.map((source) => source.read({ follow: true })[Symbol.asyncIterator]());
      for (const follower of [...followers, ...followers]) await follower.next();
      // A restore may take longer than a reader waits for a store that is missing.
      const told = followers.map((follower) => assert.rejects(follower.next(), { code: /FOREIGN|STORE_NOT_FOUND/ }));
      await change(dir);
      await until('the failure', async () => reader.failure?.details.reason === 'replaced');
      await Promise.all(told);
      for (const source of sources) {
        await assert.rejects(async () => texts(source.read()), REPLACED);
        await assert.rejects(source.info(), REPLACED);
      }
      await assert.rejects(reader.streams(), REPLACED);
      await reader.close();
    });
  }
}

test('a server fails reads and readiness after a copy with the same manifest and an older WAL is put back', async (t) => {
  const folder = new StoreFolder(t, THREADS_IF_LONG);
  const writer = await append(await folder.open(), 'first');
  cpSync(folder.dir, `${folder.dir}.older`, TREE);
  await append(writer, 'second');
  const dir = folder.kill();
  const server = await serve(await folder.open({ dir, readOnly: true }), { host: '127.0.0.1', port: 0 });
  atEnd(t, () => server.close());
  const get = async (path: string): Promise<string> => {
    const response = await fetch(new URL(path, server.url));
    return `${response.status} ${await response.text()}`;
  };
  assert.match(await get('v1/streams/a/records'), /second/);
  overwrite(`${folder.dir}.older`, dir);
  await until('the failure', async () => /^503 .*FOREIGN_FILE/.test(await get('readyz')));
  for (const path of ['v1/streams', 'v1/streams/a/records']) assert.match(await get(path), /^500 .*FOREIGN_FILE/);
  assert.match(await get('metrics'), /^200/);
});

test('reads fail while the directory is away, and go on once it is back, even with other times and modes', async (t) => {
  const folder = new StoreFolder(t, THREADS_IF_LONG);
  await (await append(await folder.open(), 'first')).close();
  const reader = await folder.open({ readOnly: true });
  const seen = await reader.stream('a');
  renameSync(folder.dir, `${folder.dir}.away`);
  await assert.rejects(texts(seen.read({ from: 1, follow: true })), coded('ERR_MILLRACE_STORE_NOT_FOUND'));
  await assert.rejects(reader.streams(), coded('ERR_MILLRACE_STORE_NOT_FOUND'));
  renameSync(`${folder.dir}.away`, folder.dir);
  chmodSync(folder.path('STORE'), 0o600);
  utimesSync(folder.path('STORE'), new Date(), new Date());
  await append(await folder.open(), 'second');
  await until('the return', async () => reader.failure === undefined);
  assert.deepEqual(await texts(seen.read({ follow: true, limit: 2 })), ['first', 'second']);
});

/** As a writer that is killed before it removes the old files. */
async function writeSnapshot(dir: string): Promise<void> {
  const fileSystem = new NodeFileSystem();
  const place = { fileSystem, directory: join(dir, 'manifest'), storeId: readIdentity(fileSystem, dir)! };
  const { state, fileNumber, logHandle } = await loadManifest(place, 'read');
  await logHandle.close();
  await (await writeGeneration(place, fileNumber + 1, state)).log.close();
}

test('a reader follows a later snapshot of its writer, but not one that is copied over the files', async (t) => {
  const folder = new StoreFolder(t, THREADS_IF_LONG);
  await (await append(await folder.open(), 'first')).close();
  const current = folder.path('manifest/CURRENT');
  if (systemEnvironment.identify?.(current)['birth'] === undefined) {
    t.skip('the file system has no birth times');
    return;
  }
  const reader = await folder.open({ readOnly: true });
  linkSync(current, `${folder.dir}.link`);
  chmodSync(current, 0o600);
  await writeSnapshot(folder.dir);
  await assert.rejects(reader.stream('missing'), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
  await (await append(await folder.open(), 'second')).close();
  assert.deepEqual(await texts((await reader.stream('a')).read({ follow: true, limit: 2 })), ['first', 'second']);
  cpSync(folder.dir, `${folder.dir}.fork`, TREE);
  await writeSnapshot(`${folder.dir}.fork`);
  overwrite(`${folder.dir}.fork`, folder.dir);
  await until('the failure', async () => reader.failure?.details.reason === 'replaced');
});

test('a reader works on a mount that renumbers the files that nobody holds open', async (t) => {
  const fileSystem = new NodeFileSystem();
  const openFile = fileSystem.openSync.bind(fileSystem);
  let [holders, inode] = [0, 0];
  fileSystem.openSync = (path, mode) => {
    const file = openFile(path, mode);
    if (!path.endsWith('STORE')) return file;
    const close = file.closeSync.bind(file);
    holders += 1;
    file.closeSync = () => {
      holders -= 1;
      close();
    };
    return file;
  };
  const identify = () => ({ inode: String(holders > 0 ? inode : ++inode) });
  const folder = new StoreFolder(t, { ...systemEnvironment, fileSystem, identify });
  await (await append(await folder.open(), 'first')).close();
  const reader = await folder.open({ readOnly: true });
  assert.deepEqual(await texts((await reader.stream('a')).read()), ['first']);
  await reader.close();
  writeFileSync(folder.path('manifest/CURRENT'), '');
  await assert.rejects(folder.open({ readOnly: true }), coded('ERR_MILLRACE_MANIFEST_CORRUPT'));
  assert.equal(holders, 0);
});
