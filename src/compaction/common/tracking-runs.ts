/**
 * Finds the runs whose tracking is still needed: a stream's newest snapshot and the deltas after it. A newer snapshot
 * can only make more runs obsolete, so a run that is not needed now will never be needed again.
 */
import type { FoundRun, RunCoordinator, RunReference } from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';

/** Returns the stream's runs with needed tracking, in order, or none if the stream has been deleted. */
export function neededTracking(coordinator: RunCoordinator, streamId: number): Promise<readonly FoundRun[]> {
  return unlessGone(coordinator.findTrackingRuns(streamId), []);
}

/** Returns a name for the run that is unique in the store. */
export function runName({ objectKey, byteOffset }: RunReference): string {
  return `${objectKey}:${byteOffset}`;
}
