/**
 * Writes records into the ring as frames. Consecutive records of one stream share a frame, so a record costs a header
 * of 12 bytes and no entry in the memtable. A record of another stream or publisher, a distant timestamp or a full
 * frame starts the next frame, and so does a new tick or block. The frame that takes records is *open*, and its header
 * is written when it ends. For these methods, the ring also counts as *full* once a drain of the queue has reached its
 * limit for one turn of the event loop.
 *
 * Encoding a string takes a native call of about 70 ns, or 2 ns for each character in JavaScript, and a key, two
 * headers and a value are six strings. So `join` collects up to 64 short text records, which are then called *joined*,
 * and `writeJoined` encodes them in one call. Strings cannot change, so this is as safe as copying them at once.
 * Without it, consecutive records with a key or headers cost the appending thread about a fifth more.
 */
import { assert } from '../base/assert.ts';
import { FRAME_BYTES_TARGET, KEY_BYTES_MAX, SMALL_CHUNK_BYTES } from '../limits/limits.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { RingProducer } from '../ring/producer.ts';
import { alignUp } from '../base/bytes.ts';
import {
  FRAME_ALIGNMENT,
  FRAME_FLAG,
  FRAME_HEADER_BYTES,
  FRAME_KIND,
  type FrameKind,
  recordBytes,
} from '../record/frame-format.ts';
import {
  type FrameFacts,
  FrameMemory,
  finishFrame,
  writeAsciiKeyed,
  writeRecord,
  writeTextRecord,
} from '../record/frame-writer.ts';
import { headerCount, KEY_FIELD_MASK, type KeyField, keyRoom, prefixBytes } from '../record/header-format.ts';
import type { ValueRanges } from '../record/value-ranges.ts';
import { exactValueRoom, isPlainBytes, type RecordInput, type RecordValue } from '../record/record-input.ts';
import type { TextKey } from '../record/text-key.ts';
import { textRoom, TextRun } from '../record/text-run.ts';
import { publisherExtensionBytes, writePublisherExtension } from '../record/tracking-format.ts';
import type { FeedTap } from './feed-tap.ts';
import { contentBytes, type StagingCursor } from './staging-arena.ts';

/** The state of a stream that appends need. Only the thread of the stream's lane uses it. */
export interface WritableStreamState {
  readonly streamId: number;
  readonly name?: string;
  /** The stream's `retention.maxAge`. The lane warns of a timestamp that is older than this. */
  maxAge?: number | undefined;
  /**
   * Whether the stream has `compression: 'lz4'`, which asks for small chunks. A chunk holds whole frames, so the frames
   * must be small too. An atomic batch clears this while it is placed.
   */
  hasSmallFrames?: boolean;
  /** Offset of the next record. */
  nextOffset: number;
  /**
   * In a diskless store, `nextOffset` advances when an atomic batch is placed, but the coordinator may refuse the batch
   * at the commit, as for a wrong expected offset. This counts the records of refused and of undecided batches.
   */
  unconfirmedRecords?: number;
  epoch: number;
  /** User bytes appended since the stream was last opened. */
  userBytes: number;
  /** Bytes of tracking frames and publishers' tags appended since the stream was last opened. */
  trackingBytes: number;
  /**
   * A hint that the next record made of strings is worth passing to `join`. It is set when the stream's open frame
   * takes a second record, because more are then likely to follow, but not during the pause of `UNJOINED_FRAMES`.
   */
  joinsText?: boolean;
}

/** The publisher of a record and the record's publishing id. A frame stores only the id of its last record. */
export interface PublisherTag {
  /** UTF-8 of the publisher's reference. */
  readonly reference: Uint8Array;
  publishingId: number;
  /**
   * `FrameAppender` sets this as it writes a record: whether the record went into the same frame as the previous one.
   */
  sharesFrame?: boolean;
}

/** The extra bytes that a frame's end may need, because records are padded to 4 bytes but frames to 8. */
const FRAME_PADDING = 4;
/**
 * A string value normally reserves three bytes for each character. If key and headers are longer than this, the value
 * is measured exactly instead, or a valid record could seem too large for the smallest slot.
 */
const ESTIMATED_KEY_BYTES_MAX = 32 * 1024;
/**
 * `writeJoined` assumes one byte for each character, and has to write the records again if they are not ASCII. After
 * that has happened, no records are joined in this many frames.
 */
const UNJOINED_FRAMES = 32;
assert(FRAME_BYTES_TARGET <= KEY_BYTES_MAX, 'a key that fits an open frame is not too long');
const DELTA_MAX = 2 ** 31 - 1;
const NO_STREAM: WritableStreamState = { streamId: 0, nextOffset: 0, epoch: 0, userBytes: 0, trackingBytes: 0 };

