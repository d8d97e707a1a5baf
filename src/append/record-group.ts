/**
 * The records of one `appendMany`, with a class for each form in which they arrive. A group's records enter the log one
 * after the other, with no other call in between.
 */
import { BLOCK_BYTES_TARGET, MIB } from '../limits/limits.ts';
import { keyField } from '../record/header-input.ts';
import { ValueRanges } from '../record/value-ranges.ts';
import {
  exactValueRoom,
  isBareValue,
  type RecordInput,
  TEXT_BYTES_PER_UNIT,
  valueRoom,
} from '../record/record-input.ts';
import { publisherExtensionBytes } from '../record/tracking-format.ts';
import { BLOCK_HEADER_BYTES } from '../ring/block-format.ts';
import { blockPayloadMax } from '../ring/geometry.ts';
import type { LaneOptions } from './lane-options.ts';
import type { FrameAppender, PublisherTag, WritableStreamState } from './frame-appender.ts';
import {
  type GroupContext,
  type GroupSize,
  measureGroup,
  measureRanges,
  measureStaged,
  stagedBatchBytes,
} from './group-size.ts';
import { StagedRecords } from './staged-records.ts';
import { seek, type StagingArena, type StagingCursor } from './staging-arena.ts';

/**
 * An `appendMany` with up to this many user bytes is atomic, if a slot can hold it. `RangesGroup` has a limit of its
 * own, which also counts the framing.
 */
const ATOMIC_USER_BYTES_MAX: number = MIB;

/** The room that a group needs in the ring. */
export interface GroupRoom extends Pick<GroupSize, 'oldest'> {
  /** An upper bound of the bytes that the records take as frames. */
  readonly bytes: number;
  /**
   * Whether the group is *atomic*: its records enter the log in one block, so that a crash keeps all or none. It is
   * still divided if its feed entries make it exceed the largest block (`FeedTap.keepsWhole`).
   */
  readonly isAtomic: boolean;
}

/** The part of a publisher that the lane uses. */
export interface Publishing {
  readonly tag: PublisherTag;
  /**
   * Called when `records` records (by default one) have been placed, with the id and offset of the last. Only from then
   * on may that id be stored as the publisher's last one, since a stored id claims that its record is in the log.
   */
  placed(publishingId: number, offset: number, records?: number): void;
}

/** The publisher of a group, with a publishing id for each record, in the order of the records. */
export interface PublishedBatch extends Publishing {
  readonly publishingIds: readonly number[];
  /** Whether the lane refuses the group if its queue is full. */
  readonly bounded: boolean;
}

export interface PlaceableGroup {
  readonly length: number;
  /** Writes records from `index` on, until the ring is full. Returns the index of the first that was not written. */
  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number;
}

export interface RecordGroup extends PlaceableGroup {
  /**
   * Checks the records, and returns the room that they need. `blockBytes` is the largest payload of a block. The size
   * of text is estimated, unless its exact size decides whether the group is atomic. Throws if a record is invalid or
   * too large.
   */
  measure(context: GroupContext, blockBytes: number): GroupRoom;
  /**
   * Returns a copy of the records from `index` on, to wait in the queue. The originals cannot wait there, because the
   * caller may change them.
   */
  held(arena: StagingArena, index: number): PlaceableGroup;
}

/** A list of records, which are plain data without getters: see `src/record/record-snapshot.ts`. */
class ListGroup implements RecordGroup {
  readonly #records: readonly RecordInput[];
  readonly #published: PublishedBatch | undefined;
  /**
   * Estimates or measures the bytes of a value. `place` must ask for no more room than `measure` counted, or a block
   * could end inside an atomic group.
   */
  #roomOf: typeof valueRoom;

  constructor(records: readonly RecordInput[], published: PublishedBatch | undefined, roomOf: typeof valueRoom) {
    this.#records = records;
    this.#roomOf = roomOf;
    this.#published = published;
  }

  get length(): number {
    return this.#records.length;
  }

