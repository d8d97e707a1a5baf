/** The lock error says when this very process is the holder. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import type * as Millrace from '../../../src/index.ts';
import { lockByFlock, lockBySocket, lockStore } from '../../../src/store/directory/lock.ts';
import { hasProgram } from '../../support/child-processes.ts';
import { StoreProcess } from '../../support/store-process.ts';
import { SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

const OTHER_COPY = new URL('../../../dist/bundle/index.js', import.meta.url).href;
const OWN = { code: 'ERR_MILLRACE_LOCKED', message: /in this process/ };
const skip = process.platform === 'linux' && hasProgram('flock') ? false : 'needs Linux and flock';

for (const lock of [lockStore, lockBySocket]) {
  test(`after ${lock.name}, another copy of the module is told, also through a link`, async (t) => {
    const folder = new StoreFolder(t);
    await (await folder.open()).close();
    const link = join(folder.parent, 'link');
    symlinkSync(folder.dir, link, 'junction');
    const { open } = (await import(OTHER_COPY)) as typeof Millrace;
    const held = await lock(folder.dir);
    await assert.rejects(open(link), OWN);
    await assert.rejects(lockStore(folder.dir), { details: { directory: folder.dir, sameProcess: true } });
    await held.release();
  });
}

test('a worker thread is told', { skip }, async (t) => {
  const { parent } = new StoreFolder(t);
  const held = await lockByFlock(parent);
  const program = `import(${JSON.stringify(OTHER_COPY)}).then(({ open }) => open(${JSON.stringify(parent)}))`;
  await assert.rejects(once(new Worker(program, { eval: true, execArgv: [] }), 'exit'), OWN);
  await held?.release();
});

test('another process is not mistaken for this one, which held the lock before', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).close();
  const holder = await StoreProcess.start(t);
  await holder.call('open', { dir: folder.dir, wal: SMALL_WAL });
  await Promise.all([1, 2].map(() => assert.rejects(folder.open(), { message: /elsewhere: close it there/ })));
});
