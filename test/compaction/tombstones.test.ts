/** Tombstones expire in streams that nobody touches, no deleted key comes back, and compaction comes to rest. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { runPlan } from '../../src/compaction/job/job-run.ts';
import { type CompactionOptions, compactionSettings } from '../../src/compaction/common/settings.ts';
import { ViewLoader } from '../../src/compaction/view/view-loader.ts';
import type { JobKind } from '../../src/coordinator/job.ts';
import { COMPACTED_GENERATION, TOMBSTONE_FREE_GENERATION } from '../../src/record/generation.ts';
import { object, partsOf, planJobs, viewOf } from './facts.ts';
import { DAY, HOUR, keyed, START, World, type WrittenRecord } from './world.ts';

const COMPACT = { cleanup: 'compact' } as const;
const DELETED: readonly WrittenRecord[] = [
  { key: 'gone', value: 'old' },
  { key: 'stays', value: 'new' },
  { key: 'gone', value: null },
];
const ROUNDS_MAX = 10;

/** Lets time pass and counts the jobs until none is due. Unlike `compact`, it fails if that never happens. */
async function jobsAfter(world: World, milliseconds: number, options: CompactionOptions = {}): Promise<number> {
  world.clock.advance(milliseconds);
  const settings = compactionSettings(options);
  const before = world.jobs.length;
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const plans = planJobs({ view: await new ViewLoader(world.coordinator, settings).load(), settings });
    if (plans.length === 0) return world.jobs.length - before;
    for (const plan of plans) await runPlan(plan, { ...world.jobEnvironment(), settings });
  }
  assert.fail('compaction does not come to rest');
}

async function run(world: World, kind: JobKind, inputKeys: readonly string[]): Promise<void> {
  assert.ok(await runPlan({ kind, inputKeys, hints: {} }, world.jobEnvironment()));
}

async function tombstones(world: World, streamId: number): Promise<(string | null)[]> {
  return (await world.read(streamId)).filter(({ value }) => value === null).map(({ key }) => key);
}

async function generations(world: World): Promise<number[]> {
  return (await world.coordinator.listObjects({ state: 'committed' })).map(({ generation }) => generation);
}

