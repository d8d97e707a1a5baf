/** The option `lockTimeout`: an opening waits for the writer that has the directory. */
import { resolve } from 'node:path';
import { onAbort } from '../../base/abort-listeners.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';

/** Milliseconds after an attempt that another waiter has won. */
const RETRY_PAUSE = 20;

/**
 * Runs `open` whenever the lock looks free, and a last time when the timeout is over. So all that an opening reads is
 * read after the holder has left, and no thread or connection waits with it.
 */
export async function whenLockIsFree<T>(
  environment: StoreEnvironment,
  { dir, lockTimeout, signal, readOnly, coordinator }: Settings,
  open: () => Promise<T>,
): Promise<T> {
  if (lockTimeout === 0 || dir === undefined || readOnly || coordinator !== undefined) return open();
  const { timers } = environment;
  const root = resolve(dir);
  const over = new AbortController();
  const end = (): void => over.abort();
  const cancels = [signal && onAbort(signal, end), lockTimeout < Infinity ? timers.after(lockTimeout, end) : undefined];
  try {
    for (;;) {
      throwIfAborted(signal);
      if (!over.signal.aborted) await environment.untilUnlocked?.(root, over.signal);
      throwIfAborted(signal);
      const isLast = over.signal.aborted;
      try {
        return await open();
      } catch (error) {
        // A replica's writer on another machine has a wait of its own.
        if (!isMillraceError(error, 'ERR_MILLRACE_LOCKED') || error.details['reason'] === 'replica') throw error;
        if (isLast) throw timedOut(error, lockTimeout);
      }
      await timers.sleep(RETRY_PAUSE);
    }
  } finally {
    for (const cancel of cancels) cancel?.();
  }
}

function timedOut({ code, message, details }: MillraceError, lockTimeout: number): MillraceError {
  const text = `${message} (gave up after ${lockTimeout / 1_000} s: raise it to wait longer)`;
  return new MillraceError(code, text, { details: { ...details, lockTimeout } });
}