const NO_RECORDS = {
  timestamp: 0,
  recordCount: 0,
  offsetSpan: 0,
  userBytes: 0,
  flags: 0,
  extensionBytes: 0,
} as const;

/**
 * The fields for the header of a frame of records. One object is reused for all frames, because with many streams each
 * record has a frame of its own and would allocate one.
 */
class RecordFrameFacts implements FrameFacts {
  streamId = 0;
  firstOffset = 0;
  timestamp = 0;
  recordCount = 0;
  offsetSpan = 0;
  epoch = 0;
  userBytes = 0;
  readonly kind = FRAME_KIND.records;
  flags = 0;
  extensionBytes = 0;
}

export class FrameAppender {
  /** Records written so far, and their user bytes; the open frame is counted when it ends. */
  records = 0;
  userBytes = 0;
  readonly #producer: RingProducer;
  readonly #memory: FrameMemory;
  readonly #memtable: Memtable;
  readonly #feeds: FeedTap | undefined;
  readonly #facts = new RecordFrameFacts();
  /** The stream of the open frame, or `NO_STREAM` if no frame is open. */
  #stream: WritableStreamState = NO_STREAM;
  #start = 0;
  #end = 0;
  /** The open frame takes no more records once its end has reached this index of the ring. */
  #fullAt = 0;
  #firstOffset = 0;
  #timestamp = 0;
  #count = 0;
  #userBytes = 0;
  #flags = 0;
  #publisher: PublisherTag | undefined;
  #publishingId = 0;
  /** The stream of the last frame, if only `suspend` has ended that frame, so that `#reopen` may continue it. */
  #suspended: WritableStreamState = NO_STREAM;
  /** How many records of the open frame got their feed entries before the frame was reopened. */
  #told = 0;
  /** The joined records. They have their offsets, but are still to be written at `#end`. */
  readonly #run = new TextRun();
  #unjoinedFrames = 0;

  constructor(ring: SharedArrayBuffer, producer: RingProducer, memtable: Memtable, feeds?: FeedTap) {
    this.#feeds = feeds;
    this.#producer = producer;
    this.#memory = new FrameMemory(ring);
    this.#memtable = memtable;
  }

