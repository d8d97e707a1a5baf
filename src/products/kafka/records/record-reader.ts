/** Validates the records of a batch and stages them, without an object for each. */
import { keepShape } from '../../../base/keep-shape.ts';
import type { LoopShare } from '../../../base/loop-share.ts';
import { isMillraceError } from '../../../errors/millrace-error.ts';
import { RecordRanges, StagedRecords } from '../../../internal.ts';
import { MIB } from '../../../limits/limits.ts';
import { KafkaError } from '../errors.ts';
import { CODEC } from './batch-format.ts';
import { invalidRecord, type ProducedBatch } from './batch-reader.ts';
import { decompress, releaseDecompressed } from './decompress.ts';

/** Records and headers of one batch together: each takes memory and time however small it is. */
export const ENTRIES_MAX = 2_000_000;
/** About what the lists of an append take for each record. */
const LIST_BYTES = 16;
const RECORD_BYTES_MIN = 7;
/** The most that a record without headers grows by when it is staged. */
const STAGED_GROWTH = 12;
const NO_TIMESTAMP = -1;
/** So many refused records are named in a response. */
export const RECORD_ERRORS_MAX = 1_000;

export interface RecordRules {
  readonly maxDecompressedBytes: number;
  readonly maxRecordBytes: number;
  readonly needsKeys: boolean;
  /** For records without a timestamp, and for all with `logAppendTime`. */
  readonly now: number;
  readonly logAppendTime: boolean;
}

export interface DecodedRecords {
  readonly records: StagedRecords;
  readonly memoryBytes: number;
}

export class KeylessRecords extends KafkaError {
  readonly indexes: readonly number[];

  constructor(indexes: readonly number[]) {
    super('INVALID_RECORD', 'a record of a compacted topic must have a key');
    this.indexes = indexes;
  }
}

/** Rejects with a `KafkaError`. */
export async function readRecords(batch: ProducedBatch, rules: RecordRules, share: LoopShare): Promise<DecodedRecords> {
  const { codec, body, count } = batch;
  const bytes = codec === CODEC.none ? body : await decompress(codec, body, rules.maxDecompressedBytes, share);
  if (count * RECORD_BYTES_MIN > bytes.length)
    throw invalidRecord(`${bytes.length} bytes cannot hold ${count} records`);
  const reader = new RecordReader(bytes, batch, rules);
  try {
    while (!reader.step()) await share.pause(MIB);
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    throw error.code === 'ERR_MILLRACE_RECORD_TOO_LARGE'
      ? tooLarge(count, error.message)
      : invalidRecord(error.message);
  }
  const decoded = reader.finish();
  if (codec !== CODEC.none) releaseDecompressed(bytes);
  return decoded;
}

/** On `MESSAGE_TOO_LARGE`, the Java client splits a batch by size and retries, which may never isolate the record. */
function tooLarge(count: number, message: string): KafkaError {
  return new KafkaError(count === 1 ? 'MESSAGE_TOO_LARGE' : 'INVALID_RECORD', message);
}

class RecordReader {
  readonly #bytes: Buffer;
  readonly #count: number;
  readonly #baseTimestamp: number;
  readonly #now: number;
  readonly #logAppendTime: boolean;
  readonly #needsKeys: boolean;
  readonly #maxRecordBytes: number;
  readonly #records: StagedRecords;
  readonly #record: RecordRanges;
  readonly #keyless: number[] = [];
  #at = 0;
  #entries = 0;

  /** Copies what it needs of its arguments, so that its loop depends on no other short-lived shape. */
  constructor(bytes: Buffer, batch: Pick<ProducedBatch, 'count' | 'baseTimestamp'>, rules: RecordRules) {
    this.#bytes = bytes;
    this.#count = batch.count;
    this.#baseTimestamp = batch.baseTimestamp;
    this.#now = rules.now;
    this.#logAppendTime = rules.logAppendTime;
    this.#needsKeys = rules.needsKeys;
    this.#maxRecordBytes = rules.maxRecordBytes;
    this.#countEntries(batch.count);
    this.#records = new StagedRecords(bytes.length + batch.count * STAGED_GROWTH);
    this.#record = new RecordRanges(bytes);
  }

