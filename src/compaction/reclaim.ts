/**
 * Frees space on a full disk. Each job is measured first: one that ran out of room between two steps would keep the
 * reserve and free nothing, and nobody can tell what key compaction leaves without reading the keys.
 */
import { inSlices, Slicer } from '../base/slices.ts';
import type { JobPlan } from '../coordinator/job.ts';
import type { PlanRequest } from './plan/plan-groups.ts';
import { planFreeingKeys, planFreeingRewrites } from './plan/plan-reclaim.ts';
import type { Room } from './plan/plan-share.ts';
import type { ObjectFacts } from './view/view.ts';

/** How the agent carries out a plan. Neither call rejects. */
export interface ReclaimJobs {
  readonly compactsKeys: boolean;
  readonly signal: AbortSignal;
  /** The bytes that it would write; `undefined` if it cannot run. */
  measure(plan: JobPlan): Promise<number | undefined>;
  /** Whether it was committed. */
  run(plan: JobPlan): Promise<boolean>;
}

export class Reclaimer {
  /** Bytes by job, so that a disk which stays full is not read again and again. */
  #measured = new Map<string, number>();

  /** Runs the first job that fits and frees more than it writes. Resolves with whether there was one. */
  async once(request: PlanRequest, room: Room, jobs: ReclaimJobs): Promise<boolean> {
    const roomBytes = room.jobBytes();
    if (roomBytes === 0) return false;
    const slicer = new Slicer();
    const objects = new Map(request.view.objects.map((object) => [object.key, object]));
    const current = new Map<string, number>();
    for (const planner of jobs.compactsKeys ? [planFreeingRewrites, planFreeingKeys] : [planFreeingRewrites]) {
      for (const plan of await inSlices(planner(request, roomBytes), slicer)) {
        await slicer.spend(4 * plan.inputKeys.length);
        if (jobs.signal.aborted) return false;
        const inputs = plan.inputKeys.flatMap((key) => objects.get(key) ?? []);
        const name = nameOf(plan, inputs);
        const bytes = this.#measured.get(name) ?? (await jobs.measure(plan));
        if (bytes === undefined) continue;
        this.#measured.set(name, bytes);
        current.set(name, bytes);
        if (bytes > roomBytes || bytes >= inputs.reduce((sum, input) => sum + input.bytes, 0)) continue;
        const isCommitted = await room.lend(() => jobs.run(plan), bytes);
        if (isCommitted === undefined) continue;
        this.#measured.delete(name);
        return isCommitted;
      }
    }
    this.#measured = current;
    return false;
  }
}

/** Changes when records of the inputs die. */
function nameOf({ kind }: JobPlan, inputs: readonly ObjectFacts[]): string {
  return [kind, ...inputs.map(({ key, cleanBytes, keyedParts }) => `${key} ${cleanBytes} ${keyedParts.length}`)].join();
}
