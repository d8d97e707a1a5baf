/** A stream's own `keyCompaction` times are kept, and cost no more than the changes do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { CompactionAgent } from '../../src/compaction/agent.ts';
import type { CompactionRunner } from '../../src/compaction/rewrite/rewrite-job.ts';
import type { KeyCompaction } from '../../src/index.ts';
import { DAY, HOUR, keyed, latestOf, MINUTE, type SeenRecord, World } from './world.ts';

function compactedStream(world: World, keyCompaction: KeyCompaction, name = 'table'): Promise<number> {
  return world.stream(name, { cleanup: 'compact', compression: 'none', keyCompaction });
}

async function jobsAfter(world: World, agent: CompactionAgent, time: number, force = false): Promise<number> {
  world.clock.advance(time);
  return (await agent.compact({ force })).jobs;
}

async function offsets(world: World, streamId: number): Promise<number[]> {
  return (await world.read(streamId)).map(({ offset }) => offset);
}

test('a record within minLag is not dropped and replaces none, also in the job of another stream', async () => {
  const world = await World.open();
  const ids = [await compactedStream(world, { minLag: DAY }), await compactedStream(world, {}, 'other')] as const;
  const agent = world.agent();
  for (let round = 0; round < 2; round += 1) {
    await world.append(...ids.map((streamId) => ({ streamId, records: keyed(2, 1) })));
    await jobsAfter(world, agent, 16 * HOUR, true);
  }
  assert.deepEqual([await offsets(world, ids[0]), await offsets(world, ids[1])], [[1, 2, 3], [3]]);
  assert.equal(await jobsAfter(world, agent, 8 * HOUR - 1, true), 0);
  await jobsAfter(world, agent, 1, true);
  assert.deepEqual(await offsets(world, ids[0]), [3]);
});

test('both lags hold under steady merges', async () => {
  const world = await World.open();
  const random = new SeededRandom(3);
  const lag = 4 * HOUR;
  const streamId = await compactedStream(world, { minLag: lag, maxLag: lag + HOUR });
  const agent = world.agent({ minInputs: 2 });
  const written: SeenRecord[] = [];
  for (let offset = 0; offset < 48; offset += 1) {
    const record = { key: `key${random.below(3)}`, value: 'x', timestamp: world.clock.now() };
    written.push({ ...record, offset });
    await world.append({ streamId, records: [record] });
    await jobsAfter(world, agent, 20 * MINUTE, offset < 24);
    const left = await offsets(world, streamId);
    const replacedAt = (age: number): SeenRecord[] => {
      const old = written.filter(({ timestamp }) => timestamp <= world.clock.now() - age);
      return old.filter((each) => !latestOf(old).includes(each));
    };
    const gone = written.filter((each) => !left.includes(each.offset));
    assert.ok(
      gone.every((each) => replacedAt(lag).includes(each)),
      `too early at ${offset}`,
    );
    assert.ok(
      replacedAt(lag + HOUR).every((each) => gone.includes(each)),
      `too late at ${offset}`,
    );
  }
  assert.ok(world.jobs.filter(({ job }) => job.kind === 'keyCompaction').length <= 24);
  await world.check();
});

test("another stream's job does not put off the maxLag of a key that keeps changing", async () => {
  const world = await World.open();
  const ids = [
    await compactedStream(world, { maxLag: HOUR }),
    await compactedStream(world, { maxLag: 1 }, 'other'),
  ] as const;
  const agent = world.agent({ dirtyRatio: 0.9 });
  for (let round = 0; round < 3; round += 1) {
    await world.append(...ids.map((streamId) => ({ streamId, records: keyed(1, 1) })));
    if (round === 0) await agent.compact({ force: true });
    world.clock.advance(20 * MINUTE);
  }
  await agent.compact();
  await jobsAfter(world, agent, 20 * MINUTE);
  assert.deepEqual(await offsets(world, ids[0]), [2]);
});

test('equal lags cost one job per period, also if every flush has an old timestamp', async () => {
  const world = await World.open();
  const streamId = await compactedStream(world, { minLag: 16 * MINUTE, maxLag: 16 * MINUTE });
  for (let flush = 0; flush < 12; flush += 1) {
    const records = [DAY, 0].map((age) => ({ key: 'key', value: 'x', timestamp: world.clock.now() - age }));
    await world.append({ streamId, records });
    world.clock.advance(10_000);
  }
  const agent = world.agent();
  world.clock.advance(14 * MINUTE);
  let jobs = 0;
  for (let round = 0; round < 17; round += 1) jobs += await jobsAfter(world, agent, 10_000);
  assert.deepEqual(await offsets(world, streamId), [23]);
  assert.ok(jobs <= 3, `${jobs} jobs`);
});

test('runs that periods keep apart are not merged again and again for the bound on runs', async () => {
  const world = await World.open();
  const streamId = await compactedStream(world, { minLag: 16 * HOUR, maxLag: 17 * HOUR });
  for (let hour = 0; hour < 12; hour += 1) {
    await world.append({ streamId, records: keyed(1, 1) });
    world.clock.advance(HOUR);
  }
  let jobs = 0;
  const rewrite: CompactionRunner['rewrite'] = (job) => {
    assert.equal((jobs += 1), 1);
    return world.rewrite(job);
  };
  await world.agent({}, { limits: { storeRuns: 0 }, runner: { rewrite } }).compact();
  assert.deepEqual([jobs, (await world.coordinator.stats()).runs], [1, 12]);
});

test('a tombstone that ripens during a sweep brings no key back', async () => {
  const world = await World.open();
  const streamId = await compactedStream(world, { minLag: HOUR, tombstoneRetention: 0 });
  const options = { targetBytes: 4_096 };
  const append = (key: string, value: string | null, age: number) =>
    world.append({ streamId, records: [{ key, value, timestamp: world.clock.now() - age }], compression: 'none' });
  for (let key = 0; key < 6; key += 1) await append(String(key), 'x'.repeat(5_000), DAY);
  await world.agent(options).compact({ force: true });
  await append('1', 'new', HOUR - 1);
  await append('0', null, 0);
  await world.agent(options).compact({ force: true });
  const rewrite: CompactionRunner['rewrite'] = (job) => {
    world.clock.advance(1);
    return world.rewrite(job);
  };
  await jobsAfter(world, world.agent(options, { limits: { streamInputs: 4 }, runner: { rewrite } }), HOUR - 1, true);
  assert.deepEqual(await offsets(world, streamId), [2, 3, 4, 5, 6]);
});

test('streams that were found too young are compacted once time has passed, or their lag is cleared', async () => {
  const world = await World.open();
  const ids: number[] = [];
  for (const name of 'abcd')
    ids.push(await compactedStream(world, { minLag: ids.length < 2 ? 3 * HOUR : 9 * DAY }, name));
  await world.append(...ids.map((streamId) => ({ streamId, records: keyed(2, 1) })));
  const agent = world.agent({}, { limits: { stepRuns: 2 } });
  const counts = () => Promise.all(ids.map(async (id) => (await world.read(id)).length));
  assert.equal(await jobsAfter(world, agent, HOUR), 0);
  await jobsAfter(world, agent, 2 * HOUR);
  assert.equal(await jobsAfter(world, agent, 3 * DAY), 0);
  assert.deepEqual(await counts(), [1, 1, 2, 2]);
  await world.coordinator.configureStream(ids[3]!, (config) => ({ ...config, keyCompaction: {} }));
  await agent.compact();
  assert.deepEqual(await counts(), [1, 1, 2, 1]);
});

test('maxLag starts one job for the streams of an object, which copies no idle stream without it', async () => {
  const bytesBeside = async (idle: number): Promise<number> => {
    const world = await World.open();
    const ids: number[] = [];
    while (ids.length < 2 + idle)
      ids.push(await compactedStream(world, ids.length < 2 ? { maxLag: MINUTE } : {}, `t${ids.length}`));
    await world.append(...ids.map((streamId) => ({ streamId, records: keyed(20, 20) })));
    const agent = world.agent();
    await agent.compact({ force: true });
    for (const streamId of ids.slice(0, 2)) {
      await world.append({ streamId, records: keyed(1, 1) });
      assert.equal(await jobsAfter(world, agent, 29_000), 0);
    }
    world.clock.advance(2_000);
    const { jobs, recordsDropped, readBytes } = await agent.compact();
    assert.deepEqual([jobs, recordsDropped, await jobsAfter(world, agent, 9 * DAY)], [1, 2, 0]);
    return readBytes;
  };
  assert.equal(await bytesBeside(30), await bytesBeside(3));
});

test('each stream keeps tombstones for its own time, and a short one has no other copied twice', async () => {
  const world = await World.open();
  const ids = [
    await compactedStream(world, {}, 'short'),
    await compactedStream(world, {}),
    await compactedStream(world, {}, 'long'),
  ] as const;
  await world.append(...ids.map((streamId) => ({ streamId, records: [{ key: 'gone', value: null }] })));
  const agent = world.agent();
  await agent.compact({ force: true });
  for (const [streamId, tombstoneRetention] of [
    [ids[0], 100],
    [ids[2], 7 * DAY],
  ] as const) {
    await world.coordinator.configureStream(streamId, (config) => ({
      ...config,
      keyCompaction: { tombstoneRetention },
    }));
  }
  const seen: string[] = [];
  for (const time of [99, 2, HOUR, DAY, 5 * DAY, DAY]) {
    const jobs = await jobsAfter(world, agent, time);
    seen.push(`${jobs}: ${(await Promise.all(ids.map((id) => world.read(id)))).map(({ length }) => length).join('')}`);
  }
  assert.deepEqual(seen, ['0: 111', '1: 011', '0: 011', '1: 001', '0: 001', '1: 000']);
});

test('nothing ripens or expires while the clock is not trusted', async () => {
  const world = await World.open();
  const ids = [
    await compactedStream(world, { minLag: 1, maxLag: 1 }),
    await compactedStream(world, { tombstoneRetention: 0 }, 'other'),
  ];
  await world.append(...ids.map((streamId) => ({ streamId, records: [...keyed(1, 1), { key: 'key0', value: null }] })));
  const agent = world.agent({}, { trustsClock: () => false });
  await jobsAfter(world, agent, DAY, true);
  assert.equal(await jobsAfter(world, agent, DAY, true), 0);
  assert.deepEqual(await Promise.all(ids.map((id) => offsets(world, id))), [[0, 1], [1]]);
});
