/** Retention judges a stream first and trims it later. The coordinator must notice what has come in between. */
import assert from 'node:assert/strict';
import type { Coordinator, TrimBasis } from '../../coordinator/coordinator.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { commitRuns, makeStream, PLAIN, sampleRun, truncate } from './samples.ts';
import type { Bench } from './bench.ts';
import { withCode } from '../object-store-contract.ts';

const JUDGED: TrimBasis = { epoch: 0, config: { ...PLAIN, retention: { maxAge: 5000, maxBytes: 100 } } };

type Change = (coordinator: Coordinator, streamId: number) => Promise<unknown>;

function configuring(settings: Partial<StreamConfig>): Change {
  return (coordinator, streamId) => coordinator.configureStream(streamId, (config) => ({ ...config, ...settings }));
}

const CHANGES: Readonly<Record<string, Change>> = {
  'a new maxAge': configuring({ retention: { maxAge: 5001, maxBytes: 100 } }),
  'a new maxBytes': configuring({ retention: { maxAge: 5000 } }),
  'a new cleanup': configuring({ cleanup: 'compact' }),
  'a truncation': (coordinator, streamId) => truncate(coordinator, { streamId, nextOffset: 5, epoch: 1 }),
  'a truncation and new records': async (coordinator, streamId) => {
    await truncate(coordinator, { streamId, nextOffset: 5, epoch: 1 });
    await commitRuns(coordinator, [sampleRun(streamId, 5, 15, { epoch: 1 })]);
  },
};

async function judged(coordinator: Coordinator, name: string): Promise<number> {
  const streamId = await makeStream(coordinator, name, JUDGED.config);
  await commitRuns(coordinator, [sampleRun(streamId, 0, 10), sampleRun(streamId, 10, 10)]);
  return streamId;
}

export function retention({ test, coordinator }: Bench): void {
  for (const [what, change] of Object.entries(CHANGES)) {
    test(`a trim that was judged before ${what} is refused, and one beside it is not`, async () => {
      const changed = await judged(coordinator, 'changed');
      const other = await judged(coordinator, 'other');
      await change(coordinator, changed);
      await Promise.all([
        assert.rejects(coordinator.trim(changed, 10, JUDGED), withCode('ERR_MILLRACE_CONFLICT')),
        coordinator.trim(other, 10, JUDGED),
      ]);
      assert.equal((await coordinator.streamTotals(changed)).firstOffset, 0);
      assert.equal((await coordinator.streamTotals(other)).firstOffset, 10);
    });
  }

  test('a trim that was judged before a deletion spares a new stream of that name', async () => {
    const deleted = await judged(coordinator, 's');
    await coordinator.deleteStream(deleted);
    const successor = await judged(coordinator, 's');
    await assert.rejects(coordinator.trim(deleted, 10, JUDGED), withCode('ERR_MILLRACE_STREAM_NOT_FOUND'));
    assert.equal((await coordinator.streamTotals(successor)).firstOffset, 0);
  });

  test('appends, trims and new metadata leave the judgement valid', async () => {
    const streamId = await judged(coordinator, 's');
    await commitRuns(coordinator, [sampleRun(streamId, 20, 10)]);
    await coordinator.trim(streamId, 5);
    await configuring({ metadata: { owner: 'a' } })(coordinator, streamId);
    assert.deepEqual(await coordinator.trim(streamId, 10, JUDGED), { firstOffset: 10, runs: 1, bytes: 100 });
  });
}
