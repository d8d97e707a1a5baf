/** What the planners share: their context, and the splitting of candidates into jobs. */
import type { Sliced } from '../../base/slices.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import type { JobLimits } from '../common/job-limits.ts';
import type { Needs } from '../common/needs.ts';
import type { QuietKeys } from './quiet-keys.ts';
import type { CompactionSettings } from '../common/settings.ts';
import type { CompactionView, ObjectFacts } from '../view/view.ts';

/**
 * Key compaction of one stream that is too large for a step. Each step takes the `window` of new records, as the
 * previous step left it, with the next part of what was `compacted` before. The last one makes the window compacted.
 */
export interface KeySweep {
  readonly streamId: number;
  /** Keys of objects, in the order of offsets. */
  readonly compacted: readonly (readonly string[])[];
  readonly window: readonly string[];
}

export interface Plan extends JobPlan {
  /** Lower is more urgent, also among the plans of different rounds. */
  readonly rank?: number;
  readonly sweep?: KeySweep;
}

export interface PlanRequest {
  readonly view: CompactionView;
  readonly settings: CompactionSettings;
  /** Ignore ages and ratios: whatever a job would improve is due. */
  readonly force?: boolean;
  /** Only objects that hold this stream. */
  readonly streamId?: number | undefined;
  /** Coordinator time of the `compact` call that this is for: neither its outputs nor later flushes are chased. */
  readonly requestedAt?: number | undefined;
  /** Up to which offset the call first found each keyed stream due. Its own passes renew the times that showed it. */
  readonly owedEnds?: Map<number, number>;
  /** A merge of piled-up runs for this request has removed none. Default false. */
  readonly hasMergedInVain?: boolean;
  /** Merges for the bound on runs have not helped the store as it is. Default false. */
  readonly mergesWait?: boolean;
  /** Default `JOB_LIMITS`. */
  readonly limits?: JobLimits;
  /** The user has set `minFirstGenerationAge`: it then holds even when runs pile up. */
  readonly isAgeGiven?: boolean | undefined;
  /** Likewise `maxGenerations`. */
  readonly areGenerationsGiven?: boolean | undefined;
  /** Replaced objects stay for `DUMP_GRACE` in place of `deleteGrace`, if the deadlines allow it. */
  readonly keepsDumps?: boolean | undefined;
  /** Whether a call of `compact` is under way, which leaves no packing for later. Default false. */
  readonly isCall?: boolean;
  /** Whether appends need the CPU time that packing would take. Default false. */
  readonly isLoaded?: boolean;
  /** The jobs pack only if they read less than this together. Default 0. */
  readonly packedBytes?: number;
  /** The disk space that a job may take for packing alone. Default unlimited. */
  readonly freeBytes?: number;
  /** The objects of jobs that have steps left, with the kinds of those jobs. */
  readonly busy?: ReadonlyMap<string, JobPlan['kind']>;
  /** The ids of the streams that replaced values keep above their `retention.maxBytes`. */
  readonly overfull?: ReadonlySet<number>;
  /** What earlier rounds found. It saves work, and changes no plan. */
  readonly quietKeys?: { readonly dirt: QuietKeys; readonly deadlines: QuietKeys } | undefined;
}

/** What a planner works with. */
export interface PlanContext extends PlanRequest {
  readonly force: boolean;
  readonly limits: JobLimits;
  /** Objects that no job has, by ascending time of commit. */
  readonly available: readonly ObjectFacts[];
}

export type Planner = (context: PlanContext) => Plan[] | Sliced<Plan[]>;

/** The `reason` is for people: no code acts on it. */
export function planOf(
  kind: JobPlan['kind'],
  reason: string,
  objects: readonly ObjectFacts[],
  needs: Needs = {},
): JobPlan {
  return { kind, inputKeys: objects.map(({ key }) => key), hints: { reason, ...needs } };
}

export interface GroupLimits {
  readonly maxInputs: number;
  readonly maxBytes: number;
  /** Default unlimited. */
  readonly maxRuns?: number;
  /** A group that has reached this much takes no more. Default none. */
  readonly enoughBytes?: number;
}

/** Splits `objects`, in order, into groups that one job can take. An object above the limits stands alone. */
export function groupsOf(objects: readonly ObjectFacts[], limits: GroupLimits): ObjectFacts[][] {
  const groups: ObjectFacts[][] = [];
  let group: ObjectFacts[] = [];
  let bytes = 0;
  let runs = 0;
  for (const object of objects) {
    const full =
      group.length === limits.maxInputs ||
      bytes >= (limits.enoughBytes ?? Infinity) ||
      bytes + object.liveBytes > limits.maxBytes ||
      runs + object.liveRuns > (limits.maxRuns ?? Infinity);
    if (full && group.length > 0) {
      groups.push(group);
      group = [];
      bytes = 0;
      runs = 0;
    }
    group.push(object);
    bytes += object.liveBytes;
    runs += object.liveRuns;
  }
  if (group.length > 0) groups.push(group);
  return groups;
}

export function liveBytesOf(objects: readonly ObjectFacts[]): number {
  return objects.reduce((sum, { liveBytes }) => sum + liveBytes, 0);
}

export function liveRunsOf(objects: readonly ObjectFacts[]): number {
  return objects.reduce((sum, { liveRuns }) => sum + liveRuns, 0);
}

/**
 * Whether a job's output of that time may be rewritten for a deadline. It waits a little, so that steady deletions
 * share a job, unless `compact` was called since.
 */
export function hasWaited(
  writtenAt: number,
  { view, settings, requestedAt = 0 }: PlanRequest,
  orphanedDeadline: number = Infinity,
): boolean {
  const pause = Math.min(settings.deadlineMargin / 2, (view.shortestDeadline ?? Infinity) / 4, orphanedDeadline / 4);
  return writtenAt < requestedAt || view.now >= writtenAt + pause;
}
