/** Tombstones expire without appends: an output of key compaction that holds some is rewritten once they are old. */
import type { JobPlan } from '../coordinator/job.ts';
import { planOf, type PlanContext } from './plan-groups.ts';
import { COMPACTED_GENERATION, TOMBSTONE_FREE_GENERATION, TOMBSTONE_LEAD_MAX } from './stream-class.ts';
import type { ObjectFacts } from './view.ts';

/** A compacted object has no older record of its keys anywhere, so the job needs no other. */
export function planTombstones({ available, view, settings }: PlanContext): JobPlan[] {
  const due = available.filter(({ generation, keyedParts, lastTimestamp, committedAt }) => {
    if (generation < COMPACTED_GENERATION || generation >= TOMBSTONE_FREE_GENERATION) return false;
    const newest = Math.min(lastTimestamp, committedAt + TOMBSTONE_LEAD_MAX);
    return keyedParts.length > 0 && view.now > newest + settings.tombstoneRetention;
  });
  if (due.length === 0) return [];
  // In stores of earlier releases, 256 forced merges can have raised an uncompacted object to a compacted generation.
  const dirtyFrom = firstDirtyOffsets(view.objects);
  return due
    .filter(({ keyedParts }) =>
      [...keyedParts].every((part) => part.endOffset <= (dirtyFrom.get(part.streamId) ?? Infinity)),
    )
    .map((object) => {
      const plan = planOf('keyCompaction', 'expired tombstones', [object]);
      return { ...plan, hints: { ...plan.hints, compacted: true } };
    });
}

/** Whether an object awaits key compaction for so long that its tombstones, if it has any, have expired. */
export function hasOutlastedTombstones(object: ObjectFacts, { view, settings }: PlanContext): boolean {
  return object.generation < COMPACTED_GENERATION && view.now > object.committedAt + settings.tombstoneRetention;
}

/** By keyed stream, where its records begin that were never compacted. */
function firstDirtyOffsets(objects: readonly ObjectFacts[]): Map<number, number> {
  const offsets = new Map<number, number>();
  for (const { generation, keyedParts } of objects) {
    if (generation >= COMPACTED_GENERATION) continue;
    for (const { streamId, firstOffset, records } of keyedParts) {
      if (records > 0) offsets.set(streamId, Math.min(firstOffset, offsets.get(streamId) ?? Infinity));
    }
  }
  return offsets;
}
