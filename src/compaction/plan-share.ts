/** Plans for little time or little room: jobs small enough to finish. Pure. */
import type { JobPlan } from '../coordinator/job.ts';
import { planJobs } from './plan.ts';
import { planOf, type PlanRequest } from './plan-groups.ts';
import type { ObjectFacts } from './view.ts';

/** The disk that holds the objects. */
export interface Room {
  /** What a job may write while it is full. */
  readonly outputBytes: number;
  isFull(): boolean;
  /** Runs a job with room set aside for it; `undefined` when there is none. */
  lend<T>(job: () => Promise<T>): Promise<T | undefined>;
}

/** On a full disk: a rewrite of mostly dead objects whose live remainder fits in `outputBytes`. */
export function planReclaim({ view, settings }: PlanRequest, outputBytes: number): JobPlan | undefined {
  const inputs: ObjectFacts[] = [];
  let left = outputBytes;
  for (const object of view.objects) {
    if (object.claimed || object.cleanBytes > Math.min(left, object.bytes / 2)) continue;
    left -= object.cleanBytes;
    if (inputs.push(object) === settings.maxInputs) break;
  }
  return inputs.length === 0 ? undefined : planOf('rewrite', 'full disk', inputs);
}

/** The most urgent jobs that read at most `budget` bytes together, and how many they read. */
export function planShare(request: PlanRequest, budget: number): { plans: JobPlan[]; bytes: number } {
  const { view, settings } = request;
  const sizes = new Map(view.objects.map(({ key, liveBytes }) => [key, liveBytes]));
  const plans: JobPlan[] = [];
  let bytes = 0;
  for (const plan of planJobs({
    ...request,
    settings: { ...settings, maxBytes: Math.min(settings.maxBytes, budget) },
  })) {
    const read = plan.inputKeys.reduce((sum, key) => sum + (sizes.get(key) ?? 0), 0);
    if (bytes + read > budget) continue;
    plans.push(plan);
    bytes += read;
  }
  return { plans, bytes };
}
