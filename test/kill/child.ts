/**
 * The process that is going to be killed: the actors of a workload, each of which reports what it was told to be
 * durable. Argument: a `Task` as JSON.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { type ErrorData, deserializeError } from '../../src/errors/millrace-error.ts';
import type { MillraceError, WalOptions } from '../../src/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { openIn } from '../../src/store/open/open.ts';
import { setWorkerFiles } from '../../src/thread/worker-files.ts';
import { watchSteps } from '../support/job-steps.ts';
import { POOL_WORKER } from '../support/pool-worker-file.ts';
import { SMALL_JOB_LIMITS } from '../support/small-jobs.ts';
import { Actors, type Cast } from './actors.ts';
import { useFeeds } from './feeds.ts';
import { own } from './owner.ts';
import type { ProducerTask } from './producer.worker.js';
import { report } from './reports.ts';
import { openOptions, ownedNames, producedNames, streamOptions, workloadNamed } from './workloads.ts';

export interface Task {
  readonly dir: string;
  /** Name of the workload. */
  readonly workload: string;
  readonly seed: number;
  readonly wal: WalOptions;
  readonly publishFrom: Cast['publishFrom'];
}

/** Starts every actor of the workload. */
export function play(cast: Cast): Promise<void>[] {
  const actors = new Actors(cast);
  const owners = ownedNames(cast.workload).map((name) => own(name, cast));
  const feeds = cast.workload.feeds === true ? useFeeds(cast) : [];
  return [...cast.workload.actors.flatMap((name) => actors.start(name)), ...owners, ...produce(cast), ...feeds];
}

/** Threads with a lane of their own, which share the streams among them. */
function produce({ store, random, workload, signal }: Cast): Promise<void>[] {
  const { threads = 0, held = 5 } = workload.produced ?? {};
  return Array.from({ length: threads }, async (_, index) => {
    const streams = producedNames(workload).filter((_name, position) => position % threads === index);
    const workerData: ProducerTask = { seed: random.uint32(), streams, held, options: streamOptions(workload) };
    const handle = await store.producer({ slots: 2, slotBytes: 64 * 1024 });
    // This program also runs bundled.
    const file = import.meta.url.endsWith('.ts') ? 'producer.worker.ts' : 'producer.worker.js';
    const worker = new Worker(new URL(file, import.meta.url), { workerData });
    let failure: MillraceError | undefined;
    worker.once('message', (data: ErrorData) => {
      failure = deserializeError(data);
    });
    worker.postMessage(handle, handle.transferList);
    const stop = (): void => worker.postMessage('stop');
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop);
    await once(worker, 'exit');
    if (failure !== undefined) throw failure;
  });
}

/** Run as a program, and not when its types are imported. */
if (process.argv[1] === import.meta.filename) {
  setWorkerFiles({ pool: POOL_WORKER });
  await loadChecksum();
  const task = JSON.parse(process.argv[2] ?? '') as Task;
  const workload = workloadNamed(task.workload);
  const { dir, wal, seed, publishFrom } = task;
  const { smallJobs = false } = workload;
  if (smallJobs) watchSteps((trait) => report({ type: 'compacted', trait }));
  const environment = { ...systemEnvironment, jobLimits: smallJobs ? SMALL_JOB_LIMITS : undefined };
  const compaction = { deleteGrace: 50, ...(smallJobs && { targetBytes: 16_384 }) };
  const store = await openIn(environment, openOptions(workload, { dir, wal, compaction }));
  report({ type: 'open' });
  let appends = 0;
  const nextName = (): string => {
    appends += 1;
    return `${seed}.${appends}`;
  };
  const { signal } = new AbortController();
  await Promise.all(play({ store, workload, random: new SeededRandom(seed), publishFrom, nextName, signal }));
  throw new Error('an actor has ended');
}
