/** `retention.deleteWhenEmpty` in both coordinators. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { labelled } from '../../src/products/kafka/topics/layout.ts';
import { configOf } from '../../src/stream/stream-options.ts';
import { BENCH_START, BENCH_TIMES, type OpenCoordinator } from '../../src/testing/coordinator/bench.ts';
import { commitRuns, makeStream, sampleRun, truncate } from '../../src/testing/coordinator/samples.ts';

const retention = { maxAge: 1_000, deleteWhenEmpty: true };
const NOW = { firstTimestamp: BENCH_START, lastTimestamp: BENCH_START };

export function emptiedStreams(open: OpenCoordinator): void {
  test('an emptied stream lasts by its newest record, whichever was removed last', async (t) => {
    const clock = new ManualClock(BENCH_START);
    let opened = await open(clock, BENCH_TIMES);
    t.after(() => opened.dispose());
    let coordinator = opened.coordinator;
    const old = { firstTimestamp: 5, lastTimestamp: 5 };
    const trimmed = await makeStream(coordinator, 'trimmed', { retention });
    const truncated = await makeStream(coordinator, 'cut', { retention });
    await commitRuns(coordinator, [sampleRun(trimmed, 0, 1, NOW), sampleRun(truncated, 0, 1, old)]);
    await commitRuns(coordinator, [sampleRun(trimmed, 1, 1, old), sampleRun(truncated, 1, 1, NOW)]);
    await coordinator.trim(trimmed, 1);
    opened = await opened.reopen();
    coordinator = opened.coordinator;
    await coordinator.trim(trimmed, 2);
    await truncate(coordinator, { streamId: truncated, nextOffset: 0, epoch: 1 });

    clock.advance(1_000);
    assert.deepEqual(await coordinator.emptiedStreams(), []);
    clock.advance(1);
    assert.deepEqual(await coordinator.emptiedStreams(), [trimmed, truncated]);
  });

  test('emptied streams are listed and deleted by one rule, also after reopening', async (t) => {
    const clock = new ManualClock(BENCH_START);
    let opened = await open(clock, BENCH_TIMES);
    t.after(() => opened.dispose());
    let coordinator = opened.coordinator;
    const metadata = labelled({}, { topic: 'topic', partitions: 2, configs: {} });
    const earlier = await makeStream(coordinator, 'earlier');
    const trimmed = await makeStream(coordinator, 'trimmed', { retention, metadata: { owner: 'ann' } });
    const refilled = await makeStream(coordinator, 'refilled', { retention });
    const spared = await makeStream(coordinator, 'spared', { retention });
    const all = [
      earlier,
      trimmed,
      refilled,
      spared,
      await makeStream(coordinator, 'topic', configOf({ retention, metadata })),
    ];
    await commitRuns(
      coordinator,
      all.map((streamId) => sampleRun(streamId, 0, 10, { ...NOW, trackingBytes: 1 })),
    );
    for (const streamId of all) await coordinator.trim(streamId, 10);
    all.push(await makeStream(coordinator, 'unwritten', { retention }));
    await coordinator.configureStream(earlier, (config) => ({ ...config, retention }));
    opened = await opened.reopen();
    coordinator = opened.coordinator;

    clock.advance(1_000);
    assert.deepEqual(
      [await coordinator.emptiedStreams(), await coordinator.deleteEmptied(all)],
      [[earlier], [earlier]],
    );
    clock.advance(1);
    assert.deepEqual(await coordinator.emptiedStreams(), [trimmed, refilled, spared]);
    await commitRuns(coordinator, [sampleRun(refilled, 10, 1)]);
    await coordinator.configureStream(spared, (config) => ({ ...config, retention: { maxAge: 1_000 } }));
    assert.deepEqual(await coordinator.deleteEmptied(all), [earlier, trimmed]);
    assert.deepEqual(
      (await coordinator.streams()).map(({ name }) => name),
      ['refilled', 'spared', 'topic', 'unwritten'],
    );
    assert.deepEqual([await coordinator.emptiedStreams(), await coordinator.verify()], [[], []]);
  });
}
