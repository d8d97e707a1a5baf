/**
 * Records whose keys, values and headers are ranges of one buffer, such as one batch of a wire protocol. They go from
 * there into the ring without an object per record. A length of -1 stands for `null`.
 */
import { isUtf8 } from 'node:buffer';
import { assert } from '../base/assert.ts';
import { viewOf } from '../base/bytes.ts';
import { invalid } from '../errors/argument-checks.ts';
import { RECORD_HEADER_BYTES, recordBytes } from './frame-format.ts';
import { type FrameMemory, padRecord } from './frame-writer.ts';
import { HEADER_PREFIX_BYTES, KEY_PREFIX_BYTES, keyWord, prefixBytes, writeHeaderPrefix } from './header-format.ts';
import { checkHeaderCount, checkHeaderName, checkHeadersBytes } from './header-input.ts';
import { checkKeyBytes, checkTimestamp } from './record-input.ts';

/** The numbers of a record. Four for each header follow: position and length of its name, then of its value. */
const FIELD = { keyAt: 0, keyBytes: 1, valueAt: 2, valueBytes: 3, headers: 4, headersBytes: 5, end: 6 } as const;
const HEADER_FIELDS = 4;

/** `add` and `addHeader` throw the errors of an append, and add nothing then. */
export class PackedRecords {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #fields: Int32Array;
  #end: number = 0;
  /** By record: where its numbers begin. */
  #starts: number[];
  /** By record; `NaN` for the time of the append. */
  #timestamps: number[];
  #length: number = 0;

  /** `expected`: how many records to make room for. */
  constructor(bytes: Uint8Array, expected: number = 0) {
    if (bytes.length >= 2 ** 31) throw invalid('packed records must lie in less than 2 GiB');
    this.#bytes = bytes;
    this.#fields = new Int32Array(Math.max(16, expected * FIELD.end));
    this.#starts = new Array<number>(expected);
    this.#timestamps = new Array<number>(expected);
    this.#view = viewOf(bytes);
  }

  get length(): number {
    return this.#length;
  }

  /** Size of the buffer, which `kept` copies whole. */
  get memoryBytes(): number {
    return this.#bytes.length;
  }

  add(keyAt: number, keyBytes: number, valueAt: number, valueBytes: number, timestamp?: number): void {
    this.#checkRange(keyAt, keyBytes);
    this.#checkRange(valueAt, valueBytes);
    checkKeyBytes(keyBytes);
    if (timestamp !== undefined) checkTimestamp(timestamp);
    this.#starts[this.#length] = this.#end;
    this.#timestamps[this.#length] = timestamp ?? NaN;
    this.#length += 1;
    this.#push(keyAt, keyBytes);
    this.#push(valueAt, valueBytes);
    this.#push(0, 0);
  }

