/**
 * What `cutRuns` answers, found stream by stream for a coordinator without it. Below the log start it sees only runs
 * with tracking. Others are held there only behind a tracking snapshot, which a store without a WAL never writes.
 */
import { type Coordinator, type CutRun, ONE_RUN } from '../coordinator.ts';
import { unlessGone } from '../unless-gone.ts';

const ALL_RUNS = { maxRuns: Number.MAX_SAFE_INTEGER, maxBytes: Number.MAX_SAFE_INTEGER };

export async function findCutRuns(coordinator: Coordinator): Promise<CutRun[]> {
  const cut = new Map<string, CutRun>();
  for (const { streamId } of await coordinator.streams()) {
    const front = await unlessGone(coordinator.findRuns(streamId, 0, ONE_RUN), undefined);
    if (front === undefined) continue;
    const { runs } = front.epoch > 0 ? await unlessGone(coordinator.findRuns(streamId, 0, ALL_RUNS), front) : front;
    const held = front.firstOffset > 0 ? await unlessGone(coordinator.findTrackingRuns(streamId), []) : [];
    for (const run of [...held, ...runs]) {
      const isCut = run.firstOffset < front.firstOffset || run.endOffset < run.nextOffset;
      if (isCut && run.records > 0)
        cut.set(`${run.objectKey}:${run.byteOffset}`, { ...run, logStart: front.firstOffset });
    }
  }
  return [...cut.values()];
}
