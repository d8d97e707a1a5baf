/** How much of its ring a store touches, in simulated time. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { EarlySeal } from '../../src/append/early-seal.ts';
import type { WalOptions } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { SimulatedHost } from '../support/simulated-host.ts';
import { flushesSettled, numbered } from '../support/test-store.ts';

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

test('a fast load, and a store with a slot size or an interval of its own, fill their slots', async (t) => {
  assert.equal((await load(t, 1))[0], 0);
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

test('a filling waits for 32 KiB of each stream, and for the flushes before it', () => {
  const filling = { slotSequence: 0, slotUsedBytes: KIB, slotsInUse: 1 };
  let counts = 0;
  const seal = new EarlySeal(filling, () => ((counts += 1), 512));
  const isDueAt = (bytes: number, now = 500): boolean => ((filling.slotUsedBytes = bytes), seal.isDue(now));
  assert.deepEqual([isDueAt(KIB, 0), isDueAt(4 * MIB), isDueAt(8 * MIB), isDueAt(15 * MIB)], Array(4).fill(false));
  assert.equal(counts, 1);
  filling.slotsInUse = 2;
  assert.equal(isDueAt(16 * MIB), false);
  filling.slotsInUse = 1;
  assert.equal(isDueAt(16 * MIB), true);
});
