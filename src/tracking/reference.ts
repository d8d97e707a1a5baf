/** Validates references, the names of consumers and publishers. */
import { flat, textBytes } from '../base/write-text.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { REFERENCE_BYTES_MAX } from '../limits/limits.ts';

const CONTROL = /\p{Cc}/u;

/** Throws `ERR_MILLRACE_INVALID_REFERENCE` unless `reference` is 1 to 255 bytes of UTF-8 without control characters. */
export function checkReference(reference: unknown): asserts reference is string {
  if (typeof reference !== 'string') throw invalid(`reference must be a string, not ${typeof reference}`);
  if (reference === '') throw invalid('reference must not be empty');
  if (reference.length > REFERENCE_BYTES_MAX || textBytes(reference) > REFERENCE_BYTES_MAX) {
    throw invalid(`reference must be at most ${REFERENCE_BYTES_MAX} bytes, not ${textBytes(reference)}`);
  }
  if (CONTROL.test(reference))
    throw invalid(`reference must not contain control characters: ${JSON.stringify(reference)}`);
  if (Buffer.from(flat(reference)).toString() !== reference) throw invalid('reference must be well-formed Unicode');
}

function invalid(message: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_INVALID_REFERENCE', message);
}
