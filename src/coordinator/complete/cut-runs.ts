/** The runs that a log start or a truncation cuts. A store can have one for each of its streams. */
import { Slicer } from '../../base/slices.ts';
import { type Coordinator, type CutRun, ONE_RUN } from '../coordinator.ts';
import type { StreamRange } from '../job.ts';
import { unlessGone } from '../unless-gone.ts';
import type { ChangeQueries, CutStamp } from './change-queries.ts';

const ALL_RUNS = { maxRuns: Number.MAX_SAFE_INTEGER, maxBytes: Number.MAX_SAFE_INTEGER };
const STREAM_WORK = 8;

export interface CutBlock extends StreamRange {
  /** `undefined` if the coordinator cannot tell whether the runs have changed. */
  readonly stamp: CutStamp['stamp'] | undefined;
  runs(): Promise<CutRun[]>;
}

export async function cutBlocks(coordinator: ChangeQueries): Promise<CutBlock[]> {
  const runs = async (...block: [StreamRange?]): Promise<CutRun[]> =>
    (await coordinator.cutRuns?.(...block)) ?? findCutRuns(coordinator);
  const stamps = coordinator.cutRuns === undefined ? undefined : await coordinator.cutStamps?.();
  if (stamps === undefined) return [{ from: 0, to: Infinity, stamp: undefined, runs }];
  return stamps.map(({ from, to, stamp }) => ({
    from,
    to,
    stamp,
    // A user's wrapper of `cutRuns` may drop the argument.
    runs: async () => (await runs({ from, to })).filter(({ streamId }) => streamId >= from && streamId < to),
  }));
}

/**
 * What `cutRuns` answers, found stream by stream for a coordinator without it. Below the log start it sees only runs
 * with tracking. Others are held there only behind a tracking snapshot, which a store without a WAL never writes.
 */
async function findCutRuns(coordinator: Coordinator): Promise<CutRun[]> {
  const cut = new Map<string, CutRun>();
  const slicer = new Slicer();
  for (const { streamId } of await coordinator.streams()) {
    await slicer.spend(STREAM_WORK);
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
