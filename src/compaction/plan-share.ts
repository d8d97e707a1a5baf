/** Plans for little time: jobs small enough to finish. Pure. */
import type { Job, JobPlan } from '../coordinator/job.ts';
import { planJobs } from './plan.ts';
import { type PlanRequest } from './plan-groups.ts';

/** The disk that holds the objects. */
export interface Room {
  isFull(): boolean;
  /** What a job may write while it is full, to objects and to the manifest. */
  jobBytes(): number;
  /** What a claim would answer, without its write. */
  previewJob(plan: JobPlan): Promise<Job | undefined>;
  /** Runs a job with `bytes` set aside for it; `undefined` when they are not there. */
  lend<T>(job: () => Promise<T>, bytes: number): Promise<T | undefined>;
  /** Lets the reserve follow the store's size. On a roomy disk it grows by at most `stepBytes`; default no limit. */
  adjustReserve(stepBytes?: number): Promise<void>;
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
