/** What a planner tells the code that runs its job. This travels through the coordinator as the job's `hints`. */
import type { JobPlan } from '../../coordinator/job.ts';

export type Needs = Readonly<{
  /** Another job may be due as soon as this one ends, so the agent starts the next round at once. */
  continues?: boolean;
  /**
   * The job's purpose is to lower the number of runs. It may copy most of the store, and it puts large runs into
   * outputs of their own, so that the next such job need not copy them.
   */
  removesRuns?: boolean;
  /**
   * If false, the job joins no input runs. It is set after a refused commit, whose cause may be that another object has
   * a run with only tracking, and so no offsets, between two of them.
   */
  joinRuns?: boolean;
  /** The job packs the streams that have the compression `zstd`. Without this, it leaves unpacked data unpacked. */
  packs?: boolean;
  /** If false, the job must not write keys to a temporary file, because the disk is full. */
  spills?: boolean;
  /**
   * No uncompacted record precedes the job's compacted inputs. So no older record of their keys exists outside the job,
   * which may drop their expired tombstones.
   */
  compacted?: boolean;
  /**
   * Most of what the job copies are keyed streams without new records. It puts them into outputs of their own, so that
   * the next job need not copy them.
   */
  separatesIdle?: boolean;
  /** In a sweep, earlier steps have dropped the records below this offset that the sweep's new records replace. */
  sweptTo?: number;
  /**
   * In a sweep, an earlier step found the records from this offset on unripe, and so kept the records that they
   * replace. Later steps must treat them as unripe too, or a tombstone that ripened midway would miss older records of
   * its key.
   */
  heldFrom?: number;
}>;

export function needsOf({ hints }: Pick<JobPlan, 'hints'>): Needs {
  return hints;
}
