/**
 * Running out of file descriptors. Only a call that opens something fails that way, and it has changed nothing: unlike
 * a write or a sync, it may be repeated.
 */
import { closeSync, openSync, readFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { isSystemError } from './system-error.ts';
import { systemTimers, type Timers } from './timers.ts';

/** Milliseconds that a caller waits for a descriptor before it gets an error. */
export const SHORTAGE_PATIENCE = 10_000;
/** What the event loop of a thread or of `spawnSync` takes. With fewer, libuv fails and leaks one of them. */
export const LOOP_DESCRIPTORS = 4;
/** With fewer left, a thread that reads several modules at once may have had none. */
const LOAD_DESCRIPTORS = 16;
const PAUSE_MAX = 100;
const CAUSES_MAX = 8;
/** A cause that crossed a thread is text. Anchored, so that no path in another error's message can match. */
const SHORTAGE_TEXT = /^Error( \[ERR_WORKER_INIT_FAILED\])?: (Worker initialization failure: )?E[MN]FILE(:|$)/;

interface FileCache {
  closeIdle(): void;
}

/** The caches of open files in this thread. Held weakly: simulations abandon stores by the thousand. */
const caches: Set<WeakRef<FileCache>> = new Set();
const collected: FinalizationRegistry<WeakRef<FileCache>> = new FinalizationRegistry((cache) => caches.delete(cache));
let waits = 0;
let limit: number | undefined;

export function addFileCache(cache: FileCache): void {
  const reference = new WeakRef(cache);
  caches.add(reference);
  collected.register(cache, reference);
}

export function closeIdleFiles(): void {
  for (const cache of caches) cache.deref()?.closeIdle();
}

/** Whether `error` is EMFILE or ENFILE, or was caused by one. */
export function isShortage(error: unknown): boolean {
  let link = error;
  for (let depth = 0; depth < CAUSES_MAX && link !== undefined && link !== null; depth += 1) {
    if (isSystemError(link, 'EMFILE', 'ENFILE') || SHORTAGE_TEXT.test(String(link))) return true;
    if (isMillraceError(link) && link.details['descriptors'] === true) return true;
    link = (link as { cause?: unknown }).cause;
  }
  return false;
}

/** Node reports a package.json that it could not open as a missing module, or as a syntax error. */
export function lackedDescriptors(error: unknown): boolean {
  if (isShortage(error)) return true;
  const isUnexplained = !isMillraceError(error) || error.code === 'ERR_MILLRACE_WORKER_DIED';
  return isUnexplained && !hasDescriptors(LOAD_DESCRIPTORS);
}

/** The retryable error for work that `isShortage` ended. */
export function shortageError(what: string, cause?: unknown): MillraceError {
  const message = `${what}: too many open files: close some or raise the limit (ulimit -n), then try again`;
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { descriptors: true }, cause });
}

/** Repeats `action` once after closing cached files. Never waits: this thread may be the one that frees descriptors. */
export function withDescriptorSync<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    if (!isShortage(error)) throw error;
    closeIdleFiles();
    return action();
  }
}

/** Repeats `action` while descriptors are short; after `SHORTAGE_PATIENCE` it rejects with the last error. */
export async function withDescriptor<T>(action: () => T | Promise<T>, timers: Timers = systemTimers): Promise<T> {
  for (let waited = 0; ;) {
    try {
      return await action();
    } catch (error) {
      if (!isShortage(error) || hasExpired(error)) throw error;
      if (waited >= SHORTAGE_PATIENCE) {
        expired.add(error as object);
        throw error;
      }
    }
    closeIdleFiles();
    // Staggered: readers that all wake together would share a single round of the few descriptors there are.
    waits += 1;
    const pause = 1 + (waits % Math.min(waited + 1, PAUSE_MAX));
    await timers.sleep(pause);
    waited += pause;
  }
}

/** Errors that have been waited for: a wait around a wait does not start over. */
const expired: WeakSet<object> = new WeakSet();

function hasExpired(error: unknown): boolean {
  return expired.has(error as object) || expired.has((error as Error).cause as object);
}

/** Whether `count` descriptors are free now, after closing cached files if need be. */
export function hasDescriptors(count: number): boolean {
  const taken: number[] = [];
  try {
    while (taken.length < count) taken.push(withDescriptorSync(() => openSync(devNull, 'r')));
    return true;
  } catch (error) {
    return !isShortage(error);
  } finally {
    for (const descriptor of taken) closeSync(descriptor);
  }
}

/** How many descriptors the process may have; `Infinity` where the system does not say. */
export function descriptorLimit(): number {
  try {
    limit ??= Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity);
    return limit;
  } catch {
    return Infinity;
  }
}
