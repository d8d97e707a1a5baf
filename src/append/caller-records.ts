/**
 * Reads the list that a caller gave to `appendMany`, once and before any state changes. Reading a record object can run
 * a getter or a proxy, which may itself append or overwrite a buffer. So a list with such objects is staged as it is
 * read, which is cheaper than checking each record for getters. An iterable that is not an array is staged too. An
 * ordinary array of only strings and plain buffers runs no user code, and is not staged.
 *
 * Likewise, a single `append` encodes its key and headers, which may have getters, before it touches the ring.
 *
 * Each getter is read once, but a buffer may be copied only after further getters have run. So a getter must not
 * overwrite a buffer that the same call passes without a getter, nor rely on the order in which getters run.
 */
import { isProxy } from 'node:util/types';
import type { KeyField } from '../record/header-format.ts';
import {
  checkRecord,
  checkRecordObject,
  checkTimestamp,
  isPlainBytes,
  type GivenRecord,
  type RecordList,
  type RecordValue,
  type ValueInput,
} from '../record/record-input.ts';
import { isArrayOfRecords, isValue, snapshotKeyField, snapshotValue } from '../record/record-snapshot.ts';
import { toTimestamp } from '../units/values.ts';
import type { GroupInput } from './record-group.ts';
import { StagedRecords } from './staged-records.ts';

/** Calls `append` with the records, which are valid until it returns. Throws if a record is invalid or too large. */
export function withCallerRecords<T>(
  records: RecordList<GivenRecord>,
  maxRecordBytes: number,
  append: (group: GroupInput) => T,
): T {
  if (!isArrayOfRecords(records)) return withIterated(records, maxRecordBytes, append);
  const { length } = records;
  const isComputed = isProxy(records);
  const read = new Array<GivenRecord>(length);
  for (let index = 0; index < length; index += 1) {
    const record = records[index] as GivenRecord;
    read[index] = record;
    if (isComputed || !(typeof record === 'string' || isPlainBytes(record))) {
      return withCopies(records, read, index + 1, maxRecordBytes, append);
    }
  }
  return append(read as RecordValue[]);
}

/** Stages all records. The first `readCount` come from `read`, so that no element of `records` is read twice. */
function withCopies<T>(
  records: readonly GivenRecord[],
  read: readonly GivenRecord[],
  readCount: number,
  maxRecordBytes: number,
  append: (group: GroupInput) => T,
): T {
  const staged = new StagedRecords();
  try {
    for (let index = 0; index < read.length; index += 1) {
      stage(staged, (index < readCount ? read[index] : records[index]) as GivenRecord, maxRecordBytes);
    }
    return append(staged);
  } finally {
    staged.release();
  }
}

/** Stages each record before it asks the iterator for the next, because the iterator may reuse the record's memory. */
function withIterated<T>(records: Iterable<GivenRecord>, maxRecordBytes: number, append: (group: GroupInput) => T): T {
  const staged = new StagedRecords();
  try {
    for (const record of records) stage(staged, record, maxRecordBytes);
    return append(staged);
  } finally {
    staged.release();
  }
}

function stage(staged: StagedRecords, record: GivenRecord, maxRecordBytes: number): void {
  if (isValue(record)) {
    staged.add(null, checkedValue(null, record, maxRecordBytes), undefined);
    return;
  }
  checkRecordObject(record);
  const key = snapshotKeyField(record);
  const timestamp = toTimestamp(record.timestamp);
  if (timestamp !== undefined) checkTimestamp(timestamp);
  // The value is read last, so that no getter runs between reading it and copying it.
  staged.add(key, checkedValue(key, record.value, maxRecordBytes), timestamp);
}

function checkedValue(key: KeyField, given: ValueInput, maxRecordBytes: number): RecordValue {
  const keyLength = key === null ? 0 : key.length;
  const length = isPlainBytes(given) ? given.length : 0;
  const value = length > 0 ? (given as Uint8Array) : snapshotValue(given);
  if (length === 0 || keyLength + length > maxRecordBytes) checkRecord(value, keyLength, maxRecordBytes);
  return value;
}
