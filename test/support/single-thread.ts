/**
 * Real files, locks and time, with the WAL and the pool in the test's own thread. Starting their threads is most of
 * what it costs to open a small store, so this suits tests that open hundreds and do not depend on the threads.
 */
import type { TestContext } from 'node:test';
import type { OpenOptions, Store } from '../../src/index.ts';
import { type StoreEnvironment, systemEnvironment } from '../../src/store/config/environment.ts';
import { CopyPool } from '../../src/store/threads/pool.ts';
import { InProcessPool } from '../../src/testing/in-process-pool.ts';
import { InProcessWal } from '../../src/testing/in-process-wal.ts';
import { atEnd } from './at-end.ts';
import { inProcessCopies } from './in-process-copies.ts';
import { StoreFolder } from './test-store.ts';
import { SAME_WORKERS } from './child-options.ts';
import { shortOrLong } from './length.ts';

const THREADS: StoreEnvironment = { makeCopyPool: (...replica) => new CopyPool(...replica), ...systemEnvironment };

export const SINGLE_THREAD: StoreEnvironment = {
  ...systemEnvironment,
  makeWal: () => new InProcessWal(systemEnvironment.fileSystem, systemEnvironment.clock, setImmediate),
  makePool: () => new InProcessPool(systemEnvironment),
  makeCopyPool: inProcessCopies,
};

/** For the stores of a file with real threads that only prepare or inspect, or whose threads other tests cover. */
export const THREADS_IF_LONG: StoreEnvironment = shortOrLong(SINGLE_THREAD, systemEnvironment);

/** Gives the stores of this test real threads. For a file without the tag `threads`. */
export function useThreads(t: TestContext): void {
  const before = { ...systemEnvironment };
  Object.assign(systemEnvironment, THREADS);
  atEnd(t, () => void Object.assign(systemEnvironment, before));
}

export function openInThread(t: TestContext, options: Partial<OpenOptions> = {}): Promise<Store> {
  return new StoreFolder(t, SINGLE_THREAD).open(options);
}

/** Node's options for a child process whose stores run as those of this process do. */
export function inheritedPreloads(): string[] {
  const isSingle = systemEnvironment.makeWal === SINGLE_THREAD.makeWal;
  return [...SAME_WORKERS, ...(isSingle ? [`--import=${import.meta.resolve('./single-thread-default.ts')}`] : [])];
}
