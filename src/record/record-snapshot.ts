/**
 * Reads a caller's records once, into plain data. Getters, proxies and subclasses run here, before any state changes,
 * so they may append, close the store or throw.
 */
import { isAnyArrayBuffer, isProxy, isStringObject } from 'node:util/types';
import { flat } from '../base/write-text.ts';
import { invalid } from '../errors/argument-checks.ts';
import { type TimeInput, toTimestamp } from '../units/values.ts';
import { headersIn, type KeyField, keyIn } from './header-format.ts';
import { keyField } from './header-input.ts';
import {
  type AppendOptions,
  type RecordOptions,
  checkRecord,
  checkRecordObject,
  checkTimestamp,
  isBareValue,
  isBytes,
  isPlainBytes,
  type GivenRecord,
  type RecordInput,
  type RecordList,
  type RecordValue,
  type ValueInput,
  valueRoom,
} from './record-input.ts';
import { type AppendKey, encodedKey, textKey } from './text-key.ts';
import { isShortText } from './text-run.ts';

type Key = string | Uint8Array | null | undefined;
type Snapshot<T> = Exclude<T, ArrayBufferLike | ArrayBufferView> | Uint8Array;

/** The value in a form that runs no user code when it is measured or copied. The lane checks its type. */
export function snapshotValue<T>(value: T): Snapshot<T> {
  const isOdd = typeof value === 'object' && value !== null && !isPlainBytes(value) && actsAsBytes(value);
  return isOdd ? plainBytes(value) : (value as Snapshot<T>);
}

/** Also true of a proxy of bytes. */
function actsAsBytes(value: object): value is ArrayBufferLike | ArrayBufferView {
  if (ArrayBuffer.isView(value)) return true;
  return (
    'byteLength' in value &&
    (isAnyArrayBuffer(value) || Object.prototype.isPrototypeOf.call(Uint8Array.prototype, value))
  );
}

function plainBytes(value: ArrayBufferLike | ArrayBufferView): Uint8Array {
  try {
    if (!ArrayBuffer.isView(value) || isBytes(value)) return new Uint8Array(value as Uint8Array);
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  } catch (error) {
    throw invalid(`the bytes of a record cannot be read: ${String(error)}`);
  }
}

export function snapshotKey(key: Key, headers: RecordOptions['headers']): KeyField {
  return keyField(snapshotValue(key), headers);
}

/** As `snapshotKey`, for a single append of `value`, in the form that the stream is likely to take fastest. */
export function appendKey(
  stream: { joinsText?: boolean },
  value: unknown,
  options: RecordOptions | undefined,
): AppendKey {
  if (options === undefined) return null;
  const { key, headers } = options;
  if (typeof key === 'string' && headers === undefined && typeof value !== 'string') return key;
  const isText = stream.joinsText === true && isShortText(value);
  return isText && (typeof key === 'string' || key === undefined || key === null)
    ? textKey(key, headers)
    : snapshotKey(key, headers);
}

/** A plain record of fields that were already read. Its `key` holds the headers too, and is read with `keyField`. */
export function plainRecord(value: RecordValue, field: AppendKey, time: TimeInput | undefined): RecordInput {
  const timestamp = toTimestamp(time);
  const key = encodedKey(field) as Uint8Array | null;
  if (timestamp !== undefined) return { value, key, timestamp };
  return key === null && isBareValue(value) ? value : { value, key };
}

/** Bytes still belong to the caller, unless a getter made them: the next getter may fill the same buffer. */
export function snapshotRecord(record: GivenRecord, isPublished: boolean = false): RecordInput {
  return typeof record === 'string' || isPlainBytes(record) ? record : snapshotOther(record, isPublished);
}

function snapshotOther(record: GivenRecord, isPublished: boolean): RecordInput {
  if (isValue(record)) return snapshotValue(record);
  checkRecordObject(record, isPublished);
  const key = snapshotKeyField(record);
  return plainRecord(snapshotField(record, 'value', record.value), key, record.timestamp);
}

