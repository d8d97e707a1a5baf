/**
 * Entry of the pool workers. A background worker may start in the middle of appends, so it steps back before it loads
 * what it needs, which takes tens of milliseconds of a processor.
 */
import { workerData } from 'node:worker_threads';
import { FOREGROUND_THREAD, yieldToForeground } from '../src/base/thread-priority.ts';
import type { JobAnswer } from '../src/flush/job-runner.ts';
import type { PoolJob, PoolResult } from '../src/store/threads/pool-jobs.ts';

if (workerData !== FOREGROUND_THREAD) yieldToForeground();

/**
 * Runs one job. Piscina awaits the export. A top-level `await` would make it load this file through `new Function`,
 * which `--disallow-code-generation-from-strings` forbids.
 */
export const run: Promise<(job: PoolJob) => Promise<JobAnswer<PoolResult>>> =
  import('../src/store/threads/pool-jobs.ts').then(({ runPoolJob }) => runPoolJob);
