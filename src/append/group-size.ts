/** Checks the records of one call, and computes an upper bound on the bytes that they take in the ring. */
import { keepShape } from '../base/keep-shape.ts';
import { assert } from '../base/assert.ts';
import { FRAME_BYTES_TARGET } from '../limits/limits.ts';
import { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, recordBytes } from '../record/frame-format.ts';
import { keyRoom } from '../record/header-format.ts';
import { keyField } from '../record/header-input.ts';
import type { ValueRanges } from '../record/value-ranges.ts';
import {
  checkRecord,
  checkTimestamp,
  checkTimestampUnit,
  isBareValue,
  type RecordInput,
  recordTooLarge,
  valueRoom,
} from '../record/record-input.ts';
import { EARLY_BEFORE } from '../base/early-time.ts';
import { timeOf } from './frame-appender.ts';
import type { StagedRecords } from './staged-records.ts';
import { contentBytes } from './staging-arena.ts';

/**
 * The most milliseconds between two timestamps that are counted as fitting one frame. A frame allows 2^31 ms between
 * its own timestamp and a record's. Half of that leaves a margin for the clock to advance while a group waits in the
 * queue.
 */
const TIMESTAMP_SPREAD_MAX: number = 2 ** 30;

export interface GroupContext {
  readonly maxRecordBytes: number;
  /** The timestamp of records that set none. */
  readonly now: number;
  /** The bytes of the publisher's tag in each frame of the group, or 0 without a publisher. */
  readonly extensionBytes: number;
}

/** Upper bounds of a group's size. */
export interface GroupSize {
  /** The bytes as frames. A block with this much room takes all of the records. */
  readonly bytes: number;
  /** The bytes of keys, headers and values alone. */
  readonly userBytes: number;
  /**
   * The oldest timestamp, so that the lane can warn if a record is already older than its stream's maximum age.
   * Timestamps before 1973 are left out, because such a record's age counts from when it was stored.
   */
  readonly oldest?: number | undefined;
}

/**
 * Divides records into stretches whose timestamps are close together, and counts the `breaks` between stretches. A
 * frame that begins in a stretch can hold all of that stretch's timestamps, so timestamps force at most one new frame
 * for each stretch.
 */
class TimeStretches {
  breaks = 0;
  oldest: number = Infinity;
  #earliest = Infinity;
  #latest = -Infinity;

  add(timestamp: number): void {
    if (timestamp < this.oldest && timestamp >= EARLY_BEFORE) this.oldest = timestamp;
    if (timestamp < this.#earliest) this.#earliest = timestamp;
    if (timestamp > this.#latest) this.#latest = timestamp;
    if (this.#latest - this.#earliest <= TIMESTAMP_SPREAD_MAX) return;
    this.breaks += 1;
    this.#earliest = this.#latest = timestamp;
  }
}

keepShape(new TimeStretches());

/** Measures a list of records. Throws if a record is invalid or too large. */
export function measureGroup(
  records: readonly RecordInput[],
  context: GroupContext,
  roomOf: typeof valueRoom = valueRoom,
): GroupSize {
  let bytes = 0;
  let userBytes = 0;
  const stretches = new TimeStretches();
  for (let index = 0; index < records.length; index += 1) {
    const record = records[index] as RecordInput;
    const isBare = isBareValue(record);
    const value = isBare ? record : record.value;
    const key = isBare ? null : keyField(record.key, record.headers);
    const keyLength = key === null ? 0 : key.length;
    checkRecord(value, keyLength, context.maxRecordBytes);
    const room = roomOf(value);
    bytes += recordBytes(keyRoom(key), room);
    userBytes += keyLength + room;
    const timestamp = isBare ? undefined : record.timestamp;
    if (timestamp !== undefined) {
      checkTimestamp(timestamp);
      checkTimestampUnit(timestamp);
    }
    stretches.add(timestamp ?? context.now);
  }
  const eachInAFrame = bytes + records.length * frameOverhead(context);
  return {
    bytes: Math.min(withFrames(bytes, stretches.breaks, context), eachInAFrame),
    userBytes,
    oldest: stretches.oldest,
  };
}

/** Returns an upper bound on the bytes as frames, for values that are ranges of one buffer. */
export function measureRanges({ bytes, ranges }: ValueRanges, context: GroupContext): number {
  let sum = 0;
  for (let at = 0; at < ranges.length; at += 2) {
    const start = ranges[at] as number;
    const end = ranges[at + 1] as number;
    assert(start <= end && end <= bytes.length, 'a value lies in its memory');
    if (end - start > context.maxRecordBytes) throw recordTooLarge(end - start, context.maxRecordBytes);
    sum += recordBytes(0, end - start);
  }
  return withFrames(sum, 0, context);
}

/** Like `measureGroup`, for staged records. */
export function measureStaged(records: StagedRecords, context: GroupContext): GroupSize {
  const { length, bytes, userBytes, times } = records;
  records.checkSizes(context.maxRecordBytes);
  const stretches = new TimeStretches();
  for (let index = 0; times !== undefined && index < length; index += 1) {
    const timestamp = timeOf(times, index, context.now);
    checkTimestampUnit(timestamp);
    stretches.add(timestamp);
  }
  const eachInAFrame = bytes + length * frameOverhead(context);
  return {
    bytes: Math.min(withFrames(bytes, stretches.breaks, context), eachInAFrame),
    userBytes,
    oldest: stretches.oldest,
  };
}

/**
 * Returns a tighter bound than `measureStaged` does. An atomic batch needs it, because a batch is refused if its bound
 * exceeds the largest block.
 */
export function stagedBatchBytes(records: StagedRecords, context: GroupContext): number {
  let frames = 0;
  let left = 0;
  let stretch = new TimeStretches();
  records.visit(({ words }, at, index) => {
    const size = recordBytes(0, contentBytes(words, at));
    const timestamp = timeOf(records.times, index, context.now);
    stretch.add(timestamp);
    // The records are divided into series that are close in time and fill at most half a frame. At most one frame
    // begins within each series, so counting the series bounds the frames.
    if (size > left || stretch.breaks > 0) {
      left = FRAME_BYTES_TARGET / 2;
      stretch = new TimeStretches();
      stretch.add(timestamp);
      frames += 1;
    }
    left -= size;
  });
  return records.bytes + frames * frameOverhead(context);
}

/**
 * Adds the overhead of frames to `bytes` of records. `extraFrames` counts the frames that begin for another reason than
 * that the previous frame is full.
 */
export function withFrames(bytes: number, extraFrames: number, context: GroupContext): number {
  // Normally, two neighbouring frames together exceed `FRAME_BYTES_TARGET`. A stream with `compression: 'lz4'` has
  // smaller frames, but fills each to a quarter of that. So there are at most four frames for each `FRAME_BYTES_TARGET`
  // of records.
  const frames = 2 + Math.ceil((4 * bytes) / FRAME_BYTES_TARGET) + extraFrames;
  return bytes + frames * frameOverhead(context);
}

function frameOverhead({ extensionBytes }: GroupContext): number {
  return FRAME_HEADER_BYTES + extensionBytes + FRAME_ALIGNMENT;
}
