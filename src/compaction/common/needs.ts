/** What a plan needs of the code that runs it. It travels through the coordinator as the job's `hints`. */
import type { JobPlan } from '../../coordinator/job.ts';

export type Needs = Readonly<{
  /** Another job may be due as soon as this one ends. */
  continues?: boolean;
  /** The job is to lower the number of runs. It may copy most of the store, and sets large runs apart. */
  removesRuns?: boolean;
  /** False keeps input runs apart, for streams that have runs between them which cover no offset. */
  joinRuns?: boolean;
  /** The job packs the streams that have the compression `zstd`. Otherwise it copies what is not packed yet. */
  packs?: boolean;
  /** False forbids a temporary file for keys. */
  spills?: boolean;
  /** No uncompacted record precedes the compacted inputs, so that their tombstones hide nothing outside the job. */
  compacted?: boolean;
  /** The job mostly copies keyed streams that have no new records, and sets them apart so that the next need not. */
  separatesIdle?: boolean;
  /** In a sweep, no older record of the inputs' keys lies below this offset. */
  sweptTo?: number;
  /** In a sweep, an earlier step found the records from this offset on too young, so they have replaced nothing. */
  heldFrom?: number;
}>;

export function needsOf({ hints }: Pick<JobPlan, 'hints'>): Needs {
  return hints;
}
