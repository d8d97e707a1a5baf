/** What our coordinators keep below the log start. The published contract lets custom ones drop it. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { REFERENCES_MAX } from '../../src/limits/limits.ts';
import { encodeMarker, isTimedMarker } from '../../src/record/offset-markers.ts';
import { BENCH_START, BENCH_TIMES, type OpenCoordinator } from '../../src/testing/coordinator/bench.ts';
import { commitRuns, makeStream, reserveKey, sampleBatches, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { atEnd } from './at-end.ts';

const DAY = 86_400_000;

interface Subject {
  readonly clock: ManualClock;
  readonly streamId: number;
  readonly coordinator: () => Coordinator;
  readonly store: (offsets: Record<string, number>) => Promise<void>;
  /** All offsets, after a reopening. */
  readonly kept: () => Promise<Record<string, number>>;
}

async function subjectOf(t: TestContext, open: OpenCoordinator): Promise<Subject> {
  const clock = new ManualClock(BENCH_START);
  let opened = await open(clock, BENCH_TIMES);
  atEnd(t, () => opened.dispose());
  const streamId = await makeStream(opened.coordinator, 'read');
  await commitRuns(opened.coordinator, [sampleRun(streamId, 0, 10)]);
  return {
    clock,
    streamId,
    coordinator: () => opened.coordinator,
    store: (offsets) => opened.coordinator.storeOffsets(streamId, new Map(Object.entries(offsets))),
    kept: async () => {
      opened = await opened.reopen();
      assert.deepEqual(await opened.coordinator.verify(), []);
      return Object.fromEntries((await opened.coordinator.trackedOffsets(streamId, { belowStart: true })).offsets);
    },
  };
}

export function overtakenContract(name: string, open: OpenCoordinator): void {
  test(`${name}: an overtaken consumer stays, and an eviction marker of an earlier release goes`, async (t) => {
    const { clock, streamId, coordinator, store, kept } = await subjectOf(t, open);
    await store({ slow: 1, done: 4, '\u00010': 1 });
    await coordinator().trim(streamId, 5);
    assert.deepEqual(await kept(), { slow: 1, done: 4 });
    await store({ active: 6, late: 3 });
    clock.advance(1_000 * DAY);
    await store({ active: 7 });
    assert.deepEqual(await kept(), { slow: 1, late: 3, done: 4, active: 7 });
  });

  test(`${name}: consumers below the log start make room for new ones, overtaken ones first`, async (t) => {
    const { streamId, coordinator, store, kept } = await subjectOf(t, open);
    const many = Array.from({ length: REFERENCES_MAX - 1 }, (_, index) => [`done ${index}`, 4] as const);
    await store({ slow: 1, ...Object.fromEntries(many) });
    await coordinator().trim(streamId, 5);
    await store({ first: 5 });
    const offsets = await kept();
    assert.deepEqual([Object.keys(offsets).length, 'slow' in offsets], [REFERENCES_MAX, false]);
    await store({ second: 6 });
    assert.deepEqual(await kept(), { first: 5, second: 6 });
  });

  dateMarkerContract(name, open);
}

function dateMarkerContract(name: string, open: OpenCoordinator): void {
  const markerAt = (offset: number): Record<string, number> => ({
    [encodeMarker({ kind: 'date', offset, time: offset, epoch: 0 })]: offset,
  });

  test(`${name}: date markers yield to consumers, stored alone or in a batch`, async (t) => {
    const { streamId, coordinator, store, kept } = await subjectOf(t, open);
    const dated = async (): Promise<number[]> => {
      const { offsets } = await coordinator().trackedOffsets(streamId);
      return [...offsets].flatMap(([reference, offset]) => (isTimedMarker(reference) ? [offset] : []));
    };
    assert.ok(await coordinator().hasRoomForDates());
    await store({ ...markerAt(7), ...markerAt(8) });
    await store(Object.fromEntries(Array.from({ length: REFERENCES_MAX - 1 }, (_, index) => [`${index}`, 4])));
    assert.deepEqual(await dated(), [8]);
    const batches = [[{ streamId, offsets: new Map([['last', 1]]) }]];
    await coordinator().commitBatches(sampleBatches(await reserveKey(coordinator()), [], batches));
    await coordinator().trim(streamId, 5);
    await store(markerAt(9));
    assert.deepEqual(await dated(), []);
    assert.equal(Object.keys(await kept()).length, REFERENCES_MAX);
  });

  test(`${name}: a truncation removes the date markers of the offsets that it frees`, async (t) => {
    const { streamId, coordinator, store } = await subjectOf(t, open);
    await store({ ...markerAt(4), ...markerAt(5) });
    const truncations = [{ streamId, nextOffset: 5, epoch: 1 }];
    await commitRuns(coordinator(), [sampleRun(streamId, 5, 5, { epoch: 1 })], { truncations });
    assert.deepEqual(Object.fromEntries((await coordinator().trackedOffsets(streamId)).offsets), markerAt(4));
  });

  test(`${name}: a spared compacted stream is never due by its size, but oversized like any stream`, async (t) => {
    const coordinator = (await subjectOf(t, open)).coordinator();
    const ids: number[] = [];
    for (const cleanup of ['delete', 'compact'] as const) {
      const streamId = await makeStream(coordinator, cleanup, { cleanup, retention: { maxBytes: 100 } });
      for (const offset of [0, 10]) await commitRuns(coordinator, [sampleRun(streamId, offset, 10)]);
      ids.push(streamId);
    }
    assert.deepEqual(await coordinator.dueStreams('runs'), [ids[0]]);
    assert.deepEqual(
      (await coordinator.oversizedStreams()).map(({ streamId }) => streamId),
      ids,
    );
  });
}
