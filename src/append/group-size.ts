/** Checks the records of one call, and bounds from above what they take in the ring. */
import { assert } from '../base/assert.ts';
import { FRAME_BYTES_TARGET } from '../limits/limits.ts';
import { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, recordBytes } from '../record/frame-format.ts';
import type { PackedValues } from '../record/packed-values.ts';
import {
  checkRecord,
  checkTimestamp,
  isBareValue,
  keyBytes,
  type RecordInput,
  recordTooLarge,
  valueRoom,
} from '../record/record-input.ts';

/** Frames hold timestamps up to 2^31 ms apart; half of that leaves time for a group to wait in a queue. */
const TIMESTAMP_SPREAD_MAX: number = 2 ** 30;

export interface GroupContext {
  readonly maxRecordBytes: number;
  /** The timestamp of records that set none. */
  readonly now: number;
  /** Bytes of the extension that each frame of the group carries. */
  readonly extensionBytes: number;
}

/** Upper bounds of a group's size. */
export interface GroupSize {
  /** As frames: with so much room in a block, all records go into it. */
  readonly bytes: number;
  /** Of keys and values alone. */
  readonly userBytes: number;
}

/** Throws when a record cannot be taken. */
export function measureGroup(
  records: readonly RecordInput[],
  context: GroupContext,
  roomOf: typeof valueRoom = valueRoom,
): GroupSize {
  let bytes = 0;
  let userBytes = 0;
  // Timestamps start at most one frame in each stretch of records that are close in time.
  let stretches = 0;
  let earliest = -Infinity;
  let latest = Infinity;
  for (let index = 0; index < records.length; index += 1) {
    const record = records[index] as RecordInput;
    const isBare = isBareValue(record);
    const value = isBare ? record : record.value;
    const keyLength = isBare ? 0 : (keyBytes(record.key)?.length ?? 0);
    checkRecord(value, keyLength, context.maxRecordBytes);
    const room = roomOf(value);
    bytes += recordBytes(keyLength, room);
    userBytes += keyLength + room;
    let timestamp = context.now;
    if (!isBare && record.timestamp !== undefined) {
      checkTimestamp(record.timestamp);
      timestamp = record.timestamp;
    }
    if (timestamp < earliest) earliest = timestamp;
    if (timestamp > latest) latest = timestamp;
    if (latest - earliest <= TIMESTAMP_SPREAD_MAX) continue;
    stretches += 1;
    earliest = latest = timestamp;
  }
  return { bytes: withFrames(bytes, Math.max(0, stretches - 1), context), userBytes };
}

/** The `bytes` of `measureGroup`, for values that lie together. */
export function measurePacked({ bytes, ranges }: PackedValues, context: GroupContext): number {
  let sum = 0;
  for (let at = 0; at < ranges.length; at += 2) {
    const [start, end] = [ranges[at] as number, ranges[at + 1] as number];
    assert(start <= end && end <= bytes.length, 'a value lies in its memory');
    if (end - start > context.maxRecordBytes) throw recordTooLarge(end - start, context.maxRecordBytes);
    sum += recordBytes(0, end - start);
  }
  return withFrames(sum, 0, context);
}

/** `extraFrames`: those that do not begin because one before is full. */
function withFrames(bytes: number, extraFrames: number, context: GroupContext): number {
  // Any two neighbouring frames fill more than one target, so this is twice what full frames would need, and more.
  const frames = 2 + Math.ceil((4 * bytes) / FRAME_BYTES_TARGET) + extraFrames;
  return bytes + frames * (FRAME_HEADER_BYTES + context.extensionBytes + FRAME_ALIGNMENT);
}
