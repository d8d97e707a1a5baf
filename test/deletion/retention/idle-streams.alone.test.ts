/** What a store asks of its coordinator does not grow with the number of idle streams. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { WritingLedger } from '../../../src/coordinator/writing-ledger.ts';
import type { OpenOptions, StreamOptions } from '../../../src/index.ts';
import { DirectoryObjectStore } from '../../../src/object/directory-object-store.ts';
import { InProcessPool } from '../../../src/testing/in-process-pool.ts';
import { SimulatedHost } from '../../support/simulated-host.ts';
import { numbered } from '../../support/test-store.ts';

const MINUTE = 60_000;
const YEAR = 365 * 24 * 60 * MINUTE;
const OPTIONS: Partial<OpenOptions> = { wal: { slots: 2, slotBytes: 1 << 20, flushInterval: 60 * MINUTE } };

type Method = (...given: unknown[]) => Promise<unknown>;

/** Counts every call of a coordinator, and every row in its answer. Returns what takes the count and resets it. */
function countRows(t: TestContext): () => number {
  const methods = WritingLedger.prototype as unknown as Record<string, Method>;
  let rows = 0;
  for (const name of ['change', 'create', 'read', 'scan']) {
    const method = methods[name]!;
    methods[name] = async function counted(this: unknown, ...given) {
      const answer = await method.apply(this, given);
      rows += 1 + (Array.isArray(answer) ? answer.length : 0) + (answer instanceof Map ? answer.size : 0);
      return answer;
    };
    t.after(() => (methods[name] = method));
  }
  return () => {
    const taken = rows;
    rows = 0;
    return taken;
  };
}

interface Population {
  readonly options: StreamOptions;
  readonly hasConsumers?: boolean;
  /** The first compaction round has to load the runs. */
  readonly loadsRunsOnce?: boolean;
}

async function populate(host: SimulatedHost, streams: number, { options, hasConsumers }: Population): Promise<void> {
  const store = await host.open(OPTIONS);
  const fill = async (name: string): Promise<void> => {
    const stream = await store.stream(name, { ifNew: options });
    await stream.append('v', { key: 'k' });
    if (hasConsumers === true) void stream.storeOffset('consumer'.repeat(20), 0);
  };
  await Promise.all(numbered(streams, 'idle-').map(fill));
  await store.flush();
  await store.compact({ force: true });
  await store.close();
}

async function costsOf(t: TestContext, take: () => number, streams: number, population: Population) {
  const host = new SimulatedHost(t);
  await populate(host, streams, population);
  take();
  const store = await host.open(OPTIONS);
  const open = take();
  await host.pass(MINUTE, 6);
  const firstRounds = take();
  await host.pass(MINUTE, 6);
  const timers = take();
  assert.notEqual(store.stats().compaction?.survey, undefined, 'compaction has looked for work');
  await (await store.stream('idle-0')).append('w', { key: 'other' });
  await store.flush();
  await host.pass(0, 1);
  const flush = take();
  assert.equal(store.stats().objects.streams, streams);
  store.metrics();
  const stats = take();
  await store.close();
  return { open, firstRounds: population.loadsRunsOnce === true ? 0 : firstRounds, timers, flush, stats };
}

const POPULATIONS: Readonly<Record<string, Population>> = {
  'default settings': { options: {} },
  'the same retention': { options: { retention: { maxAge: YEAR, maxBytes: 1 << 20 } } },
  'the same deadline': { options: { deletionDeadline: MINUTE } },
  'no compression': { options: { compression: 'none' } },
  'key compaction': { options: { cleanup: 'compact' }, loadsRunsOnce: true },
  consumers: { options: {}, hasConsumers: true, loadsRunsOnce: true },
};

for (const [name, population] of Object.entries(POPULATIONS)) {
  test(`open, timers, a flush and stats() cost the same among 20 and 300 idle streams with ${name}`, async (t) => {
    const take = countRows(t);
    const few = await costsOf(t, take, 20, population);
    assert.ok(few.open > 0 && few.timers > 0 && few.flush > 0);
    assert.deepEqual(await costsOf(t, take, 300, population), few);
  });
}

test('among many open streams without compression, a flush job is told the codecs of its own', async (t) => {
  const store = await new SimulatedHost(t).open(OPTIONS);
  const streams = await Promise.all(numbered(300, 's').map((name) => store.stream(name, { compression: 'none' })));
  const flush = t.mock.method(InProcessPool.prototype, 'flush');
  await streams[7]?.append('v');
  await store.flush();
  assert.deepEqual(
    flush.mock.calls.map(({ arguments: [job] }) => [...job.compression.values()]),
    [['none']],
  );
});

test('verify does not take a request for each small run', async (t) => {
  const host = new SimulatedHost(t);
  await populate(host, 300, { options: {} });
  const store = await host.open(OPTIONS);
  const read = t.mock.method(DirectoryObjectStore.prototype, 'read');
  const { records, problems } = await store.verify();
  assert.deepEqual([records, problems], [300, []]);
  assert.ok(read.mock.callCount() > 0 && read.mock.callCount() < 10, `${read.mock.callCount()} reads`);
});
