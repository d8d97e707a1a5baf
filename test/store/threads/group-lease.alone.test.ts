/** Stores that share their pool workers. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { Worker } from 'node:worker_threads';
import type { Store } from '../../../src/index.ts';
import { NO_REQUESTS } from '../../../src/object/request-tally.ts';
import { s3 } from '../../../src/s3.ts';
import { type StoreEnvironment, systemEnvironment } from '../../../src/store/config/environment.ts';
import { GroupLease } from '../../../src/store/threads/group-lease.ts';
import { inMergeRoom } from '../../../src/store/threads/merge-room.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { MemoryBucket } from '../../support/memory-bucket.ts';
import { ScriptedServer } from '../../support/scripted-server.ts';
import { numbered, StoreFolder, texts } from '../../support/test-store.ts';

const ONE_THREAD: StoreEnvironment = {
  ...systemEnvironment,
  makePool: (size) => systemEnvironment.makePool({ ...size, flushThreads: 1 }),
};

/** The threads that start from now on. */
function watchThreads(t: TestContext): Worker[] {
  const started: Worker[] = [];
  const note = (worker: Worker): number => started.push(worker);
  process.on('worker', note);
  t.after(() => process.off('worker', note));
  return started;
}

async function flush(store: Store, value: string): Promise<void> {
  await (await store.stream('a')).append(value);
  await store.flush();
}

test('ten stores flush in one thread, count their own requests, and the last to close ends it', async (t) => {
  const stores = await Promise.all(numbered(10).map(() => new StoreFolder(t, ONE_THREAD).open()));
  const started = watchThreads(t);
  await Promise.all(stores.map((store, index) => flush(store, `store ${index}`)));
  const [last, ...others] = stores as [Store, ...Store[]];
  for (const [index, store] of stores.entries()) {
    assert.deepEqual(await texts((await store.stream('a')).read()), [`store ${index}`]);
    assert.deepEqual(store.stats().requests['flush']?.requests, last.stats().requests['flush']?.requests);
  }
  await Promise.all([...others.map((store) => store.close()), flush(last, 'more')]);
  assert.equal(started.length, 1);
  assert.notEqual(started[0]?.threadId, -1);
  await last.close();
  assert.equal(started[0]?.threadId, -1);
});

test('a store that is opened again finds nothing of its former self in the thread', async (t) => {
  await flush(await new StoreFolder(t, ONE_THREAD).open(), 'keeps the thread');
  const folder = new StoreFolder(t, ONE_THREAD);
  for (const value of numbered(3)) {
    const store = await folder.open();
    await flush(store, value);
    await store.close();
  }
  assert.deepEqual(await texts((await (await folder.open()).stream('a')).read()), numbered(3));
});

test('a bucket that hangs holds up no other store, though they share a thread', async (t) => {
  const inBucket = async (): Promise<[Store, ScriptedServer]> => {
    const [server, bucket] = [new ScriptedServer(), new MemoryBucket()];
    server.script((request) => bucket.answer(request));
    atEnd(t, () => server.close());
    const credentials = { accessKeyId: 'dummy', secretAccessKey: 'dummy' };
    const place = { bucket: 'bucket', endpoint: await server.listen(), region: 'us-east-1', forcePathStyle: true };
    return [await new StoreFolder(t, ONE_THREAD).open({ objects: s3({ ...place, credentials }) }), server];
  };
  const [[hanging, server], [healthy]] = [await inBucket(), await inBucket()];
  const local = await new StoreFolder(t, ONE_THREAD).open();
  const started = watchThreads(t);
  await flush(hanging, 'first');
  const resume = server.pause();
  const stuck = flush(hanging, 'second');
  await until('the upload hangs', async () => server.paused > 0);
  await Promise.all([flush(healthy, 'a'), flush(local, 'b')]);
  await Promise.all([healthy.close(), local.close()]);
  assert.deepEqual([hanging.stats().flush?.segments, hanging.stats().flush?.retries, started.length], [1, 0, 2]);
  resume();
  await stuck;
});

test('under a budget, background merges take turns, but wait neither for ever nor once they are cancelled', async () => {
  const time = new SimulatedTime();
  const begun: string[] = [];
  const ends = new Map<string, () => void>();
  const merge = (name: string): Int32Array => {
    const cancel = new SharedArrayBuffer(4);
    const run = (): Promise<void> => new Promise((end) => (begun.push(name), ends.set(name, end)));
    void inMergeRoom({ memoryBytes: 40, cancel, mayWait: name !== 'awaited' }, 64, run, time.process());
    return new Int32Array(cancel);
  };
  const after = async (milliseconds: number): Promise<string> => {
    time.advance(milliseconds);
    await new Promise((resolve) => setImmediate(resolve));
    return begun.join();
  };
  const [, , cancelled] = ['first', 'second', 'cancelled', 'last'].map(merge);
  assert.equal(await after(100), 'first');
  ends.get('first')?.();
  assert.equal(await after(0), 'first,second');
  cancelled?.fill(1);
  assert.equal(await after(100), 'first,second,cancelled');
  assert.equal(await after(60_000), 'first,second,cancelled,last');
  merge('awaited');
  assert.equal(await after(0), 'first,second,cancelled,last,awaited');
  for (const end of ends.values()) end();
});

test('no byte of one store reaches the files of another that uses its ring and its threads', async (t) => {
  const [mark, wal] = [0xa7, { slots: 2, slotBytes: 1 << 20 }];
  const fill = async (folder: StoreFolder, byte: number): Promise<Store> => {
    const store = await folder.open({ wal });
    for (const compression of ['none', 'lz4'] as const) {
      const stream = await store.stream(compression, { compression, cleanup: 'compact' });
      for (let round = 0; round < 3; round += 1) {
        const lengths = Array.from({ length: 300 }, (_, index) => (index * 37 + round + byte) % 1_001);
        await stream.appendMany(
          lengths.map((length) => ({ key: `${length % 200}`, value: Buffer.alloc(length, byte) })),
        );
        await store.flush();
      }
    }
    await store.compact({ force: true });
    return store;
  };
  const [keeper, first, second] = numbered(3).map(() => new StoreFolder(t, ONE_THREAD));
  await fill(keeper!, mark);
  await (await fill(first!, mark)).close();
  await fill(second!, 1);
  const files = readdirSync(second!.dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const marked = files.filter(({ parentPath, name }) =>
    readFileSync(join(parentPath, name)).includes(Buffer.alloc(4, mark)),
  );
  assert.ok(files.length > 10);
  assert.deepEqual(marked, []);
});

test('an outage answers the jobs that wait behind the one that met it, but no later job', async (t) => {
  const lease = new GroupLease({ module: 'unused', options: {} }, { threads: 1, jobsPerThread: 1, isFlush: true });
  atEnd(t, () => lease.close());
  const outage = { ok: false, error: { code: 'ERR_MILLRACE_UNAVAILABLE' }, requests: NO_REQUESTS };
  const { mock } = t.mock.method(lease.group, 'run', async () => outage);
  const run = (): Promise<unknown> => lease.run({}, false, false);
  assert.deepEqual(await Promise.all([run(), run(), run()]), [outage, outage, outage]);
  assert.equal(mock.callCount(), 1);
  await run();
  assert.equal(mock.callCount(), 2);
});
