import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SHORT_DEADLINE } from '../../src/coordinator/object-deadline.ts';
import { mergedOutput, reserveKey } from '../../src/testing/coordinator/samples.ts';
import { DAY, MINUTE, plain, START, World } from '../compaction/world.ts';

for (const [name, deletionDeadline, expected] of [
  ['a short mark of one input lowers', SHORT_DEADLINE, SHORT_DEADLINE],
  ['a longer mark of one input leaves', SHORT_DEADLINE + 1, DAY],
] as const) {
  test(`${name} the date that an output with dead records inherits from another`, async () => {
    const world = await World.open();
    const { coordinator } = world;
    const [kept, doomed] = [await world.stream('kept'), await world.stream('doomed', { deletionDeadline: DAY })];
    const flagged = await world.append({ streamId: kept, records: plain(1) });
    await coordinator.configureStream(kept, (config) => ({ ...config, deletionDeadline }));
    const dated = await world.append({ streamId: doomed, records: plain(1) });
    const job = (await coordinator.claimJob(
      'worker',
      { kind: 'merge', inputKeys: [flagged, dated], hints: {} },
      MINUTE,
    ))!;
    const outputs = [mergedOutput(job, await reserveKey(coordinator))];
    await coordinator.deleteStream(doomed);
    await coordinator.commitJob({ jobId: job.jobId, token: job.token, outputs, dropped: [] });
    const [output] = await coordinator.listObjects({ state: 'committed' });
    assert.deepEqual([output?.rewriteBy, output?.laterDeadline], [START + expected, undefined]);
  });
}
