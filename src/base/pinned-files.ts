/** Windows refuses to rename or delete a file while a reader, an indexer or a virus scanner has it open. */
import { lstatSync, readdirSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { MillraceError } from '../errors/millrace-error.ts';
import { isSystemError } from './system-error.ts';

/** Milliseconds. Short, because they block a thread that may be the application's. */
const PAUSES: readonly number[] = [1, 4, 16, 64, 128];

/** Runs a rename or a deletion. `ERR_MILLRACE_UNAVAILABLE`: the file stayed in use, and nothing has changed. */
export function whenUnpinnedSync(path: string, change: () => void): void {
  for (let attempt = 0; ; attempt += 1) {
    try {
      change();
      return;
    } catch (cause) {
      if (!isSystemError(cause, 'EPERM', 'EBUSY')) throw cause;
      if (attempt === PAUSES.length) {
        const message = `${path} is in use: ${String(cause)}: close the program that has it open, or check permissions`;
        throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { path }, cause });
      }
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSES[attempt]);
    }
  }
}

/**
 * Whether a file that answered EPERM has been deleted. Until its last handle closes it is still listed, and even its
 * attributes are refused, which permissions do not do in a directory that can be listed.
 */
export function isDeleted(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) === undefined;
  } catch (error) {
    return isSystemError(error, 'EPERM') && readdirSync(dirname(path)).includes(basename(path));
  }
}
