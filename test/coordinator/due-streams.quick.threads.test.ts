/** The indexes of what is due follow every change: they answer as those of a freshly loaded state do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ManualClock } from '../../src/base/clock.ts';
import type { LocalCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import type { StreamConfig } from '../../src/record/stream-config.ts';
import {
  commitRuns,
  makeStream,
  mergedOutput,
  PLAIN,
  reserveKey,
  sampleRun,
} from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { openOver } from './fixture.ts';
import { shortOrLong } from '../support/length.ts';
import { trimRuns } from '../support/retention.ts';

const MINUTE = 60_000;
const CONFIGS: readonly Partial<StreamConfig>[] = [
  {},
  { retention: { maxAge: 3 * MINUTE } },
  { retention: { maxAge: MINUTE }, deletionDeadline: 7 * MINUTE },
  { retention: { maxBytes: 50 }, deletionDeadline: 5 * MINUTE },
];

interface Turn {
  readonly coordinator: LocalCoordinator;
  readonly clock: ManualClock;
  readonly streamId: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly epoch: number;
  /** 0 to 7. */
  readonly choice: number;
}

function append({ coordinator, clock, streamId, nextOffset, epoch, choice }: Turn): Promise<unknown> {
  const firstTimestamp = clock.now() + (choice - 4) * MINUTE;
  const more = { epoch, firstTimestamp, lastTimestamp: firstTimestamp + MINUTE };
  return commitRuns(coordinator, [sampleRun(streamId, nextOffset, 4, more)]);
}

const STEPS: readonly ((turn: Turn) => unknown)[] = [
  append,
  append,
  append,
  ({ coordinator, streamId, choice }) =>
    coordinator.configureStream(streamId, () => ({ ...PLAIN, ...CONFIGS[choice % 4] })),
  ({ coordinator, streamId, firstOffset, nextOffset, choice }) =>
    coordinator.trim(streamId, Math.min(nextOffset, firstOffset + choice)),
  ({ coordinator, streamId, firstOffset, nextOffset, epoch, choice }) =>
    coordinator.truncateStream({ streamId, nextOffset: Math.max(firstOffset, nextOffset - choice), epoch: epoch + 1 }),
  async ({ coordinator, streamId, choice }) => {
    await coordinator.deleteStream(streamId);
    await makeStream(coordinator, `after ${streamId}`, CONFIGS[choice % 4]);
  },
  ({ coordinator, clock }) => trimRuns(coordinator, clock),
  ({ clock, choice }) => clock.advance(choice * MINUTE),
  async ({ coordinator, clock, choice }) => {
    clock.jump(clock.now() - (choice + 2) * MINUTE);
    await coordinator.correctClock();
  },
  async ({ coordinator }) => {
    const inputKeys = (await coordinator.listObjects({})).map(({ key }) => key);
    if (inputKeys.length === 0) return;
    const job = (await coordinator.claimJob('worker', { kind: 'rewrite', inputKeys, hints: {} }, MINUTE))!;
    const outputs = [mergedOutput(job, await reserveKey(coordinator))];
    await coordinator.commitJob({ jobId: job.jobId, token: job.token, outputs, dropped: [] });
  },
];

async function assertAsFresh(coordinator: LocalCoordinator, fresh: LocalCoordinator): Promise<void> {
  assert.deepEqual(await coordinator.dueStreams('runs'), await fresh.dueStreams('runs'));
  assert.deepEqual(await coordinator.cutRuns(), await fresh.cutRuns());
  // An index may go on naming a stream whose first run was in the future once.
  const expiring = await coordinator.dueStreams('records');
  for (const streamId of await fresh.dueStreams('records')) assert.ok(expiring.includes(streamId));
  const { shortestDeadline, sharedConfig } = await coordinator.streamRules();
  const configs = (await fresh.streams()).map(({ config }) => config);
  assert.equal(shortestDeadline, Math.min(...configs.map(({ deletionDeadline }) => deletionDeadline ?? Infinity)));
  for (const config of configs) assert.deepEqual(sharedConfig ?? config, config);
}

test('what is due stays current in a writer and its follower, whatever changes', async () => {
  const steps = fc.array(fc.tuple(fc.nat(STEPS.length - 1), fc.nat(1), fc.nat(7)), { minLength: 30, maxLength: 40 });
  const property = fc.property(steps, async (history) => {
    const disk = new SimulatedDisk({ directories: ['/store'] });
    const clock = new ManualClock(1_000 * MINUTE);
    const coordinator = await openOver(disk, { clock, logBytesMin: 1_000 });
    for (const name of ['a', 'b']) await makeStream(coordinator, name, CONFIGS[1]);
    const follower = await openOver(disk, { clock, readOnly: true });
    for (const [step, place, choice] of history) {
      const { streamId } = (await coordinator.streams())[place]!;
      const { firstOffset, nextOffset, epoch } = await coordinator.streamTotals(streamId);
      await STEPS[step]!({ coordinator, clock, streamId, firstOffset, nextOffset, epoch, choice });
      // Records the time, and waits for a snapshot that is under way.
      await reserveKey(coordinator);
      await coordinator.deleteStream(streamId + 1_000);
      await follower.refresh();
      const fresh = await openOver(disk, { clock, readOnly: true });
      await assertAsFresh(coordinator, fresh);
      await assertAsFresh(follower, fresh);
      await fresh.close();
    }
    await Promise.all([follower.close(), coordinator.close()]);
  });
  await fc.assert(property, { numRuns: shortOrLong(8, 20) });
});
