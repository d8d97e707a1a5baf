/** Checks the headers that a caller hands in, and encodes them with the record's key. */
import { invalid, isPlainObject, shown } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { HEADER_NAME_BYTES_MAX, HEADERS_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX } from '../limits/limits.ts';
import {
  EncodedKey,
  HEADER_PREFIX_BYTES,
  KEY_PREFIX_BYTES,
  type KeyField,
  NO_HEADERS,
  writeHeaderPrefix,
} from './header-format.ts';
import { KeyEncoder } from './key-encoder.ts';
import {
  type RecordOptions,
  checkAttached,
  checkKeyBytes,
  checkKeyText,
  checkRecord,
  isBytes,
  isPlainBytes,
  keyBytes,
  type NewRecord,
  type RecordValue,
  TEXT_BYTES_PER_UNIT,
} from './record-input.ts';

/** Absent while it is in use: a getter that appends gets one of its own. */
let idleEncoder: KeyEncoder | undefined;

/**
 * The key field of a record. `key` may be that of a snapshot, which holds its headers already. Throws
 * `ERR_MILLRACE_INVALID_ARGUMENT` or `ERR_MILLRACE_RECORD_TOO_LARGE`.
 */
export function keyField(key: RecordOptions['key'] | KeyField, headers: RecordOptions['headers']): KeyField {
  // Small enough to be inlined into the loop over a batch.
  if (headers !== undefined || typeof key === 'string')
    return encode(key as RecordOptions['key'], headers ?? NO_HEADERS);
  return ArrayBuffer.isView(key) || !(key instanceof EncodedKey) ? keyBytes(key) : key;
}

/** Throws as an append of the record would, if it exceeds a limit or a header is invalid. */
export function checkRecordLimits({ value, key, headers }: NewRecord, maxRecordBytes: number): void {
  checkRecord(value, keyField(key, headers)?.length ?? 0, maxRecordBytes);
}

/** The field was copied, and is not used again. */
export function releaseKey(key: KeyField): void {
  if (key !== null && !ArrayBuffer.isView(key)) idleEncoder?.release(key);
}

function encode(given: RecordOptions['key'], headers: unknown): KeyField {
  // Only long text can exceed the limit of a key.
  const key =
    typeof given === 'string' && given.length * TEXT_BYTES_PER_UNIT <= KEY_BYTES_MAX ? given : keyBytes(given);
  const pairs = Array.isArray(headers) ? headers : pairsOf(headers);
  return encodeKey(key, pairs, pairs.length);
}

function pairsOf(headers: unknown): unknown[] {
  if (isPlainObject(headers)) return Object.entries(headers);
  const given =
    typeof headers === 'object' ? 'an instance of a class: spread a Map or Headers into an array' : shown(headers);
  throw invalid(`headers must be an array of [name, value] pairs or a plain object, not ${given}`);
}

/** Of the `count` headers, the first ones are taken from `read`. */
export function encodeKey(
  key: RecordValue,
  headers: readonly unknown[],
  count: number,
  read?: readonly unknown[],
): KeyField {
  if (count === 0 && typeof key !== 'string') return key;
  checkHeaderCount(count);
  const encoder = idleEncoder ?? new KeyEncoder();
  idleEncoder = undefined;
  // Each part is copied as it is read: the getter of the next may fill the same buffer.
  if (count > 0) encoder.add(KEY_PREFIX_BYTES);
  const keyLength = typeof key === 'string' && encoder.addShort(key) ? key.length : addKey(encoder, key);
  if (count > 0) encoder.words[encoder.start >>> 2] = keyLength;
  let bytes = 0;
  for (let index = 0; index < count; index += 1) {
    bytes += addHeader(encoder, read?.[index] ?? headers[index], index);
    checkHeadersBytes(bytes);
  }
  // After an error it is dropped, with its unfinished field.
  idleEncoder = encoder;
  return encoder.finish(count);
}

/** Returns the bytes of its name and value. */
function addHeader(encoder: KeyEncoder, header: unknown, index: number): number {
  checkHeaderPair(header, index);
  const prefixAt = encoder.add(HEADER_PREFIX_BYTES) - encoder.start;
  const name: unknown = header[0];
  const isShort = typeof name === 'string' && name.length > 0 && encoder.addName(name, index);
  const nameBytes = isShort ? name.length : addName(encoder, name, index);
  const value: unknown = header[1];
  const valueBytes =
    typeof value === 'string' && encoder.addShort(value) ? value.length : addValue(encoder, value, index);
  writeHeaderPrefix(encoder.bytes, encoder.start + prefixAt, nameBytes, valueBytes);
  return nameBytes + Math.max(0, valueBytes);
}

function addKey(encoder: KeyEncoder, key: RecordValue): number {
  if (typeof key === 'string') checkKeyText(key);
  const bytes = key === null ? -1 : encoder.addContent(key, KEY_BYTES_MAX);
  checkKeyBytes(bytes);
  return bytes;
}

function addValue(encoder: KeyEncoder, given: unknown, index: number): number {
  const value = checkedValue(given, index);
  return value === null ? -1 : encoder.addContent(value, HEADERS_BYTES_MAX);
}

function addName(encoder: KeyEncoder, name: unknown, index: number): number {
  if (typeof name !== 'string' || name === '' || !name.isWellFormed()) {
    throw invalid(`the name of header ${index} must be a non-empty string without lone surrogates`);
  }
  const bytes = encoder.addContent(name, HEADER_NAME_BYTES_MAX);
  checkHeaderName(bytes);
  return bytes;
}

export function checkHeaderPair(header: unknown, index: number): asserts header is readonly unknown[] {
  if (!Array.isArray(header) || header.length !== 2) throw invalid(`header ${index} must be a [name, value] pair`);
}

export function checkHeaderCount(count: number): void {
  if (count > HEADERS_MAX) throw tooLarge(`${count} headers exceed the limit of ${HEADERS_MAX}`);
}

export function checkHeaderName(bytes: number): void {
  if (bytes <= HEADER_NAME_BYTES_MAX) return;
  throw tooLarge(`header name of ${bytes} bytes exceeds the limit of ${HEADER_NAME_BYTES_MAX}`);
}

export function checkHeadersBytes(bytes: number): void {
  if (bytes <= HEADERS_BYTES_MAX) return;
  throw tooLarge(`the names and values of the headers exceed the limit of ${HEADERS_BYTES_MAX} bytes`);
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
