/** Records as a reader gets them: a batch of one stream over private bytes, decoded in place. */
import { markAsUntransferable } from 'node:worker_threads';
import { bufferOver } from '../base/buffer-over.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { type TimeInput, timestampOf } from '../units/values.ts';
import { ABSENT, FRAME_FLAG, FRAME_HEADER_BYTES, FRAME_KIND, paddedRecord } from './frame-format.ts';
import { type IdBound, publishedBounds, publishedPosition } from './published-position.ts';
import { RecordCursor } from './record-cursor.ts';
import { type BatchMemory, NO_RECORDS, type RecordFields, RecordIndex, takeRows } from './record-index.ts';
import { type FrameHeader, recordHeaderBytes, walkFrames } from './frame-reader.ts';
import {
  headerCount,
  headersProblem,
  innerKeyBytes,
  KEY_PREFIX_BYTES,
  keyFieldBytes,
  NO_HEADERS,
  readHeaders,
  type RecordHeader,
} from './header-format.ts';

/** A record as it is read. */
export interface StreamRecord {
  /** Its place in the stream: dense from 0. */
  readonly offset: number;
  /** Milliseconds since the epoch. */
  readonly timestamp: number;
  /** `null` when the record has no key. */
  readonly key: Buffer<ArrayBuffer> | null;
  /** `null` marks a tombstone. */
  readonly value: Buffer<ArrayBuffer> | null;
  /** In the order in which they were appended; names may repeat. Empty, and frozen, when the record has none. */
  readonly headers: readonly RecordHeader[];
  /** Epoch it was written in; 0 unless the stream is truncated by its writer. */
  readonly epoch: number;
}

/** Where a batch's frames come from, for errors. */
export interface BatchOrigin {
  readonly name: string;
  /** @internal Of their chunk, in the object that `name` names. */
  readonly position?: number;
  /** Added to every offset: frames of objects whose offsets the coordinator assigned start at 0. */
  readonly baseOffset: number;
  /** One past the last offset that they cover, where that is more than their records do: they may end in a gap. */
  readonly endOffset?: number;
}

/**
 * Consecutive records, with `reverse` newest first. Keys, values and header values are views of the batch's own bytes:
 * they stay valid, and keep the whole batch in memory as long as one of them is held. They cannot be transferred. With
 * the option `reuse` they are valid until the next batch is asked for.
 */
export class RecordBatch implements Iterable<StreamRecord> {
  readonly #index: RecordIndex;
  readonly #start: number;
  /** From one record to the next in the index: -1 when they come newest first. */
  readonly #step: 1 | -1;
  /** Number of records. */
  readonly length: number;
  /**
   * The `from` at which reading goes on: one past the last offset that the batch covers, with or without a record.
   * With `reverse` it is below the last record, and so -1 after offset 0.
   */
  readonly nextOffset: number;
  /** Whether it reaches the end that the stream had when the reader last looked. Never with `reverse`. */
  readonly caughtUp: boolean;

  private constructor(
    index: RecordIndex,
    start: number,
    length: number,
    nextOffset: number,
    step: 1 | -1 = 1,
    caughtUp: boolean = false,
  ) {
    this.caughtUp = caughtUp;
    this.#index = index;
    this.#start = start;
    this.#step = step;
    this.length = length;
    this.nextOffset = nextOffset;
  }

  /**
   * Decodes `bytes`, whole frames of one stream, and keeps the records with `from <= offset < to`. Throws
   * `ERR_MILLRACE_SEGMENT_CORRUPT` when a length does not fit. The batch is valid until `memory` is used again.
   */
  static decode(bytes: Uint8Array, origin: BatchOrigin, from: number, to: number, memory?: BatchMemory): RecordBatch {
    const decoder = new RecordDecoder(bytes, origin, from, to, memory);
    const nextOffset = Math.max(decoder.nextOffset, origin.endOffset ?? 0);
    return new RecordBatch(decoder.index, decoder.first, decoder.count, Math.min(nextOffset, to));
  }

