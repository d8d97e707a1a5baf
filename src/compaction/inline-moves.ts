/**
 * Merges inline objects into the object store. They come by the thousand and stay for seconds, so no planner takes
 * them: they go in the order of their commits, and their outputs are planned like flushed objects.
 */
import type { InlineEntry, ObjectCoordinator } from '../coordinator/coordinator.ts';
import type { InlineTotals } from '../coordinator/inline-objects.ts';
import type { JobPlan } from '../coordinator/job.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import { MIB } from '../limits/limits.ts';
import type { JobReport } from './job/job-run.ts';
import { culpritOf } from './job/resting-inputs.ts';
import { codedError, type Round } from './job/round.ts';

/** A merge takes no more once it has one of these. Its commit holds up trims of its streams, so it is small. */
const ENOUGH: InlineTotals = { objects: 256, runs: 4096, bytes: 4 * MIB };

interface MoveRequest {
  /** Also what does not fill a merge. */
  readonly takesRest: boolean;
  readonly skips: (key: string) => boolean;
  readonly isOver: () => boolean;
  readonly run: (plan: JobPlan) => Promise<JobReport | undefined>;
}

export function fillsMerge({ objects, runs, bytes }: InlineTotals): boolean {
  return objects >= ENOUGH.objects || runs >= ENOUGH.runs || bytes >= ENOUGH.bytes;
}

/** Moves what is there now. */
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
      // A failure that is no input's would fail all further merges too.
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
