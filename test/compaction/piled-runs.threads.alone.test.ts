/** The bound on a store's runs. Its constant part is small here; the part for each stream is that of production. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import type { CompactionAgent } from '../../src/compaction/agent.ts';
import type { CompactionRunner } from '../../src/compaction/rewrite/rewrite-job.ts';
import { runPlan } from '../../src/compaction/job/job-run.ts';
import { compactionSettings } from '../../src/compaction/common/settings.ts';
import { MIB } from '../../src/limits/limits.ts';
import { TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import { Crowd, type PartOf } from './crowd.ts';
import { object, planJobs, viewOf } from './facts.ts';
import { HOUR, MINUTE, plain } from './world.ts';

const flushOf = (runs: number) => Array.from({ length: runs }, () => ({ records: 1, userBytes: 10 }));

const STREAMS = 24;
const limits = { stepRuns: 40, storeRuns: 10, streamInputs: 16 };
const BOUND = limits.storeRuns + 6 * STREAMS;
const DELAYED = { maxFlushDelay: 4_000 };
const settings = compactionSettings();

const random = new SeededRandom(3);
const offset = { type: TRACKING_ENTRY.offset, reference: 'reader', offset: 0 };
const SHAPES: Record<string, PartOf> = {
  'in turn': () => ({ records: plain(1) }),
  'at random': () => (random.below(5) === 0 ? { records: plain(1) } : undefined),
  'with consumers between the records': () => (random.below(3) === 0 ? { records: plain(1) } : { tracking: [offset] }),
  'with keys': () => (random.below(2) === 0 ? { records: [{ key: `k${random.below(99)}`, value: 'v' }] } : undefined),
};

for (const [shape, partOf] of Object.entries(SHAPES)) {
  test(`streams that are written ${shape} stay within the bound`, async () => {
    const crowd = await Crowd.of(STREAMS, { cleanup: shape === 'with keys' ? 'compact' : 'delete' });
    const agent = crowd.world.agent({}, { limits });
    for (let flush = 0; flush < 120; flush += 1) {
      await crowd.flush(1, partOf);
      crowd.world.clock.advance(1_000);
      await agent.compact();
      assert.ok((await crowd.runs()) <= BOUND, `${await crowd.runs()} runs after flush ${flush}`);
    }
    assert.equal(agent.counters.failures, 0);
    await crowd.world.check();
  });
}

test('the copies of a byte stay below the logarithm of the flushes, with a million streams', () => {
  const streams = 1_000_000;
  const flushed = { bytes: 200 * streams, liveRuns: streams };
  let objects = [object(0, flushed)];
  let copied = 0;
  for (let flushes = 2; flushes <= 4_096; flushes += 1) {
    objects.push(object(0, flushed));
    for (const { inputKeys } of planJobs({ view: viewOf(objects, undefined, streams), settings })) {
      const inputs = objects.filter(({ key }) => inputKeys.includes(key));
      const bytes = inputs.reduce((sum, input) => sum + input.bytes, 0);
      const generation = Math.max(...inputs.map((input) => input.merges)) + 1;
      objects = [...objects.filter((kept) => !inputs.includes(kept)), object(0, { ...flushed, bytes, generation })];
      copied += bytes;
    }
    assert.ok(objects.length * streams <= 100_000 + 6 * streams + (flushes * flushed.bytes) / MIB);
    assert.ok(copied / (flushes * flushed.bytes) <= Math.log2(flushes), `after ${flushes} flushes`);
  }
});

test('large runs are set apart, so that later merges of small ones leave them alone', async () => {
  const crowd = await Crowd.of(STREAMS, { compression: 'none' });
  await crowd.flush(7, (id) => ({ records: plain(1, 'r', id === 3 ? 30_000 : 0), compression: 'none' }));
  await crowd.world.agent({ targetBytes: MIB }, { limits: { storeRuns: 0 } }).compact();
  const objects = await crowd.world.coordinator.listObjects({});
  assert.deepEqual(
    objects.map(({ liveRuns }) => liveRuns),
    [STREAMS - 1, 1],
  );
});

test('a store that takes two thirds of its disk reaches the bound without filling it', async () => {
  const crowd = await Crowd.of(STREAMS, { compression: 'none' });
  const { world } = crowd;
  await crowd.flush(40, () => ({ records: plain(1, 'r', 2_000), compression: 'none' }));
  const before = (await world.coordinator.stats()).committedBytes;
  let most = 0;
  const rewrite: CompactionRunner['rewrite'] = async (job) => {
    most = Math.max(most, (await world.coordinator.stats()).committedBytes);
    return world.rewrite(job);
  };
  const environment = { limits: { stepRuns: 40, storeRuns: 10 }, freeBytes: () => before / 2, runner: { rewrite } };
  await world.agent({}, environment).compact();
  assert.ok((await crowd.runs()) <= BOUND);
  assert.ok(most < 1.25 * before, `it grew to ${most / before} times its size`);
});

test('a minFirstGenerationAge that was given is honoured', async () => {
  const crowd = await Crowd.of(STREAMS);
  await crowd.flush(10);
  const agent = crowd.world.agent({ minFirstGenerationAge: 5 * MINUTE }, { limits, isAgeGiven: true });
  assert.equal((await agent.compact()).jobs, 0);
  crowd.world.clock.advance(5 * MINUTE);
  await agent.compact();
  assert.equal(await crowd.runs(), STREAMS);
});

test('a maxGenerations that was given is honoured, and less merged objects are still merged', () => {
  const eight = (generation: number): ReturnType<typeof object>[] =>
    Array.from({ length: 8 }, () => object(0, { generation, bytes: 20 * MIB, liveRuns: 100_000 }));
  const merged = (objects: ReturnType<typeof eight>, areGenerationsGiven: boolean): string[] =>
    planJobs({ view: viewOf(objects, undefined, 100_000), settings, areGenerationsGiven }).flatMap(
      (plan) => plan.inputKeys,
    );
  const [old, young] = [eight(2), eight(0)];
  assert.equal(merged([...eight(258), ...eight(257)], true).length, 8);
  assert.equal(merged(old, false).length, 8);
  assert.deepEqual(merged(old, true), []);
  assert.deepEqual(
    merged([...old, ...young], true),
    young.map(({ key }) => key),
  );
});

test('processes that each have time for only a few steps reach the bound', async () => {
  const crowd = await Crowd.of(STREAMS);
  await crowd.flush(16);
  const runner: CompactionRunner = { rewrite: (job) => crowd.world.rewrite({ ...job, bytesPerSecond: Infinity }) };
  const options = { bytesPerSecond: 20_000, targetBytes: MIB, maxBytes: MIB };
  let lives = 0;
  for (; (await crowd.runs()) > BOUND && lives < 20; lives += 1) {
    await crowd.world.agent(options, { limits, runner }).catchUp(new AbortController().signal);
  }
  assert.ok(lives > 1 && lives < 20, `${lives} processes`);
});

test('force joins the runs of objects that no single step can take', () => {
  const objects = [1, 2, 3].map(() => object(HOUR, { generation: 1, liveRuns: 20_000 }));
  const view = viewOf(objects, undefined, 20_000);
  assert.deepEqual(planJobs({ view, settings }), []);
  assert.equal(planJobs({ view, settings, force: true })[0]?.inputKeys.length, 3);
  const again = planJobs({ view, settings, force: true, hasMergedInVain: true });
  assert.ok(again.every(({ hints }) => hints['removesRuns'] !== true));
});

test('a call ends although flushes that came after it lie between runs that others have merged', async (t) => {
  const crowd = await Crowd.of(STREAMS);
  const { world } = crowd;
  const atCall = await world.coordinator.coordinatorTime();
  world.clock.advance(1_000);
  for (let pair = 0; pair < 10; pair += 1) {
    await crowd.flush(1);
    await crowd.flush(1, (id) => (id === crowd.ids[0] ? undefined : { records: plain(1) }));
  }
  await world.agent().compact({ stream: 's0', force: true });
  t.mock.method(world.coordinator, 'coordinatorTime', () => Promise.resolve(atCall), { times: 1 });
  const endless = new AbortController();
  let steps = 0;
  const rewrite: CompactionRunner['rewrite'] = (job) => {
    if ((steps += 1) === 100) endless.abort();
    return world.rewrite(job);
  };
  await world.agent({}, { limits, runner: { rewrite } }).compact({ signal: endless.signal });
  await world.check();
});

suite('runs that alternate between two objects, of which a step has room for one', () => {
  async function stuck(stepTime: number): Promise<{ crowd: Crowd; agent: CompactionAgent }> {
    const crowd = await Crowd.of(1, { compression: 'none' });
    const { world } = crowd;
    await crowd.flush(120, () => ({ records: plain(1, 'r', 200), compression: 'none' }));
    const { runs } = await world.coordinator.findRuns(crowd.ids[0]!, 0, { maxRuns: 120, maxBytes: MIB });
    for (const parity of [0, 1]) {
      const inputKeys = runs.filter((_, index) => index % 2 === parity).map(({ objectKey }) => objectKey);
      await runPlan({ kind: 'merge', inputKeys, hints: {} }, world.jobEnvironment());
    }
    const maxBytes = (await world.coordinator.listObjects({}))[0]!.liveBytes + 100;
    const rewrite: CompactionRunner['rewrite'] = (job) => {
      assert.ok(world.jobs.length < 40, 'the merges do not end');
      world.clock.advance(stepTime);
      return world.rewrite(job);
    };
    return { crowd, agent: world.agent({ targetBytes: maxBytes, maxBytes }, { limits, runner: { rewrite } }) };
  }

  test('a call gives up, and a merge of later flushes earns only one more try', async () => {
    const { crowd, agent } = await stuck(0);
    const before = await crowd.read();
    assert.equal((await agent.compact()).jobs, 16, 'eight merges of two steps');
    assert.equal((await agent.compact()).jobs, 0);
    assert.deepEqual(await crowd.read(), before);
    await crowd.flush(10);
    assert.equal((await agent.compact()).jobs, 1 + 3, 'the further try has three objects');
    assert.ok((await crowd.runs()) <= 121);
    await crowd.world.check();
  });

  test('the background gives up, although each merge takes several rounds', async (t) => {
    const { crowd, agent } = await stuck(settings.interval);
    t.after(() => agent.stop());
    agent.start();
    for (let round = 0; round < 200; round += 1) {
      crowd.world.clock.advance(settings.interval);
      for (let turn = 0; turn < 20; turn += 1) await nextTurn();
      await crowd.until(() => Promise.resolve(agent.counters.running === 0));
    }
    assert.equal(agent.counters.failures, 0);
    assert.ok(crowd.world.jobs.length >= 10);
  });
});

test('a merge in groups that joins nothing is followed by the one that it has prepared', async () => {
  const crowd = await Crowd.of(STREAMS);
  for (let flush = 0; flush < 96; flush += 1) {
    await crowd.flush(1, (id) => (id % 12 === flush % 12 ? { records: plain(1) } : undefined));
  }
  const before = await crowd.runs();
  const left: number[] = [];
  const rewrite: CompactionRunner['rewrite'] = async (job) => {
    left.push(await crowd.runs());
    return crowd.world.rewrite(job);
  };
  await crowd.world.agent({}, { limits: { ...limits, streamInputs: 12 }, runner: { rewrite } }).compact();
  assert.equal(left[8], before);
  assert.equal(await crowd.runs(), STREAMS);
});

test('jobs that free space go before merges', () => {
  const view = viewOf([object(HOUR), object(HOUR), object(HOUR, { cleanBytes: MIB })]);
  assert.deepEqual(
    planJobs({ view, settings }).map(({ kind }) => kind),
    ['rewrite', 'merge'],
  );
});

suite('in the background', () => {
  test('a store far beyond the bound converges without a pause', async (t) => {
    const crowd = await Crowd.of(STREAMS);
    await crowd.flush(130);
    const before = await crowd.read();
    const agent = crowd.world.agent({}, { limits });
    t.after(() => agent.stop());
    agent.start();
    crowd.world.clock.advance(settings.interval);
    await crowd.until(async () => (await crowd.runs()) <= BOUND);
    await agent.stop();
    assert.deepEqual(await crowd.read(), before);
  });

  test('by default no flush waits, and a store far beyond the bound warns once', async (t) => {
    const warn = t.mock.method(process, 'emitWarning', () => undefined);
    const crowd = await Crowd.of(STREAMS);
    await crowd.flush(20);
    const agent = crowd.world.agent({}, { limits });
    t.after(() => agent.stop());
    agent.start();
    assert.deepEqual([agent.admit(flushOf(100)), agent.admit(flushOf(100))], [undefined, undefined]);
    await crowd.until(async () => (await crowd.runs()) <= BOUND);
    assert.deepEqual(
      warn.mock.calls.map((call) => call.arguments[1]),
      [{ code: 'MILLRACE_MERGES_BEHIND' }],
    );
  });

  test('with maxFlushDelay, flushes that outrun the merges stay within three times the bound', async (t) => {
    const crowd = await Crowd.of(STREAMS);
    const rewrite: CompactionRunner['rewrite'] = async (job) => {
      for (let turn = 0; turn < 50; turn += 1) await nextTurn();
      return crowd.world.rewrite(job);
    };
    const agent = crowd.world.agent(DELAYED, { limits, runner: { rewrite } });
    t.after(() => agent.stop());
    agent.start();
    let peak = 0;
    for (let flush = 0; flush < 200; flush += 1) {
      await agent.admit(flushOf(STREAMS));
      await crowd.flush(1);
      peak = Math.max(peak, await crowd.runs());
    }
    assert.ok(peak > 2 * BOUND && peak <= 3 * BOUND, `${peak} runs`);
  });

  test('a flush waits for a stuck merge only for seconds, and for a paused or throttled one not at all', async (t) => {
    const crowd = await Crowd.of(STREAMS);
    const { world } = crowd;
    await crowd.flush(20);
    let isStuck = true;
    const rewrite: CompactionRunner['rewrite'] = async (job) => {
      while (isStuck) await nextTurn();
      return world.rewrite(job);
    };
    const environment = { limits, runner: { rewrite } };
    const [agent, throttled] = [
      world.agent(DELAYED, environment),
      world.agent({ ...DELAYED, bytesPerSecond: 10 * MIB }, environment),
    ];
    t.after(() => {
      isStuck = false;
      return Promise.all([agent.stop(), throttled.stop()]);
    });
    agent.start();
    let isAdmitted = false;
    void agent.admit(flushOf(100))?.then(() => (isAdmitted = true));
    await crowd.until(async () => (await world.coordinator.jobs()).length > 0);
    assert.ok(!isAdmitted);
    world.clock.advance(4_000);
    await crowd.until(async () => isAdmitted);
    agent.pause();
    assert.equal(agent.admit(flushOf(100)), undefined);
    throttled.start();
    await throttled.admit(flushOf(100));
  });
});
