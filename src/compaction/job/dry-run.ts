/** Measures the disk space that a job needs, by running it without a write to the objects or the coordinator. */
import type { Coordinator } from '../../coordinator/coordinator.ts';
import type { CommitJob } from '../../coordinator/job.ts';
import { formatObjectKey } from '../../coordinator/object-key.ts';
import { type JobEnvironment, runPlan } from './job-run.ts';
import { LOGGED_BYTES } from '../plan/plan-reclaim.ts';
import type { Room } from '../plan/plan-share.ts';
import type { CompactionRunner } from '../rewrite/rewrite-job.ts';
import type { SteppedJob } from './stepped-job.ts';

/**
 * Returns the bytes of the job's outputs plus an estimate for its commits, or `undefined` if its inputs are leased or
 * gone. It rejects if a step fails, as when an input is corrupt.
 */
export async function dryRun(
  job: SteppedJob,
  room: Pick<Room, 'previewJob'>,
  environment: JobEnvironment,
): Promise<number | undefined> {
  let bytes = 0;
  const coordinator: Coordinator = {
    ...environment.coordinator,
    hasRoomForDates: () => Promise.resolve(false),
    claimJob: (_, plan) => room.previewJob(plan),
    renewJob: async () => true,
    releaseJob: async () => true,
    abortObject: async () => true,
    reserveObjects: async (count) => ({
      keys: Array.from({ length: count }, (_, index) => formatObjectKey(Number.MAX_SAFE_INTEGER - index, 0)),
      deadline: Infinity,
    }),
    commitJob: async (commit) => {
      bytes += bytesOf(commit);
      return { replayed: false };
    },
  };
  const runner: CompactionRunner = { rewrite: (rewrite) => environment.runner.rewrite({ ...rewrite, isDry: true }) };
  const dry = { ...environment, coordinator, runner };
  while (!job.hasEnded) {
    if ((await job.advance((step) => runPlan(step, dry), dry.signal)) === undefined) return undefined;
  }
  return bytes;
}

function bytesOf({ outputs, dropped }: CommitJob): number {
  let bytes = LOGGED_BYTES.step + dropped.length * LOGGED_BYTES.input;
  for (const output of outputs) {
    bytes += output.bytes;
    for (const { parents } of output.runs) bytes += LOGGED_BYTES.output + parents.length * LOGGED_BYTES.input;
  }
  return bytes;
}
