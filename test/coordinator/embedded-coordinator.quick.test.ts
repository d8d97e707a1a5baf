import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import { coordinatorContract } from '../../src/testing/coordinator-contract.ts';
import { type OpenCoordinator, type OpenedCoordinator } from '../../src/testing/coordinator/bench.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { commitRuns, makeStream, reserveKey, sampleCommit, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { asShared } from '../../src/testing/memory-coordinator.ts';
import { openOver } from './fixture.ts';
import { beyondContract } from './beyond-contract.ts';
import { streamFilters } from './stream-filters.ts';
import { coded } from '../support/test-store.ts';
import { overtakenContract } from '../support/overtaken-contract.ts';

const STORE_ID = new Uint8Array(16).fill(7);

/** Opens over memory; `logBytesMin` of 1 makes a snapshot of nearly every batch. */
function openWith(logBytesMin: number): OpenCoordinator {
  return async (clock, times) => {
    const fileSystem = new SimulatedDisk({ directories: ['/store'] });
    const random = new SeededRandom(1);
    const open = async (): Promise<OpenedCoordinator> => {
      const coordinator = await openEmbeddedCoordinator({
        fileSystem,
        directory: '/store/manifest',
        storeId: STORE_ID,
        clock,
        random,
        times,
        logBytesMin,
      }).then(asShared);
      const reopen = async (): Promise<OpenedCoordinator> => {
        await coordinator.close();
        return open();
      };
      return { coordinator, reopen, dispose: () => coordinator.close() };
    };
    return open();
  };
}

coordinatorContract('embedded', openWith(4 * 1024 * 1024));
coordinatorContract('embedded, a snapshot after every batch', openWith(1));
beyondContract(openWith(4 * 1024 * 1024));
streamFilters(openWith(4 * 1024 * 1024));

test('a commit advances its lane in the same step, and can be repeated after reopening', async () => {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  const coordinator = await openOver(disk);
  const streamId = await makeStream(coordinator, 's');
  assert.deepEqual(await coordinator.flushedSlots(), []);
  const wal = { lane: 1, slotSequence: 5, blockSequence: 40 };
  const commit = sampleCommit(await reserveKey(coordinator), [sampleRun(streamId, 0, 1)], { wal });
  const { runs } = await coordinator.commitObject(commit);
  await coordinator.advanceFlushed({ lane: 0, slotSequence: 9, blockSequence: 90 });
  await coordinator.close();
  const reopened = await openOver(disk);
  assert.deepEqual(await reopened.commitObject(commit), { runs, replayed: true });
  assert.deepEqual(await reopened.flushedSlots(), [{ lane: 0, slotSequence: 9, blockSequence: 90 }, wal]);
  assert.deepEqual(await reopened.verify(), []);
});

test('a lane never goes back', async () => {
  const coordinator = await openOver(new SimulatedDisk({ directories: ['/store'] }));
  const streamId = await makeStream(coordinator, 's');
  await coordinator.advanceFlushed({ lane: 0, slotSequence: 5, blockSequence: 7 });
  await coordinator.advanceFlushed({ lane: 0, slotSequence: 5, blockSequence: 7 });
  for (const slotSequence of [4, 5]) {
    const wal = { lane: 0, slotSequence, blockSequence: 8 };
    await assert.rejects(coordinator.advanceFlushed(wal), coded('ERR_MILLRACE_CONFLICT'));
    await assert.rejects(commitRuns(coordinator, [sampleRun(streamId, 0, 1)], { wal }), coded('ERR_MILLRACE_CONFLICT'));
  }
  assert.equal((await coordinator.streamTotals(streamId)).nextOffset, 0);
});

for (const error of ['ENOSPC', 'EMFILE']) {
  test(`a correction of the clock that meets ${error} changes nothing, and commits go on`, async () => {
    const disk = new SimulatedDisk({ directories: ['/store'] });
    const clock = new ManualClock(9_000_000);
    const coordinator = await openOver(disk, { clock });
    await makeStream(coordinator, 'before');
    clock.jump(1_000_000);
    disk.onCall = ({ operation }) => (operation === 'create' ? { error } : undefined);
    await coordinator.correctClock();
    await makeStream(coordinator, 'after');
    const reopened = await openOver(disk.copy(), { clock });
    assert.deepEqual([(await reopened.stats()).now, (await reopened.streams()).length], [9_000_000, 2]);
    disk.onCall = undefined;
    await coordinator.correctClock();
    assert.equal((await coordinator.stats()).now, 1_000_000);
  });
}
overtakenContract('replayed from the log', openWith(64 * 1024 * 1024));
overtakenContract('loaded from a snapshot', openWith(1));
