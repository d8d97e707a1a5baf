import type { JobLimits } from '../../src/compaction/common/job-limits.ts';

/** With these, a few streams and flushes need steps, sweeps, merges of piled-up runs and waits for them. */
export const SMALL_JOB_LIMITS: Partial<JobLimits> = {
  stepRuns: 4,
  streamInputs: 4,
  keyedRecords: 16,
  storeRuns: 2,
  streamRuns: 3,
};
