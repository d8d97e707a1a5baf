/** Where a consumer of a shared store resumes. */
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import type { Coordinator, TrackedOffsets } from '../coordinator/coordinator.ts';
import { checkReference } from '../tracking/reference.ts';

/**
 * A coordinator lists the offsets of all consumers at once: those that start together share one listing. `tracked`
 * lists them with what this process has not written yet, unless the store is read-only.
 */
export async function sharedOffset(
  coordinator: Coordinator,
  lookups: SharedLookups,
  streamId: number,
  reference: string,
  tracked: () => TrackedOffsets | Promise<TrackedOffsets> | undefined,
): Promise<number | undefined> {
  checkReference(reference);
  const list = async (): Promise<TrackedOffsets> =>
    tracked() ?? coordinator.trackedOffsets(streamId, { belowStart: true });
  return (await lookups.share(`${streamId}:offsets`, list)).offsets.get(reference);
}
