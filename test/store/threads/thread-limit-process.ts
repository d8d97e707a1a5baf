/** Runs as root under `ulimit -u 1`, which binds it from the moment that it becomes another user. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { open, type Store } from '../../../src/index.ts';
import { WalThread } from '../../../src/store/threads/wal-thread.ts';
import { WorkerGroup } from '../../../src/store/threads/worker-group.ts';
import { setWorkerFiles } from '../../../src/thread/worker-files.ts';

const [scenario, parent] = process.argv.slice(2) as [string, string];
const NOBODY = 65_534;
const REFUSED = { code: 'ERR_MILLRACE_OUT_OF_MEMORY', message: /ulimit -u/, details: { reason: 'thread limit' } };
const dir: string = join(parent, 'limited');

function reachLimit(): void {
  process.setuid?.(NOBODY);
}

async function storeAtLimit(): Promise<Store> {
  const store = await open({ dir });
  await (await store.stream('a')).append('kept');
  reachLimit();
  return store;
}

const SCENARIOS: Record<string, () => Promise<void>> = {
  async open() {
    reachLimit();
    await assert.rejects(open({ dir }), REFUSED);
    assert.throws(() => new WalThread().start(dir, [], { ready: () => undefined, failed: () => undefined }), REFUSED);
  },
  async flush() {
    const store = await storeAtLimit();
    await assert.rejects(store.flush(), REFUSED);
    await store.close();
  },
  async grow() {
    setWorkerFiles({ pool: pathToFileURL(join(parent, 'counting.mjs')) });
    const groups = [false, true].map((neverQueues) => new WorkerGroup(3, 1, { neverQueues }));
    for (const group of groups) await group.run({});
    reachLimit();
    for (const group of groups) {
      const counts = await Promise.all(Array.from({ length: 4 }, () => group.run({})));
      assert.deepEqual(new Set(counts), new Set([2, 3, 4, 5]));
      await group.close();
    }
  },
};

process.umask(0);
await SCENARIOS[scenario]?.();
console.log('done');
