/** Threads of one kind, which start when there is work: jobs outlive the threads that end before they took one. */
import { fileURLToPath } from 'node:url';
import type { Piscina } from 'piscina';
import { isShortage } from '../../base/descriptors.ts';
import { setImmediate } from '../../base/event-loop.ts';
import { isSystemError } from '../../base/system-error.ts';
import { FOREGROUND_THREAD } from '../../base/thread-priority.ts';
import { checkWorkersAllowed } from '../../errors/access-denied.ts';
import { isLoadFailure, isMissingModule } from '../../errors/load-failure.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { entryProblem, startProblem } from '../../thread/entry-check.ts';
import { hasPreloadsToHandOn, POOL_THREAD } from '../../thread/process-settings.ts';
import { workerFiles } from '../../thread/worker-files.ts';
import { checkRoomForThread, threadsThatFit, workerOptions } from '../../thread/worker-options.ts';
import { JobQueue } from './job-queue.ts';
import { loadPiscina } from './load-piscina.ts';

/** Idle workers end after this; the next job starts new ones. */
const IDLE_TIMEOUT = 30_000;
/** Threads may lack memory for a moment; a file that throws stays so. */
const STARTS_MAX = 3;
const CANNOT_START = 'a pool worker cannot start';

interface ThreadOptions {
  /** Whether a job that finds all threads full runs beside their jobs. Default `false`: it waits. */
  readonly neverQueues?: boolean;
  /** Whether the threads keep the priority of the process. Default `false`. */
  readonly isForeground?: boolean;
  /** Milliseconds between two jobs that do not count as idle. Default 0. */
  readonly pause?: number;
}

/**
 * A pool forgets its queue when its last thread ends: those jobs would wait for a thread that nobody starts. So when
 * none is left, what was queued goes to a new pool, until threads have ended `STARTS_MAX` times in a row while they
 * loaded. If they ran preloads, they are then tried without.
 */
export class WorkerGroup {
  readonly #threads: number;
  readonly #jobsPerThread: number;
  readonly #neverQueues: boolean;
  readonly #isForeground: boolean;
  readonly #pause: number;
  readonly #file: string = fileURLToPath(workerFiles.pool);
  /** From the first job on. */
  #pool: Piscina | undefined;
  /** Pools that were given up, and why their jobs are refused: `undefined` when they are to be run by the next. */
  readonly #abandoned = new WeakMap<Piscina, MillraceError | undefined>();
  #unfinished = 0;
  #failedStarts = 0;
  /** Whether a thread has loaded its file since the last start that failed. */
  #loaded = false;
  #cause: unknown;
  #runsPreloads = false;
  /** What ended the threads that ran preloads, while they are left out. */
  #preloadFailure: { readonly cause: unknown; readonly pool?: Piscina; isReported: boolean } | undefined;
  #checking = false;
  #closed = false;

  constructor(
    threads: number,
    jobsPerThread: number,
    { neverQueues = false, isForeground = false, pause = 0 }: ThreadOptions = {},
  ) {
    this.#threads = threads;
    this.#jobsPerThread = jobsPerThread;
    this.#neverQueues = neverQueues;
    this.#isForeground = isForeground;
    this.#pause = pause;
  }

  /** Whether a job finds one that runs, or is about to. */
  get hasThreads(): boolean {
    return this.#unfinished > 0 || (this.#pool?.threads.length ?? 0) > 0;
  }

