/**
 * Merges inline objects into the object store. They come by the thousand and stay for seconds, so no planner takes
 * them: they go in the order of their commits, and their outputs are planned like flushed objects.
 */
import { Turns } from '../base/turns.ts';
import type { InlineCoordinator, InlineEntry, InlineTotals } from '../coordinator/inline-objects.ts';
import type { JobPlan } from '../coordinator/job.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import { MIB } from '../limits/limits.ts';
import type { JobReport } from './job/job-run.ts';
import { culpritOf } from './job/resting-inputs.ts';
import { codedError, type Round } from './job/round.ts';

/** A merge takes no more once it has one of these. Its commit holds up appends to its streams, so it is small. */
const ENOUGH: InlineTotals = { objects: 256, runs: 4096, bytes: 4 * MIB };

export interface MoveRequest {
  readonly signal: AbortSignal;
  /** Also what does not fill a merge. */
  readonly takesRest: boolean;
  readonly skips?: (key: string) => boolean;
  readonly isOver?: () => boolean;
}

type Run = (plan: JobPlan, signal: AbortSignal) => Promise<JobReport | undefined>;

export function fillsMerge({ objects, runs, bytes }: InlineTotals): boolean {
  return objects >= ENOUGH.objects || runs >= ENOUGH.runs || bytes >= ENOUGH.bytes;
}

export class InlineMoves {
  readonly #coordinator: InlineCoordinator;
  readonly #run: Run;
  readonly #turns = new Turns();
  #pending = 0;

  constructor(coordinator: InlineCoordinator, run: Run) {
    this.#coordinator = coordinator;
    this.#run = run;
  }

  get isBusy(): boolean {
    return this.#pending > 0;
  }

  async settled(): Promise<void> {
    await this.#turns.settled();
  }

  /** Moves what is there when its turn comes. */
  move(request: MoveRequest): Promise<Round> {
    this.#pending += 1;
    return this.#turns.take(() => this.#move(request)).finally(() => (this.#pending -= 1));
  }

  async #move({ signal, takesRest, skips, isOver }: MoveRequest): Promise<Round> {
    const entries = signal.aborted ? [] : await this.#coordinator.listInline();
    const groups = groupsOf(
      entries.filter(({ key }) => skips?.(key) !== true),
      takesRest,
    );
    const reports: JobReport[] = [];
    const errors: MillraceError[] = [];
    for (const inputKeys of groups) {
      if (signal.aborted || isOver?.() === true) break;
      try {
        const report = await this.#run({ kind: 'merge', inputKeys, hints: { reason: 'inline objects' } }, signal);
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
}

function groupsOf(entries: readonly InlineEntry[], takesRest: boolean): string[][] {
  const groups: string[][] = [];
  let keys: string[] = [];
  let [runs, bytes] = [0, 0];
  for (const entry of entries) {
    runs += entry.liveRuns;
    bytes += entry.bytes;
    if (!fillsMerge({ objects: keys.push(entry.key), runs, bytes })) continue;
    groups.push(keys);
    [keys, runs, bytes] = [[], 0, 0];
  }
  return takesRest && keys.length > 0 ? [...groups, keys] : groups;
}
