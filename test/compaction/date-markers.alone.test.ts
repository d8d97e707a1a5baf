import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DateMarkers } from '../../src/compaction/common/date-markers.ts';
import { dryRun } from '../../src/compaction/job/dry-run.ts';
import { runPlan } from '../../src/compaction/job/job-run.ts';
import type { RunStep, SteppedJob } from '../../src/compaction/job/stepped-job.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { DAY, HOUR, START, World } from './world.ts';

const CONFIG = { retention: { maxAge: 64 * HOUR } };
const records = [{ value: 'ahead', timestamp: START + 365 * DAY }];

function rewrite(world: World, key: string): ReturnType<typeof runPlan> {
  return runPlan({ kind: 'rewrite', inputKeys: [key], hints: {} }, world.jobEnvironment());
}

test('steady future records keep few markers, which are never early and at most a period late', async () => {
  const world = await World.open();
  const streamId = await world.stream('s', CONFIG);
  for (let hour = 0; hour < 100; hour += 1) {
    const key = await world.append({ streamId, records });
    world.clock.advance(HOUR);
    await rewrite(world, key);
  }
  const markers = await new DateMarkers(world.coordinator).read(streamId);
  assert.ok(markers.length <= 34);
  for (let hour = 0; hour < 100; hour += 1) {
    const dated = Math.min(...markers.filter(({ offset }) => offset >= hour).map(({ time }) => (time - START) / HOUR));
    assert.ok(dated >= hour && dated <= Math.max(hour + 2, 100 - 64), `record ${hour} is dated ${dated}`);
  }
});

test('a job asks nothing for streams without future records or without maxAge', async (t) => {
  const world = await World.open();
  const key = await world.append(
    { streamId: await world.stream('usual', CONFIG), records: [{ value: 'now' }] },
    { streamId: await world.stream('endless'), records },
  );
  const save = t.mock.method(DateMarkers.prototype, 'save');
  assert.ok(await rewrite(world, key));
  assert.equal(save.mock.callCount(), 0);
});

test('a coordinator without room for markers is given one only when expiry is held up', async () => {
  const world = await World.open({ members: { hasRoomForDates: async () => false } });
  const { coordinator } = world;
  const streamId = await world.stream('s', CONFIG);
  assert.ok(await rewrite(world, await world.append({ streamId, records })));
  const markers = new DateMarkers(coordinator);
  assert.deepEqual(await markers.read(streamId), []);
  await markers.ensure((await coordinator.findStream('s'))!, 0, 1, world.clock);
  const time = world.clock.now();
  assert.deepEqual(await markers.read(streamId), [
    { kind: 'date', reference: `\u0001@${time}/0`, time, epoch: 0, offset: 0 },
  ]);
});

test('jobs go on without markers once those have their share of the heap, until some are removed', async () => {
  const world = await World.open({ heapBytes: 64 * 1024 });
  const markersOf = async (name: string) => {
    const streamId = await world.stream(name, CONFIG);
    assert.ok(await rewrite(world, await world.append({ streamId, records })));
    return (await new DateMarkers(world.coordinator).read(streamId)).length;
  };
  assert.deepEqual([await markersOf('a'), await markersOf('b'), await markersOf('c')], [1, 1, 0]);
  await world.coordinator.deleteStream(await world.stream('a'));
  assert.deepEqual([await markersOf('d'), await markersOf('e')], [1, 0]);
});

test('a record that replaces one of a leased run does not get its date', async () => {
  const world = await World.open();
  const { coordinator } = world;
  const streamId = await world.stream('s', CONFIG);
  const runs = await coordinator.objectRuns(await world.append({ streamId, records: [...records, ...records] }));
  await coordinator.truncateStream({ streamId, nextOffset: 1, epoch: 5 });
  await world.append({ streamId, records, epoch: 5 });
  const markers = new DateMarkers(coordinator);
  await markers.save({ config: (await coordinator.findStream('s'))!.config, runs }, START);
  assert.deepEqual(await markers.read(streamId), []);
});

test('an outage of the coordinator postpones the job, but a refused marker does not', async (t) => {
  const world = await World.open();
  const key = await world.append({ streamId: await world.stream('s', CONFIG), records });
  let error = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');
  t.mock.method(DateMarkers.prototype, 'read', () => Promise.reject(error));
  await assert.rejects(rewrite(world, key), error);
  error = new MillraceError('ERR_MILLRACE_DISK_FULL', 'full');
  assert.ok(await rewrite(world, key));
});

test('a dry run stores no marker', async () => {
  const world = await World.open();
  const streamId = await world.stream('s', CONFIG);
  const inputKeys = [await world.append({ streamId, records })];
  const { coordinator } = world;
  const job = {
    hasEnded: false,
    advance(run: RunStep) {
      job.hasEnded = true;
      return run({ kind: 'rewrite', inputKeys, hints: {} });
    },
  };
  assert.ok(await dryRun(job as unknown as SteppedJob, coordinator, world.jobEnvironment()));
  assert.deepEqual(await new DateMarkers(coordinator).read(streamId), []);
});
