/** When a store seals its slots, and how much of its ring it touches, in simulated time. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test, type TestContext } from 'node:test';
import { Signal } from '../../src/base/signal.ts';
import type { FlushMessage, FlushReason, WalOptions } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { planMemory } from '../../src/limits/memory-budget.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { atEnd } from '../support/at-end.ts';
import { SimulatedHost } from '../support/simulated-host.ts';
import { flushesSettled, numbered, StoreFolder } from '../support/test-store.ts';

/** 24 MiB in appends of 256 KiB, `pause` milliseconds apart. Returns the segments and the MiB of the ring. */
async function load(t: TestContext, pause: number, wal: WalOptions = {}, idle = 0): Promise<[number, number]> {
  const host = new SimulatedHost(t);
  const store = await host.open({ wal, compaction: false });
  await Promise.all(numbered(idle).map((name) => store.stream(name)));
  const stream = await store.stream('a');
  for (let count = 0; count < 96; count += 1) {
    await stream.append(Buffer.alloc(256 * KIB - 512));
    await flushesSettled(store);
    host.time.passAtOnce(pause);
  }
  const { flush, memory } = store.stats();
  return [flush!.segments, Math.round(memory!.ringBytes / MIB)];
}

test('a slow load uses 4 MiB of each slot, however many streams are idle', async (t) => {
  // The last block of each slot counts with all the room that it had.
  for (const idle of [100, 1_000]) assert.deepEqual(await load(t, 50, {}, idle), [6, 19]);
});

test('a fast load uses 8 MiB of each slot', async (t) => {
  assert.equal((await load(t, 1))[0], 3);
});

test('a store with a slot size or an interval of its own fills its slots', async (t) => {
  for (const wal of [{ slotBytes: 32 * MIB }, { flushInterval: 10_000 }]) assert.equal((await load(t, 50, wal))[0], 0);
});

test('a burst behind an early seal is refused no sooner than in whole slots', async (t) => {
  const accepted = async (wal: WalOptions): Promise<number> => {
    const host = new SimulatedHost(t);
    await (await host.open({ wal: { slots: 2, slotBytes: 8 * MIB } })).close();
    const stream = await (await host.open({ wal: { ...wal, maxQueuedBytes: 0 } })).stream('a');
    await stream.append('first');
    host.time.passAtOnce(500);
    const sealing = stream.append(Buffer.alloc(4 * MIB));
    await new Promise((resolve) => process.nextTick(resolve));
    const burst = await Promise.allSettled(numbered(20).map(() => stream.append(Buffer.alloc(MIB))));
    await sealing;
    return burst.filter(({ status }) => status === 'fulfilled').length;
  };
  assert.deepEqual([await accepted({ slotBytes: 8 * MIB }), await accepted({})], [11, 16]);
});

/** A store whose flushes hang until `resume`, and fail if that is given an error. */
async function stalled(t: TestContext, budget = Infinity, createdWith?: WalOptions, isRemote = false) {
  const host = new SimulatedHost(t);
  if (createdWith) await (await host.open({ wal: createdWith })).close();
  const bucket = new MemoryObjectStore();
  const open = () => Promise.resolve(bucket);
  const objects = { descriptor: { module: 'memory:', options: {} }, open };
  const remote = isRemote && { openObjects: open };
  const environment = new SimulatedEnvironment({ fileSystem: host.disk, time: host.time, ...remote });
  const [pool, signal] = [environment.makePool(), new Signal()];
  const [flush, resumed] = [pool.flush.bind(pool), signal.wait()];
  let failure: Error | undefined;
  const gentle: boolean[] = [];
  pool.flush = (job, brief) => {
    gentle.push(job.gentle);
    return resumed.then(() => (failure ? Promise.reject(failure) : flush(job, brief)));
  };
  Object.assign(environment, { makePool: () => pool, memoryPlan: () => planMemory(budget) });
  const store = await openIn(environment, { dir: '/data/store', compaction: false, ...(isRemote && { objects }) });
  const reasons: FlushReason[] = [];
  store.on('flush', ({ reason }) => reasons.push(reason!));
  const resume = (error?: Error): Promise<void> => {
    failure = error;
    signal.notify();
    return flushesSettled(store);
  };
  atEnd(t, () => resume().then(() => store.close()));
  return { host, store, reasons, resume, gentle };
}