  /**
   * Writes the stream's next record. `room` is an upper bound on the bytes of `value`. With a `publisher`, the record
   * gets that tag's `publishingId`. Returns false, without writing the record, if the ring is full.
   */
  append(
    stream: WritableStreamState,
    key: KeyField,
    value: RecordValue,
    room: number,
    timestamp: number,
    publisher?: PublisherTag,
  ): boolean {
    const needed = (key === null ? recordBytes(0, room) : keyedRecordBytes(key, value, room)) + FRAME_PADDING;
    if (!this.#enter(stream, needed, timestamp, publisher)) return false;
    this.#write(stream, key, value, timestamp);
    return true;
  }

  /**
   * Gives a text record its offset, and leaves the writing to `writeJoined`. The caller need not have validated the
   * value. Returns false, with nothing appended, unless the record is sure to be valid and fits the open frame.
   */
  join(
    stream: WritableStreamState,
    key: TextKey,
    value: RecordValue,
    maxRecordBytes: number,
    timestamp: number,
    publisher?: PublisherTag,
  ): boolean {
    if (typeof value !== 'string') return false;
    const run = this.#run;
    const room = textRoom(key, value);
    if (room > maxRecordBytes) return false;
    while (!this.#extends(stream, run.room + room + FRAME_PADDING, timestamp, publisher)) {
      if (!this.writeJoined()) return false;
    }
    run.add(key, value, timestamp - this.#timestamp, room);
    stream.nextOffset += 1;
    if (key.count > 0) this.#flags = FRAME_FLAG.headers;
    if (publisher !== undefined) {
      this.#publishingId = publisher.publishingId;
      publisher.sharesFrame = true;
    }
    if (run.isFull) this.writeJoined();
    return true;
  }

  /**
   * A fast path of `append` that writes a string key straight into the open frame, which saves a third of an append's
   * time. The caller need not have validated key and value. Returns false, with nothing appended, unless the key is
   * ASCII, the value is bytes, and the record is sure to be valid and fits the open frame.
   */
  extendKeyed(
    stream: WritableStreamState,
    key: string,
    value: RecordValue,
    maxRecordBytes: number,
    timestamp: number,
  ): boolean {
    if (!isPlainBytes(value) || value.length === 0 || key.length + value.length > maxRecordBytes) return false;
    const needed = recordBytes(key.length, value.length) + FRAME_PADDING;
    if (this.#run.room > 0 || !this.#extends(stream, needed, timestamp, undefined)) return false;
    const end = writeAsciiKeyed(this.#memory, this.#end, key, value, timestamp - this.#timestamp);
    if (end >= 0) this.#wrote(stream, end, 1, key.length + value.length);
    return end >= 0;
  }

  /**
   * Writes the joined records, and returns whether there were any. Until then the producer counts their room as free,
   * so this must run before anything else takes room in the block.
   */
  writeJoined(): boolean {
    const run = this.#run;
    if (run.room === 0) return false;
    if (!run.write(this.#memory, this.#end)) {
      this.#stream.joinsText = false;
      this.#unjoinedFrames = UNJOINED_FRAMES;
    }
    this.#count += run.length;
    this.#wrote(this.#stream, this.#end + run.bytes, 0, run.userBytes);
    run.clear();
    return true;
  }

  /**
   * Adds the records from `index` on to the open frame, for as long as they fit and are plain buffers, not strings or
   * record objects. Returns how many it added. The caller has checked the records, and has just appended the previous
   * one with `timestamp`.
   */
  extend(records: readonly RecordInput[], index: number, timestamp: number): number {
    const memory = this.#memory;
    const delta = timestamp - this.#timestamp;
    const limit = Math.min(this.#fullAt, this.#end + this.#producer.room) - FRAME_PADDING;
    let end = this.#end;
    let userBytes = 0;
    let next = index;
    for (; next < records.length; next += 1) {
      const value = records[next];
      if (!ArrayBuffer.isView(value) || end + recordBytes(0, value.length) > limit) break;
      end = writeRecord(memory, end, null, value, delta);
      userBytes += value.length;
    }
    this.#wrote(this.#stream, end, next - index, userBytes);
    return next - index;
  }

  /**
   * Writes values from `index` on as the stream's next records, as many as go into one frame. Returns how many it
   * wrote, which is 0 if the ring is full.
   */
  appendRanges(stream: WritableStreamState, values: ValueRanges, index: number, timestamp: number): number {
    const { ranges, memory } = values;
    const length = (ranges[2 * index + 1] as number) - (ranges[2 * index] as number);
    const needed = recordBytes(0, length) + FRAME_PADDING;
    if (!this.#enter(stream, needed, timestamp, undefined)) return 0;
    const at = this.#end;
    const room = Math.min(this.#fullAt - at, this.#producer.room);
    // A record that would take the frame beyond its usual size is written by `#write`, without further records.
    const encoded =
      needed > room
        ? undefined
        : memory?.encode(values, index, timestamp - this.#timestamp, { at, room: room - FRAME_PADDING });
    if (encoded === undefined) {
      this.#write(stream, null, values.value(index), timestamp);
      return 1;
    }
    this.#memory.bytes.set(encoded.bytes, at);
    this.#wrote(stream, at + encoded.bytes.length, encoded.count, encoded.userBytes);
    return encoded.count;
  }

  /**
   * Copies up to `most` staged records into one frame, and moves the cursor past them. Returns how many it copied,
   * which is 0 if the ring is full. The records' timestamps are in `times` from `index` on, where `NaN` means `now`.
   * With a `publisher`, their ids count up from the tag's `publishingId`.
   */
  appendStaged(
    stream: WritableStreamState,
    cursor: StagingCursor,
    most: number,
    now: number,
    publisher?: PublisherTag,
    times?: readonly number[],
    index = 0,
  ): number {
    const timestamp = timeOf(times, index, now);
    const { chunk, at: from } = cursor;
    const { words } = chunk.memory;
    const needed = recordBytes(0, contentBytes(words, from)) + FRAME_PADDING;
    if (!this.#enter(stream, needed, timestamp, publisher)) return 0;
    const room = Math.max(needed, Math.min(this.#fullAt - this.#end, this.#producer.room));
    let to = from;
    let count = 0;
    let userBytes = 0;
    for (; count < most && to < chunk.end; count += 1) {
      const content = contentBytes(words, to);
      const next = to + recordBytes(0, content);
      const delta = timeOf(times, index + count, now) - this.#timestamp;
      if (next - from + FRAME_PADDING > room || delta > DELTA_MAX || delta < -DELTA_MAX) break;
      words[(to >>> 2) + 2] = delta;
      userBytes += content;
      const keyWord = words[(to >>> 2) + 1] as number;
      if (keyWord > KEY_FIELD_MASK) {
        this.#flags = FRAME_FLAG.headers;
        userBytes -= prefixBytes(headerCount(keyWord));
      }
      to = next;
    }
    this.#memory.copy(chunk.memory.view, from, to - from, this.#end);
    cursor.at = to;
    if (publisher !== undefined) this.#publishingId = publisher.publishingId += count - 1;
    this.#wrote(stream, this.#end + to - from, count, userBytes);
    return count;
  }

  /** Writes a record into the open frame, which has the room. */
  #write(stream: WritableStreamState, key: KeyField, value: RecordValue, timestamp: number): void {
    const at = this.#end;
    const end =
      typeof value === 'string'
        ? writeTextRecord(this.#memory, at, key, value, timestamp - this.#timestamp)
        : writeRecord(this.#memory, at, key, value, timestamp - this.#timestamp);
    const valueBytes = value === null ? 0 : (this.#memory.words[at >>> 2] as number);
    if (key !== null && !ArrayBuffer.isView(key) && key.word > KEY_FIELD_MASK) this.#flags = FRAME_FLAG.headers;
    this.#wrote(stream, end, 1, (key === null ? 0 : key.length) + valueBytes);
  }

  #wrote(stream: WritableStreamState, end: number, records: number, userBytes: number): void {
    this.#producer.advance(end);
    this.#end = end;
    this.#count += records;
    this.#userBytes += userBytes;
    stream.userBytes += userBytes;
    stream.nextOffset += records;
  }

  /**
   * Writes a frame without records: tracking, or a truncation. `content` follows its header. Returns false, without
   * writing the frame, if the ring is full.
   */
  appendControl(
    stream: WritableStreamState,
    kind: FrameKind,
    firstOffset: number,
    epoch: number,
    content: Uint8Array,
  ): boolean {
    this.finish();
    const bytes = FRAME_HEADER_BYTES + content.length;
    const start = this.#producer.reserve(alignUp(bytes, FRAME_ALIGNMENT));
    if (start < 0) return false;
    this.#memory.bytes.set(content, start + FRAME_HEADER_BYTES);
    const { streamId } = stream;
    // `stream.nextOffset` is read only after `reserve`, which may close a block. Closing a block appends entries to the
    // indexes of feeds, so if `stream` is such an index, its `nextOffset` may just have advanced.
    const offset = kind === FRAME_KIND.tracking ? stream.nextOffset : firstOffset;
    const facts = { ...NO_RECORDS, streamId, firstOffset: offset, epoch, kind };
    const end = finishFrame(this.#memory, start, start + bytes, facts);
    this.#producer.advance(end);
    if (kind === FRAME_KIND.tracking) stream.trackingBytes += end - start;
    if (kind === FRAME_KIND.truncation) {
      this.#memtable.truncate(streamId, firstOffset, this.#producer.logPositionOf(start));
    }
    return true;
  }

  /** The most bytes that feed entries add to a block for consecutive records of the stream. */
  feedRoom(stream: WritableStreamState): number {
    return this.#feeds?.roomFor(stream) ?? 0;
  }

  /**
   * Makes sure that the open block has room for `bytes` of the stream's frames and their feed entries, up to the size
   * of the largest block. Returns false if the ring is full.
   */
  makeRoom(stream: WritableStreamState, bytes: number): boolean {
    this.#reopen();
    const framed = alignUp(bytes, FRAME_ALIGNMENT);
    return this.#producer.reserve(this.#feeds?.blockFor(stream, framed) ?? framed) >= 0;
  }

  /**
   * Completes the open frame because its block is about to be closed or parked. If the block is parked, the next append
   * may reopen the frame, unless `finish` is called first.
   */
  suspend(): void {
    this.#suspended = this.#stream;
    if (this.#stream !== NO_STREAM) this.#complete();
  }

  /**
   * Reopens the suspended frame, and takes back the feed entries that were written after it. It does neither if the
   * block has been closed or the entries cannot be taken back. The calls of one tick can thus share a frame although
   * the block is parked between them.
   */
  #reopen(): void {
    const stream = this.#suspended;
    if (stream === NO_STREAM) return;
    this.#suspended = NO_STREAM;
    if (this.#feeds?.canRetract === false || !this.#producer.reopen(this.#end)) return;
    this.#feeds?.retract();
    this.#stream = stream;
    this.#told = this.#count;
    this.records -= this.#count;
    this.userBytes -= this.#userBytes;
  }

  /** Ends the open frame for good, and writes its header. */
  finish(): void {
    if (this.#stream !== NO_STREAM) this.#complete();
    this.#suspended = NO_STREAM;
    this.#publisher = undefined;
  }

  #complete(): void {
    this.writeJoined();
    this.#stream.joinsText = false;
    const { bytes, view } = this.#memory;
    const reference = this.#publisher?.reference;
    if (reference !== undefined) {
      writePublisherExtension(bytes, view, this.#start + FRAME_HEADER_BYTES, reference, this.#publishingId);
    }
    const facts = this.#facts;
    facts.streamId = this.#stream.streamId;
    facts.firstOffset = this.#firstOffset;
    facts.timestamp = this.#timestamp;
    facts.recordCount = this.#count;
    facts.offsetSpan = this.#count;
    facts.epoch = this.#stream.epoch;
    facts.userBytes = this.#userBytes;
    facts.flags = this.#flags;
    if (this.#flags !== 0) this.#producer.markHeaders();
    facts.extensionBytes = reference === undefined ? 0 : publisherExtensionBytes(reference.length);
    const next = finishFrame(this.#memory, this.#start, this.#end, facts);
    this.#producer.advance(next);
    if (this.#feeds?.isIdle === false && this.#count > this.#told)
      this.#feeds.finished(facts.streamId, this.#firstOffset + this.#told, this.#count - this.#told, facts.epoch);
    this.records += this.#count;
    this.userBytes += this.#userBytes;
    this.#stream = NO_STREAM;
  }

  /**
   * Makes sure that a frame is open which can take the record, and begins a new one if necessary. Returns false if the
   * ring is full.
   */
  #enter(stream: WritableStreamState, needed: number, timestamp: number, publisher: PublisherTag | undefined): boolean {
    if (this.#run.room > 0) this.writeJoined();
    if (this.#suspended !== NO_STREAM) this.#reopen();
    const sharesFrame = this.#extends(stream, needed, timestamp, publisher);
    if (!sharesFrame && !this.#begin(stream, needed, timestamp, publisher)) return false;
    if (sharesFrame && this.#unjoinedFrames === 0) stream.joinsText = true;
    if (publisher === undefined) return true;
    this.#publishingId = publisher.publishingId;
    publisher.sharesFrame = sharesFrame;
    return true;
  }

  #extends(
    stream: WritableStreamState,
    needed: number,
    timestamp: number,
    publisher: PublisherTag | undefined,
  ): boolean {
    if (this.#stream !== stream || this.#publisher !== publisher) return false;
    const delta = timestamp - this.#timestamp;
    if (delta > DELTA_MAX || delta < -DELTA_MAX) return false;
    if (this.#end - this.#start + needed > FRAME_BYTES_TARGET || this.#end + this.#run.bytes >= this.#fullAt)
      return false;
    return this.#producer.fits(needed);
  }

  #begin(stream: WritableStreamState, needed: number, timestamp: number, publisher: PublisherTag | undefined): boolean {
    this.finish();
    const producer = this.#producer;
    const extensionBytes = publisher === undefined ? 0 : publisherExtensionBytes(publisher.reference.length);
    const bytes = FRAME_HEADER_BYTES + extensionBytes + needed;
    const start = this.#feeds?.isIdle === false ? this.#feeds.reserve(stream, bytes) : producer.reserve(bytes);
    if (start < 0) return false;
    assert(start % 8 === 0, 'frames are aligned');
    producer.advance(start + FRAME_HEADER_BYTES + extensionBytes);
    this.#memtable.add(stream.streamId, stream.nextOffset, producer.logPositionOf(start));
    if (this.#unjoinedFrames > 0) this.#unjoinedFrames -= 1;
    this.#stream = stream;
    this.#start = start;
    this.#end = start + FRAME_HEADER_BYTES + extensionBytes;
    this.#fullAt = stream.hasSmallFrames === true ? this.#end + SMALL_CHUNK_BYTES : start + FRAME_BYTES_TARGET;
    this.#publisher = publisher;
    stream.trackingBytes += extensionBytes;
    this.#firstOffset = stream.nextOffset;
    this.#timestamp = timestamp;
    this.#count = this.#told = 0;
    this.#userBytes = 0;
    this.#flags = 0;
    return true;
  }
}

/** Returns the timestamp of the staged record at `index`, or `now` if the record has none. */
export function timeOf(times: readonly number[] | undefined, index: number, now: number): number {
  const time = times === undefined ? NaN : (times[index] as number);
  return Number.isNaN(time) ? now : time;
}

function keyedRecordBytes(key: KeyField, value: RecordValue, room: number): number {
  const keyBytes = keyRoom(key);
  return recordBytes(keyBytes, keyBytes > ESTIMATED_KEY_BYTES_MAX ? exactValueRoom(value) : room);
}
