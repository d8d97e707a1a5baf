/** Records of the JSON view on their way into a stream. */
import { flag, invalid } from '../errors/argument-checks.ts';
import { copyOptions } from '../errors/option-names.ts';
import { type AppendOptions, checkRecordObject, type RecordInput } from '../record/record-input.ts';
import { copyRecord, plainRecord, snapshotKey, snapshotRecords } from '../record/record-snapshot.ts';

/** One record of `appendMany`. */
export interface JsonInput<T> extends AppendOptions {
  /** What is written as JSON; it must not be `undefined`. */
  readonly value: T;
}

/** A tombstone among the records of `appendMany`. It has no `value`. */
export interface JsonTombstone extends AppendOptions {
  /** Marks the record as a tombstone. */
  readonly tombstone: true;
  /** The key that it deletes. */
  readonly key: string | Uint8Array;
}

type Input = JsonInput<unknown> | JsonTombstone;

const MARKED_FIELDS: readonly string[] = ['tombstone', 'key', 'value', 'headers', 'timestamp'];

/** Snapshots of the records, with their values as JSON text. */
export function jsonInputs(records: readonly Input[]): RecordInput[] {
  return snapshotRecords(records, (record) => jsonInput(record, false));
}

/** The snapshot of one record. `isPublished`: it has a publishing id. */
export function jsonInput(record: Input, isPublished: boolean): RecordInput {
  const isObject = typeof record === 'object' && record !== null;
  if (isObject && isMarked(record)) return markedInput(record, isPublished);
  if (isObject && !('value' in record)) {
    throw invalid('a JSON record must be an object with a value, such as { value: { id: 1 } }');
  }
  checkRecordObject(record, isPublished);
  const { key, headers, timestamp, value } = record;
  const input = plainRecord(textOf(value), snapshotKey(key, headers), timestamp);
  // The next record's `toJSON` may fill the same key buffer.
  return typeof key === 'object' ? copyRecord(input) : input;
}

/** The class of a record with a value may have a member of that name for its own ends. */
function isMarked(record: Input): record is JsonTombstone {
  return 'tombstone' in record && (!('value' in record) || Object.keys(record).includes('tombstone'));
}

function markedInput(record: JsonTombstone, isPublished: boolean): RecordInput {
  const { tombstone, key, ...rest } = copyOptions(record as JsonTombstone & JsonInput<unknown>, MARKED_FIELDS);
  if (!flag('tombstone', tombstone)) return jsonInput({ ...rest, key }, isPublished);
  checkRecordObject(rest, isPublished);
  if (rest.value !== undefined && rest.value !== null) throw invalid('a tombstone must not have a value');
  checkTombstoneKey(key);
  return copyRecord(plainRecord(null, snapshotKey(key, rest.headers), rest.timestamp));
}

export function checkTombstoneKey(key: unknown): void {
  if (key === undefined || key === null) throw invalid('a tombstone must have the key that it deletes');
}

export function textOf(value: unknown): string {
  let text: unknown;
  try {
    text = JSON.stringify(value);
  } catch (error) {
    throw invalid(`value cannot be serialized as JSON: ${String(error)}`);
  }
  if (typeof text === 'string') return text;
  throw invalid(`value of type ${typeof value} cannot be serialized as JSON`);
}
