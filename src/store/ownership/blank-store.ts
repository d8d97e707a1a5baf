/** A store that has stored nothing yet: it inherits no object, so it may be the first to claim its location. */
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { hasStreamsOrFeeds } from '../../coordinator/select-streams.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { isSegmentOf } from './segment-origin.ts';

/** A location may hold any number of other stores' segments, and each costs a request. */
export const SEGMENTS_PROBED_MAX = 32;

/** With a directory, a stream may have records that are only in the WAL. */
export async function isBlank(coordinator: Coordinator, hasDirectory: boolean): Promise<boolean> {
  const { objects } = await coordinator.stats();
  return objects.committed + objects.deleting === 0 && !(hasDirectory && (await hasStreamsOrFeeds(coordinator)));
}

/** A blank store may be an early copy of one that has written since. */
export async function hasSegmentsOf(objects: ObjectStore, storeId: Uint8Array): Promise<boolean> {
  let probed = 0;
  for await (const entry of await Promise.resolve(objects.list('segments/'))) {
    if (await isSegmentOf(objects, storeId, entry)) return true;
    if ((probed += 1) === SEGMENTS_PROBED_MAX) break;
  }
  return false;
}
