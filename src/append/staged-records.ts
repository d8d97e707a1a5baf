/**
 * A list of records that are encoded as in a frame, back to back and outside the JavaScript heap. They enter the ring
 * with one copy for each frame. Examples are the record objects of an `appendMany`, records parsed from lines of text
 * or from a Kafka client's request, and records that must wait for room. Their memory is an *arena* (`StagingArena`), a
 * chain of buffers that is filled in order.
 */
import { RECORD_HEADER_BYTES, recordBytes } from '../record/frame-format.ts';
import type { FrameMemory } from '../record/frame-writer.ts';
import { headerCount, type KeyField, prefixBytes } from '../record/header-format.ts';
import { keyField } from '../record/header-input.ts';
import type { ValueRanges } from '../record/value-ranges.ts';
import { RecordBatch } from '../record/record-batch.ts';
import { RecordIndex, takeRows } from '../record/record-index.ts';
import {
  checkTimestamp,
  isBareValue,
  type RecordInput,
  recordTooLarge,
  type RecordValue,
} from '../record/record-input.ts';
import { RecordRanges } from '../record/record-ranges.ts';
import { contentBytes, seek, StagingArena, type StagingCursor } from './staging-arena.ts';

/** Sums over records. */
export interface StagedTotals {
  readonly length: number;
  /** The bytes that the records take in frames, without the frames' headers. */
  readonly bytes: number;
  /** The bytes of keys, headers and values. */
  readonly userBytes: number;
  readonly valueBytes: number;
  readonly headers: number;
  /** The user bytes of the largest record. */
  readonly largest: number;
}

export class StagedRecords implements StagedTotals {
  length: number = 0;
  bytes: number = 0;
  userBytes: number = 0;
  valueBytes: number = 0;
  headers: number = 0;
  largest: number = 0;
  /**
   * The timestamp of each record, where `NaN` means the time of the append. It is absent until a record has a
   * timestamp.
   */
  times: number[] | undefined;
  /**
   * The publishing id of each record, where `NaN` means the publisher's next id. It is absent until a record has an id.
   */
  publishingIds: number[] | undefined;
  readonly arena: StagingArena;
  readonly #start: StagingCursor;

  /**
   * `memory` is the number of bytes to expect, or an arena to use. Several lists may share an arena if each is complete
   * before the next is made.
   */
  constructor(memory: StagingArena | number = Infinity) {
    const arena = (this.arena = typeof memory === 'number' ? new StagingArena(memory) : memory);
    this.#start = { chunk: arena.tail, at: arena.tail.end };
  }

  get memoryBytes(): number {
    return this.arena.allocatedBytes + Float64Array.BYTES_PER_ELEMENT * (this.times?.length ?? 0);
  }

  /** Copies a record, which must have no getters. Throws if its key, headers or timestamp are invalid. */
  push(record: RecordInput, publishingId?: number): void {
    if (isBareValue(record)) this.add(null, record, undefined);
    else this.add(keyField(record.key, record.headers), record.value, record.timestamp);
    this.publishingIds = noted(this.publishingIds, this.length - 1, publishingId ?? NaN);
  }

  add(key: KeyField, value: RecordValue, timestamp: number | undefined): void {
    if (timestamp !== undefined) checkTimestamp(timestamp);
    const { arena } = this;
    const before = arena.stagedBytes;
    const userBytes = arena.stage(key, value);
    const headers = key === null || ArrayBuffer.isView(key) ? 0 : headerCount(key.word);
    this.#count(arena.stagedBytes - before, userBytes, userBytes - (key === null ? 0 : key.length), headers);
    this.times = noted(this.times, this.length - 1, timestamp ?? NaN);
  }

  addRanges(record: RecordRanges, timestamp: number | undefined): void {
    if (timestamp !== undefined) checkTimestamp(timestamp);
    const bytes = record.recordBytes;
    const { memory, end } = this.arena.extend(bytes);
    record.write(memory, end - bytes);
    this.#count(bytes, record.userBytes, Math.max(0, record.valueBytes), record.headerCount);
    this.times = noted(this.times, this.length - 1, timestamp ?? NaN);
  }

  /**
   * Adds records that are encoded already. `times` and `ids` have the form of the fields `times` and `publishingIds`.
   */
  addEncoded(bytes: Uint8Array, totals: StagedTotals, times?: ArrayLike<number>, ids?: ArrayLike<number>): void {
    const { memory, end } = this.arena.extend(bytes.length);
    memory.bytes.set(bytes, end - bytes.length);
    this.#addTotals(totals, times, ids);
  }

  addAll(records: StagedRecords | ValueRanges): void {
    if (records instanceof StagedRecords) {
      this.arena.copy(records.cursor(), records.bytes);
      this.#addTotals(records, records.times, records.publishingIds);
      return;
    }
    const { bytes, ranges } = records;
    const record = new RecordRanges(bytes);
    for (let at = 0; at < ranges.length; at += 2) {
      record.set(0, -1, ranges[at] as number, (ranges[at + 1] as number) - (ranges[at] as number));
      this.addRanges(record, undefined);
    }
  }

