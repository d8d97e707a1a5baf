/** Checks the headers that a caller hands in, and encodes them with the record's key. */
import { Buffer } from 'node:buffer';
import { invalid, shown } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { HEADER_NAME_BYTES_MAX, HEADERS_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX } from '../limits/limits.ts';
import { ABSENT } from './frame-format.ts';
import {
  HEADER_PREFIX_BYTES,
  KEY_PREFIX_BYTES,
  type KeyField,
  KeyWithHeaders,
  prefixBytes,
  writeHeaderPrefix,
} from './header-format.ts';
import {
  type AppendOptions,
  checkAttached,
  exactValueRoom,
  isBytes,
  isPlainBytes,
  keyBytes,
  type RecordValue,
} from './record-input.ts';

const SCRATCH_BYTES: number = KEY_BYTES_MAX + HEADERS_BYTES_MAX + prefixBytes(HEADERS_MAX);

/** Absent while it is in use: a getter that appends gets one of its own. */
let scratch: Buffer | undefined;

/**
 * The key field of a record. `key` may be that of a snapshot, which holds its headers already. Throws
 * `ERR_MILLRACE_INVALID_ARGUMENT` or `ERR_MILLRACE_RECORD_TOO_LARGE`.
 */
export function keyField(key: AppendOptions['key'] | KeyField, headers: AppendOptions['headers']): KeyField {
  // Small enough to be inlined into the loop over a batch.
  if (headers !== undefined) return withHeaders(keyBytes(key as AppendOptions['key']), headers ?? []);
  return ArrayBuffer.isView(key) || !(key instanceof KeyWithHeaders) ? keyBytes(key) : key;
}

function withHeaders(key: Uint8Array | null, headers: unknown): KeyField {
  if (!Array.isArray(headers)) {
    throw invalid(`headers must be an array of [name, value] pairs, not ${shown(headers)}`);
  }
  const count = headers.length;
  if (count === 0) return key;
  if (count > HEADERS_MAX) throw tooLarge(`${count} headers exceed the limit of ${HEADERS_MAX}`);
  const memory = scratch ?? Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  scratch = undefined;
  try {
    // Each part is copied as it is read: the getter of the next may fill the same buffer.
    memory.writeUInt32LE(key === null ? ABSENT : key.length, 0);
    if (key !== null) memory.set(key, KEY_PREFIX_BYTES);
    const start = KEY_PREFIX_BYTES + (key?.length ?? 0);
    let end = start;
    for (let index = 0; index < count; index += 1) {
      const left = HEADERS_BYTES_MAX - (end - start - index * HEADER_PREFIX_BYTES);
      end = writeHeader(memory, end, headers[index], index, left);
    }
    const bytes = Buffer.allocUnsafe(end);
    memory.copy(bytes, 0, 0, end);
    return new KeyWithHeaders(bytes, count);
  } finally {
    scratch = memory;
  }
}

/** Returns the header's end. `left`: the bytes that its name and value may have. */
function writeHeader(memory: Buffer, at: number, header: unknown, index: number, left: number): number {
  if (!Array.isArray(header) || header.length !== 2) throw invalid(`header ${index} must be a [name, value] pair`);
  const name: unknown = header[0];
  if (typeof name !== 'string' || name === '' || !name.isWellFormed()) {
    throw invalid(`the name of header ${index} must be a non-empty string without lone surrogates`);
  }
  const nameBytes = Buffer.byteLength(name);
  if (nameBytes > HEADER_NAME_BYTES_MAX) {
    throw tooLarge(`header name of ${nameBytes} bytes exceeds the limit of ${HEADER_NAME_BYTES_MAX}`);
  }
  const value = checkedValue(header[1], index);
  const valueBytes = exactValueRoom(value);
  if (nameBytes + valueBytes > left) {
    throw tooLarge(`the names and values of the headers exceed the limit of ${HEADERS_BYTES_MAX} bytes`);
  }
  writeHeaderPrefix(memory, at, nameBytes, value === null ? -1 : valueBytes);
  const valueAt = at + HEADER_PREFIX_BYTES + nameBytes;
  memory.write(name, at + HEADER_PREFIX_BYTES);
  if (typeof value === 'string') memory.write(value, valueAt);
  else if (value !== null) memory.set(value, valueAt);
  return valueAt + valueBytes;
}

/** The value in a form that runs no user code when it is measured or copied. */
function checkedValue(value: unknown, index: number): RecordValue {
  if (typeof value === 'string' || value === null) return value;
  if (!isBytes(value)) {
    throw invalid(`the value of header ${index} must be a string, a Uint8Array or null, not ${shown(value)}`);
  }
  checkAttached(value);
  return isPlainBytes(value) ? value : new Uint8Array(value);
}

function tooLarge(message: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_RECORD_TOO_LARGE', message);
}
