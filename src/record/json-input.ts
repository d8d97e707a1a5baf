/** Records of the JSON view on their way into a stream. */
import { invalid } from '../errors/argument-checks.ts';
import {
  checkRecordObject,
  type NewRecord,
  type RecordInput,
  type RecordList,
  type RecordOptions,
} from './record-input.ts';
import { copyRecord, plainRecord, snapshotKey, snapshotRecords } from './record-snapshot.ts';

/** One record of `appendMany`. Its value is what is written as JSON, or `TOMBSTONE`; it must not be `undefined`. */
export type JsonInput<T> = NewRecord<T>;

/** Bundles may hold several copies of the library that share one store. */
const MARK = Symbol.for('millrace.tombstone');

/**
 * As the value of a record with a key, it makes the JSON view write a tombstone, as `null` does. Its type is `never` so
 * that it fits a view of any type.
 */
export const TOMBSTONE: never = Object.defineProperty({ toJSON: refuseNested }, MARK, { value: true }) as never;

function refuseNested(): never {
  throw new TypeError('TOMBSTONE must be the whole value of a record');
}

/** Snapshots of the records, with their values as JSON text. */
export function jsonInputs(records: RecordList<NewRecord<unknown>>): RecordInput[] {
  return snapshotRecords(records, (record) => jsonInput(record, false));
}

/** The snapshot of one record. `isPublished`: it has a publishing id. */
export function jsonInput(record: NewRecord<unknown>, isPublished: boolean): RecordInput {
  if (typeof record === 'object' && record !== null && !('value' in record)) {
    throw invalid('a JSON record must be an object with a value, such as { value: { id: 1 } }');
  }
  checkRecordObject(record, isPublished);
  const { key, headers, timestamp, value } = record;
  const input = plainRecord(storedValue(value, record), snapshotKey(key, headers), timestamp);
  // The next record's `toJSON` may fill the same key buffer.
  return typeof key === 'object' ? copyRecord(input) : input;
}

/** What is stored for `value`. With a key, `null` is a tombstone, because that is how one is read. */
export function storedValue(value: unknown, record: RecordOptions | undefined): string | null {
  if (typeof value !== 'object' || (value !== null && !Object.hasOwn(value, MARK))) return textOf(value);
  if ((record?.key ?? null) !== null) return null;
  if (value === null) return 'null';
  throw invalid('a tombstone must have the key that it deletes');
}

function textOf(value: unknown): string {
  let text: unknown;
  try {
    text = JSON.stringify(value);
  } catch (error) {
    throw invalid(`value cannot be serialized as JSON: ${String(error)}`);
  }
  if (typeof text === 'string') return text;
  throw invalid(`value of type ${typeof value} cannot be serialized as JSON`);
}
