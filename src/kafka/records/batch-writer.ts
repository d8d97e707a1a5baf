/** Encodes the engine's records as uncompressed Kafka batches, without an object for each record. */
import type { RecordBatch } from '../../record/record-batch.ts';
import type { RecordCursor } from '../../record/record-cursor.ts';
import * as format from './batch-format.ts';
import { crc32c } from './crc32c.ts';

/** Of offsets and timestamps within a batch. It keeps every varint a 32-bit integer. */
const DELTA_MAX: number = 2 ** 30 - 1;
/** Up to here a loop copies faster than a view can be made. */
const LOOP_BYTES_MAX = 128;

export interface BatchLimits {
  readonly maxBytes: number;
  /** Whether the first record is written even beyond `maxBytes`. */
  readonly atLeastOne: boolean;
  /** Clients then give all records of a batch its one timestamp, so each timestamp needs its own batch. */
  readonly logAppendTime: boolean;
}

interface Extent {
  readonly count: number;
  readonly size: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly baseTimestamp: number;
  readonly maxTimestamp: number;
}

/** As many of the first `records` as one batch takes; `undefined` when none fits. `records` must not be empty. */
export function writeBatch(records: RecordBatch, limits: BatchLimits): { bytes: Buffer; count: number } | undefined {
  const extent = measure(records, limits);
  if (extent.count === 0) return undefined;
  const bytes = Buffer.allocUnsafe(extent.size);
  const cursor = records.cursor();
  const writer = new RecordWriter(cursor.bytes, bytes);
  for (let left = extent.count; left > 0 && cursor.next(); left -= 1) {
    writer.record(cursor, (cursor.offset - extent.baseOffset) | 0, (cursor.timestamp - extent.baseTimestamp) | 0);
  }
  return { bytes: seal(bytes, extent, limits.logAppendTime ? format.LOG_APPEND_TIME : 0), count: extent.count };
}

/** A batch without records, which moves a consumer at `from` on to `to`. */
export function writeGap(from: number, to: number): Buffer {
  const size = format.BATCH_HEADER_BYTES;
  const offsets = { baseOffset: Math.max(from, to - DELTA_MAX), lastOffset: to - 1 };
  return seal(Buffer.allocUnsafe(size), { count: 0, size, ...offsets, baseTimestamp: -1, maxTimestamp: -1 }, 0);
}

function measure(records: RecordBatch, { maxBytes, atLeastOne, logAppendTime }: BatchLimits): Extent {
  const baseOffset = records.offset(0);
  const baseTimestamp = records.timestamp(0);
  const timeDeltaMax = logAppendTime ? 0 : DELTA_MAX;
  let size = format.BATCH_HEADER_BYTES;
  let count = 0;
  let latest = 0;
  for (const cursor = records.cursor(); cursor.next(); count += 1) {
    const offsetDelta = cursor.offset - baseOffset;
    const timeDelta = cursor.timestamp - baseTimestamp;
    if (offsetDelta > DELTA_MAX || Math.abs(timeDelta) > timeDeltaMax) break;
    const grown = size + fieldBytes(recordBytes(cursor, offsetDelta | 0, timeDelta | 0));
    if (grown > maxBytes && (count > 0 || !atLeastOne)) break;
    size = grown;
    if (timeDelta > latest) latest = timeDelta;
  }
  const lastOffset = records.offset(Math.max(0, count - 1));
  return { count, size, baseOffset, lastOffset, baseTimestamp, maxTimestamp: baseTimestamp + latest };
}

/** Without the length in front. */
function recordBytes(cursor: RecordCursor, offsetDelta: number, timeDelta: number): number {
  let size = 1 + varintBytes(timeDelta) + varintBytes(offsetDelta);
  size += fieldBytes(cursor.keyBytes) + fieldBytes(cursor.valueBytes) + varintBytes(cursor.headerCount);
  if (cursor.headerCount === 0) return size;
  while (cursor.nextHeader()) size += fieldBytes(cursor.headerNameBytes) + fieldBytes(cursor.headerValueBytes);
  cursor.rewindHeaders();
  return size;
}

