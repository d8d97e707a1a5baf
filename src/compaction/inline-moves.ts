/**
 * Merges inline objects into objects in the object store. There can be thousands of them, and each normally stays for
 * only seconds, so they bypass the planners and are merged in the order of their commits. Planners treat the outputs
 * like flushed objects.
 */
import type { InlineEntry, ObjectCoordinator } from '../coordinator/coordinator.ts';
import type { InlineTotals } from '../coordinator/inline-objects.ts';
import type { JobPlan } from '../coordinator/job.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import { MIB } from '../limits/limits.ts';
import type { JobReport } from './job/job-run.ts';
import { culpritOf } from './job/resting-inputs.ts';
import { codedError, type Round } from './job/round.ts';

/**
 * A merge takes no more inputs once it reaches one of these totals. They are small to keep the merge's commit short,
 * because trims of its streams must wait while it commits.
 */
const ENOUGH: InlineTotals = { objects: 256, runs: 4096, bytes: 4 * MIB };

interface MoveRequest {
  /** Whether to also move the last objects, which are too few for a full merge. */
  readonly takesRest: boolean;
  readonly skips: (key: string) => boolean;
  readonly isOver: () => boolean;
  readonly run: (plan: JobPlan) => Promise<JobReport | undefined>;
}

export function fillsMerge({ objects, runs, bytes }: InlineTotals): boolean {
  return objects >= ENOUGH.objects || runs >= ENOUGH.runs || bytes >= ENOUGH.bytes;
}

/** Moves the inline objects that exist now, and none that are committed meanwhile. */
export async function moveInline(coordinator: ObjectCoordinator, request: MoveRequest): Promise<Round> {
  const { takesRest, skips, isOver, run } = request;
  const entries = isOver() ? [] : (await coordinator.listInline()).filter(({ key }) => !skips(key));
  const groups = groupsOf(entries, takesRest);
  const reports: JobReport[] = [];
  const errors: MillraceError[] = [];
  for (const inputKeys of groups) {
    if (isOver()) break;
    try {
      const report = await run({ kind: 'merge', inputKeys, hints: { reason: 'inline objects' } });
      if (report !== undefined) reports.push(report);
    } catch (error) {
      errors.push(codedError(error));
      const others = inputKeys.filter((key) => key !== culpritOf(error));
      // If the error names none of the inputs, its cause would probably make all further merges fail too.
      if (others.length === inputKeys.length) break;
      if (others.length > 0) groups.push(others);
    }
  }
  return { planned: groups.length, reports, errors };
}

function groupsOf(entries: readonly InlineEntry[], takesRest: boolean): string[][] {
  const groups: string[][] = [];
  let keys: string[] = [];
  let runs = 0;
  let bytes = 0;
  for (const entry of entries) {
    runs += entry.liveRuns;
    bytes += entry.bytes;
    if (!fillsMerge({ objects: keys.push(entry.key), runs, bytes })) continue;
    groups.push(keys);
    keys = [];
    runs = 0;
    bytes = 0;
  }
  return takesRest && keys.length > 0 ? [...groups, keys] : groups;
}
