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
   * If false, the job joins no input runs. That is the case after the coordinator has refused a commit with these
   * inputs. Two runs with adjacent offsets may have a third between them, in another object, that holds only tracking
   * and so takes no offsets. The coordinator refuses to join such runs.
   */
  joinRuns?: boolean;
  /** The job packs the streams that have the compression `zstd`. Without this, it leaves unpacked data unpacked. */
  packs?: boolean;
  /** If false, the disk is full, so key compaction must not use a temporary file for keys that exceed its memory. */
  spills?: boolean;
  /**
   * No uncompacted record of the same stream precedes the records in the job's compacted inputs. So no older record of
   * their keys exists outside the job, which may drop their expired tombstones.
   */
  compacted?: boolean;
  /**
   * Most of the keyed data that the job copies belongs to streams that are not due. It puts the streams without new
   * records into outputs of their own, so that the next job need not copy them.
   */
  separatesIdle?: boolean;
  /**
   * Each step of a sweep compares the stream's new records with one portion of its compacted records, and drops those
   * that are replaced. Earlier steps have done that for the records below this offset.
   */
  sweptTo?: number;
  /**
   * In a sweep, an earlier step found the records from this offset on unripe, and so kept the older records that they
   * replace. Later steps must treat them as unripe too. Otherwise a tombstone that ripened midway would count as
   * compacted while an older record of its key remains, and that key would come back when the tombstone expires.
   */
  heldFrom?: number;
}>;

export function needsOf({ hints }: Pick<JobPlan, 'hints'>): Needs {
  return hints;
}
