/**
 * Reads the list that a caller gave to `appendMany`, once and before any state changes. Plain values run no user code,
 * so they go straight into the ring. Anything else may: such a list is encoded into scratch memory as it is read.
 */
import { isProxy } from 'node:util/types';
import { recordBytes } from '../record/frame-format.ts';
import { type KeyField, keyRoom } from '../record/header-format.ts';
import {
  checkRecord,
  checkRecordList,
  checkRecordObject,
  checkTimestamp,
  isPlainBytes,
  millisecondsOf,
  type GivenRecord,
  type RecordValue,
} from '../record/record-input.ts';
import { isValue, snapshotKeyField, snapshotValue } from '../record/record-snapshot.ts';
import { type GroupContext, TimeStretches, withFrames } from './group-size.ts';
import {
  type GroupInput,
  type GroupRoom,
  isWithin,
  type PlaceableGroup,
  type RecordGroup,
  StagedGroup,
} from './record-group.ts';
import { StagingArena } from './staging-arena.ts';

/** Absent while it is in use: a getter that appends gets an arena of its own. */
let scratch: StagingArena | undefined;

/** Calls `append` with the records, which are valid until it returns. Throws when one of them cannot be taken. */
export function withCallerRecords<T>(
  records: readonly GivenRecord[],
  maxRecordBytes: number,
  append: (group: GroupInput) => T,
): T {
  checkRecordList(records);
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
  const arena = scratch ?? new StagingArena();
  scratch = undefined;
  try {
    const group = new CopiedGroup(arena, read.length, maxRecordBytes);
    for (let index = 0; index < group.length; index += 1) {
      group.add(index, (index < readCount ? read[index] : records[index]) as GivenRecord);
    }
    return append(group);
  } finally {
    arena.clear();
    scratch = arena;
  }
}

class CopiedGroup extends StagedGroup implements RecordGroup {
  readonly #maxRecordBytes: number;
  #bytes = 0;
  #userBytes = 0;

  constructor(arena: StagingArena, length: number, maxRecordBytes: number) {
    super(arena, length);
    this.#maxRecordBytes = maxRecordBytes;
  }

  add(index: number, record: GivenRecord): void {
    if (isValue(record)) {
      this.#copy(index, null, record, undefined);
      return;
    }
    checkRecordObject(record);
    const key = snapshotKeyField(record);
    const timestamp = millisecondsOf(record.timestamp);
    if (timestamp !== undefined) checkTimestamp(timestamp);
    // Last, so that no getter runs between reading the value and copying it.
    this.#copy(index, key, record.value, timestamp);
  }

  #copy(index: number, key: KeyField, given: RecordValue, timestamp: number | undefined): void {
    const keyLength = key === null ? 0 : key.length;
    const length = isPlainBytes(given) ? (given as Uint8Array).length : 0;
    const value = length > 0 ? given : snapshotValue(given);
    if (length === 0 || keyLength + length > this.#maxRecordBytes) checkRecord(value, keyLength, this.#maxRecordBytes);
    const userBytes = this.stage(index, key, value, timestamp);
    this.#bytes += recordBytes(keyRoom(key), userBytes - keyLength);
    this.#userBytes += userBytes;
  }

  measure(context: GroupContext, blockBytes: number): GroupRoom {
    const { timestamps = [] } = this;
    const stretches = new TimeStretches();
    for (let index = 0; index < timestamps.length; index += 1) stretches.add(timestamps[index] ?? context.now);
    const bytes = withFrames(this.#bytes, stretches.breaks, context);
    return {
      bytes,
      isAtomic: isWithin({ bytes, userBytes: this.#userBytes }, blockBytes, 1),
      oldest: stretches.oldest,
    };
  }

  held(arena: StagingArena): PlaceableGroup {
    const group = new StagedGroup(arena, this.length);
    group.timestamps = this.timestamps;
    arena.take(this.arena, this);
    return group;
  }
}
