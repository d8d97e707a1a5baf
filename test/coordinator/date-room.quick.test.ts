import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeMarker } from '../../src/record/offset-markers.ts';
import { commitRuns, makeStream, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/index.ts';
import { DIRECTORY, openOver } from './fixture.ts';

const ROOM_FOR_TWO = { heapBytes: 64 * 1024, logBytesMin: 1 };

test('date markers count once each, also when loaded from a snapshot, until they are removed or trimmed', async () => {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  let coordinator = await openOver(disk, ROOM_FOR_TWO);
  const streamId = await makeStream(coordinator, 's');
  await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
  const roomAfter = async (time: number, offset?: number): Promise<boolean> => {
    await coordinator.storeOffsets(
      streamId,
      new Map([[encodeMarker({ kind: 'date', offset: 0, time, epoch: 0 }), offset]]),
    );
    return coordinator.hasRoomForDates();
  };
  assert.deepEqual([await roomAfter(1, 1), await roomAfter(1, 2), await roomAfter(2, 3)], [true, true, false]);
  // Consumers do not count. Storing them pushes the markers out of the log.
  const logs = disk.listSync(DIRECTORY).filter((name) => name.endsWith('.log'));
  for (let index = 0; index < 100; index += 1) await coordinator.storeOffsets(streamId, new Map([['c', index % 10]]));
  await coordinator.close();
  assert.ok(logs.length > 0 && !disk.listSync(DIRECTORY).some((name) => logs.includes(name)));
  coordinator = await openOver(disk, ROOM_FOR_TWO);
  assert.deepEqual(
    [await coordinator.hasRoomForDates(), await roomAfter(1), await roomAfter(3, 4)],
    [false, true, false],
  );
  await coordinator.trim(streamId, 3);
  assert.equal(await coordinator.hasRoomForDates(), false);
  await coordinator.trim(streamId, 4);
  assert.equal(await coordinator.hasRoomForDates(), true);
  await coordinator.close();
});
