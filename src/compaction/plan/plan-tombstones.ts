/**
 * Plans the expiry of tombstones. Any kind of job may drop an expired tombstone that it rewrites, if no older record of
 * its key can be left. If no other job takes an object with expired tombstones, it gets a job of its own.
 */
import type { Sliced } from '../../base/slices.ts';
import { isCompacted, keepsTombstones } from '../../record/generation.ts';
import { trustedTime } from '../common/key-lag.ts';
import type { Needs } from '../common/needs.ts';
import type { CompactionView, ObjectFacts } from '../view/view.ts';
import { visitStreams } from './keyed-streams.ts';
import { type Plan, type PlanContext, planOf } from './plan-groups.ts';

const EXPIRES: Needs = { compacted: true };

/**
 * Plans a job for each compacted object with tombstones that is older than the shortest `tombstoneRetention` of its
 * streams. The job needs no other input, because key compaction has already dropped all older records of their keys.
 * `behindDirt` finds the exceptions, which get no job.
 */
export function* planTombstones({ available, view, settings }: PlanContext): Sliced<Plan[]> {
  const now = trustedTime(view.now, settings);
  const due = available
    .filter(keepsTombstones)
    .filter(
      ({ keyedParts, committedAt }) => now > committedAt + keyedParts.tombstoneRetention(settings.tombstoneRetention),
    );
  const refused = yield* behindDirt(view, due);
  return due
    .filter((object) => !refused.has(object))
    .map((object) => planOf('keyCompaction', 'expired tombstones', [object], EXPIRES));
}

/**
 * Returns the plans, with permission to drop expired tombstones where that is safe. Sweeps are left unchanged, because
 * each of their steps works out what is safe.
 */
export function* expiringTombstones(plans: Plan[], view: CompactionView): Sliced<Plan[]> {
  if (plans.length === 0) return plans;
  const compacted = new Map(view.objects.filter(isCompacted).map((object) => [object.key, object]));
  const inputsOf = ({ inputKeys }: Plan): ObjectFacts[] => inputKeys.flatMap((key) => compacted.get(key) ?? []);
  const concerned = new Set(plans.filter((plan) => plan.sweep === undefined && inputsOf(plan).some(keepsTombstones)));
  const refused = yield* behindDirt(view, [...concerned].flatMap(inputsOf));
  return plans.map((plan) => {
    const isSafe = concerned.has(plan) && !inputsOf(plan).some((object) => refused.has(object));
    return isSafe ? { ...plan, hints: { ...plan.hints, ...EXPIRES } } : plan;
  });
}

/**
 * Finds the objects that must keep their tombstones, because earlier records of the same stream are uncompacted and may
 * have the same keys. Even an object that is flagged as compacted can be among them. The flag is stored as a generation
 * of 256 or more, which earlier releases could also reach by 256 forced merges.
 */
function* behindDirt(view: CompactionView, objects: readonly ObjectFacts[]): Sliced<Set<ObjectFacts>> {
  const found = new Set<ObjectFacts>();
  yield* visitStreams(view, objects, (parts) => {
    const dirtyFrom = parts.find(({ object, part }) => !isCompacted(object) && part.records > 0)?.part.firstOffset;
    for (const { object, part } of parts) if (part.endOffset > (dirtyFrom ?? Infinity)) found.add(object);
  });
  return found;
}
