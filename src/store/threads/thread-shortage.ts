/** Threads need file descriptors to start and to load their code. */
import {
  closeIdleFiles,
  hasDescriptors,
  isShortage,
  lackedDescriptors,
  shortageError,
} from '../../base/descriptors.ts';
import { queueMicrotask } from '../../base/event-loop.ts';
import { Turns } from '../../base/turns.ts';
import { isMissingModule } from '../../errors/load-failure.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';

/** The event loop of a thread, and a few files. */
const START_DESCRIPTORS = 8;
/** So many let a thread start, load its code and work. */
const THREAD_DESCRIPTORS = 24;
/** With so many free, a shortage is over. */
const AMPLE_DESCRIPTORS = 64;

/** Called before code is loaded on demand, because Node remembers a failed import for the life of the thread. */
export function requireDescriptors(count: number = START_DESCRIPTORS): void {
  if (!hasDescriptors(count)) throw shortageError('a pool job cannot start');
}

/** Whether a new thread would find its descriptors, and `more` besides. */
export function hasThreadDescriptors(more = 0): boolean {
  return hasDescriptors(THREAD_DESCRIPTORS + more);
}

/** Makes the failure of a job retryable if descriptors were short, and frees some for the next attempt. */
export function jobFailure(error: unknown): unknown {
  if (!lackedDescriptors(error)) return error;
  closeIdleFiles();
  return shortageError('a pool job cannot run', error);
}

/** Ends a pool worker whose job could not load code: the same import would fail in every later job. */
export async function endUnlessLoaded(error: unknown): Promise<never> {
  // The store's own thread has found the optional package that is missing here.
  const cause =
    isMillraceError(error, 'ERR_MILLRACE_UNSUPPORTED') && isMissingModule(error.cause) ? error.cause : error;
  if (isMillraceError(cause) || !(lackedDescriptors(cause) || isMissingModule(cause))) throw error;
  return new Promise(() => {
    queueMicrotask(() => {
      throw cause;
    });
  });
}

/** Runs jobs one at a time during a shortage: threads that start together take each other's descriptors. */
export class JobTurns {
  /** `undefined` without a shortage. */
  #turns: Turns | undefined;

  /** Whether a new thread is likely to get its descriptors. */
  get canStartThread(): boolean {
    return this.#turns === undefined && hasThreadDescriptors();
  }

  async run<T>(job: () => Promise<T>): Promise<T> {
    if (this.#turns !== undefined && hasDescriptors(AMPLE_DESCRIPTORS)) this.#turns = undefined;
    try {
      return await (this.#turns?.take(job) ?? job());
    } catch (error) {
      if (isShortage(error)) this.#turns ??= new Turns();
      throw error;
    }
  }
}
