/** Every job packs, unless merges are behind. An object that no such job takes is rewritten for that alone. */
import { PAGE_BYTES } from '../../base/bytes.ts';
import { isFirstGeneration } from '../../record/generation.ts';
import { runBound } from '../common/job-limits.ts';
import { groupsOf, liveBytesOf, liveRunsOf, type Plan, type PlanContext, planOf } from './plan-groups.ts';

/** While appends are fast, only objects of this age are packed, and only one job's worth in each interval. */
const OVERDUE_AGE = 3_600_000;

/**
 * The `plans` of the other planners, with leave to pack unless more merges are due than can run, or flushes may be
 * waiting for them. Packing by itself gets only the workers that they leave, and in the background only one.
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
    // Objects are whole pages.
    if (!object.awaitsPacking || object.cleanBytes <= PAGE_BYTES || object.liveBytes > maxBytes) return false;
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
