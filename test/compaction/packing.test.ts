/** Which jobs pack, and that they do so once. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { suite, test, type TestContext } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { AppendLoad } from '../../src/compaction/append-load.ts';
import { compactionSettings } from '../../src/compaction/common/settings.ts';
import type { PlanRequest } from '../../src/compaction/plan/plan-groups.ts';
import type { ObjectFacts } from '../../src/compaction/view/view.ts';
import type { OpenOptions, Stream } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { decodeGeneration, PACKED_FLAG } from '../../src/record/generation.ts';
import { describeChunk } from '../../src/segment/describe.ts';
import { until } from '../support/child-processes.ts';
import { codecsByStream } from '../support/stored-codecs.ts';
import { collect, StoreFolder } from '../support/test-store.ts';
import { type GivenFacts, object, planJobs, viewOf } from './facts.ts';
import { HOUR, MINUTE, plain, World } from './world.ts';

const isFlagged = ({ generation }: { generation: number }) => decodeGeneration(generation).isPacked;

const FORCE = { force: true };
const WAL = { wal: { slots: 2, slotBytes: 2 * MIB, flushInterval: HOUR } };

const event = (index: number): string => `{"id":${index},"state":"running","speed":${(index * 7_919) % 1_000}}`;
const noise = (index: number): Buffer => createHash('shake256', { outputLength: 1_000 }).update(`${index}`).digest();

async function fill(streams: readonly Stream[], count: number, valueOf: (index: number) => string | Buffer = event) {
  const appendAll = (_: unknown, index: number) => streams.map((stream) => stream.append(valueOf(index)));
  await Promise.all(Array.from({ length: count }, appendAll).flat());
}

async function opened(t: TestContext, options: Partial<OpenOptions> = WAL) {
  const folder = new StoreFolder(t);
  const store = await folder.open(options);
  return { folder, store, codecs: () => codecsByStream(store, folder.dir) };
}

suite('a forced compaction', () => {
  for (const [kind, options] of Object.entries({ local: WAL, diskless: { wal: false } as const })) {
    test(`packs a lone segment once, and changes no record: ${kind}`, async (t) => {
      const { store, codecs } = await opened(t, options);
      const streams = [await store.stream('a'), await store.stream('b')];
      await fill(streams, 3_000);
      await store.flush();
      const [records, [flushed]] = [await collect(streams[0]!.read()), await store.objects()];
      assert.deepEqual(await codecs(), { a: ['lz4'], b: ['lz4'] });
      assert.equal((await store.compact(FORCE)).jobs, 1);
      assert.deepEqual(await codecs(), { a: ['zstd'], b: ['zstd'] });
      const [packed] = await store.objects({ maxGeneration: 1 });
      assert.ok(packed!.generation === 1 && packed!.bytes < flushed!.bytes / 2);
      assert.deepEqual(await collect(streams[0]!.read()), records);
      assert.deepEqual(await streams[0]!.get(2_000), records[2_000]);
      assert.deepEqual((await store.verify()).problems, []);
      assert.equal((await store.compact(FORCE)).jobs, 0);
    });
  }

  test('packs a stream once it is configured, also after a restart, and leaves hidden ones alone', async (t) => {
    const { folder, store, codecs } = await opened(t);
    await store.feed('all', { prefix: '' });
    const streams = [await store.stream('new'), await store.stream('old', { compression: 'lz4' })];
    await fill([...streams, await store.stream('raw', { compression: 'none' })], 1_000);
    await store.flush();
    await store.compact(FORCE);
    const { 'feed/all': index, ...others } = await codecs();
    assert.deepEqual([others, index?.includes('zstd')], [{ new: ['zstd'], old: ['lz4'], raw: ['none'] }, false]);
    assert.equal((await store.compact(FORCE)).jobs, 0);
    await streams[1]!.configure({ compression: 'zstd' });
    await store.close();
    const again = await folder.open(WAL);
    await again.compact(FORCE);
    const { old, raw } = await codecsByStream(again, folder.dir);
    assert.deepEqual([old, raw, (await again.compact(FORCE)).jobs], [['zstd'], ['none'], 0]);
  });

  test('tries data that does not shrink only once', async (t) => {
    const { store, codecs } = await opened(t);
    await fill([await store.stream('noise')], 200, noise);
    await store.flush();
    assert.deepEqual([(await store.compact(FORCE)).jobs, (await store.compact(FORCE)).jobs], [1, 0]);
    assert.deepEqual(await codecs(), { noise: ['none'] });
  });
});

test('a later merge copies packed chunks, and those that did not shrink', async () => {
  const world = await World.open();
  const [text, random] = [await world.stream('text'), await world.stream('noise')];
  const agent = world.agent();
  for (let round = 0; round < 2; round += 1) {
    const records = Array.from({ length: 60 }, (_, index) => ({
      value: noise(60 * round + index)
        .toString('latin1')
        .slice(0, 660),
    }));
    await world.append({ streamId: text, records: plain(2_000) }, { streamId: random, records });
    world.clock.advance(HOUR);
    await agent.compact();
  }
  await agent.compact(FORCE);
  const counts = world.jobs.map(({ result: { counters } }) => [counters.chunksWritten, counters.chunksPassed]);
  assert.deepEqual(counts, [
    [2, 0],
    [2, 0],
    [0, 4],
  ]);
});

test('only a forced compaction gives Bloom filters to chunks that were packed without, and only once', async () => {
  const world = await World.open();
  const streamId = await world.stream('events');
  world.generation = PACKED_FLAG + 1;
  const records = Array.from({ length: 2_000 }, (_, index) => ({ value: event(index) }));
  await world.append({ streamId, records, compression: 'zstd', frameRecords: 500, chunkFrames: 1 });
  const types = async () => {
    const { runs } = await world.coordinator.findRuns(streamId, 0, { maxRuns: 1, maxBytes: MIB });
    return Array.fromAsync(world.chunks(runs[0]!), (chunk) => describeChunk(chunk).blooms?.length ?? 'records');
  };
  const packed = ['records', 'records', 'records', 'records'];
  const agent = world.agent();
  world.clock.advance(HOUR);
  assert.deepEqual([(await agent.compact()).jobs, await types()], [0, packed]);
  assert.deepEqual([(await agent.compact(FORCE)).jobs, (await agent.compact(FORCE)).jobs], [1, 0]);
  assert.deepEqual([world.jobs[0]?.result.counters.chunksPassed, await types()], [4, [...packed, 4]]);
});

test('background merges copy while appends are fast, and pack later', async (t) => {
  const world = await World.open();
  const streamId = await world.stream('events');
  for (let round = 0; round < 2; round += 1) await world.append({ streamId, records: plain(2_000) });
  const agent = world.agent({ minFirstGenerationAge: 0, maxFirstGenerationAge: 0, interval: 100 });
  t.after(() => agent.stop());
  const flags = async () => (await world.coordinator.listObjects({ state: 'committed' })).map(isFlagged).join();
  const reaches = (expected: string) =>
    until(expected, async () => {
      world.clock.advance(10);
      return (await flags()) === expected;
    });
  void agent.admit([{ records: 1, userBytes: 2 ** 50 }]);
  agent.start();
  await reaches('false');
  world.clock.advance(3 * MINUTE);
  await reaches('true');
  assert.deepEqual(
    world.jobs.map(({ job }) => job.kind),
    ['merge', 'rewrite'],
  );
});

test('appends that never slow down put packing off only for an hour', async (t) => {
  const world = await World.open();
  const streamId = await world.stream('events');
  await world.append({ streamId, records: plain(2_000) });
  const agent = world.agent({ interval: 100 });
  t.after(() => agent.stop());
  world.clock.advance(HOUR);
  void agent.admit([{ records: 1, userBytes: 2 ** 50 }]);
  agent.start();
  await until('the object is packed', async () => {
    void agent.admit([{ records: 1, userBytes: 2 ** 50 }]);
    world.clock.advance(10);
    return (await world.coordinator.listObjects({ state: 'committed' })).every(isFlagged);
  });
});

test('appends are fast by the cores that they leave, and count less as time passes', () => {
  const clock = new ManualClock(0);
  const loads = [2, 8].map((cores) => new AppendLoad(clock, cores));
  const after = (seconds: number, records: number, userBytes: number): boolean[] => {
    for (let second = 0; second < seconds; second += 1) {
      clock.advance(1_000);
      for (const load of loads) load.flushed([{ records, userBytes }]);
    }
    return loads.map(({ isHigh }) => isHigh);
  };
  assert.deepEqual(after(60, 1, 6 * MIB), [false, false]);
  assert.deepEqual(after(60, 1_000_000, 0), [true, false]);
  assert.deepEqual(after(1, 1, 400 * MIB), [true, true]);
  assert.deepEqual(after(20, 0, 0), [false, false]);
});

suite('the planner', () => {
  const plans = (objects: ObjectFacts[], request: Partial<PlanRequest> = {}): string[] =>
    planJobs({ view: viewOf(objects), settings: compactionSettings(), packedBytes: Infinity, ...request }).map(
      ({ hints, inputKeys }) => `${hints['reason']} ${inputKeys.length} ${hints['packs'] === true}`,
    );
  const many = (count: number, facts: GivenFacts): ObjectFacts[] =>
    Array.from({ length: count }, () => object(HOUR, { awaitsPacking: true, ...facts }));

  test('packs a flushed object by itself when a merge is overdue, unless it is a single page', () => {
    assert.deepEqual(plans([object(29 * MINUTE, { awaitsPacking: true })]), []);
    assert.deepEqual(plans(many(1, {})), ['packing 1 true']);
    assert.deepEqual(plans(many(1, { bytes: 4_096 })), []);
    assert.deepEqual(plans(many(2, {})), ['first generation 2 true']);
  });

  test('packs in one worker in the background, and only what the disk and the request allow', () => {
    const backlog = many(5, { generation: 2, bytes: 100 * MIB });
    assert.deepEqual(plans(backlog), ['packing 1 true']);
    assert.equal(plans(backlog, { isCall: true }).length, 2);
    assert.deepEqual([plans(backlog, { freeBytes: 99 * MIB }), plans(backlog, { packedBytes: 99 * MIB })], [[], []]);
  });

  test('packs only overdue objects while appends are fast, except for a call', () => {
    const waiting = [object(59 * MINUTE, { awaitsPacking: true, generation: 1 })];
    assert.deepEqual(plans(waiting, { isLoaded: true }), []);
    assert.deepEqual(plans(waiting, { isLoaded: true, isCall: true }), ['packing 1 true']);
    const overdue = many(1, { generation: 2, bytes: 100 * MIB });
    assert.deepEqual(plans([...overdue, ...many(2, {})], { isLoaded: true }), [
      'first generation 2 false',
      'packing 1 true',
    ]);
  });

  test('lets merges copy while more are due than can run, except for a call', () => {
    const backlog = many(6, { bytes: 70 * MIB });
    assert.deepEqual(new Set(plans(backlog)), new Set(['first generation 2 false']));
    assert.deepEqual(new Set(plans(backlog, { isCall: true })), new Set(['first generation 2 true']));
  });
});