function fieldBytes(length: number): number {
  return length < 0 ? 1 : varintBytes(length) + length;
}

function varintBytes(value: number): number {
  return ((38 - Math.clz32(zigzag(value) | 1)) / 7) | 0;
}

function zigzag(value: number): number {
  return (value << 1) ^ (value >> 31);
}

function seal(bytes: Buffer, extent: Extent, attributes: number): Buffer {
  const view = viewOf(bytes);
  view.setBigInt64(format.BASE_OFFSET_AT, BigInt(extent.baseOffset));
  view.setInt32(format.LENGTH_AT, extent.size - format.LOG_OVERHEAD_BYTES);
  view.setInt32(format.LEADER_EPOCH_AT, 0);
  view.setInt8(format.MAGIC_AT, format.MAGIC);
  view.setInt16(format.ATTRIBUTES_AT, attributes);
  view.setInt32(format.LAST_OFFSET_DELTA_AT, extent.lastOffset - extent.baseOffset);
  view.setBigInt64(format.BASE_TIMESTAMP_AT, BigInt(extent.baseTimestamp));
  view.setBigInt64(format.MAX_TIMESTAMP_AT, BigInt(extent.maxTimestamp));
  view.setBigInt64(format.PRODUCER_ID_AT, -1n);
  view.setInt16(format.PRODUCER_EPOCH_AT, -1);
  view.setInt32(format.BASE_SEQUENCE_AT, -1);
  view.setInt32(format.RECORD_COUNT_AT, extent.count);
  view.setUint32(format.CRC_AT, crc32c(bytes.subarray(format.ATTRIBUTES_AT)));
  return bytes;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

class RecordWriter {
  readonly #source: DataView;
  readonly #memory: ArrayBufferLike;
  readonly #start: number;
  readonly #bytes: Uint8Array;
  readonly #target: DataView;
  #at: number = format.BATCH_HEADER_BYTES;

  constructor(source: Uint8Array, target: Uint8Array) {
    this.#source = viewOf(source);
    this.#memory = source.buffer;
    this.#start = source.byteOffset;
    this.#bytes = target;
    this.#target = viewOf(target);
  }

  record(cursor: RecordCursor, offsetDelta: number, timeDelta: number): void {
    this.#varint(recordBytes(cursor, offsetDelta, timeDelta));
    // Records have no attributes.
    this.#bytes[this.#at++] = 0;
    this.#varint(timeDelta);
    this.#varint(offsetDelta);
    this.#field(cursor.keyAt, cursor.keyBytes);
    this.#field(cursor.valueAt, cursor.valueBytes);
    this.#varint(cursor.headerCount);
    while (cursor.nextHeader()) {
      this.#field(cursor.headerNameAt, cursor.headerNameBytes);
      this.#field(cursor.headerValueAt, cursor.headerValueBytes);
    }
  }

  #varint(value: number): void {
    let rest = zigzag(value);
    for (; rest >= 0x80; rest >>= 7) this.#bytes[this.#at++] = rest | 0x80;
    this.#bytes[this.#at++] = rest;
  }

  #field(from: number, length: number): void {
    this.#varint(length);
    if (length <= 0) return;
    const to = this.#at;
    this.#at += length;
    if (length > LOOP_BYTES_MAX) {
      this.#bytes.set(new Uint8Array(this.#memory, this.#start + from, length), to);
      return;
    }
    const source = this.#source;
    const target = this.#target;
    let done = 0;
    for (; done + 4 <= length; done += 4) target.setInt32(to + done, source.getInt32(from + done, true), true);
    for (; done < length; done += 1) target.setUint8(to + done, source.getUint8(from + done));
  }
}
