import { join } from 'node:path';
import type { Sqlite } from '../peers/adapters/better-sqlite3.ts';
import { importPackage, loadPackage } from '../peers/packages.ts';
import type { Database } from '../peers/services/sqlite.ts';
import type { JobQueue, QueueOptions } from './queue.ts';

/** What is used of the package. */
interface Plainjob {
  readonly JobStatus: { readonly Done: number };
  better(database: Database): unknown;
  defineQueue(options: object): Queue;
  defineWorker(type: string, handle: (job: { data: string }) => Promise<void>, options: object): Worker;
}

interface Queue {
  add(type: string, data: object): unknown;
  countJobs(filter?: { status: number }): number;
  close(): void;
}

interface Worker {
  start(): Promise<void>;
  stop(): Promise<void>;
}

/** Its calls block the thread, so more than one worker would gain nothing with empty jobs. */
export async function openPlainjob({ dir, handle }: QueueOptions): Promise<JobQueue> {
  const plainjob = await importPackage<Plainjob>('plainjob');
  const database = new (loadPackage<Sqlite>('better-sqlite3'))(join(dir, 'jobs.sqlite'));
  const logger = { ...console, debug: () => undefined, info: () => undefined };
  const queue = plainjob.defineQueue({ connection: plainjob.better(database), logger });
  // `defineQueue` has set it to NORMAL.
  database.pragma('synchronous = FULL');
  // The option is spelt so. By default, an idle worker sleeps for a second.
  const options = { queue, logger, pollIntervall: 1 };
  const worker = plainjob.defineWorker('job', ({ data }) => handle(JSON.parse(data)), options);
  const running = worker.start();
  return {
    enqueue: async (payload) => queue.add('job', payload),
    stop: async () => {
      await worker.stop();
      await running;
    },
    unfinished: async () => queue.countJobs() - queue.countJobs({ status: plainjob.JobStatus.Done }),
    close: async () => {
      queue.close();
    },
  };
}