  /** Reads about a mebibyte. Returns whether all records are read. */
  step(): boolean {
    const end = this.#at + MIB;
    for (let index = this.#records.length; index < this.#count; index += 1) {
      if (this.#at > end) return false;
      this.#readRecord(index);
    }
    return true;
  }

  finish(): DecodedRecords {
    if (this.#at !== this.#bytes.length) throw invalidRecord('the batch has bytes after its last record');
    if (this.#keyless.length > 0) throw new KeylessRecords(this.#keyless);
    const records = this.#records;
    return { records, memoryBytes: records.memoryBytes + records.length * LIST_BYTES };
  }

  #readRecord(index: number): void {
    const length = this.#varint();
    const end = this.#at + length;
    // The attributes are unused, and offsets are assigned in order whatever the deltas say.
    this.#at += 1;
    const timestamp = this.#timestamp();
    this.#varint();
    const keyBytes = this.#length();
    const keyAt = this.#skip(keyBytes);
    const valueBytes = this.#length();
    this.#record.set(keyAt, keyBytes, this.#skip(valueBytes), valueBytes);
    const headers = this.#varint();
    if (headers !== 0) this.#readHeaders(headers);
    if (this.#at !== end) throw invalidRecord(`record ${index} does not have its declared length of ${length} bytes`);
    const maxRecordBytes = this.#maxRecordBytes;
    if (this.#needsKeys && keyBytes < 0 && this.#keyless.length < RECORD_ERRORS_MAX) this.#keyless.push(index);
    if (length > maxRecordBytes && this.#record.userBytes > maxRecordBytes) {
      throw tooLarge(this.#count, `record ${index} exceeds the store's maxRecordBytes (${maxRecordBytes})`);
    }
    this.#records.addRanges(this.#record, timestamp);
  }

  #readHeaders(count: number): void {
    if (count < 0 || count > this.#bytes.length - this.#at) throw invalidRecord(`a record declares ${count} headers`);
    this.#countEntries(count);
    for (let index = 0; index < count; index += 1) {
      const nameBytes = this.#length();
      const nameAt = this.#skip(nameBytes);
      const valueBytes = this.#length();
      this.#record.addHeader(nameAt, nameBytes, this.#skip(valueBytes), valueBytes);
    }
  }

  #timestamp(): number {
    const baseTimestamp = this.#baseTimestamp;
    const delta = this.#varint(10);
    const timestamp = baseTimestamp + delta;
    if (this.#logAppendTime) return this.#now;
    if (Math.max(Math.abs(baseTimestamp), Math.abs(delta), Math.abs(timestamp)) > Number.MAX_SAFE_INTEGER) {
      throw new KafkaError('INVALID_TIMESTAMP', 'a timestamp must be less than 2^53 milliseconds from 1970');
    }
    return timestamp === NO_TIMESTAMP ? this.#now : timestamp;
  }

  #countEntries(count: number): void {
    this.#entries += count;
    if (this.#entries <= ENTRIES_MAX) return;
    throw new KafkaError('MESSAGE_TOO_LARGE', `a batch must have at most ${ENTRIES_MAX} records and headers together`);
  }

  /** Any negative length means null. */
  #length(): number {
    return Math.max(-1, this.#varint());
  }

  /** Returns where the field begins. */
  #skip(length: number): number {
    const at = this.#at;
    if (length > this.#bytes.length - at) throw invalidRecord('the batch ends within a record');
    if (length > 0) this.#at = at + length;
    return at;
  }

  /** In zigzag encoding. Most have one or two bytes. */
  #varint(widthMax: number = 5): number {
    const bytes = this.#bytes;
    const at = this.#at;
    if (at + 2 > bytes.length) return this.#longVarint(widthMax);
    let value = bytes[at] as number;
    if (value < 0x80) this.#at = at + 1;
    else {
      value = (value & 0x7f) | ((bytes[at + 1] as number) << 7);
      if (value >= 0x4000) return this.#longVarint(widthMax);
      this.#at = at + 2;
    }
    return (value >> 1) ^ (0 - (value & 1));
  }

  /** The sign is kept apart, so that every safe integer is exact. */
  #longVarint(widthMax: number): number {
    const first = this.#bytes[this.#skip(1)] as number;
    let magnitude = (first & 0x7f) >> 1;
    for (let byte = first, width = 1, scale = 64; byte >= 0x80; width += 1, scale *= 128) {
      if (width === widthMax) throw invalidRecord(`a varint is longer than ${widthMax} bytes`);
      byte = this.#bytes[this.#skip(1)] as number;
      magnitude += (byte & 0x7f) * scale;
    }
    return first & 1 ? -1 - magnitude : magnitude;
  }
}

const NO_RULES = { maxDecompressedBytes: 0, maxRecordBytes: 0, needsKeys: false, now: 0, logAppendTime: false };
keepShape(new RecordReader(Buffer.alloc(0), { count: 0, baseTimestamp: 0 }, NO_RULES));
