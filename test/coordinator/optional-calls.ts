/** What both coordinators do beyond the published contract. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { BENCH_START, BENCH_TIMES, type OpenCoordinator } from '../../src/testing/coordinator/bench.ts';
import { commitRuns, makeStream, sampleRun } from '../../src/testing/coordinator/samples.ts';

const YEAR = 365 * 24 * 3_600_000;

export function optionalCalls(open: OpenCoordinator): void {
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
    await coordinator.truncateStream({ streamId, nextOffset: 25, epoch: 1 });
    const cut = (await coordinator.cutRuns?.())?.map((run) => [run.firstOffset, run.endOffset, run.logStart]);
    assert.deepEqual(cut?.sort(), [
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
    await opened.coordinator.correctClock?.();
    assert.equal((await opened.coordinator.stats()).now, BENCH_START + YEAR, 'a small step back is waited out');
    clock.jump(BENCH_START);
    await opened.coordinator.correctClock?.();
    await makeStream(opened.coordinator, 'later');
    opened = await opened.reopen();
    const { coordinator } = opened;
    const [object] = await coordinator.listObjects({});
    const [job] = await coordinator.jobs();
    assert.deepEqual(
      [(await coordinator.stats()).now, object?.committedAt, object?.rewriteBy, job?.leaseUntil],
      [BENCH_START, BENCH_START, BENCH_START + 500, BENCH_START + 700],
    );
    assert.deepEqual(await coordinator.objectsToDelete(9), []);
    clock.advance(BENCH_TIMES.deleteGrace);
    assert.equal((await coordinator.objectsToDelete(9)).length, 1);
    assert.deepEqual(await coordinator.verify(), []);
  });
}
