/** What may come between retention's judgement of a stream and its trim. */
import assert from 'node:assert/strict';
import { type Coordinator, ONE_RUN } from '../../../src/coordinator/coordinator.ts';
import type { Retention } from '../../../src/deletion/retention/retention.ts';
import { commitRuns, makeStream, sampleRun, truncate } from '../../../src/testing/coordinator/samples.ts';
import { retentionOf } from '../../support/retention.ts';

type Change = (coordinator: Coordinator, streamId: number, whileLocked?: () => void) => Promise<unknown>;

/** Each leaves a stream `raced` that must keep all of its offsets from 0 to 20. */
export const CHANGES: Record<string, Change> = {
  configure: (coordinator, streamId, whileLocked) =>
    coordinator.configureStream(streamId, (config) => {
      whileLocked?.();
      return { ...config, retention: {} };
    }),
  truncation: async (coordinator, streamId) => {
    await truncate(coordinator, { streamId, nextOffset: 0, epoch: 1 });
    await commitRuns(coordinator, [sampleRun(streamId, 0, 20, { epoch: 1, ...young() })]);
  },
  deletion: async (coordinator, streamId) => {
    await coordinator.deleteStream(streamId);
    await commitRuns(coordinator, [sampleRun(await makeStream(coordinator, 'raced'), 0, 20)]);
  },
};

export const PASSES: Record<string, (retention: Retention) => Promise<unknown>> = {
  'whole runs': (retention) => retention.trimRuns(),
  records: (retention) => retention.pass(true),
};

export const EXPIRED = { firstTimestamp: 1e11, lastTimestamp: 1e11 };

function young() {
  return { firstTimestamp: Date.now(), lastTimestamp: Date.now() };
}

/** Runs `pass` over two expired streams, and `change` when it has decided to trim the first. */
export async function race(
  coordinator: Coordinator,
  pass: (retention: Retention) => Promise<unknown>,
  change: (streamId: number) => Promise<unknown>,
): Promise<void> {
  const config = { retention: { maxAge: 3_600_000 } };
  const raced = await makeStream(coordinator, 'raced', config);
  const other = await makeStream(coordinator, 'other', config);
  await commitRuns(coordinator, [sampleRun(raced, 0, 20, EXPIRED), sampleRun(other, 0, 20, EXPIRED)]);
  let changes = 0;
  const trim: Coordinator['trim'] = async (streamId, ...rest) => {
    if (streamId === raced) await change(streamId).then(() => (changes += 1));
    return coordinator.trim(streamId, ...rest);
  };
  const { retention, trimmed, failures } = retentionOf(coordinator, undefined, {
    coordinator: { trim, findRuns: (...question) => coordinator.findRuns(...question) } as Coordinator,
  });
  await pass(retention);
  assert.deepEqual([changes, trimmed, failures.length], [1, [[other, 20]], 0]);
  const { streamId } = (await coordinator.findStream('raced'))!;
  const { firstOffset, nextOffset } = await coordinator.findRuns(streamId, 0, ONE_RUN);
  assert.deepEqual([firstOffset, nextOffset, await coordinator.verify()], [0, 20, []]);
}
