/** Frees space on a full disk, with jobs whose outputs fit in the reserve. */
import type { JobPlan } from '../coordinator/job.ts';
import type { PlanRequest } from './plan-groups.ts';
import { planReclaim, type Room } from './plan-share.ts';

/** Runs one job, and resolves with whether it was committed. `run` does the same, and never rejects. */
export async function reclaimOnce(
  request: PlanRequest,
  room: Room,
  run: (plan: JobPlan) => Promise<boolean>,
): Promise<boolean> {
  const plan = planReclaim(request, room.outputBytes);
  return plan !== undefined && (await room.lend(() => run(plan))) === true;
}
