/**
 * A store's use of a group of threads. Stores share a group where one of them cannot hold up the others: a call to a
 * directory blocks its thread, so those share by volume, and a request to a bucket does not, so those jobs run side by
 * side. An application's own object store may do anything to a thread, and gets its own.
 */
import { AUTO_INTERVAL_MAX } from '../../append/seal-rule.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { deviceOf } from '../../base/node-file-system.ts';
import { Semaphore } from '../../base/semaphore.ts';
import { systemTimers } from '../../base/timers.ts';
import type { JobAnswer } from '../../flush/job-runner.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE, S3_MODULE } from '../../object/own-modules.ts';
import { NO_REQUESTS } from '../../object/request-tally.ts';
import { workerFiles } from '../../thread/worker-files.ts';
import type { JobOwner } from './pool-jobs.ts';
import { WorkerGroup } from './worker-group.ts';

/** Milliseconds that closing waits for the store's jobs. */
const CLOSE_PATIENCE = 30_000;

export interface GroupShape {
  readonly threads: number;
  readonly jobsPerThread: number;
  /** Flushes are short and urgent. Other jobs may take minutes, so they never queue behind another store's. */
  readonly isFlush: boolean;
}

const groups = new Map<string, { readonly group: WorkerGroup; users: number }>();
let leases = 0;

export class GroupLease {
  readonly group: WorkerGroup;
  readonly #key: string;
  readonly #owner: JobOwner = { id: (leases += 1), closed: new Int32Array(new SharedArrayBuffer(4)) };
  /** The store has no more jobs in the group than it could run there alone. */
  readonly #places: Semaphore;
  readonly #jobs = new Set<Promise<unknown>>();
  readonly #ended = new AbortController();
  /** The last answer that reported one. */
  #outage: JobAnswer<unknown> | undefined;

  constructor(objects: ObjectStoreDescriptor, shape: GroupShape) {
    const { threads, jobsPerThread, isFlush } = shape;
    this.#key = JSON.stringify([shape, String(workerFiles.pool), placeOf(objects) ?? this.#owner.id]);
    // Slots of many streams are minutes apart, and a new thread for each would compile all its code again.
    const pause = isFlush ? AUTO_INTERVAL_MAX : 0;
    const options = { isForeground: isFlush, neverQueues: !isFlush || objects.module === S3_MODULE, pause };
    const shared = groups.get(this.#key) ?? { group: new WorkerGroup(threads, jobsPerThread, options), users: 0 };
    groups.set(this.#key, shared);
    shared.users += 1;
    this.group = shared.group;
    this.#places = new Semaphore(threads * jobsPerThread);
  }

  /**
   * As `WorkerGroup.run`. An outage that ends a job also answers those that wait for a place: otherwise each would sit
   * out the same timeouts in turn.
   */
  run(job: object, needsPreloads: boolean, mayRepeat: boolean): Promise<unknown> {
    const earlier = this.#outage;
    const start = async (): Promise<unknown> => {
      if (this.#outage !== earlier) return this.#outage;
      const owned = { ...job, owner: this.#owner };
      const answer = (await this.group.run(owned, needsPreloads, mayRepeat)) as JobAnswer<unknown>;
      if (!answer.ok && answer.error.code === 'ERR_MILLRACE_UNAVAILABLE') {
        this.#outage = { ...answer, requests: NO_REQUESTS };
      }
      return answer;
    };
    const running = this.#places
      .enter(this.#ended.signal)
      .then(() => start().finally(this.#leave))
      .finally(() => this.#jobs.delete(running));
    this.#jobs.add(running);
    return running;
  }

  /** Once. The last user ends the threads. */
  async close(): Promise<void> {
    await finishesWithin(Promise.allSettled(this.#jobs), CLOSE_PATIENCE, systemTimers, { keepAlive: true });
    this.#ended.abort(new Error('the pool is closed'));
    Atomics.store(this.#owner.closed, 0, 1);
    const shared = groups.get(this.#key);
    if (shared === undefined || (shared.users -= 1) > 0) return;
    groups.delete(this.#key);
    await this.group.destroy();
  }

  readonly #leave = (): void => this.#places.release();
}

/** A thread keeps the environment that it started with, where the AWS SDK finds its credentials. */
function placeOf({ module, options }: ObjectStoreDescriptor): unknown {
  if (module === S3_MODULE) return process.env;
  return module === DIRECTORY_MODULE ? deviceOf(String(options['root'])) : undefined;
}
