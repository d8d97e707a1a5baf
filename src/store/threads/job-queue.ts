/**
 * Hands jobs to a pool whose next thread the system may refuse. Piscina then throws, in its event handlers too, and
 * keeps the job in its queue with a promise that nobody has. So the queue is ours, and the pool grows only in `submit`.
 */
import type { Piscina, TaskQueue } from 'piscina';
import { assert } from '../../base/assert.ts';
import { asThreadRefused } from '../../errors/out-of-memory.ts';

type Task = Parameters<TaskQueue['push']>[0];

export class JobQueue implements TaskQueue {
  readonly #maxThreads: number;
  #tasks: Task[] = [];

  constructor(maxThreads: number) {
    this.#maxThreads = maxThreads;
  }

  /** If the pool gets no further thread, those that it has do the job. `whyNoThread` is asked if it needs one. */
  static submit(pool: Piscina, job: object, whyNoThread: () => Error | undefined): Promise<unknown> {
    const queue = pool.options.taskQueue;
    assert(queue instanceof JobQueue, 'the pool was made with such a queue');
    const { size } = queue;
    const needsThread = pool.idleThreads === 0 && pool.threads.length < queue.#maxThreads;
    const problem = needsThread ? whyNoThread() : undefined;
    if (problem !== undefined && pool.threads.length === 0) throw problem;
    pool.options.maxThreads = needsThread && problem === undefined ? queue.#maxThreads : pool.threads.length;
    try {
      return pool.run(job);
    } catch (error) {
      queue.#tasks.length = size;
      if (pool.threads.length === 0) throw asThreadRefused(error) ?? error;
    } finally {
      pool.options.maxThreads = 0;
    }
    return pool.run(job);
  }

  get size(): number {
    return this.#tasks.length;
  }

  push(task: Task): void {
    this.#tasks.push(task);
  }

  unshift(task: Task): void {
    this.#tasks.unshift(task);
  }

  shift(): Task | null {
    return this.#tasks.shift() ?? null;
  }

  remove(task: Task): void {
    this.#tasks = this.#tasks.filter((other) => other !== task);
  }
}
