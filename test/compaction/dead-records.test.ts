/** Dead records inside live runs: found, and gone after one rewrite. */
import assert from 'node:assert/strict';
import { watchConfigs } from '../../src/coordinator/configs.ts';
import { test } from 'node:test';
import { Slicer } from '../../src/base/slices.ts';
import { DeadRecords } from '../../src/compaction/view/dead-records.ts';
import { runPlan } from '../../src/compaction/job/job-run.ts';
import { TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import { HOUR, plain, STORE_ID, World } from './world.ts';

/** A run that is held for its tracking, then one that the log start cuts, then one that a truncation cuts. */
async function cutStream() {
  const world = await World.open();
  const streamId = await world.stream('s', { deletionDeadline: HOUR, compression: 'none' });
  const part = { streamId, records: plain(30, 'x', 100), compression: 'none' } as const;
  const tracking = [{ type: TRACKING_ENTRY.offset, reference: 'r', offset: 29 }];
  const keys = [await world.append({ ...part, tracking }), await world.append(part), await world.append(part)];
  await world.coordinator.trim(streamId, 50);
  await world.coordinator.truncateStream({ streamId, nextOffset: 80, epoch: 1 });
  const segments = new SegmentAccess(world.memory, STORE_ID, 0);
  const deadBytes = async () => {
    const parts = await new DeadRecords().load({
      ...(await watchConfigs(world.coordinator)()),
      coordinator: world.coordinator,
      slicer: new Slicer(),
      objects: new Map(),
      changed: 'all',
      footer: (key) => segments.footer(key),
    });
    return [...parts.keys()]
      .sort()
      .flatMap((key) => parts.get(key)!.map(({ bytes }) => bytes))
      .filter((bytes) => bytes > 0);
  };
  return { world, streamId, keys, deadBytes };
}

test('held, trimmed and truncated runs count', async () => {
  const { deadBytes } = await cutStream();
  const found = await deadBytes();
  assert.deepEqual(
    found.map((bytes) => Math.round((3 * bytes) / (found[0] ?? 0))),
    [3, 2, 1],
  );
});

test('a run that covers trimmed offsets behind a held one is clean after one rewrite', async () => {
  const { world, streamId, keys, deadBytes } = await cutStream();
  for (const key of keys) await runPlan({ kind: 'rewrite', inputKeys: [key], hints: {} }, world.jobEnvironment());
  assert.deepEqual(await deadBytes(), []);
  assert.deepEqual(
    (await world.coordinator.listObjects({})).map(({ rewriteBy }) => rewriteBy),
    [undefined, undefined, undefined],
  );
  assert.equal((await world.read(streamId)).length, 30);
});