  /** @internal Of `length` records from row `first` of the index on, which were not read from frames. */
  static of(index: RecordIndex, first: number, length: number): RecordBatch {
    return new RecordBatch(
      index,
      first,
      length,
      length === 0 ? 0 : (index.fields.offsets[first + length - 1] as number) + 1,
    );
  }

  /** @internal No records: it only moves a cursor. */
  static empty(nextOffset: number): RecordBatch {
    return new RecordBatch(NO_RECORDS, 0, 0, nextOffset);
  }

  /** Offset of record 0, with `reverse` the highest; `nextOffset` when the batch is empty. */
  get firstOffset(): number {
    return this.length === 0 ? this.nextOffset : this.offset(0);
  }

  /** @internal Size of the frames that the records lie in, with those beside them. */
  get frameBytes(): number {
    return this.#index.view.byteLength;
  }

  /** Offset of record `index`. */
  offset(index: number): number {
    return this.#index.fields.offsets[this.#at(index)] as number;
  }

  /** Timestamp of record `index`. */
  timestamp(index: number): number {
    return this.#index.fields.timestamps[this.#at(index)] as number;
  }

  /** Epoch that record `index` was written in. */
  epoch(index: number): number {
    return this.#index.fields.epochs[this.#at(index)] as number;
  }