suite('a tombstone in an idle stream', () => {
  test('goes after its retention, in one job', async () => {
    const world = await World.open();
    const streamId = await world.stream('table', COMPACT);
    await world.append({ streamId, records: DELETED });
    assert.deepEqual([await jobsAfter(world, HOUR), await jobsAfter(world, DAY)], [1, 0]);
    assert.deepEqual(await tombstones(world, streamId), ['gone']);
    assert.deepEqual([await jobsAfter(world, 1), await jobsAfter(world, 20 * DAY)], [1, 0]);
    assert.deepEqual(
      (await world.read(streamId)).map(({ key }) => key),
      ['stays'],
    );
  });

  test('goes from a small uncompacted part, a retention after the record that it hides', async () => {
    const world = await World.open();
    const streamId = await world.stream('table', COMPACT);
    await world.append({ streamId, records: keyed(300, 300) });
    assert.deepEqual([await jobsAfter(world, HOUR), await jobsAfter(world, 3 * DAY)], [1, 0]);
    await world.append({ streamId, records: [{ key: 'key0', value: null }] });
    assert.deepEqual([await jobsAfter(world, DAY), await jobsAfter(world, 1), await jobsAfter(world, DAY)], [0, 1, 0]);
    assert.deepEqual(await tombstones(world, streamId), ['key0']);
    assert.equal(await jobsAfter(world, 1), 1);
    assert.equal((await world.read(streamId)).length, 299);
  });

  test('costs a rewrite of its own object only', async () => {
    const world = await World.open();
    const options = { targetBytes: 65_536 };
    const streamId = await world.stream('table', COMPACT);
    await world.append({ streamId, records: keyed(100, 100, 'x'.repeat(1_000)), compression: 'none' });
    const padding = { key: 'padding', value: 'x'.repeat(70_000) };
    await world.append({ streamId, records: [padding, { key: 'key0', value: null }], compression: 'none' });
    await jobsAfter(world, HOUR, options);
    assert.deepEqual(await generations(world), [TOMBSTONE_FREE_GENERATION, COMPACTED_GENERATION]);
    const [first] = await world.committedKeys();
    assert.equal(await jobsAfter(world, DAY + 1, options), 1);
    assert.equal((await world.committedKeys())[0], first);
    assert.equal((await world.read(streamId)).length, 100);
  });

  test('with a timestamp far ahead goes with the others', async () => {
    const world = await World.open();
    const streamId = await world.stream('table', COMPACT);
    await world.append({ streamId, records: [...DELETED, { key: 'late', value: null, timestamp: START + 15 * DAY }] });
    await jobsAfter(world, HOUR);
    assert.deepEqual(await tombstones(world, streamId), ['gone', 'late']);
    assert.deepEqual([await jobsAfter(world, DAY + 1), await jobsAfter(world, 5 * DAY)], [1, 0]);
    assert.deepEqual(await tombstones(world, streamId), []);
  });

  test('with a timestamp far ahead does not take the age of a backdated record behind it', async () => {
    const world = await World.open();
    const streamId = await world.stream('table', COMPACT);
    const late = (key: string) => ({ key, value: null, timestamp: START + 15 * DAY });
    const backdated = { key: 'k', value: 'v', timestamp: START - 40 * DAY };
    await world.append({ streamId, records: [late('early'), backdated, late('last')] });
    assert.equal(await jobsAfter(world, HOUR), 1);
    assert.deepEqual(await tombstones(world, streamId), ['early', 'last']);
  });

  test('stays, and causes no jobs, once its stream no longer compacts keys', async () => {
    const world = await World.open();
    const config = { ...COMPACT, deletionDeadline: 100 * DAY };
    const [a, b] = [await world.stream('a', config), await world.stream('b', config)];
    await world.append({ streamId: a, records: DELETED }, { streamId: b, records: DELETED });
    await jobsAfter(world, HOUR);
    await world.coordinator.configureStream(b, (before) => ({ ...before, cleanup: 'delete' }));
    assert.deepEqual([await jobsAfter(world, DAY + 1), await jobsAfter(world, 5 * DAY)], [1, 0]);
    assert.deepEqual([await tombstones(world, a), await tombstones(world, b)], [[], ['gone']]);
  });

  test('is remembered through merges and rewrites', async () => {
    const world = await World.open();
    const [a, b] = [await world.stream('a', COMPACT), await world.stream('b', COMPACT)];
    await run(world, 'keyCompaction', [await world.append({ streamId: a, records: DELETED })]);
    await run(world, 'keyCompaction', [await world.append({ streamId: b, records: keyed(3, 3) })]);
    for (const key of await world.committedKeys()) await run(world, 'rewrite', [key]);
    assert.deepEqual(await generations(world), [COMPACTED_GENERATION, TOMBSTONE_FREE_GENERATION]);
    assert.equal(await jobsAfter(world, 0, { minInputs: 2 }), 1);
    assert.deepEqual(await generations(world), [COMPACTED_GENERATION + 1]);
    await jobsAfter(world, 2 * DAY);
    assert.deepEqual(await tombstones(world, a), []);
  });

  test('stays while uncompacted records lie in front of it', () => {
    const part = { streamId: 1, bytes: 10, records: 10 };
    const front = object(0, { leased: true, keyedParts: partsOf([{ ...part, firstOffset: 0, endOffset: 10 }]) });
    const keyedParts = partsOf([{ ...part, firstOffset: 10, endOffset: 20 }]);
    const behind = object(3 * DAY, { generation: COMPACTED_GENERATION, keyedParts });
    const settings = compactionSettings();
    assert.equal(planJobs({ view: viewOf([behind]), settings }).length, 1);
    assert.deepEqual(planJobs({ view: viewOf([front, behind]), settings }), []);
    const [rewrite] = planJobs({ view: viewOf([front, { ...behind, rewriteBy: START }]), settings });
    assert.deepEqual(rewrite?.hints, { reason: 'deletion deadline' });
  });
});

suite('a backdated tombstone that is rewritten every hour', () => {
  const causes: Record<string, (world: World, compacted: number, other: number, hour: number) => Promise<unknown>> = {
    'new keys': (world, streamId) => world.append({ streamId, records: keyed(1, 1) }),
    'the keys of another stream': (world, _, streamId) => world.append({ streamId, records: keyed(1, 1) }),
    'the trims of another stream': (world, _, streamId, hour) => world.coordinator.trim(streamId, hour),
  };
  for (const [name, cause] of Object.entries(causes)) {
    test(`for ${name} stays for exactly its retention after its value`, async () => {
      const world = await World.open();
      const config = { ...COMPACT, deletionDeadline: HOUR / 2, compression: 'none' } as const;
      const [compacted, other] = [await world.stream('table', config), await world.stream('other', config)];
      const records = [{ key: 'gone', value: 'secret' }, ...DELETED].map((record) => ({ ...record, timestamp: 1 }));
      await world.append(
        { streamId: compacted, records, compression: 'none' },
        { streamId: other, records: keyed(9, 9) },
      );
      world.clock.advance(2 * DAY);
      const compact = (): Promise<{ jobs: number }> => world.agent({ tombstoneRetention: 5 * HOUR }).compact();
      await compact();
      await world.clean();
      assert.equal(await world.holds('secret'), false);
      for (let hour = 1; hour <= 5; hour += 1) {
        assert.deepEqual(await tombstones(world, compacted), ['gone'], `before hour ${hour}`);
        const before = await world.committedKeys();
        await cause(world, compacted, other, hour);
        world.clock.advance(HOUR);
        await compact();
        assert.ok((await world.committedKeys()).every((key) => !before.includes(key)));
      }
      assert.deepEqual(await tombstones(world, compacted), []);
      await world.check();
    });
  }
});

