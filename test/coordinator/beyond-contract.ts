/** What both coordinators do, and the published contract suite does not test. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { Slicer } from '../../src/base/slices.ts';
import { PAGE_RUNS, runPages } from '../../src/coordinator/run-pages.ts';
import { watchConfigs } from '../../src/coordinator/configs.ts';
import { type Coordinator, ONE_RUN } from '../../src/coordinator/coordinator.ts';
import { BENCH_START, BENCH_TIMES, type OpenCoordinator } from '../../src/testing/coordinator/bench.ts';
import {
  commitRuns,
  EVERYTHING,
  makeStream,
  mergedOutput,
  PLAIN,
  reserveKey,
  sampleRun,
  truncate,
} from '../../src/testing/coordinator/samples.ts';
import { collect } from '../support/test-store.ts';
import { emptiedStreams } from './emptied-streams.ts';

const YEAR = 365 * 24 * 3_600_000;

export function beyondContract(open: OpenCoordinator): void {
  changes(open);
  manyRuns(open);
  runsBefore(open);
  dueStreams(open);
  emptiedStreams(open);
  oversizedStreams(open);
  deadlinesOfOutputs(open);
  test('cut runs are those that a log start or a truncation cuts', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    const [streamId, whole] = [await makeStream(coordinator, 'cut'), await makeStream(coordinator, 'whole')];
    for (const first of [0, 10, 20]) {
      await commitRuns(coordinator, [sampleRun(streamId, first, 10), sampleRun(whole, first, 10)]);
    }
    await coordinator.trim(streamId, 3);
    await coordinator.trim(whole, 10);
    await truncate(coordinator, { streamId, nextOffset: 25, epoch: 1 });
    const cut = (await coordinator.cutRuns()).map((run) => [run.firstOffset, run.endOffset, run.logStart]);
    assert.deepEqual(cut.sort(), [
      [0, 10, 3],
      [20, 25, 3],
    ]);
  });

  test('a corrected clock keeps the distance of deadlines and leases, also after reopening', async (t) => {
    const clock = new ManualClock(BENCH_START + YEAR);
    let opened = await open(clock, BENCH_TIMES);
    t.after(() => opened.dispose());
    const streamId = await makeStream(opened.coordinator, 's', { deletionDeadline: 500 });
    await commitRuns(opened.coordinator, [sampleRun(streamId, 0, 10)]);
    const key = await commitRuns(opened.coordinator, [sampleRun(streamId, 10, 10)]);
    await opened.coordinator.trim(streamId, 15);
    await opened.coordinator.claimJob('w', { kind: 'rewrite', inputKeys: [key], hints: {} }, 700);
    clock.jump(BENCH_START + YEAR - 60_000);
    await opened.coordinator.correctClock();
    assert.equal((await opened.coordinator.stats()).now, BENCH_START + YEAR, 'a small step back is waited out');
    clock.jump(BENCH_START);
    await opened.coordinator.correctClock();
    await makeStream(opened.coordinator, 'later');
    opened = await opened.reopen();
    const { coordinator } = opened;
    const [object] = await coordinator.listObjects({});
    assert.deepEqual(
      [(await coordinator.stats()).now, object?.committedAt, object?.rewriteBy],
      [BENCH_START, BENCH_START, BENCH_START + 500],
    );
    assert.deepEqual(await coordinator.objectsToDelete(9), []);
    clock.advance(699);
    assert.equal((await coordinator.expire()).jobs, 0);
    clock.advance(1);
    assert.equal((await coordinator.expire()).jobs, 1);
    clock.advance(BENCH_TIMES.deleteGrace - 700);
    assert.equal((await coordinator.objectsToDelete(9)).length, 1);
    assert.deepEqual(await coordinator.verify(), []);
  });
}

function changes(open: OpenCoordinator): void {
  test('the runs of an object come in pages', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const coordinator = opened.coordinator;
    const streamId = await makeStream(coordinator, 's');
    const key = await commitRuns(
      coordinator,
      Array.from({ length: PAGE_RUNS + 2 }, (_, at) => sampleRun(streamId, at, 1)),
    );
    const pages = await collect(runPages(coordinator, key, new Slicer()));
    assert.deepEqual(
      pages.map(({ length }) => length),
      [PAGE_RUNS, 2],
    );
    assert.deepEqual(pages.flat(), await coordinator.objectRuns(key));
  });

  test('the rules sum up all configs, and change with a setting but not with metadata', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    const [streamId] = [await makeStream(coordinator, 's'), await makeStream(coordinator, 'other')];
    const before = await coordinator.streamRules();
    assert.deepEqual([before.shortestDeadline, before.sharedConfig], [Infinity, PLAIN]);
    await coordinator.configureStream(streamId, (config) => ({ ...config, metadata: { a: 1 } }));
    assert.deepEqual((await coordinator.streamRules(before.stamp)).changed, new Set());
    await makeStream(coordinator, 'unpacked', { compression: 'lz4' });
    assert.equal((await coordinator.streamRules()).arePlain, true);
    await coordinator.configureStream(streamId, (config) => ({ ...config, deletionDeadline: 500 }));
    const after = await coordinator.streamRules(before.stamp);
    assert.equal(after.arePlain, false);
    assert.deepEqual([after.shortestDeadline, after.sharedConfig], [500, undefined]);
    assert.deepEqual(after.changed, new Set([streamId]));
  });

  test('polls are told which configs and cut runs have changed', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const coordinator = opened.coordinator;
    const [streamId, other] = [await makeStream(coordinator, 's'), await makeStream(coordinator, 'other')];
    const watch = watchConfigs(coordinator);
    assert.notEqual((await watch()).sharedConfig, undefined);
    await makeStream(coordinator, 'new', { deletionDeadline: 900 });
    await coordinator.configureStream(other, (config) => ({ ...config, metadata: { a: 1 } }));
    await coordinator.configureStream(streamId, (config) => ({ ...config, deletionDeadline: 500 }));
    const { changed, shortestDeadline, sharedConfig } = await watch();
    assert.deepEqual([changed, shortestDeadline, sharedConfig], [new Set([streamId]), 500, undefined]);
    assert.deepEqual((await watch()).changed, new Set());
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    await coordinator.trim(streamId, 3);
    const block = async () => (await coordinator.cutStamps())[0]!;
    const { stamp } = await block();
    await commitRuns(coordinator, [sampleRun(other, 0, 10)]);
    assert.equal((await block()).stamp, stamp);
    await coordinator.trim(streamId, 4);
    assert.notEqual((await block()).stamp, stamp);
    assert.deepEqual(
      (await coordinator.cutRuns(await block())).map(({ logStart }) => logStart),
      [4],
    );
  });
}

function manyRuns(open: OpenCoordinator): void {
  test('many questions are answered as each alone, or as unchanged or gone', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    const [streamId, whole] = [await makeStream(coordinator, 'cut'), await makeStream(coordinator, 'whole')];
    const empty = await makeStream(coordinator, 'empty');
    for (const first of [0, 10, 20]) {
      await commitRuns(coordinator, [sampleRun(streamId, first, 10), sampleRun(whole, first, 10)]);
    }
    await coordinator.trim(streamId, 13);
    await truncate(coordinator, { streamId, nextOffset: 25, epoch: 1 });
    const offsets = [0, 10, 19, 25, 30, Number.MAX_SAFE_INTEGER];
    const questions = offsets.flatMap((fromOffset) =>
      [whole, streamId, empty].map((id) => ({ streamId: id, fromOffset })),
    );
    for (const limits of [ONE_RUN, EVERYTHING, { maxRuns: 2, maxBytes: Infinity }, { maxRuns: 9, maxBytes: 101 }]) {
      const alone = questions.map((question) => coordinator.findRuns(question.streamId, question.fromOffset, limits));
      assert.deepEqual(await coordinator.findManyRuns(questions, limits), await Promise.all(alone));
    }
    const known = { streamId, fromOffset: 25, unless: { firstOffset: 13, epoch: 1 } };
    const answers = await coordinator.findManyRuns(
      [
        known,
        { ...known, fromOffset: 24 },
        { ...known, unless: { firstOffset: 12, epoch: 1 } },
        { ...known, unless: { firstOffset: 13, epoch: 0 } },
        { ...known, streamId: 99 },
      ],
      EVERYTHING,
    );
    const told = answers.map((answer) => (typeof answer === 'string' ? answer : answer.runs.length));
    assert.deepEqual(told, ['unchanged', 1, 0, 0, 'gone']);
    assert.deepEqual(await coordinator.findManyRuns([], EVERYTHING), []);
  });
}

function runsBefore(open: OpenCoordinator): void {
  test('the runs before an offset are those with readable records, newest first', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    const streamId = await makeStream(coordinator, 's');
    const check = async (): Promise<void> => {
      const all = await coordinator.findRuns(streamId, 0, EVERYTHING);
      for (const before of [0, 1, 10, 11, 13, 14, 20, 21, 40, 41, 55, 56, 60, Number.MAX_SAFE_INTEGER]) {
        const below = all.runs.filter((run) => run.records > 0 && Math.max(run.firstOffset, all.firstOffset) < before);
        for (const maxRuns of [1, 9]) {
          const expected = { ...all, runs: below.toReversed().slice(0, maxRuns) };
          assert.deepEqual(await coordinator.findRunsBefore(streamId, before, maxRuns), expected, `below ${before}`);
        }
      }
    };
    await check();
    for (const [index, records] of [10, 10, 0, 0, 4, 10].entries()) {
      const tracking = sampleRun(streamId, 10 * index + 10, 0, { trackingBytes: 20 });
      await commitRuns(coordinator, [sampleRun(streamId, 10 * index, records, { nextOffset: 10 * index + 10 })]);
      await commitRuns(coordinator, [tracking]);
    }
    await check();
    await coordinator.trim(streamId, 13);
    await truncate(coordinator, { streamId, nextOffset: 55, epoch: 1 });
    await check();
    await assert.rejects(async () => coordinator.findRunsBefore(99, 1, 1), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
  });
}

function dueStreams(open: OpenCoordinator): void {
  test('streams are due when retention has something to remove', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    /** A run of 100 bytes for each pair of ages, of its first record and its last. */
    const make = async (name: string, retention: object, ...ages: [number, number][]): Promise<number> => {
      const streamId = await makeStream(coordinator, name, { retention });
      for (const [index, [first, last]] of ages.entries()) {
        const times = { firstTimestamp: BENCH_START - first, lastTimestamp: BENCH_START - last };
        await commitRuns(coordinator, [sampleRun(streamId, 10 * index, 10, times)]);
      }
      return streamId;
    };
    await make('unbounded', {}, [5_000, 5_000]);
    await make('empty', { maxAge: 1_000 });
    await make('young', { maxAge: 1_000 }, [900, 0]);
    await make('full', { maxBytes: 150 }, [0, 0], [0, 0]);
    const overfull = await make('overfull', { maxBytes: 100 }, [0, 0], [0, 0]);
    const old = await make('old', { maxAge: 1_000 }, [5_000, 2_000]);
    const partly = await make('partly old', { maxAge: 1_000 }, [5_000, 0]);
    const hidden = await make('behind the future', { maxAge: 1_000 }, [-YEAR, -YEAR], [5_000, 2_000]);
    assert.deepEqual(await coordinator.dueStreams('runs'), [overfull, old]);
    assert.deepEqual(await coordinator.dueStreams('records'), [old, partly, hidden]);
  });
}

