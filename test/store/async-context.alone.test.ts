import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { systemTimers } from '../../src/base/timers.ts';
import { consume } from '../../src/products/consume/index.ts';
import { numbered, openStore, SMALL_WAL } from '../support/test-store.ts';

const requests = new AsyncLocalStorage<string>();

test('flushes and merges belong neither to the request that appended nor to the one that opened the store', async (t) => {
  t.after(() => requests.disable());
  t.after(systemTimers.hold());
  const compaction = { interval: 10, minFirstGenerationAge: 0, maxFirstGenerationAge: 0 };
  const store = await requests.run('open', () =>
    openStore(t, { compaction, wal: { ...SMALL_WAL, flushInterval: 20 } }),
  );
  const next = (event: 'flush' | 'compaction') =>
    new Promise((resolve) => store.once(event, () => resolve(requests.getStore())));
  const stream = await store.stream('events');
  const merged = next('compaction');
  for (const records of [1, 10_000]) {
    const flushed = next('flush');
    const own = await requests.run('append', () =>
      stream.appendMany(numbered(records)).then(() => requests.getStore()),
    );
    assert.deepEqual([own, await flushed], ['append', undefined]);
  }
  assert.equal(await merged, undefined);
});

test('a handler of consume keeps the context of its caller, also in a retry', async (t) => {
  t.after(() => requests.disable());
  const stream = await (await openStore(t)).stream('jobs');
  await stream.append('job');
  const seen: unknown[] = [];
  const stop = new AbortController();
  const handle = (): void => {
    if (seen.push(requests.getStore()) < 3) throw new Error('again');
    stop.abort();
  };
  await requests.run('tenant', () =>
    consume(stream, 'jobs', handle, { signal: stop.signal, backoff: () => 100, failed: () => undefined }),
  );
  assert.deepEqual(seen, ['tenant', 'tenant', 'tenant']);
});