test('each tombstone of a busy stream has its own time, also when its frame loses records', async () => {
  const world = await World.open();
  const streamId = await world.stream('table', COMPACT);
  for (let hour = 0; hour < 8; hour += 1) {
    const records = [
      { key: `${hour}`, value: null, timestamp: 1 },
      { key: `value ${hour % 2}`, value: 'v' },
    ];
    await world.append({ streamId, records });
    await world.agent({ tombstoneRetention: 3 * HOUR }).compact({ force: true });
    assert.deepEqual(await tombstones(world, streamId), [hour - 2, hour - 1, hour].filter((at) => at >= 0).map(String));
    world.clock.advance(HOUR);
  }
});

test('a recent tombstone outlives a key compaction by a clock that was behind', async () => {
  const world = await World.open();
  const streamId = await world.stream('table', COMPACT);
  await world.append({ streamId, records: [{ key: 'gone', value: null, timestamp: START + 9 * DAY }] });
  await jobsAfter(world, HOUR);
  await jobsAfter(world, 9 * DAY);
  assert.deepEqual(await tombstones(world, streamId), ['gone']);
  await jobsAfter(world, DAY + 1);
  assert.deepEqual(await tombstones(world, streamId), []);
});

test('a step that may drop tombstones does not make records behind a gap pass for compacted', async () => {
  const world = await World.open();
  const streamId = await world.stream('table', COMPACT);
  await world.append({ streamId, records: DELETED });
  const inputKeys = [await world.append({ streamId, records: DELETED })];
  await runPlan({ kind: 'keyCompaction', inputKeys, hints: { compacted: true } }, world.jobEnvironment());
  assert.deepEqual(await generations(world), [0, 1]);
});

test('no number of merges makes an object pass for compacted', async () => {
  const world = await World.open();
  await world.append({ streamId: await world.stream('log'), records: DELETED });
  for (let merge = 0; merge < COMPACTED_GENERATION; merge += 1) await run(world, 'merge', await world.committedKeys());
  assert.deepEqual(await generations(world), [COMPACTED_GENERATION - 1]);
});

for (const tombstoneRetention of [0, HOUR, DAY]) {
  test(`random histories rest with exactly the live keys at a retention of ${tombstoneRetention}`, async () => {
    const world = await World.open();
    const random = new SeededRandom(tombstoneRetention + 1);
    const options = { tombstoneRetention, targetBytes: 65_536, minInputs: 2 };
    const tables = new Map<number, Map<string, string>>();
    for (const name of ['a', 'b', 'c']) tables.set(await world.stream(name, COMPACT), new Map());
    for (let step = 0; step < 60; step += 1) {
      const parts = [...tables].flatMap(([streamId, table]) => {
        const records = Array.from({ length: random.below(3) * 3 }, (): WrittenRecord => {
          const key = `key${random.below(30)}`;
          const value = random.below(3) === 0 ? null : `${step}`.padEnd(4_000);
          if (value === null) table.delete(key);
          else table.set(key, value);
          return { key, value, timestamp: world.clock.now() + (random.below(48) - 24) * HOUR };
        });
        return records.length === 0 ? [] : [{ streamId, records, compression: 'none' as const }];
      });
      if (parts.length > 0) await world.append(...parts);
      await jobsAfter(world, random.below(12) * HOUR, options);
    }
    for (let day = 0; day < 5; day += 1) await jobsAfter(world, DAY, options);
    assert.equal(await jobsAfter(world, 5 * DAY, options), 0);
    for (const [streamId, table] of tables) {
      assert.deepEqual(new Map((await world.read(streamId)).map(({ key, value }) => [key, value])), table);
    }
  });
}
