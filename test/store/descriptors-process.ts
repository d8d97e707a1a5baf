/** Runs one scenario of descriptors.system.threads.test.ts in a process with a low limit of open files. */
import '../support/published-workers.ts';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { addFileCache, hasDescriptors, shortageError } from '../../src/base/descriptors.ts';
import { attachProducer, open } from '../../src/index.ts';
import { systemTimers, type Timers } from '../../src/base/timers.ts';
import { type StoreEnvironment, systemEnvironment } from '../../src/store/config/environment.ts';
import { openIn } from '../../src/store/open/open.ts';
import { PatientWal } from '../../src/store/threads/patient-wal.ts';
import { WalThread } from '../../src/store/threads/wal-thread.ts';
import { numbered, SMALL_WAL, texts } from '../support/test-store.ts';
import { JobTurns } from '../../src/store/threads/thread-shortage.ts';

const [scenario = '', dir = ''] = process.argv.slice(2);
const store = await open({ dir, wal: SMALL_WAL });
const held: number[] = [];
const watcher = { closeIdle: (): void => undefined };
addFileCache(watcher);
const VALUE = 'compressible '.repeat(100);

function leave(free: number): void {
  assert.throws(() => {
    for (;;) held.push(openSync(devNull, 'r'));
  }, /EMFILE/);
  for (const descriptor of held.splice(0, free)) closeSync(descriptor);
}

/** Resolves once the engine has asked `times` for cached files, which it does whenever it lacks a descriptor. */
function refused(times: number): Promise<void> {
  let count = 0;
  return new Promise((resolve) => {
    watcher.closeIdle = () => {
      count += 1;
      if (count === times) resolve();
    };
  });
}

/** Starts `work` with `free` descriptors, and gives the others back once it has met the shortage. */
async function starved<T>(work: () => Promise<T>, free = 0, met: Promise<unknown> = refused(2)): Promise<T> {
  leave(free);
  const working = work();
  await Promise.race([working, met]);
  for (const descriptor of held.splice(0)) closeSync(descriptor);
  return working;
}

async function append(name = 'a'): Promise<void> {
  await (await store.stream(name)).append(VALUE);
}

async function read(name = 'a'): Promise<unknown> {
  return texts((await store.stream(name)).read());
}

const SCENARIOS: Record<string, () => Promise<void>> = {
  none: async () => {
    await starved(append);
    // Before the first pool worker, and with it.
    await starved(() => store.flush(), 0, once(store, 'flushFailed'));
    await append();
    await starved(() => store.flush(), 0, once(store, 'flushFailed'));
    assert.deepEqual(await starved(read), [VALUE, VALUE]);
    assert.equal((await starved(() => store.compact({ force: true }))).jobs, 1);
    await starved(() => store.setCompactionPaused(true));
    await append();
    await starved(() => store.close());
  },
  producer: async () => {
    await append();
    for (const free of [0, 2]) {
      const producer = await attachProducer(await starved(() => store.producer({ slots: 4 + free }), free));
      await (await producer.stream(`p${free}`)).append(VALUE);
      await producer.close();
    }
    await append();
  },
  crowd: async () => {
    await append();
    const turns = new JobTurns();
    let running = 0;
    const job = async (): Promise<number> => {
      running += 1;
      const beside = await Promise.resolve(running);
      running -= 1;
      return beside;
    };
    const two = (): Promise<number[]> => Promise.all([turns.run(job), turns.run(job)]);
    leave(9);
    await assert.rejects(turns.run(() => Promise.reject(shortageError('job'))));
    assert.deepEqual(await two(), [1, 1]);
    for (const descriptor of held.splice(0)) closeSync(descriptor);
    assert.deepEqual(await two(), [1, 2]);
  },
  threadless: async () => {
    await append();
    store.on('flushFailed', (error) => {
      throw error;
    });
    const stream = await store.stream('b');
    const values = numbered(30, VALUE.repeat(8));
    for (const free of [2, 4, 8, 14]) {
      leave(free);
      const from = await stream.appendMany(values);
      await store.flush();
      assert.deepEqual(await texts(stream.read({ from })), values);
    }
  },
  opening: async () => {
    await append();
    await store.close();
    // Each pause of the opening, or of its WAL worker, frees one more: it meets the shortage at every step.
    const sleep: Timers['sleep'] = async (milliseconds, signal) =>
      signal === undefined ? closeSync(held.pop()!) : systemTimers.sleep(milliseconds, signal);
    const timers = { ...systemTimers, sleep };
    const environment: StoreEnvironment = {
      ...systemEnvironment,
      clock: { ...systemEnvironment.clock, monotonic: () => 0 },
      timers,
      makeWal: () => new PatientWal((bell) => new WalThread(bell), timers),
    };
    leave(0);
    const again = await openIn(environment, { dir, wal: SMALL_WAL });
    assert.notEqual(again.stats().wal?.mode, 'starting');
    assert.ok(hasDescriptors(1));
    const stream = await again.stream('a');
    await stream.append(VALUE);
    await again.flush();
    assert.deepEqual(await texts(stream.read()), [VALUE, VALUE]);
    await again.close();
  },
  few: async () => {
    const names = numbered(70, 's');
    for (const name of names) {
      await append(name);
      await store.flush();
    }
    leave(2);
    for (const values of await Promise.all(names.map(read))) assert.deepEqual(values, [VALUE]);
    await append();
    await store.flush();
    for (const descriptor of held.splice(0, 22)) closeSync(descriptor);
    assert.ok((await store.compact({ force: true })).jobs > 0);
    assert.deepEqual(await read('s0'), [VALUE]);
  },
};

await SCENARIOS[scenario]!();
await store.close();