function oversizedStreams(open: OpenCoordinator): void {
  test('streams are oversized while a run keeps them far above their limit', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    const limits = [100, 600, 799, 800];
    const ids: number[] = [];
    for (const maxBytes of limits) ids.push(await makeStream(coordinator, `s${maxBytes}`, { retention: { maxBytes } }));
    for (const streamId of ids) await commitRuns(coordinator, [sampleRun(streamId, 0, 100)]);
    const named = async (): Promise<number[]> => (await coordinator.oversizedStreams()).map(({ maxBytes }) => maxBytes);
    assert.deepEqual(await named(), [100, 600]);
    const inputKeys = (await coordinator.listObjects({})).map(({ key }) => key);
    const job = (await coordinator.claimJob('worker', { kind: 'merge', inputKeys, hints: {} }, 60_000))!;
    const outputs = [mergedOutput(job, await reserveKey(coordinator))];
    await coordinator.commitJob({ jobId: job.jobId, token: job.token, outputs, dropped: [] });
    assert.deepEqual(await named(), [100, 600], 'also if that run is the newest');
    for (const streamId of ids) await commitRuns(coordinator, [sampleRun(streamId, 100, 1)]);
    assert.deepEqual(await named(), [100, 600, 799]);
    for (const streamId of ids) await coordinator.trim(streamId, 95);
    assert.deepEqual(await named(), [100], 'its last five records could hold most of the bytes');
  });
}

