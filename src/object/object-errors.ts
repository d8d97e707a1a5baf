/** The coded errors that all object stores raise, so that a caller sees the same ones from a directory and from S3. */
import { messageOf } from '../base/any-error.ts';
import { AssertionError } from '../base/assert.ts';
import { isSystemError } from '../base/system-error.ts';
import { deniedOr } from '../errors/access-denied.ts';
import { ADVICE } from '../errors/advice.ts';
import { invalid } from '../errors/argument-checks.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { ROOM_REMEDY } from '../errors/write-failure.ts';
import { isShortage, shortageError } from '../base/descriptors.ts';

export function objectNotFound(key: string, place: string, cause?: unknown): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OBJECT_NOT_FOUND',
    `object ${key} is not in ${place}: ${ADVICE.objectMissing}, or restore it from a backup`,
    { details: { key }, cause },
  );
}

export function objectExists(key: string, place: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OBJECT_EXISTS',
    `object ${key} already exists in ${place}: keys must not be reused, so reserve a new one`,
    { details: { key } },
  );
}

/** The object is shorter than what somebody recorded about it. */
export function objectEndsEarly(key: string, position: number, length: number, bytes: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_SEGMENT_CORRUPT',
    `object ${key} ends at ${bytes}, inside the range [${position}, ${position + length}): ` +
      'it is truncated, restore it from a backup',
    { details: { key, position, length, bytes } },
  );
}

/** The coded form of whatever stopped a read. */
export function readFailed(key: string, place: string, cause: unknown): Error {
  if (isMillraceError(cause) || cause instanceof AssertionError) return cause;
  return new MillraceError(
    'ERR_MILLRACE_READ_FAILED',
    `object ${key} cannot be read from ${place}: ${explain(cause, 'try again, or check the disk')}`,
    { details: { key }, cause },
  );
}

/**
 * The coded form of whatever stopped a write. A full disk and a used-up quota have their own code: the remedy differs.
 * Errors that are coded already, and broken invariants, stay what they are.
 */
export function writeFailed(path: string, cause: unknown): Error {
  if (isMillraceError(cause) || cause instanceof AssertionError) return cause;
  if (isShortage(cause)) return shortageError(path, cause);
  if (isSystemError(cause, 'ENOSPC', 'EDQUOT')) return diskFull(path, cause);
  const message = `${path}: ${explain(cause, 'check the disk, then open the store again')}`;
  return new MillraceError('ERR_MILLRACE_WRITE_FAILED', message, { details: { path }, cause });
}

/** The `reason` of a write that a server has confirmed and then lacks, although it is known to be a bucket. */
export const UPLOAD_LOST = 'UploadLost';

export function isLostUpload(error: unknown): error is MillraceError {
  if (!isMillraceError(error, 'ERR_MILLRACE_WRITE_FAILED')) return false;
  return error.details['reason'] === 'NoSuchUpload' || error.details['reason'] === UPLOAD_LOST;
}

/** An upload that the server has lost is the end of its writer, but only an outage for whoever still has the bytes. */
export function lostUploadAsOutage(error: unknown): unknown {
  if (!isLostUpload(error)) return error;
  const { message, details } = error;
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details, cause: error });
}

export function diskFull(path: string, cause?: unknown): MillraceError {
  return new MillraceError('ERR_MILLRACE_DISK_FULL', `the disk is full: ${path} was not written: ${ROOM_REMEDY}`, {
    details: { path },
    cause,
  });
}

/** Something else, such as a symbolic link, lies where a store keeps its own. */
export function notPlain(path: string, wanted: 'file' | 'directory'): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_DIRECTORY_UNUSABLE',
    `${path} must be a ${wanted}, and not a symbolic link: move the existing entry away`,
    { details: { path } },
  );
}

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` for a range that no object can have. */
export function checkRange(position: number, length: number): void {
  const isInteger = Number.isSafeInteger;
  if (isInteger(position) && isInteger(length) && position >= 0 && length >= 0 && isInteger(position + length)) return;
  throw invalid(`position ${position} and length ${length} are not a valid byte range`);
}

function explain(cause: unknown, advice: string): string {
  return deniedOr(cause, `${messageOf(cause)}: ${advice}`);
}
