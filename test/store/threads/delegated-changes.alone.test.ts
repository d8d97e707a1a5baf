/** The WAL worker writes and syncs for the application's thread, behind the same fence. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { addFileCache } from '../../../src/base/descriptors.ts';
import { Fence, identityAt } from '../../../src/base/fence.ts';
import { fencedFileSystem } from '../../../src/base/fenced-file-system.ts';
import { changeFile, commitTo } from '../../../src/base/file-changes.ts';
import { NodeFileSystem } from '../../../src/base/node-file-system.ts';
import { attachProducer } from '../../../src/index.ts';
import { NOBODY, WalThread } from '../../../src/store/threads/wal-thread.ts';
import { coded, numbered, StoreFolder } from '../../support/test-store.ts';

async function blockingCalls(t: TestContext, work: () => Promise<void>): Promise<unknown[]> {
  const names = ['writeSync', 'fdatasyncSync', 'fsyncSync', 'ftruncateSync', 'fchownSync'] as const;
  const mocks = names.map((name) => t.mock.method(fs, name).mock);
  syncBuiltinESMExports();
  try {
    await work();
    return mocks.flatMap(({ calls }) => calls.map(({ stack }) => stack.stack));
  } finally {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  }
}

for (const hasWal of [true, false]) {
  test(`a running store ${hasWal ? 'with' : 'without'} a WAL neither writes nor syncs on this thread`, async (t) => {
    const folder = new StoreFolder(t);
    const replica = { target: join(folder.parent, 'replica') };
    const store = await folder.open({ replica, compaction: { deleteGrace: 0 }, ...(hasWal ? {} : { wal: false }) });
    const calls = await blockingCalls(t, async () => {
      const metadata = { text: '.'.repeat(16_000) };
      await Promise.all(numbered(300).map((name) => store.stream(name, { metadata })));
      await (await store.stream('a')).append('one');
      if (hasWal) await (await attachProducer(await store.producer())).close();
      await store.flush();
      await store.replicated();
      await store.backup(join(folder.parent, 'backup'));
      await store.deleteStream('a');
      await store.setCompactionPaused(true);
      await store.setCompactionPaused(false);
      await store.compact();
    });
    assert.deepEqual(calls, []);
    assert.ok(!fs.existsSync(folder.path('manifest', '0000000000000001.log')), 'the log was replaced');
  });
}

function fencedLog(t: TestContext) {
  const { parent } = new StoreFolder(t);
  const [lock, path] = [join(parent, 'LOCK'), join(parent, 'log')];
  fs.writeFileSync(lock, '');
  const fence = new Fence({ directory: parent, lock: [[lock, identityAt(lock)]] });
  const thread = new WalThread();
  const fileSystem = fencedFileSystem(new NodeFileSystem(), fence, thread.delegate);
  const file = fileSystem.openSync(path, { access: 'create', isHandedOver: true });
  t.after(() => thread.stop().then(() => file.close()));
  const commit = (text: string): Promise<void> => commitTo(fileSystem, file, Buffer.from(text), 0);
  return { parent, lock, path, fence, thread, fileSystem, commit };
}

for (const lost of ['lock', 'path'] as const) {
  test(`the worker writes nothing once the ${lost} is lost, and the fence stays failed`, async (t) => {
    const log = fencedLog(t);
    log.thread.start('', [], NOBODY);
    await log.commit('kept');
    fs.renameSync(log[lost], join(log.parent, 'away'));
    await assert.rejects(log.commit('lost'), coded('ERR_MILLRACE_WRITE_FAILED', 'moved'));
    fs.renameSync(join(log.parent, 'away'), log[lost]);
    assert.throws(() => log.fence.check(), coded('ERR_MILLRACE_WRITE_FAILED'));
    assert.equal(fs.readFileSync(log.path, 'utf8'), 'kept');
  });
}

test('a failed change keeps its code, and later ones keep their order while the worker stops', async (t) => {
  const { path, thread, fileSystem, commit } = fencedLog(t);
  thread.start('', [], NOBODY);
  await assert.rejects(changeFile(fileSystem, { type: 'create', path, mode: { access: 'create' } }), {
    code: 'EEXIST',
  });
  await Promise.all([commit('111'), thread.stop(), commit('22')]);
  await commit('3');
  assert.equal(fs.readFileSync(path, 'utf8'), '321');
});

test('a change that lacks a descriptor is made again after this thread has closed its cached files', async () => {
  const steps: string[] = [];
  const cache = { closeIdle: () => void steps.push('closed') };
  addFileCache(cache);
  const delegate = async (): Promise<boolean> => {
    if (steps.push('asked') === 1) throw Object.assign(new Error('short'), { code: 'EMFILE', cache });
    return true;
  };
  await changeFile(Object.assign(new NodeFileSystem(), { delegate }), { type: 'syncDirectory', path: '' });
  assert.deepEqual(steps, ['asked', 'closed', 'asked']);
});

test('closing keeps the log that the marker of a replica names', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ replica: { target: join(folder.parent, 'replica') } });
  await Promise.all(numbered(50).map((name) => store.stream(name, { metadata: { text: '.'.repeat(16_000) } })));
  await store.close();
  assert.ok(fs.statSync(folder.path('manifest', '0000000000000001.log')).size > 800_000);
});
