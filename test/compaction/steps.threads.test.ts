/** Jobs that are too large for one lease and one commit. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import * as fc from 'fast-check';
import { atOnce } from '../../src/base/slices.ts';
import { JOB_LIMITS } from '../../src/compaction/common/job-limits.ts';
import type { CompactionRunner } from '../../src/compaction/rewrite/rewrite-job.ts';
import { splitIntoSteps, InputRuns } from '../../src/compaction/job/step-planner.ts';
import { coded } from '../support/test-store.ts';
import { Crowd } from './crowd.ts';
import { streamed } from './streamed-store.ts';
import { DAY, HOUR, keyed, latestOf, plain } from './world.ts';

const limits = { stepRuns: 8 };

test('steps take every run once, and stay within their limits', async () => {
  const streams = fc.uniqueArray(fc.integer({ min: 1, max: 30 }), { maxLength: 20 });
  const kind = fc.constantFrom('merge' as const, 'keyCompaction' as const);
  await fc.assert(
    fc.property(fc.array(streams, { maxLength: 20, size: 'max' }), kind, (objects, kind) => {
      const inputs = objects.map((ids, key) => {
        ids.sort((left, right) => left - right);
        const runs = ids.map((streamId) => ({ streamId, firstOffset: key, byteLength: streamId }));
        return new InputRuns({ key: String(key), liveRuns: ids.length }).add(runs);
      });
      const within = { ...JOB_LIMITS, stepRuns: 7, streamInputs: 3, maxBytes: 70 };
      const taken: number[][] = objects.map(() => []);
      for (const { inputKeys, range } of atOnce(splitIntoSteps({ kind, inputKeys: [], hints: {} }, inputs, within))) {
        const runs = inputKeys.map(Number).flatMap((key) => {
          const ids = objects[key]!.filter((id) => id >= range!.from && id < range!.to);
          taken[key]!.push(...ids);
          return ids;
        });
        assert.ok(inputKeys.length <= 6 && runs.length <= 7);
        const isOneKeyedStream = kind === 'keyCompaction' && new Set(runs).size === 1;
        assert.ok(isOneKeyedStream || runs.reduce((sum, bytes) => sum + bytes) <= 70);
      }
      assert.deepEqual(taken, objects);
    }),
  );
});

test('inputs whose runs of a stream alternate share a step, beyond its runs but within its bytes', () => {
  const stepsOf = (objects: number[][], maxBytes: number): string[] => {
    const inputs = objects.map((offsets, key) => {
      const runs = offsets.map((firstOffset) => ({ streamId: 1, firstOffset, byteLength: 10 }));
      return new InputRuns({ key: String(key), liveRuns: runs.length }).add(runs);
    });
    const within = { ...JOB_LIMITS, stepRuns: 4, maxBytes };
    const steps = atOnce(splitIntoSteps({ kind: 'merge', inputKeys: [], hints: {} }, inputs, within));
    return steps.map(({ inputKeys }) => inputKeys.join(''));
  };
  const objects = [[0], [1, 3, 5, 7], [2, 4, 6], [8, 9, 10], [11, 12, 13]];
  assert.deepEqual(stepsOf(objects, 1_000), ['0', '12', '3', '4']);
  assert.deepEqual(stepsOf(objects, 60), ['0', '1', '2', '3', '4']);
});

suite('a merge in steps', () => {
  test('leaves one run of each stream', async () => {
    const crowd = await Crowd.of(20);
    await crowd.flush(4);
    const before = await crowd.read();
    crowd.world.clock.advance(HOUR);
    const { jobs, inputs } = await crowd.world.agent({ minInputs: 8 }, { limits }).compact();
    assert.deepEqual([jobs, inputs], [10, 4]);
    assert.equal(await crowd.runs(), 20);
    assert.deepEqual(await crowd.read(), before);
    await crowd.world.check();
  });

  for (const [when, config] of Object.entries({ before: { deletionDeadline: DAY }, after: {} })) {
    test(`keeps its steps when it is aborted, and the copies in its inputs meet a deadline set ${when}`, async () => {
      const crowd = await Crowd.of(20, { ...config, compression: 'none' });
      const { world, ids } = crowd;
      await crowd.flush(1, (streamId) => ({ records: plain(1, `of ${streamId}.`), compression: 'none' }));
      await crowd.flush(1);
      const abort = new AbortController();
      const runner: CompactionRunner = { rewrite: (job) => world.rewrite(job).finally(() => abort.abort()) };
      const compaction = world.agent({}, { limits, runner }).compact({ force: true, signal: abort.signal });
      await assert.rejects(compaction, coded('ERR_MILLRACE_ABORTED'));
      assert.equal(await crowd.runs(), 36);
      await world.coordinator.configureStream(ids[0]!, (old) => ({ ...old, deletionDeadline: DAY }));
      await world.coordinator.deleteStream(ids[0]!);
      world.clock.advance(DAY);
      await world
        .agent(
          { minFirstGenerationAge: 9 * DAY, maxFirstGenerationAge: 9 * DAY },
          { limits, readFooter: (key) => world.footer(key) },
        )
        .compact();
      await world.check();
      assert.deepEqual([await world.holds('of 1.'), await world.holds('of 2.')], [false, true]);
    });
  }

  test('lets a deadline take an input between two steps, and goes on without it', async (t) => {
    const crowd = await Crowd.of(40, { compression: 'none' });
    const { world } = crowd;
    const secret = await world.stream('secret', { deletionDeadline: 1_000 });
    await crowd.flush(3);
    await world.append(...[...crowd.ids, secret].map((streamId) => ({ streamId, records: plain(1) })));
    const before = await crowd.read();
    const rewrite: CompactionRunner['rewrite'] = async (job) => {
      await world.coordinator.deleteStream(secret);
      world.clock.advance(10_000);
      return world.rewrite(job);
    };
    const agent = world.agent({}, { limits, runner: { rewrite } });
    t.after(() => agent.stop());
    agent.start();
    world.clock.advance(HOUR);
    await crowd.until(async () => (await world.coordinator.listObjects({ maxGeneration: 0 })).length === 0);
    await agent.stop();
    assert.deepEqual(
      world.jobs.slice(0, 2).map(({ job }) => job.kind),
      ['merge', 'rewrite'],
    );
    assert.deepEqual(await crowd.read(), before);
  });
});

suite('key compaction in steps', () => {
  test('finishes many streams that each lie in more objects than a step takes', async () => {
    const crowd = await Crowd.of(12, { cleanup: 'compact', deletionDeadline: DAY });
    await crowd.flush(14, () => ({ records: keyed(3, 2) }));
    const before = await crowd.read();
    crowd.world.clock.advance(DAY);
    await crowd.world.agent({}, { limits: { ...limits, streamInputs: 4 } }).compact();
    assert.deepEqual(await crowd.read(), before.map(latestOf));
    await crowd.world.check();
  });

  test('erases replaced values and tombstones of a stream whose live keys fill over 128 objects', async () => {
    const crowd = await Crowd.of(1, { cleanup: 'compact', deletionDeadline: DAY, compression: 'none' });
    const { world } = crowd;
    const put = (key: number, value: string | null) =>
      crowd.flush(1, () => ({ records: [{ key: `key ${key}.`, value }], compression: 'none' }));
    const agent = world.agent({ targetBytes: 4_096 });
    for (let key = 0; key < 140; key += 1) await put(key, `old ${key}.`.padEnd(5_000));
    await agent.compact({ force: true });
    assert.equal((await world.committedKeys()).length, 140);
    for (const key of [0, 70, 139]) await put(key, 'new');
    await put(100, null);
    const expected = latestOf((await crowd.read())[0]!).filter(({ value }) => value !== null);
    world.clock.advance(2 * DAY);
    await agent.compact();
    await world.clean();
    assert.deepEqual([await world.holds('old 100.'), await world.holds('key 100.')], [false, true]);
    world.clock.advance(DAY);
    await agent.compact();
    assert.deepEqual(await crowd.read(), [expected]);
    assert.ok(world.jobs.every(({ job }) => job.inputs.length <= 128));
    await world.check();
    for (const text of ['old 0.', 'old 70.', 'old 139.', 'key 100.']) assert.ok(!(await world.holds(text)), text);
  });

  test('ends when a large stream is a small part of the objects that hold it', async () => {
    const crowd = await Crowd.of(100);
    const { world } = crowd;
    const compacted = await world.stream('table', { cleanup: 'compact' });
    const others = crowd.ids.map((streamId) => ({ streamId, records: plain(1) }));
    await world.append(...others, { streamId: compacted, records: keyed(20, 18) });
    world.clock.advance(HOUR);
    const runner: CompactionRunner = { rewrite: (job) => (world.jobs.length < 5 ? world.rewrite(job) : assert.fail()) };
    const { jobs, recordsDropped } = await world.agent({}, { limits: { keyedRecords: 8 }, runner }).compact();
    // The second job packs the other streams.
    assert.deepEqual([jobs, recordsDropped], [2, 2]);
  });

  for (const stepTime of [1_000, 11_000]) {
    test(`sweeps with steps of ${stepTime} ms let the other streams of their objects have a turn`, async (t) => {
      const crowd = await Crowd.of(2, { cleanup: 'compact', deletionDeadline: 1_000, compression: 'none' });
      const { world } = crowd;
      const [large = 0, small = 0] = crowd.ids;
      const options = { targetBytes: 4_096, maxConcurrentJobs: 1 };
      for (let key = 0; key < 20; key += 1) {
        const records = [{ key: String(key), value: 'x'.repeat(5_000) }];
        await world.append({ streamId: large, records, compression: 'none' });
      }
      await world.agent(options).compact({ force: true });
      const flush = () => crowd.flush(1, () => ({ records: keyed(2, 1) }));
      await flush();
      let waitedSteps = 0;
      const rewrite: CompactionRunner['rewrite'] = async (job) => {
        if ((await world.read(small))[0]?.offset === 0) waitedSteps += 1;
        world.clock.advance(stepTime);
        await flush();
        return world.rewrite(job);
      };
      const agent = world.agent(options, { limits: { streamInputs: 16 }, runner: { rewrite } });
      t.after(() => agent.stop());
      agent.start();
      await crowd.until(async () => {
        if (agent.counters.running === 0) world.clock.advance(500);
        return world.jobs.length > 24;
      });
      await agent.stop();
      assert.equal(agent.counters.failures, 0);
      if (stepTime > 10_000) assert.ok(waitedSteps <= 3, 'it waited for all three steps of the first sweep');
      for (const id of [large, small]) {
        const values = (await world.read(id)).filter(({ key }) => key === 'key0').length;
        assert.ok(values <= 20, `stream ${id} has ${values} values of one key`);
      }
    });
  }

  test('does not copy all streams for the sake of a few', async () => {
    const crowd = await Crowd.of(72, { cleanup: 'compact', compression: 'none' });
    const agent = crowd.world.agent({}, { limits });
    const values = (count: number) => ({ records: keyed(count, 1, 'x'.repeat(2_000)), compression: 'none' as const });
    await crowd.flush(1, () => values(1));
    await agent.compact({ force: true });
    await crowd.flush(1, (streamId) => (streamId % 8 === 0 ? values(2) : undefined));
    crowd.world.clock.advance(HOUR);
    assert.equal((await agent.compact()).jobs, 0);
    crowd.world.clock.advance(DAY);
    assert.equal((await agent.compact()).recordsDropped, 18);
  });

  test('finds a deadline that was not yet due when it last looked', async () => {
    const crowd = await Crowd.of(20, { cleanup: 'compact', deletionDeadline: 6 * HOUR });
    const agent = crowd.world.agent({}, { limits });
    await crowd.flush(1, () => ({ records: keyed(100, 100) }));
    await agent.compact({ force: true });
    await crowd.flush(2, () => ({ records: keyed(1, 1) }));
    const dropped: number[] = [];
    for (let hour = 0; hour < 6; hour += 1) {
      crowd.world.clock.advance(HOUR);
      dropped.push((await agent.compact()).recordsDropped);
    }
    assert.deepEqual(dropped, [0, 0, 0, 0, 0, 40]);
  });

  test('takes no request for each small run where requests cost', async () => {
    const crowd = await Crowd.of(600, { cleanup: 'compact' });
    await crowd.flush(2, () => ({ records: keyed(1, 1) }));
    const objects = (crowd.world.objects = streamed(crowd.world.memory));
    assert.equal((await crowd.world.agent().compact({ force: true })).recordsDropped, 600);
    assert.ok(objects.requests.reads + objects.requests.streams <= 4);
    await crowd.world.check();
  });
});