  /**
   * Rejects with what ended the thread that had the job, or with a coded error when no thread starts. `needsPreloads`
   * is the same for all jobs of a group. `mayRepeat`: the job is run again if a preload has ended its thread.
   */
  async run(job: object, needsPreloads = false, mayRepeat = false): Promise<unknown> {
    this.#unfinished += 1;
    try {
      for (;;) {
        const pool = await this.#openPool(needsPreloads);
        if (pool.threads.length === 0) checkRoomForThread();
        try {
          return await JobQueue.submit(pool, job, () => entryProblem(this.#file, CANNOT_START));
        } catch (error) {
          this.#suspectPreloads(pool, error);
          if (mayRepeat && pool === this.#preloadFailure?.pool) continue;
          if (!this.#abandoned.has(pool)) throw error;
          const failure = this.#abandoned.get(pool);
          if (failure !== undefined) throw failure;
        }
      }
    } finally {
      this.#unfinished -= 1;
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#pool?.close();
  }

  /** As `close`, but ends the jobs under way. */
  async destroy(): Promise<void> {
    this.#closed = true;
    await this.#pool?.destroy();
  }

  /** Loaded for the first job: it took a fifth of the processor time of importing millrace. */
  async #openPool(needsPreloads: boolean): Promise<Piscina> {
    const Pool = await loadPiscina();
    if (this.#closed) throw new Error('the pool is closed');
    return (this.#pool ??= this.#startPool(Pool, needsPreloads));
  }

  #startPool(Pool: typeof Piscina, needsPreloads: boolean): Piscina {
    checkWorkersAllowed();
    this.#runsPreloads = needsPreloads && this.#preloadFailure === undefined && hasPreloadsToHandOn();
    const options = workerOptions(this.#runsPreloads);
    const pool: Piscina = new Pool({
      filename: this.#file,
      ...options,
      name: 'run',
      workerData: this.#isForeground ? FOREGROUND_THREAD : POOL_THREAD,
      // Only remote object stores need preloads. A thread asleep in `Atomics.wait` would not see their sockets close.
      atomics: needsPreloads ? 'disabled' : 'sync',
      minThreads: 0,
      taskQueue: new JobQueue(threadsThatFit(this.#threads)),
      // Otherwise the first job goes to the back whenever no thread is free, which can hit one store every time.
      stricterFIFO: true,
      idleTimeout: IDLE_TIMEOUT + this.#pause,
      concurrentTasksPerWorker: this.#neverQueues ? Number.MAX_SAFE_INTEGER : this.#jobsPerThread,
      loadBalancer: (_, workers) => {
        const [least] = workers.toSorted((left, right) => left.currentUsage - right.currentUsage);
        const takesAny = this.#neverQueues && pool.threads.length >= pool.maxThreads;
        return least !== undefined && (takesAny || least.currentUsage < this.#jobsPerThread) ? least : null;
      },
    });
    // A worker that ends without a job, or one that takes long to close: the group goes on, so the process has to.
    pool.on('error', (error) => {
      this.#cause = error;
    });
    pool.on('workerCreate', () => {
      // The files may have been swapped while it started.
      const problem = entryProblem(this.#file, CANNOT_START);
      if (problem?.details['reason'] === 'release') this.#abandon(pool, problem);
      this.#loaded = true;
      this.#cause = undefined;
      this.#reportPreloads();
    });
    pool.on('workerDestroy', () => {
      this.#checkSoon(pool);
    });
    return pool;
  }

  /** The event comes in front of the thread's removal, and of the rejection of the jobs that it had. */
  #checkSoon(pool: Piscina): void {
    if (this.#checking) return;
    this.#checking = true;
    setImmediate(() => {
      this.#checking = false;
      if (pool === this.#pool) this.#check();
    });
  }

  #check(): void {
    const pool = this.#pool;
    if (this.#closed || this.#unfinished === 0 || pool === undefined || pool.threads.length > 0) return;
    this.#failedStarts = this.#loaded ? 0 : this.#failedStarts + 1;
    this.#loaded = false;
    if (this.#failedStarts >= STARTS_MAX) {
      const suspectsPreloads = this.#runsPreloads && !isShortage(this.#cause);
      this.#preloadFailure = suspectsPreloads ? { cause: this.#cause ?? 'it exited', isReported: false } : undefined;
      if (suspectsPreloads) this.#failedStarts = 0;
    }
    this.#abandon(pool, this.#failedStarts >= STARTS_MAX ? this.#failure() : undefined);
  }

  #abandon(pool: Piscina, failure: MillraceError | undefined): void {
    this.#abandoned.set(pool, failure);
    if (pool === this.#pool) this.#pool = undefined;
    void pool.destroy();
  }

  /** Jobs answer with their errors, so one that ends a thread in the middle of a job comes from a preload. */
  #suspectPreloads(pool: Piscina, cause: unknown): void {
    if (!this.#runsPreloads || pool !== this.#pool || this.#closed) return;
    if (isShortage(cause) || isSystemError(cause, 'ERR_WORKER_OUT_OF_MEMORY', 'ERR_MILLRACE_OUT_OF_MEMORY')) return;
    if (isLoadFailure(cause) || isMissingModule(cause)) return;
    this.#preloadFailure = { cause, pool, isReported: false };
    this.#pool = undefined;
    void pool.destroy();
  }

  /** A thread that starts without the preloads proves that they were the cause. */
  #reportPreloads(): void {
    if (this.#preloadFailure?.isReported !== false) return;
    this.#preloadFailure.isReported = true;
    warn(
      'MILLRACE_PRELOAD_SKIPPED',
      `a preload failed in a millrace worker (${String(this.#preloadFailure.cause)}), so the workers ` +
        'skip all preloads, and any proxy that they install: check isMainThread in the preload',
    );
  }

  #failure(): MillraceError {
    const cause = this.#cause ?? new Error('it exited while loading');
    const problem = startProblem(this.#file, `the pool worker of ${this.#file} cannot start`, cause);
    if (problem !== undefined) return problem;
    return new MillraceError(
      'ERR_MILLRACE_WORKER_DIED',
      `a pool worker cannot be started from ${this.#file}: ${String(cause)}: fix the file or set its location ` +
        'with setWorkerFiles, then open the store again',
      { details: { file: this.#file }, cause },
    );
  }
}
