/** Threads need file descriptors to start and to load their code. */
import { createRequire } from 'node:module';
import type { Piscina } from 'piscina';
import { closeIdleFiles, hasDescriptors, isShortage, shortageError } from '../../base/descriptors.ts';
import { queueMicrotask } from '../../base/event-loop.ts';
import { Turns } from '../../base/turns.ts';
import { filesMissing, isMissingPackage } from '../../errors/load-failure.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';

/** The event loop of a thread, and a few files. */
const START_DESCRIPTORS = 8;
/** With fewer left, a thread that reads several modules at once may have had none. */
const LOAD_DESCRIPTORS = 16;
/** So many let a thread start, load its code and work. */
const THREAD_DESCRIPTORS = 24;
/** With so many free, a shortage is over. */
const AMPLE_DESCRIPTORS = 64;

let piscinaFile: string | undefined;

/** Called before code is loaded on demand, because Node remembers a failed import for the life of the thread. */
export function requireDescriptors(count: number = START_DESCRIPTORS): void {
  if (!hasDescriptors(count)) throw shortageError('a pool job cannot start');
}

/** Whether a new thread would find its descriptors, and `more` besides. */
export function hasThreadDescriptors(more = 0): boolean {
  return hasDescriptors(THREAD_DESCRIPTORS + more);
}

/** Node reports a package.json that it could not open as a missing module, or as a syntax error. */
export function lackedDescriptors(error: unknown): boolean {
  if (isShortage(error)) return true;
  const isUnexplained = !isMillraceError(error) || error.code === 'ERR_MILLRACE_WORKER_DIED';
  return isUnexplained && !hasDescriptors(LOAD_DESCRIPTORS);
}

/**
 * Makes the failure of a job retryable if it missed a package or descriptors, and frees some for the next attempt. A
 * short shortage may be over by the time its error arrives, and then passes for the former.
 */
export function jobFailure(error: unknown): unknown {
  if (lackedDescriptors(error)) {
    closeIdleFiles();
    return shortageError('a pool job cannot run', error);
  }
  return !isMillraceError(error) && isMissingPackage(error) ? filesMissing('a job cannot run', error) : error;
}

/** While it is there: Node remembers a package that it has not found, but looks again for a file. */
export function locatePiscina(): void {
  try {
    piscinaFile ??= createRequire(import.meta.url).resolve(/* turbopackIgnore: true */ 'piscina');
  } catch {
    // The first job reports it.
  }
}

/** Descriptors can run out during the import too, and files go missing. Unlike `import`, `require` tries again. */
export async function loadPiscina(): Promise<{ Piscina: typeof Piscina }> {
  try {
    return await import(/* turbopackIgnore: true */ 'piscina');
  } catch {
    return createRequire(import.meta.url)(/* turbopackIgnore: true */ piscinaFile ?? 'piscina') as {
      Piscina: typeof Piscina;
    };
  }
}

/** Ends a pool worker whose job could not load code: the same import would fail in every later job. */
export async function endUnlessLoaded(error: unknown): Promise<never> {
  // The store's own thread has found the optional package that is missing here.
  const cause = isMillraceError(error, 'ERR_MILLRACE_UNSUPPORTED') && isMissingPackage(error) ? error.cause : error;
  if (isMillraceError(cause) || !(lackedDescriptors(cause) || isMissingPackage(cause))) throw error;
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
