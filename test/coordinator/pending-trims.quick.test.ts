/** Trims that the manifest takes before their records or truncations are committed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import type { CommitRun, Truncation } from '../../src/coordinator/coordinator.ts';
import type { LocalCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import { PLAIN, sampleCommit, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { coded } from '../support/test-store.ts';
import { openOver } from './fixture.ts';

const START = 1_000_000;
const DEADLINE = 5_000;

async function commit(coordinator: LocalCoordinator, runs: CommitRun[], truncations: Truncation[] = []) {
  const [key = ''] = (await coordinator.reserveObjects(1)).keys;
  await coordinator.commitObject(sampleCommit(key, runs, { truncations }));
  assert.deepEqual(await coordinator.verify(), []);
  return (await coordinator.listObjects({})).find((object) => object.key === key);
}

async function made(): Promise<{ coordinator: LocalCoordinator; disk: SimulatedDisk; clock: ManualClock }> {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  const clock = new ManualClock(START);
  const coordinator = await openOver(disk, { clock });
  await coordinator.createStream('trimmed', { ...PLAIN, deletionDeadline: DEADLINE });
  await coordinator.createStream('other', PLAIN);
  return { coordinator, disk, clock };
}

async function rangeOf(coordinator: LocalCoordinator): Promise<number[]> {
  const { firstOffset, nextOffset, records } = await coordinator.streamTotals(1);
  return [firstOffset, nextOffset, records];
}

test('a pending trim frees the committed runs at once, and each commit applies more of it', async () => {
  const { coordinator } = await made();
  await commit(coordinator, [sampleRun(1, 0, 10)]);
  await assert.rejects(coordinator.trim(1, 25), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
  assert.equal((await coordinator.trimUnflushed(1, 25, 0)).runs, 1);
  assert.deepEqual(await coordinator.listObjects({}), []);
  assert.equal((await commit(coordinator, [sampleRun(1, 10, 10), sampleRun(2, 0, 1)]))?.liveRuns, 1);
  assert.deepEqual(await rangeOf(coordinator), [25, 20, 0]);
  await commit(coordinator, [sampleRun(1, 20, 10)]);
  assert.deepEqual(await rangeOf(coordinator), [25, 30, 5]);
  assert.equal((await coordinator.pendingTrims()).size, 0);
});

for (const [kept, logBytesMin] of [
  ['log', Infinity],
  ['snapshot', 1],
] as const) {
  test(`a deadline counts from the trim, which the ${kept} keeps`, async () => {
    const { coordinator, disk, clock } = await made();
    await coordinator.close();
    const trimming = await openOver(disk, { clock, logBytesMin });
    await trimming.trimUnflushed(1, 5, 0);
    await trimming.close();
    clock.advance(100 * DEADLINE);
    const reopened = await openOver(disk, { clock });
    assert.equal((await commit(reopened, [sampleRun(1, 0, 10)]))?.rewriteBy, START + DEADLINE);
  });
}

test('a trim that is complete no longer sets the deadline of later ones', async () => {
  const { coordinator, clock } = await made();
  await coordinator.trimUnflushed(1, 5, 0);
  clock.advance(100);
  await coordinator.trimUnflushed(1, 15, 0);
  await commit(coordinator, [sampleRun(1, 0, 10)]);
  assert.equal((await commit(coordinator, [sampleRun(1, 10, 10)]))?.rewriteBy, START + 100 + DEADLINE);
});

test('only a truncation that came before a trim may go below its log start', async () => {
  const { coordinator } = await made();
  await commit(coordinator, [sampleRun(1, 0, 5, { trackingBytes: 20, trackingSnapshot: true })]);
  await commit(coordinator, [sampleRun(1, 5, 0, { trackingBytes: 20 })]);
  await commit(coordinator, [sampleRun(1, 5, 15)]);
  await coordinator.trimUnflushed(1, 12, 1);
  await commit(coordinator, [sampleRun(1, 5, 3, { epoch: 1 })], [{ streamId: 1, nextOffset: 5, epoch: 1 }]);
  assert.deepEqual(await rangeOf(coordinator), [12, 8, 0]);
  const later = coordinator.truncateStream({ streamId: 1, nextOffset: 6, epoch: 2 });
  await assert.rejects(later, coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
  await commit(coordinator, [sampleRun(1, 8, 6, { epoch: 1 })]);
  assert.deepEqual(await rangeOf(coordinator), [12, 14, 2]);
});
