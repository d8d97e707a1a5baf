/** The view of many streams: it loads in slices, costs what has changed, and dates objects as a fresh one does. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { compactionSettings } from '../../src/compaction/common/settings.ts';
import { ViewLoader } from '../../src/compaction/view/view-loader.ts';
import { CHANGED_STREAMS_MAX } from '../../src/coordinator/configs.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import { STREAM_CONFIG_DEFAULT, type StreamConfig } from '../../src/record/stream-config.ts';
import { TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import { HOUR, type Part, plain, STORE_ID, World } from './world.ts';
import { shortOrLong } from '../support/length.ts';

const TRACKING = [{ type: TRACKING_ENTRY.offset, reference: 'r'.repeat(200), offset: 0 }];
const RUN_QUERIES = new Set<unknown>(['objectRuns', 'objectRunsFrom', 'cutRuns', 'findTrackingRuns']);

/** Two objects with a run of every stream, and a loader whose runs and footers are counted. */
async function wideStore(streams: number, config: Partial<StreamConfig> = {}, part: Partial<Part> = {}) {
  const world = await World.open();
  const ids = await Promise.all(Array.from({ length: streams }, (_, index) => world.stream(`s${index}`, config)));
  const parts = ids.map((streamId) => ({ streamId, records: plain(2), ...part }));
  const keys = [await world.append(...parts), await world.append(...parts)];
  const cost = { runs: 0, footers: 0, isFailing: false };
  const counted = new Proxy(world.coordinator, {
    get(target, name): unknown {
      const method = Reflect.get(target, name) as (...given: unknown[]) => Promise<unknown[]>;
      if (!RUN_QUERIES.has(name)) return method;
      return async (...given: unknown[]) => {
        if (cost.isFailing) throw new Error('unavailable');
        const runs = await method(...given);
        cost.runs += runs.length;
        return runs;
      };
    },
  });
  const segments = new SegmentAccess(world.memory, STORE_ID, 0);
  const newLoader = () =>
    new ViewLoader(counted, compactionSettings(), (key, keep) => {
      cost.footers += 1;
      return segments.footer(key, keep);
    });
  const loader = newLoader();
  const load = async (force = false) => {
    Object.assign(cost, { runs: 0, footers: 0 });
    return (await loader.load(force)).objects;
  };
  const configure = (streamId: number, change: Partial<StreamConfig>) =>
    world.coordinator.configureStream(streamId, () => ({ ...STREAM_CONFIG_DEFAULT, ...change }));
  return { world, ids, keys, cost, segments, newLoader, load, configure };
}

/** The most that `count` grows in one turn of the event loop, and the number of turns. */
async function turnsOf(work: () => Promise<unknown>, count = () => 0): Promise<{ most: number; turns: number }> {
  let [last, most, turns] = [0, 0, 0];
  const look = (): void => void ([last, most] = [count(), Math.max(most, count() - last)]);
  let next = setImmediate(function turn() {
    look();
    turns += 1;
    next = setImmediate(turn);
  });
  await work().finally(() => clearImmediate(next));
  look();
  return { most, turns };
}

test('runs, cut runs, tracking and footers are read in slices, and more changes than are remembered count', async () => {
  const { world, ids, keys, cost, segments, load, configure } = await wideStore(6000, {}, { tracking: TRACKING });
  await Promise.all(ids.map((streamId) => world.coordinator.trim(streamId, 1)));
  const { most } = await turnsOf(
    () => load(true),
    () => cost.runs,
  );
  assert.ok(cost.runs > 30_000 && most <= 4096, `${most} of ${cost.runs} runs in one turn`);
  assert.ok((await turnsOf(() => segments.footer(keys[1]!))).turns > 0);
  await Promise.all(ids.slice(0, CHANGED_STREAMS_MAX + 1).map((id) => configure(id, { cleanup: 'compact' })));
  assert.equal((await load())[1]!.keyedParts.length, CHANGED_STREAMS_MAX + 1);
});

test('deleting or reconfiguring one stream reads no object, until an eighth of it has changed', async () => {
  const { world, ids, cost, load, configure, newLoader } = await wideStore(400, { cleanup: 'compact' });
  await world.stream('with a deadline', { deletionDeadline: HOUR });
  await load();
  const [before] = await load();
  for (const streamId of ids.slice(0, 40)) await world.coordinator.deleteStream(streamId);
  await configure(399, { cleanup: 'compact', compression: 'none' });
  const [after] = await load();
  assert.deepEqual([cost.runs, cost.footers], [0, 0]);
  assert.equal(after!.keyedParts, before!.keyedParts);
  assert.equal(after!.cleanBytes, (await newLoader().load()).objects[0]!.cleanBytes);
  for (const streamId of ids.slice(40, 60)) await world.coordinator.deleteStream(streamId);
  assert.equal((await load())[0]!.keyedParts.length, 340);
});

