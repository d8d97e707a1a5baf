/** What compaction has done since the store was opened: `stats().compaction`. */
import type { TaskStats } from '../base/background.ts';
import { JOB_KINDS, type JobKind } from '../coordinator/job.ts';
import type { JobReport } from './job/job-run.ts';
import type { Survey } from './view/survey.ts';

export interface CompactionCounters extends JobCounters, TaskStats {}

export interface JobCounters {
  /** Jobs committed, by kind. Here and below, each step of a large job counts as one job. */
  readonly jobs: Record<JobKind, number>;
  /** The numbers of objects that jobs have read, and of objects that they have written. */
  inputs: number;
  outputs: number;
  readBytes: number;
  writtenBytes: number;
  /** Records that jobs did not copy, such as replaced, trimmed or truncated records and expired tombstones. */
  recordsDropped: number;
  /** The numbers of chunks that were copied unchanged, and of chunks that were newly built. */
  chunksPassed: number;
  chunksWritten: number;
  /** Jobs under way. */
  running: number;
  /** The numbers of steps that lost the lease on their inputs, and of steps whose commit the coordinator refused. */
  leasesLost: number;
  conflicts: number;
  /** Whether background jobs are paused, either in this process or, when it last checked, in the whole store. */
  paused: boolean;
  /** Statistics of the store's objects in the latest round; `undefined` before the first. */
  survey: Survey | undefined;
}

export function newCounters(): JobCounters {
  return {
    jobs: Object.fromEntries(JOB_KINDS.map((kind) => [kind, 0])) as Record<JobKind, number>,
    inputs: 0,
    outputs: 0,
    readBytes: 0,
    writtenBytes: 0,
    recordsDropped: 0,
    chunksPassed: 0,
    chunksWritten: 0,
    running: 0,
    leasesLost: 0,
    conflicts: 0,
    paused: false,
    survey: undefined,
  };
}

export function countJob(counters: JobCounters, { plan, inputs, outputs, result }: JobReport): void {
  counters.jobs[plan.kind] += 1;
  counters.inputs += inputs;
  counters.outputs += outputs;
  counters.readBytes += result.counters.readBytes;
  counters.writtenBytes += result.counters.writtenBytes;
  counters.recordsDropped += result.counters.recordsDropped;
  counters.chunksPassed += result.counters.chunksPassed;
  counters.chunksWritten += result.counters.chunksWritten;
}
