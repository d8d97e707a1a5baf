/** Records as callers hand them in. */
import { flat, textBytes } from '../base/write-text.ts';
import { Buffer } from 'node:buffer';
import { isUint8Array } from 'node:util/types';
import { ADVICE } from '../errors/advice.ts';
import { invalid, isPlainObject, shown } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { KEY_BYTES_MAX } from '../limits/limits.ts';
import type { TimeInput } from '../units/values.ts';

/** A value: text goes in as UTF-8; `null` is a tombstone. */
export type RecordValue = string | Uint8Array | null;

/** A value in any form that appends take. Of a view, the bytes that it spans are stored. */
export type ValueInput = RecordValue | ArrayBufferLike | ArrayBufferView;

/** An array or any other iterable of records, but not a string. */
export type RecordList<Item> = Iterable<Item> & object;

/** A header as it is appended: a name, and a value or `null`. Text goes in as UTF-8. */
export type HeaderInput = readonly [name: string, value: string | Uint8Array | null];

/** What may be said of a record beside its value. */
export interface RecordOptions {
  /** Key for compaction and readers; text goes in as UTF-8, and must be well formed. At most 64 KiB; default none. */
  readonly key?: string | Uint8Array | null;
  /**
   * A plain object, or pairs, which keep order and may repeat names. At most 1,024, with names of 1 to 255 bytes, and
   * 64 KiB of names and values together, which count towards `maxRecordBytes`. More is
   * `ERR_MILLRACE_RECORD_TOO_LARGE`. None by default.
   */
  readonly headers?: readonly HeaderInput[] | Readonly<Record<string, RecordValue>> | null;
  /** Default: now. Refused beyond the year 9999. A record from before 1973 ages from when it was stored. */
  readonly timestamp?: TimeInput;
}

/** `RecordOptions` with one form for each, the one that readers get. */
export interface AppendOptions extends RecordOptions {
  /** Pairs of name and value. */
  readonly headers?: readonly HeaderInput[] | null;
  /** Milliseconds since the epoch. */
  readonly timestamp?: number;
}

/** A value with its options. */
export interface NewRecord<Value = RecordValue> extends RecordOptions {
  /** The value; `null`, or `TOMBSTONE` in the JSON view, is a tombstone. */
  readonly value: Value;
}

/** A record in any form that `appendMany` takes. */
export type GivenRecord = ValueInput | NewRecord<ValueInput>;

/** A `GivenRecord` whose options are `AppendOptions`. */
export type RecordInput =
  | RecordValue
  | ({
      /** The value; `null` is a tombstone. */
      readonly value: RecordValue;
    } & AppendOptions);

const APPEND_OPTIONS: ReadonlySet<string> = new Set(['key', 'headers', 'timestamp', 'expectedOffset', 'signal']);
/** What is read may be appended as it is: it gets an offset and an epoch of its own. */
const RECORD_FIELDS: ReadonlySet<string> = new Set([
  'value',
  'key',
  'headers',
  'timestamp',
  'publishingId',
  'offset',
  'epoch',
]);
const FEED_RECORD_FIELDS: ReadonlySet<string> = new Set([...RECORD_FIELDS, 'position', 'stream']);

const JSON_ADVICE = '; to store objects, append them through stream.json()';

/** A UTF-16 unit takes at most three bytes: a bound that needs no pass over the text. */
export const TEXT_BYTES_PER_UNIT = 3;
/** Above this, an exact count is worth its pass. */
const TEXT_EXACT_FROM = 4_096;

/** Room that a value needs: exact for bytes, an upper bound for short text. */
export function valueRoom(value: RecordValue): number {
  if (value === null) return 0;
  if (typeof value !== 'string') return value.length;
  if (value.length >= TEXT_EXACT_FROM) return textBytes(value);
  return value.length * TEXT_BYTES_PER_UNIT;
}

/** As `valueRoom`, and exact for all text, at the cost of a pass over it. */
export function exactValueRoom(value: RecordValue): number {
  return typeof value === 'string' ? textBytes(value) : valueRoom(value);
}

/** The key as bytes; throws `ERR_MILLRACE_INVALID_ARGUMENT` or `ERR_MILLRACE_RECORD_TOO_LARGE`. */
export function keyBytes(key: string | Uint8Array | null | undefined): Uint8Array | null {
  if (key === null || key === undefined) return null;
  if (typeof key === 'string') checkKeyText(key);
  const bytes = typeof key === 'string' ? Buffer.from(flat(key)) : key;
  if (!isBytes(bytes))
    throw invalid(`key must be a string, a Uint8Array or null, not ${Array.isArray(key) ? 'an array' : describe(key)}`);
  if (bytes.length === 0) checkAttached(bytes);
  checkKeyBytes(bytes.length);
  return bytes;
}

/** UTF-8 would replace half a surrogate pair, and could make two keys one. */
export function checkKeyText(key: string): void {
  if (key.isWellFormed()) return;
  throw invalid('key must not contain an unpaired surrogate: cut text between characters, or call toWellFormed()');
}

export function checkKeyBytes(bytes: number): void {
  if (bytes <= KEY_BYTES_MAX) return;
  throw new MillraceError(
    'ERR_MILLRACE_RECORD_TOO_LARGE',
    `key of ${bytes} bytes exceeds the limit of ${KEY_BYTES_MAX}`,
  );
}

/** Checks the options of one append: a misspelt name must not lose a key in silence. */
export function checkAppendOptions(options: RecordOptions | undefined): void {
  if (options === undefined || hasRecordOptionsOnly(options)) return;
  if (typeof options !== 'object' || options === null) {
    throw invalid(`append options must be an object such as { key: 'k' }, not ${describe(options)}`);
  }
  checkOptionNames(options, APPEND_OPTIONS, 'append');
}

