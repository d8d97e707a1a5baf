/**
 * Reads the list that a caller gave to `appendMany`, once and before any state changes. Plain values run no user code,
 * so they go straight into the ring. Anything else may: such a list is staged as it is read.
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

/** Calls `append` with the records, which are valid until it returns. Throws when one of them cannot be taken. */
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

/** The first `readCount` records are in `read` already. */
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

/** Each record is copied before the next is made, which may reuse its memory. */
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
  // Last, so that no getter runs between reading the value and copying it.
  staged.add(key, checkedValue(key, record.value, maxRecordBytes), timestamp);
}

function checkedValue(key: KeyField, given: ValueInput, maxRecordBytes: number): RecordValue {
  const keyLength = key === null ? 0 : key.length;
  const length = isPlainBytes(given) ? given.length : 0;
  const value = length > 0 ? (given as Uint8Array) : snapshotValue(given);
  if (length === 0 || keyLength + length > maxRecordBytes) checkRecord(value, keyLength, maxRecordBytes);
  return value;
}