  /** Value of record `index`, without building the record. */
  value(index: number): Buffer<ArrayBuffer> | null {
    return valueAt(this.#index, this.#at(index));
  }

  /** Key of record `index`, without building the record. */
  key(index: number): Buffer<ArrayBuffer> | null {
    return keyAt(this.#index, this.#at(index));
  }

  /** Headers of record `index`, without building the record. */
  headers(index: number): readonly RecordHeader[] {
    return headersAt(this.#index, this.#at(index));
  }

  /** Record `index`, 0 <= index < length. Throws `ERR_MILLRACE_INVALID_ARGUMENT` otherwise, as all that take one. */
  record(index: number): StreamRecord {
    const at = this.#at(index);
    const { fields } = this.#index;
    return {
      offset: fields.offsets[at] as number,
      timestamp: fields.timestamps[at] as number,
      key: keyAt(this.#index, at),
      value: valueAt(this.#index, at),
      headers: headersAt(this.#index, at),
      epoch: fields.epochs[at] as number,
    };
  }

  /** The record with this offset; `undefined` when the batch holds none. */
  find(offset: number): StreamRecord | undefined {
    const index = this.countBefore(offset);
    return index < this.length && this.offset(index) === offset ? this.record(index) : undefined;
  }

  /** @internal How many records come before this offset, in the batch's order. */
  countBefore(offset: number): number {
    let low = 0;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((offset - this.offset(middle)) * this.#step > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Index of the first record with this timestamp or a later one, with `reverse` an earlier one; -1 without one. */
  indexOfTimestamp(time: TimeInput): number {
    const timestamp = timestampOf(time);
    for (let index = 0; index < this.length; index += 1) {
      if ((this.timestamp(index) - timestamp) * this.#step >= 0) return index;
    }
    return -1;
  }

  /** The first `count` records as a batch. */
  first(count: number): RecordBatch {
    if (count >= this.length) return this;
    return new RecordBatch(this.#index, this.#start, count, this.offset(count), this.#step);
  }

  /** @internal The records below `offset` of a forward batch, as one that ends there. */
  before(offset: number): RecordBatch {
    return new RecordBatch(this.#index, this.#start, this.countBefore(offset), offset, this.#step);
  }

  /** The records from `index` on as a batch. */
  rest(index: number): RecordBatch {
    if (index === 0) return this;
    const start = this.#start + index * this.#step;
    return new RecordBatch(
      this.#index,
      start,
      Math.max(0, this.length - index),
      this.nextOffset,
      this.#step,
      this.caughtUp,
    );
  }

  /** @internal The same records, as the last that the stream has. */
  atEnd(): RecordBatch {
    return new RecordBatch(this.#index, this.#start, this.length, this.nextOffset, this.#step, true);
  }

  /** @internal The records of a forward batch with `since <= timestamp < until`. It covers the same offsets. */
  between(since: number, until: number): RecordBatch {
    const times = this.#index.fields.timestamps.subarray(this.#start, this.#start + this.length);
    let index = 0;
    while (index < times.length && (times[index] as number) >= since && (times[index] as number) < until) index += 1;
    // Most batches lie wholly within the times, and need no list.
    if (index === times.length) return this;
    const indexes: number[] = [];
    for (index = 0; index < times.length; index += 1) {
      if ((times[index] as number) >= since && (times[index] as number) < until) indexes.push(index);
    }
    return this.pick(indexes);
  }

  /** @internal The records of a forward batch with these indexes, which ascend. It covers the same offsets. */
  pick(indexes: readonly number[]): RecordBatch {
    if (indexes.length === this.length) return this;
    if (indexes.length === 0) return RecordBatch.empty(this.nextOffset);
    const { view, memory, start, fields: all, hasHeaders } = this.#index;
    // Other followers may share the index.
    const { fields, first } = takeRows(indexes.length, 0);
    for (let index = 0; index < indexes.length; index += 1) {
      const row = this.#start + (indexes[index] as number);
      fields.positions[first + index] = all.positions[row] as number;
      fields.offsets[first + index] = all.offsets[row] as number;
      fields.timestamps[first + index] = all.timestamps[row] as number;
      fields.epochs[first + index] = all.epochs[row] as number;
      fields.headerBytes[first + index] = all.headerBytes[row] as number;
    }
    const picked = new RecordIndex(view, memory, start, fields, hasHeaders);
    return new RecordBatch(compacted(picked, first, indexes.length), first, indexes.length, this.nextOffset);
  }

  /** @internal The frames of a forward batch, and where its records lie in them, for a kernel. */
  places(): { readonly bytes: Uint8Array } & Pick<RecordFields, 'positions' | 'headerBytes'> {
    const { view, memory, start, fields } = this.#index;
    const end = this.#start + this.length;
    return {
      bytes: new Uint8Array(memory, start, view.byteLength),
      positions: fields.positions.subarray(this.#start, end),
      headerBytes: fields.headerBytes.subarray(this.#start, end),
    };
  }

  /** @internal The records of a forward batch, newest first. */
  reversed(): RecordBatch {
    return new RecordBatch(this.#index, this.#start + this.length - 1, this.length, this.firstOffset - 1, -1);
  }

  /** @internal Walks the records in the batch's order, as positions in its bytes. */
  cursor(): RecordCursor {
    return new RecordCursor(this.#index, this.#start, this.length, this.#step);
  }

  /** @internal For a publisher whose ids are consecutive. `undefined` also if the frame has lost records. */
  publishedOffset(reference: string, publishingId: number): number | undefined {
    const position = publishedPosition(this.#index.view, reference, publishingId);
    for (let index = 0; position !== undefined && index < this.length; index += 1) {
      if (this.#index.fields.positions[this.#at(index)] === position) return this.offset(index);
    }
    return undefined;
  }

  /** @internal One for each record; `undefined` for those that are not marked as the publisher's. */
  publishedBounds(reference: string): (IdBound | undefined)[] {
    const { view, fields } = this.#index;
    const bounds = publishedBounds(view, reference);
    return Array.from({ length: this.length }, (_, index) => bounds.get(fields.positions[this.#at(index)] as number));
  }

  /** @internal For a batch that a reader gets: whoever moved the memory of one record would empty all others. */
  forbidTransfer(): void {
    markAsUntransferable(this.#index.memory);
  }

  /** @internal The same records over bytes of their own. */
  copy(): RecordBatch {
    const { memory, start, view, fields, hasHeaders } = this.#index;
    const { buffer } = new Uint8Array(memory, start, view.byteLength).slice();
    const index = new RecordIndex(new DataView(buffer), buffer, 0, fields, hasHeaders);
    return new RecordBatch(index, this.#start, this.length, this.nextOffset, this.#step);
  }

  /** Record by record: `record(i)` of a loop saves the iterator. */
  *[Symbol.iterator](): Iterator<StreamRecord> {
    for (let index = 0; index < this.length; index += 1) yield this.record(index);
  }

  #at(index: number): number {
    if (Number.isInteger(index) && index >= 0 && index < this.length) return this.#start + index * this.#step;
    throw invalid(`there is no record ${shown(index)} in a batch of ${this.length}`);
  }
}

/**
 * Moves records that are a small part of their frames to memory of their own, and rewrites their rows. Otherwise
 * whoever keeps a filter's few matches would keep all that it has scanned.
 */
function compacted(records: RecordIndex, first: number, count: number): RecordIndex {
  const { view, fields } = records;
  const sizeOf = (row: number): number => {
    const position = fields.positions[row] as number;
    const contentBytes = keyFieldBytes(view.getUint32(position + 4, true)) + Math.max(0, view.getInt32(position, true));
    return (fields.headerBytes[row] as number) + contentBytes;
  };
  let total = 0;
  for (let row = first; row < first + count; row += 1) total += sizeOf(row);
  if (4 * total > view.byteLength) return records;
  const source = bufferOver(records.memory, records.start, view.byteLength);
  const target = new Uint8Array(total);
  for (let row = first, at = 0; row < first + count; row += 1) {
    const position = fields.positions[row] as number;
    const bytes = source.copy(target, at, position, position + sizeOf(row));
    fields.positions[row] = at;
    at += bytes;
  }
  return new RecordIndex(new DataView(target.buffer), target.buffer, 0, fields, records.hasHeaders);
}

function keyAt(records: RecordIndex, at: number): Buffer<ArrayBuffer> | null {
  const position = records.fields.positions[at] as number;
  const keyWord = records.view.getUint32(position + 4, true);
  if (keyWord === ABSENT) return null;
  const start = position + (records.fields.headerBytes[at] as number);
  if (headerCount(keyWord) === 0) return bufferOver(records.memory, records.start + start, keyWord);
  const keyBytes = innerKeyBytes(records.view, start);
  return keyBytes < 0 ? null : bufferOver(records.memory, records.start + start + KEY_PREFIX_BYTES, keyBytes);
}

function headersAt(records: RecordIndex, at: number): readonly RecordHeader[] {
  if (!records.hasHeaders) return NO_HEADERS;
  const position = records.fields.positions[at] as number;
  const keyWord = records.view.getUint32(position + 4, true);
  if (headerCount(keyWord) === 0) return NO_HEADERS;
  return readHeaders(records.view, position + (records.fields.headerBytes[at] as number), keyWord);
}

function valueAt(records: RecordIndex, at: number): Buffer<ArrayBuffer> | null {
  const position = records.fields.positions[at] as number;
  const valueBytes = records.view.getUint32(position, true);
  if (valueBytes === ABSENT) return null;
  const keyBytes = keyFieldBytes(records.view.getUint32(position + 4, true));
  const start = position + (records.fields.headerBytes[at] as number) + keyBytes;
  return bufferOver(records.memory, records.start + start, valueBytes);
}

/** Walks frames once and notes where the records in a range lie. */
class RecordDecoder {
  readonly index: RecordIndex;
  /** Row of the first record in the index. */
  readonly first: number;
  count = 0;
  nextOffset: number;
  readonly #origin: BatchOrigin;
  readonly #corrupt: (problem: string, at: number) => MillraceError;
  readonly #from: number;
  readonly #to: number;

  constructor(bytes: Uint8Array, origin: BatchOrigin, from: number, to: number, memory: BatchMemory | undefined) {
    this.#origin = origin;
    this.#corrupt = segmentFramesCorrupt(origin);
    this.#from = from;
    this.#to = to;
    this.nextOffset = from;
    const { buffer, byteOffset } = bytes;
    const view = new DataView(buffer, byteOffset, bytes.byteLength);
    const frames: { header: FrameHeader; at: number }[] = [];
    let capacity = 0;
    let flags = 0;
    let end = -Infinity;
    walkFrames(view, 0, bytes.byteLength, this.#corrupt, (header, at) => {
      frames.push({ header, at });
      capacity += header.recordCount;
      flags |= header.flags;
      if (header.offsetSpan === 0) return;
      const first = origin.baseOffset + header.firstOffset;
      // Looking a record up, and going on behind a batch, rely on it.
      if (first < end) throw this.#corrupt(`a frame from offset ${first} after one up to ${end}`, at);
      end = first + header.offsetSpan;
      if (!Number.isSafeInteger(end)) throw this.#corrupt('offset out of range', at);
      this.nextOffset = end;
    });
    const rows = memory ? { fields: memory.fields(capacity), first: 0 } : takeRows(capacity, bytes.byteLength);
    this.first = rows.first;
    this.index = new RecordIndex(view, buffer, byteOffset, rows.fields, (flags & FRAME_FLAG.headers) !== 0);
    for (const { header, at } of frames) {
      if (header.kind === FRAME_KIND.records) this.#addFrame(header, at);
    }
  }

  #addFrame(header: FrameHeader, at: number): void {
    const { view } = this.index;
    const frameEnd = at + header.frameBytes;
    const sparse = (header.flags & FRAME_FLAG.sparse) !== 0;
    const headerBytes = recordHeaderBytes(header);
    let position = at + FRAME_HEADER_BYTES + header.extensionBytes;
    let previous = -1;
    for (let index = 0; index < header.recordCount; index += 1) {
      if (position + headerBytes > frameEnd) throw this.#corrupt('a record header outside its frame', position);
      const valueBytes = view.getUint32(position, true);
      const keyWord = view.getUint32(position + 4, true);
      const hasKey = keyWord !== ABSENT;
      const content = (valueBytes === ABSENT ? 0 : valueBytes) + (hasKey ? keyFieldBytes(keyWord) : 0);
      const end = position + headerBytes + content;
      if (end > frameEnd) throw this.#corrupt(`a record of ${content} bytes outside its frame`, position);
      if (hasKey && headerCount(keyWord) > 0) this.#checkHeaders(header, position, keyWord);
      const delta = sparse ? view.getUint32(position + 12, true) : index;
      if (delta <= previous || delta >= header.offsetSpan) throw this.#corrupt('record offsets out of order', position);
      previous = delta;
      this.#addRecord(header, position, headerBytes, delta);
      position += paddedRecord(headerBytes + content);
    }
  }

  #checkHeaders(header: FrameHeader, position: number, keyWord: number): void {
    const problem = headersProblem(this.index.view, position + recordHeaderBytes(header), keyWord, header.flags);
    if (problem !== undefined) throw this.#corrupt(problem, position);
  }

  #addRecord(header: FrameHeader, position: number, headerBytes: number, delta: number): void {
    const offset = this.#origin.baseOffset + header.firstOffset + delta;
    if (offset < this.#from || offset >= this.#to) return;
    const row = this.first + this.count;
    const { fields, view } = this.index;
    fields.positions[row] = position;
    fields.offsets[row] = offset;
    fields.timestamps[row] = header.timestamp + view.getInt32(position + 8, true);
    fields.epochs[row] = header.epoch;
    fields.headerBytes[row] = headerBytes;
    this.count += 1;
  }
}

/** Errors about frames, for `walkFrames` and `walkRecords`. */
export function segmentFramesCorrupt(origin: BatchOrigin): (problem: string, at: number) => MillraceError {
  return (problem, at) => {
    const name = origin.position === undefined ? origin.name : `${origin.name}@${origin.position}`;
    return new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', `${name}: ${problem} at byte ${at} of its frames`, {
      details: { file: name, position: at },
    });
  };
}