for (const [reason, count, config] of [
  ['age', 1, {}],
  ['deadline', 1, { deletionDeadline: 4_000 }],
  ['retention', 2_000, { retention: { maxAge: 600_000 } }],
] as const) {
  test(`in an outage at light load, ${reason} seals one slot, and the next when the outage ends`, async (t) => {
    const { host, store, reasons, resume } = await stalled(t);
    const streams = await Promise.all(numbered(count).map((name) => store.stream(name, { ifNew: config })));
    for (let round = 0; round < 8; round += 1) {
      await Promise.all(streams.map((stream) => stream.append('x')));
      await host.pass(15_000, 3);
      assert.equal(store.stats().ring?.slotsInUse, Math.min(2, round + 1));
    }
    await resume();
    assert.deepEqual([reasons, store.stats().flush?.records], [[reason, reason], 8 * count]);
  });
}

for (const call of ['backup', 'compact'] as const) {
  test(`in an outage, ${call} waits for the pending flush, and uses up no slot`, async (t) => {
    const { host, store, reasons, resume } = await stalled(t);
    const stream = await store.stream('a', { ifNew: { deletionDeadline: 86_400_000 } });
    const [calls, ending] = [[] as Promise<unknown>[], new AbortController()];
    for (let round = 0; round < 6; round += 1) {
      await stream.append('x');
      if (call === 'backup') calls.push(store.backup('/backups', { signal: ending.signal }));
      else calls.push(store.compact());
      await host.pass(6_000, 3);
      assert.equal(store.stats().ring?.slotsInUse, Math.min(2, round + 1));
    }
    ending.abort();
    await Promise.allSettled(calls);
    await resume();
    assert.deepEqual([reasons.length, reasons[0], store.stats().flush?.records], [2, 'requested', 6]);
  });
}

for (const end of ['its time has passed', 'the flush commits', 'the flush fails', 'a flush is requested'] as const) {
  test(`an append beyond the budget enters the ring at once, and is acknowledged when ${end}`, async (t) => {
    const { host, store, reasons, resume } = await stalled(t, 16 * MIB);
    const stream = await store.stream('a');
    await stream.append(Buffer.alloc(MIB));
    let isAcknowledged = false;
    const append = stream.append(Buffer.alloc(2 * MIB)).finally(() => (isAcknowledged = true));
    await host.pass(200);
    assert.deepEqual([isAcknowledged, store.stats().ring?.queuedBytes], [false, 0]);
    if (end === 'its time has passed') await host.pass(60);
    else if (end === 'a flush is requested') void store.flush();
    else await resume(end === 'the flush fails' ? new Error('broken') : undefined);
    assert.equal(await append, 1);
    await resume();
    assert.deepEqual(
      reasons,
      end === 'the flush fails' ? [] : ['budget', end.endsWith('requested') ? 'requested' : 'budget'],
    );
  });
}

test('a slot that reached its size behind a flush is flushed in large writes', async (t) => {
  const { store, reasons, resume, gentle } = await stalled(t, Infinity, undefined, true);
  const stream = await store.stream('a');
  for (let count = 0; count < 2; count += 1) await stream.append(Buffer.alloc(8 * MIB));
  await resume();
  assert.deepEqual(reasons, ['size', 'size']);
  assert.equal(gentle[1], false);
});

test('bulk ingest keeps to short slots behind pending flushes, unless an outage or a small ring needs the room', async (t) => {
  const pending = async (isRemote = false, createdWith?: WalOptions): Promise<number | undefined> => {
    const { store } = await stalled(t, Infinity, createdWith, isRemote);
    const stream = await store.stream('a');
    for (let count = 0; count < 3; count += 1) await stream.append(Buffer.alloc(8 * MIB));
    return store.stats().flush?.waiting;
  };
  assert.deepEqual([await pending(), await pending(true), await pending(false, { slots: 3 })], [3, 1, 1]);
});

/** 3,000 streams under a budget that gives a slot 1 MiB. Each `round` appends 1.6 MiB. */
async function devices(t: TestContext, isRemote = false) {
  const rig = await stalled(t, 16 * MIB, undefined, isRemote);
  const streams = await Promise.all(numbered(3_000).map((name) => rig.store.stream(name)));
  const round = async (): Promise<unknown> => Promise.all(streams.map((stream) => stream.append(Buffer.alloc(500))));
  const runs: number[] = [];
  rig.store.on('flush', (message) => runs.push(message.runs));
  return { ...rig, streams, round, runs };
}

