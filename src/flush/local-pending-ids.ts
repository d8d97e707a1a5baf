/** Attaches pending ids to the runs of a diskless store's commit, so that the coordinator can detect duplicates. */
import { mapped, type Sliced } from '../base/slices.ts';
import type { CommitRun, PendingLastId } from '../coordinator/coordinator.ts';
import type { FlushedRun } from './flush-job.ts';

const RUN_WORK = { withoutIds: 0.1, withIds: 2 };

/** By stream id, the pending ids in the order of the stream's runs. Their offsets are local offsets. */
export type LocalPendingIds = ReadonlyMap<number, readonly PendingLastId[]>;

/** Gives each run the pending ids of its records, with their offsets changed to count from the start of that run. */
export function withPendingIds(runs: readonly FlushedRun[], pendingIds: LocalPendingIds): Sliced<CommitRun[]> {
  let taken = 0;
  return mapped(runs, pendingIds.size === 0 ? RUN_WORK.withoutIds : RUN_WORK.withIds, (run, index) => {
    const ofStream = pendingIds.get(run.streamId);
    if (ofStream === undefined) return run;
    if (runs[index - 1]?.streamId !== run.streamId) taken = 0;
    const publishers: PendingLastId[] = [];
    for (let pendingId = ofStream[taken]; pendingId !== undefined; pendingId = ofStream[taken]) {
      const offset = pendingId.offset - run.localOffset;
      if (offset >= run.nextOffset) break;
      const { reference, previousId, firstId, publishingId } = pendingId;
      publishers.push({ reference, previousId, firstId, publishingId, offset });
      taken += 1;
    }
    return publishers.length === 0 ? run : { ...run, publishers };
  });
}
