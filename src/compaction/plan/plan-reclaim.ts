/** Plans jobs that may free space on a full disk, the most promising first. Pure. */
import { PAGE_BYTES } from '../../base/bytes.ts';
import type { Sliced } from '../../base/slices.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import { isCompacted } from '../../record/generation.ts';
import { JOB_LIMITS } from '../common/job-limits.ts';
import type { PlanRequest } from './plan-groups.ts';
import { planKeyCompaction } from './plan-keys.ts';
import type { ObjectFacts } from '../view/view.ts';

/**
 * Estimates of the bytes that a step adds to the manifest: for each output run, for each input run, and once for the
 * step.
 */
export const LOGGED_BYTES: Readonly<Record<'output' | 'input' | 'step', number>> = {
  output: 56,
  input: 10,
  step: PAGE_BYTES,
};

/**
 * Plans the rewrites that are expected to free space and to fit in `roomBytes`: first one job for several objects if
 * they fit together, and then one job for each object.
 */
export function* planFreeingRewrites(request: PlanRequest, roomBytes: number): Sliced<JobPlan[]> {
  const { view, settings, limits = JOB_LIMITS } = request;
  const gainful = view.objects
    .filter((object) => !object.leased && costOf(object) < Math.min(object.bytes, roomBytes))
    .sort((left, right) => costOf(left) / left.bytes - costOf(right) / right.bytes);
  yield view.objects.length;
  const group: string[] = [];
  let bytes = LOGGED_BYTES.step;
  let runs = 0;
  for (const object of gainful.slice(0, settings.maxInputs)) {
    bytes += costOf(object);
    runs += object.liveRuns;
    if (bytes > roomBytes || runs > limits.stepRuns) break;
    group.push(object.key);
  }
  const groups = [...(group.length > 1 ? [group] : []), ...gainful.map(({ key }) => [key])];
  return groups.map((keys) => reclaiming('rewrite', keys));
}

/**
 * Plans key compaction of whole streams, and then of each uncompacted object alone, which copies less of other streams.
 */
export function* planFreeingKeys(request: PlanRequest): Sliced<JobPlan[]> {
  const { view, limits = JOB_LIMITS } = request;
  const available = view.objects.filter(({ leased }) => !leased);
  const plans = yield* planKeyCompaction({ ...request, force: true, limits, available });
  // On a full disk, each job is first tried without writing, to measure its outputs. That is impossible for a sweep,
  // whose steps read each other's outputs. So the job takes only the objects with the sweep's new records.
  const whole = plans.map(({ sweep, inputKeys }) => sweep?.window ?? inputKeys);
  const planned = new Set(whole.flat());
  const dirty = available.filter((object) => object.keyedParts.length > 0 && !isCompacted(object));
  const single = dirty.filter(({ key }) => request.streamId === undefined || planned.has(key));
  return [...whole, ...single.map(({ key }) => [key])].map((keys) => reclaiming('keyCompaction', keys));
}

function costOf({ cleanBytes, liveRuns }: ObjectFacts): number {
  return cleanBytes + liveRuns * (LOGGED_BYTES.output + LOGGED_BYTES.input);
}

function reclaiming(kind: JobPlan['kind'], inputKeys: readonly string[]): JobPlan {
  return { kind, inputKeys, hints: { reason: 'full disk', spills: false, packs: true } };
}
