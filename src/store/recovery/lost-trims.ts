/** A damaged WAL may end below a pending trim, which would then remove the records that take the lost offsets. */
import { inSlices, Slicer } from '../../base/slices.ts';
import { ONE_RUN } from '../../coordinator/coordinator.ts';
import { reaches } from '../../coordinator/state/pending-trims.ts';
import { flushRecovered, LANE, type OpenedBase, type OpenedLog, recoverLog } from './open-log.ts';
import { recoveredStreams } from './recovered-streams.ts';

/** Ends such trims where their streams end. The lanes of producers are in segments already. */
export async function settleLostTrims(base: OpenedBase, log: OpenedLog): Promise<OpenedLog> {
  if (!(await hasLostTrims(base, log))) return log;
  // First, so that the trims still apply to the records that are left.
  await flushRecovered(base, LANE, log);
  await base.coordinator.dropPendingTrims();
  return { ...(await recoverLog(base, LANE, log.geometry)), report: log.report, replaced: log.replaced };
}

async function hasLostTrims({ coordinator }: OpenedBase, { ring, recovered }: OpenedLog): Promise<boolean> {
  const trims = await coordinator.pendingTrims();
  if (trims.size === 0) return false;
  const streams = await inSlices(recoveredStreams(ring, recovered.frames));
  const slicer = new Slicer();
  for (const [streamId, trim] of trims) {
    if (!reaches(streams.get(streamId) ?? (await coordinator.findRuns(streamId, 0, ONE_RUN)), trim)) return true;
    await slicer.spend(2);
  }
  return false;
}