test('a stream with LZ4 beside those with zstd costs a few runs of each object, and is not packed', async () => {
  for (const streams of [100, 1000]) {
    const { world, cost, load } = await wideStore(streams);
    const unpacked = await Promise.all(
      Array.from({ length: 70 }, (_, index) => world.stream(`lz4-${index}`, { compression: 'lz4' })),
    );
    await load();
    assert.equal(cost.runs, 2 * 64);
    await world.append(...unpacked.map((streamId) => ({ streamId, records: plain(2) })));
    assert.deepEqual(
      (await load()).map(({ awaitsPacking }) => awaitsPacking),
      [true, true, false],
    );
  }
});

test("an object's class follows the one stream that fills it", async () => {
  const { world, ids, load, configure } = await wideStore(100);
  await world.append(...ids.map((streamId) => ({ streamId, records: plain(streamId === 7 ? 3000 : 1) })));
  await load();
  await configure(7, { retention: { maxBytes: 1e9 } });
  assert.deepEqual(
    (await load()).map(({ className }) => className),
    ['infinite', 'infinite', 'size'],
  );
});

test('a new deadline reaches keyed parts and earlier dead runs, even if the view that heard of it failed', async () => {
  for (const fails of [false, true]) {
    const { world, cost, load, configure } = await wideStore(100, { cleanup: 'compact' });
    await world.stream('with a deadline', { deletionDeadline: 9 * HOUR });
    await load();
    await load();
    await world.coordinator.trim(7, 2);
    assert.equal((await load())[0]!.rewriteBy, undefined);
    await configure(7, { cleanup: 'compact', deletionDeadline: HOUR });
    cost.isFailing = fails;
    if (fails) await assert.rejects(load(), /unavailable/);
    cost.isFailing = false;
    const [first, second] = await load();
    assert.ok(first!.rewriteBy! <= world.clock.now() + HOUR);
    assert.equal(second!.keyedParts.shortestDeadline, HOUR);
  }
});

test('one trim reads the cut runs of its block, and one snapshot the tracking of its stream', async () => {
  const { world, ids, cost, load } = await wideStore(800, {}, { tracking: TRACKING, records: plain(3) });
  await Promise.all(ids.map((streamId) => world.coordinator.trim(streamId, 1)));
  await load(true);
  await load(true);
  assert.equal(cost.runs, 0);
  await world.coordinator.trim(300, 2);
  assert.equal((await load(true))[0]!.supersededBytes, 0);
  assert.equal(cost.runs, 256);
  await world.append({ streamId: 300, tracking: TRACKING, snapshot: true });
  assert.ok((await load(true))[0]!.supersededBytes > 200);
  assert.ok(cost.runs < 256 + 8);
});

test('after any history, a view has the deadlines and the superseded tracking of a fresh one', async () => {
  const configs: Partial<StreamConfig>[] = [
    {},
    { deletionDeadline: 9 * HOUR },
    { deletionDeadline: 5 * HOUR, retention: { maxAge: HOUR } },
    { deletionDeadline: 3 * HOUR, cleanup: 'compact' },
  ];
  const step = fc.tuple(
    fc.constantFrom('append', 'trim', 'configure'),
    fc.constantFrom(1, 2),
    fc.nat(99),
    fc.boolean(),
  );
  const property = fc.property(fc.array(step, { maxLength: 20, size: 'max' }), async (steps) => {
    const { world, load, configure, newLoader } = await wideStore(70);
    for (const [kind, streamId, size, looks] of steps) {
      const { nextOffset } = await world.coordinator.streamTotals(streamId);
      if (kind === 'trim') await world.coordinator.trim(streamId, size % (nextOffset + 1));
      else if (kind === 'configure') await configure(streamId, configs[size % 4]!);
      else await world.append({ streamId, records: plain(8), tracking: TRACKING, snapshot: size % 2 === 0 });
      world.clock.advance(HOUR / 4);
      if (!looks) continue;
      const [kept, fresh] = [await load(true), (await newLoader().load(true)).objects].map((objects) =>
        objects.map(({ rewriteBy, supersededBytes, cleanBytes }) => [rewriteBy, supersededBytes, cleanBytes]),
      );
      assert.deepEqual(kept, fresh);
    }
  });
  await fc.assert(property, { numRuns: shortOrLong(16, 40) });
});
