/** A store that flushes little and rarely starts no pool worker. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { test, type TestContext } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import type { Store } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { WorkerPool } from '../../../src/store/threads/pool.ts';
import { numbered, StoreFolder, texts } from '../../support/test-store.ts';

const INTERVAL = 10_000;

interface Watched {
  readonly folder: StoreFolder;
  readonly store: Store;
  /** Appends, lets `pause` pass for the pool and flushes. Returns how many threads the store has started to flush. */
  readonly flush: (values: readonly string[], pause: number) => Promise<number>;
}

async function watched(t: TestContext): Promise<Watched> {
  const clock = new ManualClock();
  const folder = new StoreFolder(t);
  const makePool = (): WorkerPool => new WorkerPool(1, 1, 1, clock);
  const store = await openIn(
    { ...systemEnvironment, makePool },
    { dir: folder.dir, wal: { flushInterval: 3_600_000 } },
  );
  const started = t.mock.fn();
  process.on('worker', started);
  t.after(() => process.off('worker', started));
  const flush: Watched['flush'] = async (values, pause) => {
    await (await store.stream('a')).appendMany(values);
    clock.advance(pause);
    await store.flush();
    return started.mock.callCount();
  };
  return { folder, store, flush };
}

test('a few records per interval are flushed without a worker, and without a blocking sync', async (t) => {
  const { folder, store, flush } = await watched(t);
  const syncs = [t.mock.method(fs, 'fsyncSync'), t.mock.method(fs, 'fdatasyncSync')];
  syncBuiltinESMExports();
  const values = numbered(3);
  for (const value of values) assert.equal(await flush([value], INTERVAL), 0);
  const blocking = syncs.map(({ mock }) => mock.callCount());
  t.mock.restoreAll();
  syncBuiltinESMExports();
  assert.deepEqual(blocking, [0, 0]);
  assert.equal(store.stats().flush?.segments, 3);
  await store.close();
  assert.deepEqual(await texts((await (await folder.open({ readOnly: true })).stream('a')).read()), values);
});

test('a flush soon after another takes a worker', async (t) => {
  const { store, flush } = await watched(t);
  assert.equal(await flush(['x'], INTERVAL), 0);
  assert.equal(await flush(['y'], INTERVAL / 10), 1);
  await store.close();
});

test('a flush worker outlasts the longest automatic interval', async (t) => {
  const { store, flush } = await watched(t);
  const timers = t.mock.method(globalThis, 'setTimeout');
  await flush(numbered(100, 'x'.repeat(1_000)), INTERVAL);
  assert.ok(timers.mock.calls.some((call) => call.arguments[1] === 330_000));
  await store.close();
});

test('a larger flush takes a worker, however rare it is', async (t) => {
  const { store, flush } = await watched(t);
  assert.equal(await flush(numbered(100, 'x'.repeat(1_000)), INTERVAL), 1);
  await store.close();
});
