/** Builds the error for a process that cannot read another process's WAL to its end. */
import { messageOf } from '../../base/any-error.ts';
import { isSystemError } from '../../base/system-error.ts';
import { asAccessDenied } from '../../errors/access-denied.ts';
import { ADVICE } from '../../errors/advice.ts';
import type { ErrorCode } from '../../errors/codes.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';

/** A `MillraceError` is returned as it is. A missing file, or a cause without any error code, counts as corruption. */
export function walFailure(directory: string, cause: unknown): MillraceError {
  const coded = isMillraceError(cause) ? cause : asAccessDenied(cause);
  if (coded !== undefined) return coded;
  const [code, advice] = judge(cause);
  const message = `the WAL cannot be read, so acknowledged records may be missing (${messageOf(cause)}): ${advice}`;
  return new MillraceError(code, message, { details: { directory }, cause });
}

function judge(cause: unknown): [ErrorCode, advice: string] {
  if (isSystemError(cause, 'EACCES', 'EPERM'))
    return ['ERR_MILLRACE_DIRECTORY_UNUSABLE', 'give this user read access to the folder wal and its files'];
  if (isSystemError(cause, 'ENOENT', 'ENOTDIR', 'ELOOP') || (cause as { code?: unknown }).code === undefined)
    return [
      'ERR_MILLRACE_WAL_CORRUPT',
      `let its writer flush; if it has none, restore a backup, or ${ADVICE.walCorrupt}`,
    ];
  return ['ERR_MILLRACE_READ_FAILED', 'check the disk, and try again'];
}
