/** Tombstones expire without appends: an output of key compaction that holds some is rewritten once they are old. */
import type { Sliced } from '../../base/slices.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import { visitStreams } from './keyed-streams.ts';
import { planOf, type PlanContext } from './plan-groups.ts';
import { isCompacted, keepsTombstones } from '../common/generation.ts';
import { TOMBSTONE_LEAD_MAX } from '../common/stream-class.ts';
import type { ObjectFacts } from '../view/view.ts';

/** A compacted object has no older record of its keys anywhere, so the job needs no other. */
export function* planTombstones({ available, view, settings }: PlanContext): Sliced<JobPlan[]> {
  const due = available.filter(keepsTombstones).filter(({ keyedParts, lastTimestamp, committedAt }) => {
    const newest = Math.min(lastTimestamp, committedAt + TOMBSTONE_LEAD_MAX);
    return keyedParts.length > 0 && view.now > newest + settings.tombstoneRetention;
  });
  // In stores of earlier releases, 256 forced merges can have raised an uncompacted object to a compacted generation.
  const behindDirt = new Set<ObjectFacts>();
  yield* visitStreams(view, due, (parts) => {
    const dirtyFrom = parts.find(({ object, part }) => !isCompacted(object) && part.records > 0)?.part.firstOffset;
    for (const { object, part } of parts) if (part.endOffset > (dirtyFrom ?? Infinity)) behindDirt.add(object);
  });
  return due
    .filter((object) => !behindDirt.has(object))
    .map((object) => planOf('keyCompaction', 'expired tombstones', [object], { compacted: true }));
}

/** Whether an object awaits key compaction for so long that its tombstones, if it has any, have expired. */
export function hasOutlastedTombstones(object: ObjectFacts, { view, settings }: PlanContext): boolean {
  return !isCompacted(object) && view.now > object.committedAt + settings.tombstoneRetention;
}