/** Runs for each append, and saves a set lookup per option. */
export function hasRecordOptionsOnly(options: unknown): boolean {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) return false;
  for (const name in options) if (name !== 'key' && name !== 'headers' && name !== 'timestamp') return false;
  return true;
}

/** What a caller passed, for messages. */
function describe(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array: use appendMany for many records';
  if (typeof value === 'object' && 'value' in value) return 'a record: append(value, { key, timestamp })';
  const text = shown(value);
  return text.includes(typeof value) ? text : `${typeof value} (${text})`;
}

/** Checks a value's type, and the size of its record: key, headers and value together. */
export function checkRecord(value: unknown, keyLength: number, maxRecordBytes: number): asserts value is RecordValue {
  // Small enough to be inlined into the loop over a batch.
  if (typeof value === 'string' && keyLength + value.length * TEXT_BYTES_PER_UNIT <= maxRecordBytes) return;
  const length = isPlainBytes(value) ? value.length : 0;
  if (length === 0 || keyLength + length > maxRecordBytes) checkAnyRecord(value, keyLength, maxRecordBytes);
}

function checkAnyRecord(value: unknown, keyLength: number, maxRecordBytes: number): void {
  let bytes = keyLength;
  if (typeof value === 'string') {
    bytes += textBytes(value);
  } else if (isBytes(value)) {
    if (value.length === 0) checkAttached(value);
    bytes += value.length;
  } else if (value !== null) {
    const advice = isPlainObject(value) || Array.isArray(value) ? JSON_ADVICE : '';
    throw invalid(`value must be a string, an ArrayBuffer, a view of one or null, not ${describe(value)}${advice}`);
  }
  if (bytes > maxRecordBytes) throw recordTooLarge(bytes, maxRecordBytes);
}

/** The error of a record with more bytes, key, headers and value together, than the store takes. */
export function recordTooLarge(bytes: number, maxRecordBytes: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_RECORD_TOO_LARGE',
    `record of ${bytes} bytes exceeds the limit of ${maxRecordBytes}${ADVICE.recordTooLarge}`,
    { details: { bytes, maxRecordBytes } },
  );
}

/** Checks the type of a timestamp that a caller set. */
export function checkTimestamp(timestamp: unknown): void {
  if (Number.isSafeInteger(timestamp)) return;
  const given = Number.isNaN(timestamp) ? 'NaN or an invalid date' : shown(timestamp);
  throw invalid(`timestamp must be an integer number of milliseconds, a Date or a Temporal.Instant, not ${given}`);
}

/** The end of the year 9999. The present in microseconds is far beyond it. */
const TIMESTAMP_MAX: number = Date.UTC(10_000, 0) - 1;

/** Throws for an integer that is plainly no time in milliseconds. */
export function checkTimestampUnit(timestamp: number): void {
  if (timestamp <= TIMESTAMP_MAX) return;
  const message = `timestamp ${timestamp} is beyond the year 9999: pass milliseconds since the epoch`;
  throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, { details: { reason: 'timestamp', timestamp } });
}

/** Checks that an input which is no bare value is an object with one. Its fields are those of records that are read. */
export function checkRecordObject(input: unknown, isPublished: boolean = false): void {
  if (typeof input !== 'object') throw invalid('record must be a value, or an object with a value');
  if (!hasUsualFields(input)) checkOtherFields(input, isPublished);
}

function checkOtherFields(record: object | null, isPublished: boolean): void {
  if (isPlainObject(record) && !('value' in record)) {
    const [first] = Object.keys(record).filter((name) => !RECORD_FIELDS.has(name));
    if (first !== undefined)
      throw invalid(`a record has the unknown field ${shown(first)}, and no value${JSON_ADVICE}`);
  }
  // In a record that was not read, `stream` would be meant to choose the stream.
  checkOptionNames(record, record !== null && 'epoch' in record ? FEED_RECORD_FIELDS : RECORD_FIELDS, 'a record');
  const fields = record as Record<string, unknown>;
  if (!isPublished && fields.publishingId !== undefined)
    throw invalid('a record with a publishingId must be appended through stream.publisher(), which deduplicates it');
  // A record that was read has both.
  if ((fields.offset === undefined) === (fields.epoch === undefined)) return;
  const name = fields.offset === undefined ? 'epoch' : 'offset';
  throw invalid(`the stream assigns a record's ${name}: remove it, or pass option expectedOffset as a condition`);
}

/** Runs for each record, and saves a set lookup per field. */
function hasUsualFields(record: object | null): boolean {
  for (const name in record) {
    if (name !== 'value' && name !== 'timestamp' && name !== 'key' && name !== 'headers') return false;
  }
  return record !== null && !Array.isArray(record);
}

/** Whether a snapshot is a bare value. */
export function isBareValue(input: RecordInput): input is RecordValue {
  return input === null || typeof input === 'string' || ArrayBuffer.isView(input);
}

/** Whether it is a `Uint8Array` of any realm. */
export function isBytes(value: unknown): value is Uint8Array {
  return isPlainBytes(value) || isUint8Array(value);
}

/** Bytes of this realm and of no subclass. Runs for each record: `getPrototypeOf` would be a call into the runtime. */
export function isPlainBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value.constructor === Buffer || value.constructor === Uint8Array);
}

/** A view of a transferred buffer looks empty, and copying it would throw in the middle of a frame. */
export function checkAttached(bytes: Uint8Array): void {
  try {
    bytes.at(0);
  } catch {
    throw invalid('the buffer of a key, value or header must not be detached');
  }
}
