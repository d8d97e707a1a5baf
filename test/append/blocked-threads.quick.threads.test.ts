/** What earlier callbacks have appended reaches the disk although a later one never returns. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const ENTRY = JSON.stringify(new URL('../../src/index.ts', import.meta.url));
const RECORDS = 20;

/** Makes the lane busy, and appends from separate callbacks. The turn's last callback runs `last` and blocks. */
const blockAfter = (last: string) => `
  const [stream, other] = [await owner.stream('s'), await owner.stream('other')];
  await Promise.all([1, 2].map(() => new Promise((resolve) => setImmediate(() => resolve(other.append('a'))))));
  for (let index = 0; index < ${RECORDS}; index += 1) setImmediate(() => stream.append('record ' + index));
  setImmediate(() => {
    ${last};
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;

for (const [name, last] of Object.entries({ 'a callback': '', 'a callback that appends': "other.append('b')" })) {
  test(`records and their feed entries survive a kill during ${name}`, { timeout: 60_000 }, async (t) => {
    const folder = new StoreFolder(t);
    const program = `
      import { writeSync } from 'node:fs';
      import { open } from ${ENTRY};
      const owner = await open(${JSON.stringify({ dir: folder.dir, wal: SMALL_WAL })});
      await owner.feed('f', { prefix: 's' });
      ${blockAfter(`${last}; writeSync(1, 'blocked')`)}`;
    const child = spawn(process.execPath, ['--input-type=module', '-e', program]);
    t.after(() => child.kill('SIGKILL'));
    await once(child.stdout, 'data');
    const reader = await folder.open({ readOnly: true });
    await texts((await reader.stream('s')).read({ follow: true, limit: RECORDS }));
    child.kill('SIGKILL');
    await once(child, 'exit');
    const store = await folder.open();
    assert.deepEqual(await texts((await store.feed('f')).read()), numbered(RECORDS));
  });

  test(`a trim needs no answer from a producer thread that blocks in ${name}`, { timeout: 60_000 }, async (t) => {
    const store = await new StoreFolder(t).open();
    const stream = await store.stream('s');
    await stream.append('replaced');
    const handle = await store.producer();
    const program = `
      const { parentPort, workerData } = require('node:worker_threads');
      import(${ENTRY}).then(async ({ attachProducer }) => {
        const owner = await attachProducer(workerData);
        ${blockAfter(`${last}; parentPort.postMessage('blocked')`)}
      });`;
    const worker = new Worker(program, { eval: true, workerData: handle, transferList: handle.transferList });
    t.signal.addEventListener('abort', () => void worker.terminate());
    await once(worker, 'message');
    await stream.trim(1).finally(() => worker.terminate());
    assert.deepEqual(await texts(stream.read()), numbered(RECORDS));
  });
}
