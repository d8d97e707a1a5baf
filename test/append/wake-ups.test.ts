/**
 * If a call waits for room, something that will wake it is under way. Time stands still here, so no timer can hide a
 * lost wake-up: in every turn of the event loop, either records enter the ring or a flush is pending.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { attachProducer, type Store, type Stream } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { planMemory } from '../../src/limits/memory-budget.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { shortOrLong } from '../support/length.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { SimulatedHost } from '../support/simulated-host.ts';
import { useThreads } from '../support/single-thread.ts';
import { StoreFolder } from '../support/test-store.ts';

const RING = { slots: 2, slotBytes: 4 * MIB, maxQueuedBytes: 1024 * MIB };
const WAYS = ['text', 'bytes', 'keyed', 'lines', 'published', 'single', 'batch'] as const;

interface Call {
  readonly way: (typeof WAYS)[number];
  readonly recordBytes: number;
  readonly callBytes: number;
}

const call = fc.record({
  way: fc.constantFrom(...WAYS),
  recordBytes: fc.constantFrom(61, 250, 1_001, 200_003),
  callBytes: fc.constantFrom(1, 300_000, 3 * MIB, 7 * MIB),
});
const bursts = (ways: readonly Call['way'][]): [Call[]][] =>
  ways.map((way) => [Array.from({ length: 3 }, () => ({ way, recordBytes: 61, callBytes: 5 * MIB }))]);

type Target = Pick<Stream, 'append' | 'appendMany' | 'appendLines' | 'publisher'>;

/** Returns the number of records, and what resolves when they are durable. */
function start(store: Store, stream: Target, { way, recordBytes, callBytes }: Call, name: string) {
  const line = 'x'.repeat(recordBytes);
  const count = Math.ceil(Math.min(callBytes, way === 'batch' || way === 'single' ? MIB : Infinity) / recordBytes);
  const many = <T>(record: T): T[] => new Array<T>(count).fill(record);
  const batch = () => store.batch().append(stream as Stream, many(line));
  const ways = {
    text: () => stream.appendMany(many(line)),
    bytes: () => stream.appendMany(many(Buffer.from(line))),
    keyed: () => stream.appendMany(many({ key: 'k', value: line })),
    lines: () => stream.appendLines(many(line).join('\n')),
    published: () => stream.publisher(name).appendLines(1, many(line).join('\n')),
    single: () => Promise.all(many(line).map((value) => stream.append(value))),
    batch: () => batch().commit(),
  };
  return { count, durable: ways[way]() };
}

async function openSimulated(t: TestContext, kind: string) {
  const host = new SimulatedHost(t);
  const bucket = new MemoryObjectStore();
  const open = () => Promise.resolve(bucket);
  const environment = new SimulatedEnvironment({ fileSystem: host.disk, time: host.time, openObjects: open });
  if (kind === 'store under a budget') Object.assign(environment, { memoryPlan: () => planMemory(16 * MIB) });
  const objects = { descriptor: { module: 'memory:', options: {} }, open };
  const options =
    kind === 'diskless store'
      ? { ...(await sharedStores()).options, objects, diskless: { ...RING, interval: 250 } }
      : {
          dir: '/data/store',
          compaction: false as const,
          wal: kind === 'store' ? RING : { slots: 2, maxQueuedBytes: RING.maxQueuedBytes },
        };
  return { time: host.time, store: await openIn(environment, options) };
}

for (const kind of ['store', 'store under a budget', 'diskless store']) {
  test(`calls that wait in a ${kind} go on without a timer`, async (t) => {
    let turnsWithQueue = 0;
    const property = fc.property(fc.array(call, { minLength: 4, maxLength: 8 }), async (calls) => {
      const { time, store } = await openSimulated(t, kind);
      const stream = await store.stream('s');
      // The ring is full, so that the calls wait.
      const filling = { way: 'bytes', recordBytes: MIB, callBytes: (kind.endsWith('budget') ? 66 : 9) * MIB } as const;
      const started = [filling, ...calls].map((each, index) => start(store, stream, each, `p${index}`));
      for (let before = -1; store.stats().ring!.queuedBytes > 0; turnsWithQueue += 1) {
        const { appends, flush } = store.stats();
        assert.ok(appends!.records > before || flush!.waiting > 0, `the queue stands still at record ${before}`);
        before = appends!.records;
        await nextTurn();
        await nextTurn();
      }
      let isDone = false;
      const done = Promise.all(started.map(({ durable }) => durable)).finally(() => (isDone = true));
      // Only a diskless store waits for more records before it uploads the last ones.
      if (kind === 'diskless store') {
        while (!isDone) await nextTurn().then(() => time.advance(1));
      }
      await done;
      assert.equal(
        (await stream.info()).durableOffset,
        started.reduce((sum, { count }) => sum + count, 0),
      );
      await store.close();
    });
    await fc.assert(property, { numRuns: shortOrLong(4, 40), examples: bursts(['text', 'lines']), endOnFailure: true });
    assert.ok(turnsWithQueue > 10);
  });
}

test('calls that wait in a producer go on without the flush timer', async (t) => {
  useThreads(t);
  const store = await new StoreFolder(t).open({ wal: { flushInterval: '1d' } });
  await using producer = await attachProducer(await store.producer({ slots: 2, slotBytes: RING.slotBytes }));
  const stream = await producer.stream('s');
  const calls = bursts(['text', 'bytes', 'keyed']).flat(2);
  const started = calls.map((each, index) => start(store, stream, each, `p${index}`));
  await Promise.all(started.map(({ durable }) => durable));
  assert.equal(await stream.append('last'), calls.length * started[0]!.count);
});
