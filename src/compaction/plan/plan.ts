/** Runs all planners on a view, and returns their jobs, most urgent first. No object is in two jobs. Pure. */
import type { Sliced } from '../../base/slices.ts';
import { isFirstGeneration } from '../../record/generation.ts';
import { JOB_LIMITS } from '../common/job-limits.ts';
import type { Plan, Planner, PlanRequest } from './plan-groups.ts';
import { planKeyCompaction, planKeyDeadlines, planOverfull } from './plan-keys.ts';
import { planMerges } from './plan-merge.ts';
import { withPacking } from './plan-packing.ts';
import { planAged, planDeadlines, planDirty, planForced, planTracking } from './plan-rewrite.ts';
import { planPiledRuns } from './plan-runs.ts';
import { expiringTombstones, planTombstones } from './plan-tombstones.ts';
import { DUMP_GRACE, graceOf, shortGrace } from '../view/grace.ts';
import { holdsStream, type ObjectFacts } from '../view/view.ts';

/** Deadlines are guarantees to the user, so these planners may even take objects away from an unfinished merge. */
const DEADLINE_PLANNERS: readonly Planner[] = [planKeyDeadlines, planDeadlines];

/**
 * The planners, most urgent first. Key compaction and rewrites of objects with much dead data free space, so they come
 * before merges, which need space.
 */
const PLANNERS: readonly Planner[] = [
  ...DEADLINE_PLANNERS,
  planOverfull,
  planKeyCompaction,
  planTombstones,
  planDirty,
  planPiledRuns,
  planMerges,
  planForced,
  planTracking,
  planAged,
];

/** Returns the due jobs whose inputs no other job holds. */
export function* findJobs(request: PlanRequest): Sliced<Plan[]> {
  const { view, streamId, force = false, requestedAt = Infinity, limits = JOB_LIMITS, busy } = request;
  // A call of `compact` leaves out objects that were flushed after it began, or it would never end under steady
  // appends.
  const isLater = (object: ObjectFacts): boolean => isFirstGeneration(object) && object.committedAt > requestedAt;
  const isWanted = (object: ObjectFacts): boolean => streamId === undefined || holdsStream(object, streamId);
  const grace = request.keepsDumps === true ? DUMP_GRACE : graceOf(request.settings);
  const isShortened = (view.shortestDeadline ?? Infinity) < grace.leastDeadline;
  const settings = { ...request.settings, deleteGrace: isShortened ? shortGrace(grace.length) : grace.length };
  const { minAge } = settings;
  const isRipe = (object: ObjectFacts): boolean => isFirstGeneration(object) || view.now - object.committedAt >= minAge;
  let free = view.objects.filter((object) => !object.leased && !isLater(object) && isWanted(object));
  let plans: Plan[] = [];
  for (const [rank, planner] of PLANNERS.entries()) {
    if (rank === DEADLINE_PLANNERS.length && minAge > 0 && !force) free = free.filter(isRipe);
    const yields = (key: string): boolean => busy?.get(key) === 'merge' && DEADLINE_PLANNERS.includes(planner);
    const available = busy === undefined ? free : free.filter(({ key }) => !busy.has(key) || yields(key));
    const planned = planner({ ...request, settings, force, limits, available });
    const found = Array.isArray(planned) ? planned : yield* planned;
    yield available.length / 2;
    if (found.length === 0) continue;
    plans = plans.concat(found.map((plan) => ({ ...plan, rank })));
    const taken = new Set(found.flatMap(({ inputKeys }) => inputKeys));
    free = free.filter(({ key }) => !taken.has(key));
  }
  const available = free.filter(({ key }) => busy?.has(key) !== true);
  return yield* expiringTombstones(withPacking(plans, { ...request, force, limits, available }), view);
}
