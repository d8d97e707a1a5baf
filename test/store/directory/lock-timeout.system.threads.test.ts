/** An `open` that waits for another writer. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { until } from '../../support/child-processes.ts';
import { StoreProcess } from '../../support/store-process.ts';
import { coded, listing, SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';

/** Long enough for a waiter to have begun, and to have looked several times. */
const A_WHILE = 400;

/** A process whose `flock` program does not work has to use a socket. */
function startWriter(t: TestContext, folder: StoreFolder, method: string): Promise<StoreProcess> {
  if (method === 'flock') return StoreProcess.start(t);
  writeFileSync(join(folder.parent, 'flock'), '#!/bin/sh\nexit 127\n', { mode: 0o755 });
  return StoreProcess.start(t, { environment: { PATH: folder.parent } });
}

async function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => false), sleep(A_WHILE, true)]);
}

for (const [held, awaited] of ['flock flock', 'socket socket', 'socket flock', 'flock socket'].map((both) =>
  both.split(' '),
)) {
  suite(`a holder by ${held} and a waiter by ${awaited}`, () => {
    for (const end of ['closes', 'is killed']) {
      test(`the waiter leaves the holder alone, and goes on when it ${end}`, async (t) => {
        const folder = new StoreFolder(t);
        const [holder, waiter] = [await startWriter(t, folder, held!), await startWriter(t, folder, awaited!)];
        await holder.call('open', { dir: folder.dir, wal: SMALL_WAL });
        await holder.call('append', 'a', ['before']);
        const opened = waiter.call('open', { dir: folder.dir, lockTimeout: Infinity });
        assert.ok(await isPending(opened));
        await holder.call('append', 'a', ['meanwhile']);
        assert.equal(await holder.call('failure'), undefined);
        await (end === 'closes' ? holder.call('close') : holder.kill());
        await opened;
        await waiter.call('append', 'a', ['after']);
        assert.deepEqual(await waiter.call('values', 'a'), ['before', 'meanwhile', 'after']);
      });
    }
  });
}

for (const method of ['flock', 'socket']) {
  test(`of several waiters by ${method}, one wins each time`, async (t) => {
    const folder = new StoreFolder(t);
    const writers = await Promise.all([0, 1, 2, 3].map(() => startWriter(t, folder, method)));
    const turns = new Map(
      writers.map((writer) => [
        writer,
        writer.call('open', { dir: folder.dir, wal: SMALL_WAL, lockTimeout: 120_000 }).then(() => writer),
      ]),
    );
    for (let turn = 0; turns.size > 0; turn += 1) {
      const winner = await Promise.race(turns.values());
      turns.delete(winner);
      assert.ok(await isPending(Promise.race(turns.values())));
      await winner.call('append', 'a', [String(turn)]);
      await winner.call('close');
    }
    assert.deepEqual(await texts((await (await folder.open()).stream('a')).read()), ['0', '1', '2', '3']);
  });

  test(`a holder by ${method} whose main thread is blocked keeps its lock through the timeout`, async (t) => {
    const folder = new StoreFolder(t);
    const holder = await startWriter(t, folder, method);
    await holder.call('open', { dir: folder.dir, wal: SMALL_WAL });
    await holder.call('append', 'a', ['x']);
    const blocked = join(folder.parent, 'blocked');
    holder.call('block', blocked).catch(() => undefined);
    await until('the block', async () => existsSync(blocked));
    const before = listing(folder.path('LOCK.socket'));
    const startedAt = performance.now();
    await assert.rejects(folder.open({ lockTimeout: 300 }), coded('ERR_MILLRACE_LOCKED', 'lockTimeout', '0.3 s'));
    assert.ok(performance.now() - startedAt >= 290);
    assert.deepEqual(listing(folder.path('LOCK.socket')), before);
  });
}

test('without the option, the error comes at once and names it', async (t) => {
  const folder = new StoreFolder(t);
  await folder.open();
  await assert.rejects(folder.open(), coded('ERR_MILLRACE_LOCKED', 'lockTimeout'));
});

test('a wait makes one attempt, however long it lasts', async (t) => {
  let attempts = 0;
  const lock: typeof systemEnvironment.lock = (directory) => ((attempts += 1), systemEnvironment.lock(directory));
  const folder = new StoreFolder(t, { ...systemEnvironment, lock });
  const first = await folder.open();
  const second = folder.open({ lockTimeout: Infinity });
  assert.ok(await isPending(second));
  await first.close();
  await second;
  assert.equal(attempts, 2);
});

test('a signal ends the wait, leaves nothing behind, and does not affect a store that is open', async (t) => {
  const folder = new StoreFolder(t);
  const controller = new AbortController();
  const options = { lockTimeout: Infinity, signal: controller.signal };
  const store = await folder.open(options);
  const waiting = open(folder.dir, options);
  assert.ok(await isPending(waiting));
  controller.abort();
  await assert.rejects(waiting, coded('ERR_MILLRACE_ABORTED'));
  await until('the end of the helper', async () => !process.getActiveResourcesInfo().includes('ProcessWrap'));
  assert.equal(await (await store.stream('a')).append('x'), 0);
  await store.close();
  await assert.rejects(folder.open(options), coded('ERR_MILLRACE_ABORTED'));
  await folder.open({ signal: controller.signal });
});

test('a waiter goes on when the directory of the holder is replaced', async (t) => {
  const folder = new StoreFolder(t);
  await folder.open();
  const waiting = folder.open({ lockTimeout: Infinity });
  assert.ok(await isPending(waiting));
  rmSync(folder.dir, { recursive: true });
  mkdirSync(folder.dir);
  await waiting;
  assert.ok(readdirSync(folder.dir).includes('LOCK'));
});

test('the signal also ends the wait for the writer of a replica', async (t) => {
  const folder = new StoreFolder(t);
  const replica = { target: join(folder.parent, 'replica') };
  const store = await folder.open({ replica });
  await (await store.stream('a')).append('x');
  await store.replicated();
  const next = folder.open({ dir: join(folder.parent, 'next'), replica, signal: AbortSignal.abort() });
  await assert.rejects(next, coded('ERR_MILLRACE_ABORTED'));
});

test('a timeout or a signal of the wrong kind is refused', async (t) => {
  const folder = new StoreFolder(t);
  for (const lockTimeout of [-1, 0.5, NaN, 2 ** 31, '5000', null] as number[])
    await assert.rejects(folder.open({ lockTimeout }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'lockTimeout'));
  await assert.rejects(folder.open({ signal: {} as AbortSignal }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'signal'));
});
