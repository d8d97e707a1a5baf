/** Which names a stream may have. Names never become file names, but they appear in URLs, logs and shells. */
import { textBytes } from '../base/write-text.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { STREAM_NAME_BYTES_MAX } from '../limits/limits.ts';

/** Most names: ASCII that passes every check but that of its length. */
const PLAIN = /^\w[\w.:@-]*$/;
const CONTROL = /\p{Cc}/u;
const LONE_SURROGATE = /\p{Cs}/u;

/**
 * Throws `ERR_MILLRACE_INVALID_STREAM_NAME` unless `name` is 1 to 255 bytes of UTF-8 without `/` and control
 * characters.
 */
export function checkStreamName(name: unknown): asserts name is string {
  checkName(name, 'stream name', STREAM_NAME_BYTES_MAX);
}

/** The same rules for another `subject`. */
export function checkName(name: unknown, subject: string, maxBytes: number): asserts name is string {
  if (typeof name !== 'string') throw invalid(`${subject} must be a string, not ${typeof name}`);
  if (name.length <= maxBytes && PLAIN.test(name)) return;
  if (name === '') throw invalid(`${subject} must not be empty`);
  // A UTF-16 unit is at least one byte: a cheap bound before counting what may be megabytes.
  if (name.length > maxBytes || textBytes(name) > maxBytes) {
    throw invalid(`${subject} must be at most ${maxBytes} bytes, not ${textBytes(name)}`);
  }
  if (name.includes('/') || name.includes('\\'))
    throw invalid(`${subject} must not contain a slash: ${JSON.stringify(name)}`);
  if (name === '.' || name === '..') throw invalid(`${subject} must not be "${name}"`);
  if (CONTROL.test(name)) throw invalid(`${subject} must not contain control characters: ${JSON.stringify(name)}`);
  if (LONE_SURROGATE.test(name)) throw invalid(`${subject} must be well-formed Unicode`);
}

function invalid(message: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_INVALID_STREAM_NAME', message);
}