/** Whether a caller's record is a bare value. */
export function isValue(record: GivenRecord): record is ValueInput {
  if (record === null || typeof record === 'string' || ArrayBuffer.isView(record)) return true;
  return typeof record === 'object' && !('value' in record) && actsAsBytes(record);
}

export function snapshotKeyField(record: RecordOptions): KeyField {
  return keyField(snapshotField(record, 'key', record.key), record.headers);
}

/** Throws unless it is at least an iterable. A value is iterable too, but must not be taken apart. */
export function isArrayOfRecords<T>(records: RecordList<T>): records is readonly T[] {
  if (Array.isArray(records)) return true;
  if (isValue(records as never) || isStringObject(records))
    throw invalid('records must be an array or another iterable, not one value: write [value], or use append');
  if (typeof (records as Partial<Iterable<T>> | undefined)?.[Symbol.iterator] === 'function') return false;
  throw invalid('records must be an array or another iterable: pipe an asynchronous one into writable()');
}

/** Reads the length and each element once. `read` makes the snapshot of one element. */
export function snapshotRecords<T>(records: RecordList<T>, read: (record: T) => RecordInput): RecordInput[] {
  // A generator may fill the same buffer for its next record.
  if (!isArrayOfRecords(records)) return Array.from(records, (record) => copyRecord(read(record)));
  const { length } = records;
  const isComputed = isProxy(records);
  const snapshots = new Array<RecordInput>(length);
  for (let index = 0; index < length; index += 1) {
    const snapshot = read(records[index] as T);
    snapshots[index] = isComputed ? copyRecord(snapshot) : snapshot;
  }
  return snapshots;
}

/** A snapshot with bytes of its own, for a record that waits before it reaches a lane. */
export function copyRecord(record: RecordInput): RecordInput {
  if (isBareValue(record)) return copyBytes(record);
  return { ...record, value: copyBytes(record.value), key: copyBytes(record.key ?? null) };
}

/** A caller's records as snapshots with bytes of their own. */
export function copyRecords(records: RecordList<GivenRecord>): RecordInput[] {
  return snapshotRecords(records, (record) => copyRecord(snapshotRecord(record)));
}

/**
 * A caller's record with bytes of its own, in the forms that readers get. Throws as `appendMany` would, except that the
 * size of a record is left to its store.
 */
export function checkedRecord(given: GivenRecord): AppendOptions & { readonly value: Buffer | null } {
  const snapshot = snapshotRecord(given);
  const { value, key: encoded, timestamp } = isBareValue(snapshot) ? { value: snapshot } : snapshot;
  checkRecord(value, 0, Infinity);
  if (timestamp !== undefined) checkTimestamp(timestamp);
  const field = keyField(encoded, undefined);
  const [key, headers] = [keyIn(field), headersIn(field)];
  return {
    value: value === null ? null : Buffer.from(flat(value)),
    ...(key !== null && { key: Buffer.from(key) }),
    ...(timestamp !== undefined && { timestamp }),
    ...(headers.length > 0 && { headers }),
  };
}

/** Room for a snapshot's key, headers and value; 0 for a value that the lane will refuse. */
export function snapshotBytes(record: RecordInput): number {
  if (isBareValue(record)) return valueRoom(record) || 0;
  return (record.key?.length ?? 0) + (isBareValue(record.value) ? snapshotBytes(record.value) : 0);
}

function snapshotField<T>(record: object, name: 'key' | 'value', content: T): Snapshot<T> {
  if (typeof content !== 'object' || content === null) return content as Snapshot<T>;
  const snapshot = snapshotValue(content);
  return Object.getOwnPropertyDescriptor(record, name)?.value === content ? snapshot : copyBytes(snapshot);
}

/** Small copies share Node's buffer pool. A detached buffer stays as it is, for the lane to refuse. */
function copyBytes<T>(content: T): T | Uint8Array {
  return isBytes(content) && content.length > 0 ? Buffer.from(content) : content;
}
