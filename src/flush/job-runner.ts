/**
 * The interface through which flush jobs are run. A store usually runs them on worker threads, and simulation tests on
 * the calling thread.
 */
import type { ErrorData } from '../errors/millrace-error.ts';
import type { RequestTally } from '../object/request-tally.ts';
import type { FlushedSegment, FlushJob } from './flush-job.ts';
import type { SerializedSegment } from './segment-message.ts';

export interface JobRunner {
  /**
   * Runs the job. `brief` says that few jobs will follow, as when the store is opening or closing, so starting a thread
   * for this one job may not be worth its cost.
   */
  flush(job: FlushJob, brief: boolean): Promise<FlushedSegment | SerializedSegment>;
  close(): Promise<void>;
}

/**
 * A worker's answer to a job. An error is sent between threads as plain data. `requests` counts the worker's requests
 * to the object store since its previous answer.
 */
export type JobAnswer<T> = { readonly requests: RequestTally } & (
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: ErrorData }
);