test('under a budget, slots of many streams hold 1 KiB of each, and flush in pairs in a local store', async (t) => {
  const flushed = async (isRemote = false): Promise<unknown> => {
    const { store, resume, round, runs, reasons } = await devices(t, isRemote);
    await resume();
    for (let count = 0; count < 8; count += 1) await round().then(() => flushesSettled(store));
    return [runs, new Set(reasons), store.stats().flush?.records];
  };
  assert.deepEqual(await flushed(), [[3_000, 3_000], new Set(['budget']), 24_000]);
  assert.deepEqual(await flushed(true), [[3_000, 3_000, 3_000, 3_000], new Set(['budget']), 24_000]);
});

test('behind a pair of short slots, acknowledgements beyond the budget wait as behind one slot', async (t) => {
  const { host, store, resume, round } = await devices(t);
  for (let count = 0; count < 5; count += 1) await round();
  assert.deepEqual([store.stats().flush?.waiting, store.stats().ring?.slotsInUse], [1, 3]);
  const beyond = round();
  assert.equal(await Promise.race([beyond, host.pass(20)]), undefined);
  await resume();
  await beyond;
});

test('a slot that outgrows its budget behind a flush, and then waits for its pair, keeps its age', async (t) => {
  const { host, store, resume, round, streams, reasons } = await devices(t);
  await streams[0]!.append('x');
  await host.pass(11_000, 11);
  for (let count = 0; count < 2; count += 1) void round();
  await host.pass(12_000, 12);
  await resume();
  await host.pass(25_000, 25);
  await flushesSettled(store);
  assert.deepEqual([reasons.length, store.stats().flush?.records], [2, 6_001]);
});

test('a short slot that waits in vain for its pair is flushed for its age, and then counts as pending', async (t) => {
  const { host, store, resume, round, streams, runs } = await devices(t);
  for (let count = 0; count < 2; count += 1) await round();
  await host.pass(28_000, 28);
  assert.equal(store.stats().flush?.waiting, 0);
  await host.pass(4_000, 4);
  assert.equal(store.stats().flush?.waiting, 1);
  await streams[0]!.append('x');
  await host.pass(15_000, 3);
  assert.equal(store.stats().flush?.waiting, 1);
  await resume();
  assert.deepEqual(runs, [3_000, 1]);
});

for (const end of ['it is five seconds old', 'a single append follows'] as const) {
  test(`beyond the budget, appendMany waits for the flush until ${end}`, async (t) => {
    const { host, store } = await stalled(t, 16 * MIB);
    const stream = await store.stream('a');
    const append = (): Promise<number> => stream.appendMany([Buffer.alloc(MIB)]);
    await append();
    const waiting = append();
    assert.equal(await Promise.race([waiting, host.pass(4_900)]), undefined);
    await (end === 'a single append follows' ? stream.append('x') : host.pass(100));
    assert.equal(await waiting, 1);
    assert.ok((await append()) > 1);
  });
}

test('a slot that a killed process has left is flushed for the reason recovery', async (t) => {
  const killed = new StoreFolder(t);
  await (await (await killed.open()).stream('a')).append('x');
  const reasons: unknown[] = [];
  const note = (message: unknown): void => void reasons.push((message as FlushMessage).reason);
  subscribe('millrace:flush', note);
  t.after(() => unsubscribe('millrace:flush', note));
  await flushesSettled(await new StoreFolder(t).open({ dir: killed.kill() }));
  assert.deepEqual(reasons, ['recovery']);
});

test('in an outage under a budget, one more slot may wait for the one that was sealed early', async (t) => {
  const { host, store } = await stalled(t, 16 * MIB, { slotBytes: 4 * MIB });
  const stream = await store.stream('a');
  const burst = (count: number) => Promise.allSettled(numbered(count).map(() => stream.append(Buffer.alloc(MIB))));
  await burst(1);
  await host.pass(5_000);
  void burst(120);
  assert.equal(Math.round(store.stats().ring!.queuedBytes / MIB), 4 + 63);
});