  /** Returns a new cursor that points at the first record. */
  cursor(): StagingCursor {
    return { chunk: this.#start.chunk, at: this.#start.at };
  }

  /** Returns a copy of the records from the index `from` on. */
  kept(from: number = 0, arena: StagingArena = new StagingArena(this.bytes)): StagedRecords {
    const kept = new StagedRecords(arena);
    if (from === 0) {
      kept.addAll(this);
      return kept;
    }
    let start: StagingCursor | undefined;
    this.visit(({ words }, at, index, cursor) => {
      if (index < from) return;
      start ??= { ...cursor };
      const headers = headerCount((words[(at >>> 2) + 1] as number) >>> 0);
      const valueBytes = Math.max(0, words[at >>> 2] as number);
      kept.#count(recordBytes(0, contentBytes(words, at)), userBytesAt(words, at), valueBytes, headers);
    });
    if (start !== undefined) arena.copy(start, kept.bytes);
    kept.times = this.times?.slice(from);
    kept.publishingIds = this.publishingIds?.slice(from);
    return kept;
  }

  /** Frees the memory for reuse. Call it only if no other list shares the arena. */
  release(): void {
    this.arena.release(this.#start.chunk);
  }

  /** Throws for the first record that has more than `maxRecordBytes`. */
  checkSizes(maxRecordBytes: number): void {
    if (this.largest <= maxRecordBytes) return;
    this.visit(({ words }, at) => {
      if (userBytesAt(words, at) > maxRecordBytes) throw recordTooLarge(userBytesAt(words, at), maxRecordBytes);
    });
  }

  /**
   * Copies the records into a `RecordBatch`, the form in which readers get records. Its timestamps are those of
   * `times`, and its offsets count from 0 unless `offsets` is given.
   */
  toBatch(offsets?: readonly number[]): RecordBatch {
    const copy = this.kept(0, new StagingArena(this.bytes, this.bytes));
    const { fields, first } = takeRows(this.length, this.bytes);
    copy.visit((_memory, at, index) => {
      fields.positions[first + index] = at;
      fields.offsets[first + index] = offsets?.[index] ?? index;
      fields.timestamps[first + index] = this.times?.[index] ?? NaN;
      fields.headerBytes[first + index] = RECORD_HEADER_BYTES;
    });
    const { buffer } = copy.arena.tail.memory.view;
    return RecordBatch.of(
      new RecordIndex(new DataView(buffer, 0, this.bytes), buffer, 0, fields, this.headers > 0),
      first,
      this.length,
    );
  }

  visit(visitor: (memory: FrameMemory, at: number, index: number, cursor: StagingCursor) => void): void {
    const cursor = this.cursor();
    for (let index = 0; index < this.length; index += 1) {
      seek(cursor, false);
      const { memory } = cursor.chunk;
      visitor(memory, cursor.at, index, cursor);
      cursor.at += recordBytes(0, contentBytes(memory.words, cursor.at));
    }
  }

  #count(bytes: number, userBytes: number, valueBytes: number, headers: number): void {
    this.length += 1;
    this.bytes += bytes;
    this.userBytes += userBytes;
    this.valueBytes += valueBytes;
    this.headers += headers;
    if (userBytes > this.largest) this.largest = userBytes;
  }

  #addTotals(totals: StagedTotals, times: ArrayLike<number> | undefined, ids: ArrayLike<number> | undefined): void {
    this.times = allNoted(this.times, this.length, totals.length, times);
    this.publishingIds = allNoted(this.publishingIds, this.length, totals.length, ids);
    this.length += totals.length;
    this.bytes += totals.bytes;
    this.userBytes += totals.userBytes;
    this.valueBytes += totals.valueBytes;
    this.headers += totals.headers;
    this.largest = Math.max(this.largest, totals.largest);
  }
}

/** Returns a function that makes empty lists in one shared arena. Each list must be filled before the next is made. */
export function stagingTogether(): () => StagedRecords {
  const arena = new StagingArena(0);
  return () => new StagedRecords(arena);
}

function userBytesAt(words: Int32Array, at: number): number {
  return contentBytes(words, at) - prefixBytes(headerCount((words[(at >>> 2) + 1] as number) >>> 0));
}

/**
 * Appends `number` to `column` at `index`, after padding the column with `NaN`, and returns the column. An absent
 * column is created only for a number that is not `NaN`.
 */
function noted(column: number[] | undefined, index: number, number: number): number[] | undefined {
  if (column === undefined && Number.isNaN(number)) return undefined;
  const numbers = column ?? [];
  while (numbers.length < index) numbers.push(NaN);
  numbers.push(number);
  return numbers;
}

function allNoted(
  column: number[] | undefined,
  from: number,
  count: number,
  given: ArrayLike<number> | undefined,
): number[] | undefined {
  if (column === undefined && given === undefined) return undefined;
  const numbers = column ?? [];
  while (numbers.length < from) numbers.push(NaN);
  for (let index = 0; index < count; index += 1) numbers.push(given?.[index] ?? NaN);
  return numbers;
}
