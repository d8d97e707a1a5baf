/**
 * Frees space on a full disk. A job there borrows the space for its outputs from the *reserve*, a file that the store
 * keeps so that it can shrink it. Each job is first *measured*: it is carried out without writing, to count the bytes
 * that it would write. A job that ran out of space between two steps would use up the reserve, and free nothing because
 * its inputs would remain. An estimate is not enough: what key compaction leaves is known only after the keys have been
 * read.
 */
import { inSlices, Slicer } from '../base/slices.ts';
import type { JobPlan } from '../coordinator/job.ts';
import type { Driver } from './driver.ts';
import type { Round } from './job/round.ts';
import type { PlanRequest } from './plan/plan-groups.ts';
import { planFreeingKeys, planFreeingRewrites } from './plan/plan-reclaim.ts';
import type { Room } from './plan/plan-share.ts';
import type { ObjectFacts } from './view/view.ts';

export interface Reclaiming {
  readonly room: Room;
  readonly signal: AbortSignal;
  readonly compactsKeys: boolean;
  readonly streamId: number | undefined;
}

const INPUT_WORK = 4;

type Choice = Readonly<{ plan: JobPlan; name: string; bytes: number }>;

export class Reclaimer {
  readonly #driver: Driver;
  /**
   * The bytes that each measured job would write, by `nameOf`. While the disk stays full, this saves reading the same
   * inputs again and again.
   */
  #measured = new Map<string, number>();

  constructor(driver: Driver) {
    this.#driver = driver;
  }

  /**
   * Runs the first job that fits into the reserve plus the free space, and frees more than it writes. It skips jobs for
   * which waiting garbage will make room (see `Room.awaitedBytes`). If the space for that job cannot be borrowed, it
   * tries again with smaller jobs.
   */
  async once(reclaiming: Reclaiming, refusedBytes: number = Infinity): Promise<Round> {
    const { room, signal, streamId } = reclaiming;
    let job: Choice | undefined;
    const round = await this.#driver.round({
      signal,
      planner: async (request) => {
        job = await this.#choose({ ...request, streamId }, reclaiming, Math.min(room.jobBytes(), refusedBytes - 1));
        return job === undefined ? [] : [job.plan];
      },
      lend: (run) => room.lend(run, job?.bytes ?? 0),
    });
    if (job === undefined) return round;
    if (round.planned === 0) return this.once(reclaiming, job.bytes);
    this.#measured.delete(job.name);
    return round;
  }

  async #choose(
    request: PlanRequest,
    { room, signal, compactsKeys }: Reclaiming,
    roomBytes: number,
  ): Promise<Choice | undefined> {
    if (roomBytes === 0) return undefined;
    const awaited = await room.awaitedBytes();
    const slicer = new Slicer();
    const objects = new Map(request.view.objects.map((object) => [object.key, object]));
    const current = new Map<string, number>();
    for (const planner of compactsKeys ? [planFreeingRewrites, planFreeingKeys] : [planFreeingRewrites]) {
      for (const plan of await inSlices(planner(request, room.jobBytes()), slicer)) {
        await slicer.spend(INPUT_WORK * plan.inputKeys.length);
        if (signal.aborted) return undefined;
        const inputs = plan.inputKeys.flatMap((key) => objects.get(key) ?? []);
        const name = nameOf(plan, inputs);
        const bytes = this.#measured.get(name) ?? (await this.#driver.measure(plan, request, room, signal));
        if (bytes === undefined) continue;
        this.#measured.set(name, bytes);
        current.set(name, bytes);
        const freed = inputs.reduce((sum, input) => sum + input.bytes, 0);
        if (bytes > awaited && bytes <= roomBytes && bytes < freed) return { plan, name, bytes };
      }
    }
    this.#measured = current;
    return undefined;
  }
}

/**
 * Names a job. The name changes when an input loses a keyed stream, or so many records that a copy of it would be
 * smaller, so that the job is then measured again.
 */
function nameOf({ kind }: JobPlan, inputs: readonly ObjectFacts[]): string {
  return [kind, ...inputs.map(({ key, cleanBytes, keyedParts }) => `${key} ${cleanBytes} ${keyedParts.length}`)].join();
}
