/** The manifest's coded errors, each with the file, the position and the remedy. */
import { messageOf } from '../../base/any-error.ts';
import { AssertionError } from '../../base/assert.ts';
import { isSystemError } from '../../base/system-error.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { PayloadError } from './byte-reader.ts';
import { isShortage } from '../../base/descriptors.ts';

export function corrupt(file: string, position: number, what: string, cause?: unknown): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_MANIFEST_CORRUPT',
    `${file} is corrupt at byte ${position}: ${what}. Restore the manifest directory from a backup`,
    { details: { file, position }, cause },
  );
}

/** A sound block whose content contradicts itself or the blocks before: as bad as a corrupt one. */
export function contentFailure(file: string, position: number, error: unknown): unknown {
  if (!(error instanceof PayloadError) && !(error instanceof AssertionError)) return error;
  return corrupt(file, position, error.message, error);
}

/** Turns whatever kept the manifest from being read into its coded error. */
export function readFailure(directory: string, error: unknown): Error {
  if (isMillraceError(error) || error instanceof AssertionError) return error;
  const refused = isSystemError(error, 'EACCES', 'EPERM', 'ENOTDIR', 'EISDIR', 'ELOOP');
  const reason = messageOf(error);
  return new MillraceError(
    refused ? 'ERR_MILLRACE_DIRECTORY_UNUSABLE' : 'ERR_MILLRACE_READ_FAILED',
    `the manifest in ${directory} cannot be read: ${reason}`,
    { details: { directory }, cause: error },
  );
}

/** Whether a step was refused before it changed anything, for lack of descriptors or because a file is in use. */
export function isRefusal(error: unknown): boolean {
  return isShortage(error) || isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE');
}