  /** Adds a header to the last record. */
  addHeader(nameAt: number, nameBytes: number, valueAt: number, valueBytes: number): void {
    const last = this.length - 1;
    assert(last >= 0, 'a header follows its record');
    this.#checkRange(nameAt, nameBytes);
    this.#checkRange(valueAt, valueBytes);
    const count = this.headerCount(last) + 1;
    const bytes = this.#field(last, FIELD.headersBytes) + nameBytes + Math.max(0, valueBytes);
    checkHeaderCount(count);
    checkHeaderName(nameBytes);
    if (!this.#isName(nameAt, nameBytes)) throw invalid(`the name of header ${count - 1} must be non-empty UTF-8`);
    checkHeadersBytes(bytes);
    const start = this.#starts[last] as number;
    this.#fields[start + FIELD.headers] = count;
    this.#fields[start + FIELD.headersBytes] = bytes;
    this.#push(nameAt, nameBytes);
    this.#push(valueAt, valueBytes);
  }

  /** The records from `from` on, in memory of their own. */
  kept(from: number = 0): PackedRecords {
    const kept = new PackedRecords(new Uint8Array(this.#bytes));
    kept.#fields = this.#fields.slice();
    kept.#end = this.#end;
    kept.#starts = this.#starts.slice(from);
    kept.#timestamps = this.#timestamps.slice(from);
    kept.#length = this.#length - from;
    return kept;
  }

  timestamp(index: number, now: number): number {
    const timestamp = this.#timestamps[index] as number;
    return Number.isNaN(timestamp) ? now : timestamp;
  }

  headerCount(index: number): number {
    return this.#field(index, FIELD.headers);
  }

  userBytes(index: number): number {
    const keyBytes = Math.max(0, this.#field(index, FIELD.keyBytes));
    return keyBytes + this.#field(index, FIELD.headersBytes) + Math.max(0, this.#field(index, FIELD.valueBytes));
  }

  /** What the record takes in a frame. */
  recordBytes(index: number): number {
    return recordBytes(prefixBytes(this.headerCount(index)), this.userBytes(index));
  }

  /** As `writeRecord`. */
  write(index: number, memory: FrameMemory, at: number, timestampDelta: number): number {
    const fields = this.#fields;
    const start = this.#starts[index] as number;
    const keyBytes = fields[start + FIELD.keyBytes] as number;
    const count = fields[start + FIELD.headers] as number;
    const keyAt = at + RECORD_HEADER_BYTES;
    if (count > 0) memory.words[keyAt >>> 2] = keyBytes;
    let end = this.#copy(start + FIELD.keyAt, memory, count > 0 ? keyAt + KEY_PREFIX_BYTES : keyAt);
    for (let header = 0; header < count; header += 1) {
      const name = start + FIELD.end + header * HEADER_FIELDS;
      writeHeaderPrefix(memory.bytes, end, fields[name + 1] as number, fields[name + 3] as number);
      end = this.#copy(name, memory, end + HEADER_PREFIX_BYTES);
      end = this.#copy(name + 2, memory, end);
    }
    memory.words[at >>> 2] = fields[start + FIELD.valueBytes] as number;
    memory.words[(at >>> 2) + 1] = count > 0 ? keyWord(end - keyAt, count) : keyBytes;
    memory.words[(at >>> 2) + 2] = timestampDelta;
    return padRecord(memory.bytes, at, this.#copy(start + FIELD.valueAt, memory, end));
  }

  /** Whether the record has this key and value. */
  matches(index: number, key: Buffer | null, value: Buffer | null): boolean {
    const start = this.#starts[index] as number;
    return this.#equals(start + FIELD.keyAt, key) && this.#equals(start + FIELD.valueAt, value);
  }

  #equals(field: number, other: Buffer | null): boolean {
    const [at, bytes] = [this.#fields[field] as number, this.#fields[field + 1] as number];
    return other === null ? bytes < 0 : bytes >= 0 && other.equals(this.#bytes.subarray(at, at + bytes));
  }

  /** Copies the range whose position and length are at `field`, and returns its end in `memory`. */
  #copy(field: number, memory: FrameMemory, at: number): number {
    const bytes = this.#fields[field + 1] as number;
    if (bytes <= 0) return at;
    memory.copy(this.#view, this.#fields[field] as number, bytes, at);
    return at + bytes;
  }

  #field(index: number, field: number): number {
    return this.#fields[(this.#starts[index] as number) + field] as number;
  }

  #push(first: number, second: number): void {
    if (this.#end === this.#fields.length) {
      const grown = new Int32Array(2 * this.#end);
      grown.set(this.#fields);
      this.#fields = grown;
    }
    this.#fields[this.#end] = first;
    this.#fields[this.#end + 1] = second;
    this.#end += 2;
  }

  #checkRange(at: number, bytes: number): void {
    if (bytes === -1 || (at >>> 0 === at && bytes >>> 0 === bytes && at + bytes <= this.#bytes.length)) return;
    throw invalid(`${bytes} bytes at ${at} are not within the ${this.#bytes.length} bytes of the records`);
  }

  #isName(at: number, bytes: number): boolean {
    let bits = 0;
    for (let index = at; index < at + bytes; index += 1) bits |= this.#bytes[index] as number;
    return bytes > 0 && (bits < 0x80 || isUtf8(this.#bytes.subarray(at, at + bytes)));
  }
}