  measure(context: GroupContext, blockBytes: number): GroupRoom {
    let size = measureGroup(this.#records, context);
    if (!isWithin(size, blockBytes, 1) && isWithin(size, blockBytes, TEXT_BYTES_PER_UNIT)) {
      size = measureGroup(this.#records, context, exactValueRoom);
      if (isWithin(size, blockBytes, 1)) this.#roomOf = exactValueRoom;
    }
    return { bytes: size.bytes, isAtomic: isWithin(size, blockBytes, 1), oldest: size.oldest };
  }

  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number {
    const records = this.#records;
    const published = this.#published;
    const roomOf = this.#roomOf;
    const tag = published?.tag;
    for (; index < records.length; index += 1) {
      const record = records[index] as RecordInput;
      if (published !== undefined) published.tag.publishingId = published.publishingIds[index] as number;
      const fits = isBareValue(record)
        ? appender.append(stream, null, record, roomOf(record), now, tag)
        : appender.append(
            stream,
            keyField(record.key, record.headers),
            record.value,
            roomOf(record.value),
            record.timestamp ?? now,
            tag,
          );
      if (!fits) return index;
      if (published === undefined && isBareValue(record)) index += appender.extend(records, index + 1, now);
      published?.placed(published.publishingIds[index] as number, stream.nextOffset - 1);
    }
    return index;
  }

  held(arena: StagingArena, from: number): PlaceableGroup {
    const records = new StagedRecords(arena);
    for (let index = from; index < this.length; index += 1) records.push(this.#records[index] as RecordInput);
    return new StagedGroup(records, this.#published, from);
  }
}

/** Whether a group's size is at most `factor` times the limits for an atomic group. */
export function isWithin({ bytes, userBytes }: GroupSize, blockBytes: number, factor: number): boolean {
  return bytes <= factor * blockBytes && userBytes <= factor * ATOMIC_USER_BYTES_MAX;
}

/** Staged records, which are copied into the ring a frame at a time. */
class StagedGroup implements RecordGroup {
  readonly length: number;
  readonly #records: StagedRecords;
  readonly #published: PublishedBatch | undefined;
  readonly #cursor: StagingCursor;
  /**
   * Set only if this is a copy that waits in the queue, whose memory is freed as it is placed. It is the index that the
   * copy's first record had in the original call.
   */
  readonly #heldFrom: number | undefined;

  constructor(records: StagedRecords, published: PublishedBatch | undefined, heldFrom?: number) {
    this.length = (heldFrom ?? 0) + records.length;
    this.#records = records;
    this.#published = published;
    this.#cursor = records.cursor();
    this.#heldFrom = heldFrom;
  }

  measure(context: GroupContext, blockBytes: number): GroupRoom {
    const size = measureStaged(this.#records, context);
    return { bytes: size.bytes, isAtomic: isWithin(size, blockBytes, 1), oldest: size.oldest };
  }

  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number {
    const { length } = this;
    const published = this.#published;
    const cursor = this.#cursor;
    while (index < length) {
      let most = length - index;
      if (published !== undefined) {
        const first = (published.tag.publishingId = published.publishingIds[index] as number);
        // `placed` reports several records only if their ids are consecutive, because a diskless store works out the
        // ids of the earlier ones from the last id and the count. So records whose ids have gaps are placed one by one.
        if (published.publishingIds[length - 1] !== first + most - 1) most = 1;
      }
      seek(cursor, this.#heldFrom !== undefined);
      const row = index - (this.#heldFrom ?? 0);
      const count = appender.appendStaged(stream, cursor, most, now, published?.tag, this.#records.times, row);
      if (count === 0) break;
      published?.placed(published.tag.publishingId, stream.nextOffset - 1, count);
      index += count;
    }
    return index;
  }

  held(arena: StagingArena, index: number): PlaceableGroup {
    return new StagedGroup(this.#records.kept(index, arena), this.#published, index);
  }
}

/** Values that are ranges of one buffer, which are written into the ring a frame at a time. */
class RangesGroup implements RecordGroup {
  readonly #values: ValueRanges;

  constructor(values: ValueRanges) {
    this.#values = values;
  }

  get length(): number {
    return this.#values.length;
  }

  measure(context: GroupContext, blockBytes: number): GroupRoom {
    const bytes = measureRanges(this.#values, context);
    return { bytes, isAtomic: bytes <= Math.min(BLOCK_BYTES_TARGET, blockBytes) };
  }

  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number {
    const values = this.#values;
    while (index < values.length) {
      const count = appender.appendRanges(stream, values, index, now);
      if (count === 0) return index;
      index += count;
    }
    return index;
  }

  held(): PlaceableGroup {
    return new RangesGroup(this.#values.kept());
  }
}

export type RecordsInBuffer = ValueRanges | StagedRecords;
export type GroupInput = readonly RecordInput[] | RecordsInBuffer | RecordGroup;

export function groupOf(records: GroupInput, published: PublishedBatch | undefined): RecordGroup {
  if (records instanceof ValueRanges) return new RangesGroup(records);
  if (records instanceof StagedRecords) return new StagedGroup(records, published);
  return 'measure' in records ? records : new ListGroup(records, published, valueRoom);
}

/** Returns the room that the group needs in a lane's ring. Throws if a record is invalid or too large. */
export function groupRoom(
  group: RecordGroup,
  published: Publishing | undefined,
  { maxRecordBytes, geometry }: Pick<LaneOptions, 'maxRecordBytes' | 'geometry'>,
  now: number,
): GroupRoom {
  const extensionBytes = published === undefined ? 0 : publisherExtensionBytes(published.tag.reference.length);
  return group.measure({ maxRecordBytes, now, extensionBytes }, blockPayloadMax(geometry, BLOCK_HEADER_BYTES));
}

/**
 * Makes and measures a group for an atomic batch. Text is measured exactly, so that users can work out whether a batch
 * is within its limit. Throws if a record is invalid or too large.
 */
export function exactGroup(
  records: readonly RecordInput[] | StagedRecords,
  context: GroupContext,
): Pick<GroupSize, 'bytes' | 'oldest'> & { readonly group: PlaceableGroup } {
  if (records instanceof StagedRecords) {
    const { oldest } = measureStaged(records, context);
    return { group: new StagedGroup(records, undefined), bytes: stagedBatchBytes(records, context), oldest };
  }
  const { bytes, oldest } = measureGroup(records, context, exactValueRoom);
  return { group: new ListGroup(records, undefined, exactValueRoom), bytes, oldest };
}
