/**
 * How a new holder of the lock fences the one before it, who is still alive if the lock has failed. Each holder keeps a
 * file with a name of its own in the marker, its token, and removes all other tokens.
 */
import {
  accessSync,
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  openSync,
  readdirSync,
  renameSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { identityAt, REVOKED_SECONDS, TOKEN, TOKEN_PREFIX, tokenAt } from '../../base/fence.ts';
import { inheritOwner } from '../../base/inherit-owner.ts';
import { whenUnpinnedSync } from '../../base/pinned-files.ts';
import { systemRandom } from '../../base/random.ts';
import { removeFileSync } from '../../base/remove.ts';
import { isSystemError } from '../../base/system-error.ts';
import { TEMPORARY_SUFFIX } from '../../base/whole-file.ts';
import { isNearlyFull } from './reserve-file.ts';

export interface Succession {
  /** Path of the holder's token; absent if it can have none. */
  readonly token?: string | undefined;
  /** Path of the token that was there before. */
  readonly previous?: string | undefined;
}

/** Opens a new file of the lock. */
export function createFile(path: string, mode?: number): number {
  const descriptor = openSync(path, 'wx+', mode);
  inheritOwner(path, descriptor);
  return descriptor;
}

/** Creates the token before it lists the others, so of two callers at once, at most one keeps its token. */
export function takeToken(marker: string): Succession {
  let own: string | undefined = join(marker, TOKEN_PREFIX + Buffer.from(systemRandom.bytes(8)).toString('hex'));
  try {
    closeSync(createFile(own));
  } catch (error) {
    // The marker of another user, whose next writer will remove this token.
    if (isSystemError(error, 'EACCES')) {
      return { token: attempt(() => tokensIn(marker).find((path) => tokenAt(path) === TOKEN)) };
    }
    if (!isSystemError(error, 'ENOSPC', 'EDQUOT')) throw error;
    own = undefined;
  }
  const others = tokensIn(marker).filter((path) => path !== own);
  for (const path of others) whenUnpinnedSync(path, () => removeFileSync(path));
  return { token: own, previous: others[0] };
}

/** After a failed open: leaves the names in the marker as they were, and the predecessor fenced. Never throws. */
export function returnToken({ token, previous }: Succession): void {
  if (token === undefined) return;
  attempt(() => {
    if (previous === undefined) {
      removeFileSync(token);
      return;
    }
    utimesSync(token, REVOKED_SECONDS, REVOKED_SECONDS);
    if (tokenAt(token) !== TOKEN) renameSync(token, previous);
  });
}

function tokensIn(marker: string): string[] {
  return readdirSync(marker).flatMap((name) => (name.startsWith(TOKEN_PREFIX) ? [join(marker, name)] : []));
}

/** Whether `takeToken` could miss a predecessor: one that has no token, as on a full disk, or another user. */
export function mayEscapeToken(marker: string): boolean {
  const found = identityAt(marker);
  if (found !== 'directory') return found === 'ENOENT' && isNearlyFull(dirname(marker));
  try {
    accessSync(marker, constants.W_OK);
    return !tokensIn(marker).some((path) => tokenAt(path) === TOKEN);
  } catch {
    return true;
  }
}

/** Fences every holder of the file. The new one must be locked again, which is too slow for each opening. */
export function replaceLockFile(path: string): void {
  const temporary = path + TEMPORARY_SUFFIX;
  try {
    const { uid, gid, mode } = statSync(path);
    removeFileSync(temporary);
    const descriptor = openSync(temporary, 'wx');
    // A command that root runs must not lock the store's user out.
    attempt(() => fchmodSync(descriptor, mode));
    // Separately, because any other user can keep only the group.
    attempt(() => fchownSync(descriptor, fstatSync(descriptor).uid, gid));
    attempt(() => fchownSync(descriptor, uid, fstatSync(descriptor).gid));
    closeSync(descriptor);
    renameSync(temporary, path);
  } catch (error) {
    // A full disk must open, to be trimmed.
    if (!isSystemError(error, 'ENOSPC', 'EDQUOT')) throw error;
  }
}