function deadlinesOfOutputs(open: OpenCoordinator): void {
  /** Rewrites the only object as it is, while `meanwhile` happens; returns by when the output is to be rewritten. */
  async function rewriteWhile(
    coordinator: Coordinator,
    clock: ManualClock,
    meanwhile: () => Promise<unknown>,
  ): Promise<number | undefined> {
    const [input] = await coordinator.listObjects({ state: 'committed' });
    const job = (await coordinator.claimJob('w', { kind: 'rewrite', inputKeys: [input!.key], hints: {} }, 1000))!;
    const output = mergedOutput(job, await reserveKey(coordinator));
    clock.advance(100);
    await meanwhile();
    await coordinator.commitJob({ jobId: job.jobId, token: job.token, outputs: [output], dropped: [] });
    return (await coordinator.listObjects({ state: 'committed' }))[0]!.rewriteBy;
  }

  test('what dies while a job writes it has its deadline in the output, whatever becomes of the stream', async (t) => {
    const cases: Record<string, (coordinator: Coordinator, streamId: number) => Promise<unknown>> = {
      trimmed: (coordinator, streamId) => coordinator.trim(streamId, 5),
      'truncated, and appended to': async (coordinator, streamId) => {
        await truncate(coordinator, { streamId, nextOffset: 5, epoch: 1 });
        await commitRuns(coordinator, [sampleRun(streamId, 5, 20, { epoch: 1 })]);
      },
      'trimmed, and without a deadline since': async (coordinator, streamId) => {
        await coordinator.trim(streamId, 5);
        await coordinator.configureStream(streamId, ({ deletionDeadline: _, ...config }) => config);
      },
      deleted: (coordinator, streamId) => coordinator.deleteStream(streamId),
    };
    const clock = new ManualClock(BENCH_START);
    const opened = await open(clock, BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    for (const [name, happens] of Object.entries(cases)) {
      const streamId = await makeStream(coordinator, name, { deletionDeadline: 500 });
      const rest = await makeStream(coordinator, `beside ${name}`);
      await commitRuns(coordinator, [sampleRun(streamId, 0, 10), sampleRun(rest, 0, 10)]);
      const deadline = clock.now() + 600;
      assert.equal(await rewriteWhile(coordinator, clock, () => happens(coordinator, streamId)), deadline, name);
      for (const each of await coordinator.streams()) await coordinator.deleteStream(each.streamId);
    }
  });
}
