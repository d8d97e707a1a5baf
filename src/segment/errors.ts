/** The errors of segments. Each message names the object, what is wrong with it, and what the user can do. */
import { ADVICE } from '../errors/advice.ts';
import { MillraceError } from '../errors/millrace-error.ts';

/** Bytes of a segment are not what was written. */
export function segmentCorrupt(objectKey: string, position: number, problem: string, cause?: unknown): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_SEGMENT_CORRUPT',
    `segment ${objectKey} is corrupt at byte ${position}: ${problem}; ${ADVICE.segmentCorrupt}`,
    { details: { objectKey, position, problem }, cause },
  );
}

/** The segment's header or footer has a valid checksum, but names another store. */
export function foreignSegment(objectKey: string, expected: Uint8Array, found: Uint8Array): MillraceError {
  const ours = Buffer.from(expected).toString('hex');
  const theirs = Buffer.from(found).toString('hex');
  return new MillraceError(
    'ERR_MILLRACE_FOREIGN_FILE',
    `segment ${objectKey} belongs to store ${theirs}, not to ${ours}: use a separate directory or prefix for ` +
      'each store',
    { details: { objectKey, expected: ours, found: theirs } },
  );
}

/** A later release wrote the segment, in a format that this release cannot read. */
export function segmentTooNew(objectKey: string, position: number, version: number, known: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_FORMAT_TOO_NEW',
    `segment ${objectKey} has format version ${version} at byte ${position}, this millrace reads up to ${known}: ` +
      'use the millrace that wrote it, or a newer one',
    { details: { objectKey, position, version, known } },
  );
}
