/** What the planners share: their context, and the splitting of candidates into jobs. */
import type { Sliced } from '../../base/slices.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import type { JobLimits } from '../common/job-limits.ts';
import type { Needs } from '../common/needs.ts';
import type { QuietKeys } from './quiet-keys.ts';
import type { CompactionSettings } from '../common/settings.ts';
import type { CompactionView, ObjectFacts } from '../view/view.ts';

/**
 * The plan of a sweep. The *window* is the oldest of the stream's new records, as many as fill half a step, and
 * `compacted` divides the stream's compacted records into portions. Each step reads one portion and the window, and
 * drops the records that the window replaces. It also copies the window to new objects, from which the next step reads
 * it. The window counts as compacted only after the last step, so an interrupted sweep can safely start again.
 */
export interface KeySweep {
  readonly streamId: number;
  /** This field and the next hold keys of objects, in the order of the stream's offsets. */
  readonly compacted: readonly (readonly string[])[];
  readonly window: readonly string[];
}

export interface Plan extends JobPlan {
  /** A lower rank is more urgent. Ranks of different rounds can be compared. */
  readonly rank?: number;
  readonly sweep?: KeySweep;
}

export interface PlanRequest {
  readonly view: CompactionView;
  readonly settings: CompactionSettings;
  /** Whether jobs are forced, so that they wait neither for their inputs to grow old nor for `dirtyRatio`. */
  readonly force?: boolean;
  /** If set, only objects that hold this stream are planned. */
  readonly streamId?: number | undefined;
  /**
   * The coordinator's time at which `compact` was called, if the round is for such a call. The call leaves out later
   * flushes and does not force rewrites of its own outputs, or it might never end. The rounds at close set it too, to
   * the time of the first of them.
   */
  readonly requestedAt?: number | undefined;
  /**
   * By stream id, the end offset of the records that this call of `compact` first found due for a deletion deadline or
   * `maxLag`. The call must remember it. Those records were found due by the commit times of objects, and the outputs
   * of the call's own jobs have new commit times, so records that are still uncompacted would no longer seem due.
   */
  readonly owedEnds?: Map<number, number>;
  /**
   * Whether this call of `compact` has already run a merge that was meant to remove runs and removed none. Default
   * false.
   */
  readonly hasMergedInVain?: boolean;
  /** Whether merges for the bound on runs must wait, because recent ones have removed too few runs. Default false. */
  readonly mergesWait?: boolean;
  /** The limits of a step. Default `JOB_LIMITS`. */
  readonly limits?: JobLimits;
  /** Whether the user has set `minFirstGenerationAge`. Merges for the bound on runs ignore only its default. */
  readonly isAgeGiven?: boolean | undefined;
  /** Whether the user has set `maxGenerations`. Merges for the bound on runs ignore only its default. */
  readonly areGenerationsGiven?: boolean | undefined;
  /**
   * Whether garbage stays for `DUMP_GRACE`, the long grace period of a shared store, in place of `deleteGrace`.
   * Deletion deadlines can still shorten it.
   */
  readonly keepsDumps?: boolean | undefined;
  /**
   * Whether a call of `compact` is under way. Jobs then pack even if appends are fast or merges are behind. Default
   * false.
   */
  readonly isCall?: boolean;
  /** Whether appends need the CPU time that packing would take. Default false. */
  readonly isLoaded?: boolean;
  /** The planned jobs pack only if together they read fewer bytes than this. Default 0. */
  readonly packedBytes?: number;
  /** The disk space that a job may use if its only purpose is packing. Default unlimited. */
  readonly freeBytes?: number;
  /** By object key, the kind of the unfinished job that still needs the object. */
  readonly busy?: ReadonlyMap<string, JobPlan['kind']>;
  /** The ids of the keyed streams without a `minLag` that need key compaction to meet `retention.maxBytes`. */
  readonly overfull?: ReadonlySet<number>;
  /** Remembers that earlier rounds found no key compaction due. It saves work, and changes no plan. */
  readonly quietKeys?: { readonly dirt: QuietKeys; readonly deadlines: QuietKeys } | undefined;
}

/** A request as each planner gets it, with its defaults filled in. */
export interface PlanContext extends PlanRequest {
  readonly force: boolean;
  readonly limits: JobLimits;
  /** The objects that the planner may take, sorted by commit time. */
  readonly available: readonly ObjectFacts[];
}

export type Planner = (context: PlanContext) => Plan[] | Sliced<Plan[]>;

/** Makes a plan. `reason` is only a label for people, and no code acts on it. */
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
  /** The most live runs in a group. Default unlimited. */
  readonly maxRuns?: number;
  /** A group that has reached this many bytes takes no more objects. Default unlimited. */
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
 * Whether an object that a job wrote at `writtenAt` may already be rewritten for a deletion deadline. Such an object
 * first waits a little, so that when records are removed all the time, each rewrite erases many of them. A call of
 * `compact` that began after `writtenAt` does not wait.
 */
export function hasWaited(
  writtenAt: number,
  { view, settings, requestedAt = 0 }: PlanRequest,
  orphanedDeadline: number = Infinity,
): boolean {
  const pause = Math.min(settings.deadlineMargin / 2, (view.shortestDeadline ?? Infinity) / 4, orphanedDeadline / 4);
  return writtenAt < requestedAt || view.now >= writtenAt + pause;
}
