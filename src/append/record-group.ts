/** The records of one `appendMany`, in the forms that they come in: they enter the log together, in one turn. */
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

/** An `appendMany` with up to this many user bytes is atomic, if a slot can hold it. */
const ATOMIC_USER_BYTES_MAX: number = MIB;

/** The room that a group needs in the ring. */
export interface GroupRoom extends Pick<GroupSize, 'oldest'> {
  /** An upper bound of the bytes that the records take as frames. */
  readonly bytes: number;
  /** Whether they enter the log in one block, so that a crash keeps all of them or none. */
  readonly isAtomic: boolean;
}

/** A publisher, as the lane sees it. */
export interface Publishing {
  readonly tag: PublisherTag;
  /** Called with the last of the records that have entered a frame: only from then on may its id be in a snapshot. */
  placed(publishingId: number, offset: number, records?: number): void;
}

/** Records of a publisher. Ids are in the order of the records. */
export interface PublishedBatch extends Publishing {
  readonly publishingIds: readonly number[];
  /** Whether a full queue refuses it. */
  readonly bounded: boolean;
}

export interface PlaceableGroup {
  readonly length: number;
  /** Writes records from `index` on, until the ring is full. Returns the index of the first that was not written. */
  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number;
}

export interface RecordGroup extends PlaceableGroup {
  /**
   * `blockBytes`: the largest block of the ring. Text is counted exactly where that decides whether the group is
   * atomic. Throws when a record cannot be taken.
   */
  measure(context: GroupContext, blockBytes: number): GroupRoom;
  /** A copy of the records from `index` on, which wait for room: the caller may change its own meanwhile. */
  held(arena: StagingArena, index: number): PlaceableGroup;
}

/** Records one by one, as plain data: see `record-snapshot.ts`. */
class ListGroup implements RecordGroup {
  readonly #records: readonly RecordInput[];
  readonly #published: PublishedBatch | undefined;
  /** Placing asks for no more room than measuring counted, or a block could end inside the group. */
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

/** Whether a group is within `factor` times the limits of an atomic one. */
export function isWithin({ bytes, userBytes }: GroupSize, blockBytes: number, factor: number): boolean {
  return bytes <= factor * blockBytes && userBytes <= factor * ATOMIC_USER_BYTES_MAX;
}

/** Staged records on their way into the ring: frame by frame. */
class StagedGroup implements RecordGroup {
  readonly length: number;
  readonly #records: StagedRecords;
  readonly #published: PublishedBatch | undefined;
  readonly #cursor: StagingCursor;
  /** Of the lane's own copy, whose memory is freed as it is placed: the index in its call of the first record. */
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
        // A shared store notes pending ids by ranges.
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

/** Values that lie together: frame by frame. */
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

/** Throws when a record cannot be taken. */
export function groupRoom(
  group: RecordGroup,
  published: Publishing | undefined,
  { maxRecordBytes, geometry }: Pick<LaneOptions, 'maxRecordBytes' | 'geometry'>,
  now: number,
): GroupRoom {
  const extensionBytes = published === undefined ? 0 : publisherExtensionBytes(published.tag.reference.length);
  return group.measure({ maxRecordBytes, now, extensionBytes }, blockPayloadMax(geometry, BLOCK_HEADER_BYTES));
}

/** With text counted exactly, for a limit that callers can work out. Throws when a record cannot be taken. */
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
