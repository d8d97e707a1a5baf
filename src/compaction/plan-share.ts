/** The share of due work that a short-lived process takes on: jobs small enough to finish. Pure. */
import type { JobPlan } from '../coordinator/job.ts';
import { planJobs } from './plan.ts';
import type { PlanRequest } from './plan-groups.ts';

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
