/** The option `lockTimeout`: an opening waits for the writer that has the directory. */
import { join, resolve } from 'node:path';
import { onAbort } from '../../base/abort-listeners.ts';
import { attempt } from '../../base/any-error.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { STORE_FILE } from '../directory/identity.ts';
import { SENT_FILE } from '../directory/paths.ts';

/** Milliseconds after an attempt that another waiter has won. */
const RETRY_PAUSE = 20;
const STALE_VERDICTS = ['ERR_MILLRACE_NOT_OWNER', 'ERR_MILLRACE_DIRECTORY_UNUSABLE'] as const;

/**
 * Runs `open` whenever the lock looks free, and a last time when the timeout is over. So all that an opening reads is
 * read after the holder has left, and no thread or connection waits with it.
 */
export async function whenLockIsFree<T>(
  environment: StoreEnvironment,
  settings: Settings,
  openOnce: () => Promise<T>,
): Promise<T> {
  const { dir, lockTimeout, signal, readOnly, coordinator } = settings;
  const open = (): Promise<T> => unlessOvertaken(environment, settings, openOnce);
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

/**
 * An opening waits for the writer of its replica without the lock. If another waiter has used the directory meanwhile,
 * a refusal is about a state that is gone, and its advice would abandon that waiter's records.
 */
async function unlessOvertaken<T>(
  { fileSystem }: StoreEnvironment,
  { dir, replica, lockTimeout }: Settings,
  open: () => Promise<T>,
): Promise<T> {
  if (replica === undefined || dir === undefined) return open();
  const state = (): string =>
    [STORE_FILE, SENT_FILE].map((name) => attempt(() => fileSystem.statSync(join(dir, name))?.modifiedAt)).join();
  const before = state();
  try {
    return await open();
  } catch (error) {
    const mayBeStale = isMillraceError(error, 'ERR_MILLRACE_LOCKED')
      ? lockTimeout > 0
      : STALE_VERDICTS.some((code) => isMillraceError(error, code));
    if (!mayBeStale || state() === before) throw error;
    return open();
  }
}

function timedOut({ code, message, details }: MillraceError, lockTimeout: number): MillraceError {
  const text = `${message} (gave up after ${lockTimeout / 1_000} s: raise it to wait longer)`;
  return new MillraceError(code, text, { details: { ...details, lockTimeout } });
}
