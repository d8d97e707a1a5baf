/**
 * Decides which jobs pack. Normally all do, unless merges are behind or appends are fast. An unpacked object with a
 * zstd stream that no job takes gets a rewrite whose only purpose is packing, once it is old enough. With `force`, so
 * does an object that was packed before there were Bloom filters.
 */
import { PAGE_BYTES } from '../../base/bytes.ts';
import { isFirstGeneration } from '../../record/generation.ts';
import { runBound } from '../common/job-limits.ts';
import { groupsOf, liveBytesOf, liveRunsOf, type Plan, type PlanContext, planOf } from './plan-groups.ts';

/** While appends are fast, only objects of at least this age are packed, by one job in each round. */
const OVERDUE_AGE = 3_600_000;

/**
 * Returns the `plans` of the other planners, with permission to pack. They do not get it if together they read
 * `packedBytes` or more. Unless a call of `compact()` is under way, they also do not get it while appends are fast, or
 * while merges are *behind*: when more merges are due than can run at once, or the store has over twice its bound of
 * runs. Unless those bytes or merges forbid packing, it adds jobs that only pack while fewer than `maxConcurrentJobs`
 * jobs would run, but without such a call at most one.
 */
export function withPacking(plans: Plan[], context: PlanContext): Plan[] {
  const { view, settings, limits, force, busy, isCall = false, packedBytes = 0, freeBytes = Infinity } = context;
  const isLoaded = context.isLoaded === true && !isCall;
  const taken = new Set(plans.flatMap(({ inputKeys }) => inputKeys));
  const room = packedBytes - liveBytesOf(view.objects.filter(({ key }) => taken.has(key)));
  const isBehind =
    plans.filter(({ kind }) => kind === 'merge').length > settings.maxConcurrentJobs ||
    liveRunsOf(view.objects) > 2 * runBound(view.streams, liveBytesOf(view.objects), limits);
  if (room <= 0 || (isBehind && !isCall)) return plans;
  const idleWorkers = Math.max(0, settings.maxConcurrentJobs - plans.length - Math.min(1, busy?.size ?? 0));
  const maxBytes = Math.min(room, freeBytes);
  const due = context.available.filter((object) => {
    if (object.liveBytes > maxBytes) return false;
    if (object.awaitsBlooms === true) return force;
    // The size of an object is a multiple of the page size, so packing cannot shrink an object of one page.
    if (!object.awaitsPacking || object.cleanBytes <= PAGE_BYTES) return false;
    const age = view.now - object.committedAt;
    return isLoaded ? age >= OVERDUE_AGE : force || !isFirstGeneration(object) || age >= settings.maxFirstGenerationAge;
  });
  const groups = groupsOf(due, { maxInputs: settings.maxInputs, maxBytes: Math.min(maxBytes, settings.targetBytes) });
  const own = groups.slice(0, isCall ? idleWorkers : Math.min(1, idleWorkers)).map((group) => {
    return {
      ...planOf('rewrite', 'packing', group, { continues: !isLoaded, packs: true }),
      rank: Number.MAX_SAFE_INTEGER,
    };
  });
  return [...plans.map((plan) => ({ ...plan, hints: { ...plan.hints, packs: !isLoaded } })), ...own];
}
