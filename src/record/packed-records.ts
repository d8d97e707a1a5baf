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

/** The numbers of a record. */
const KEY_AT = 0;
const KEY_BYTES = 1;
const VALUE_AT = 2;
const VALUE_BYTES = 3;
const USER_BYTES = 4;
const HEADERS = 5;
/** Where the numbers of its headers begin. */
const FIRST_HEADER = 6;
const FIELDS = 7;
/** Those of a header: position and length of its name, then of its value. */
const HEADER_FIELDS = 4;

/** `add` and `addHeader` throw the errors of an append, and add nothing then. */
export class PackedRecords {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #fields: Int32Array;
  #headers: Int32Array = new Int32Array(0);
  #headersEnd: number = 0;
  /** By record; `NaN` for the time of the append. */
  #timestamps: Float64Array;
  #length: number = 0;

  /** `expected`: how many records to make room for. */
  constructor(bytes: Uint8Array, expected: number = 0) {
    if (bytes.length >= 2 ** 31) throw invalid('packed records must lie in less than 2 GiB');
    this.#bytes = bytes;
    this.#fields = new Int32Array(expected * FIELDS);
    this.#timestamps = new Float64Array(expected);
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
    const { length } = this.#bytes;
    checkRange(keyAt, keyBytes, length);
    checkRange(valueAt, valueBytes, length);
    checkKeyBytes(keyBytes);
    if (timestamp !== undefined) checkTimestamp(timestamp);
    const index = this.#length;
    if (index === this.#timestamps.length) this.#grow();
    const fields = this.#fields;
    const start = index * FIELDS;
    fields[start + KEY_AT] = keyAt;
    fields[start + KEY_BYTES] = keyBytes;
    fields[start + VALUE_AT] = valueAt;
    fields[start + VALUE_BYTES] = valueBytes;
    fields[start + USER_BYTES] = Math.max(0, keyBytes) + Math.max(0, valueBytes);
    fields[start + HEADERS] = 0;
    fields[start + FIRST_HEADER] = this.#headersEnd;
    this.#timestamps[index] = timestamp ?? NaN;
    this.#length = index + 1;
  }

  /** Adds a header to the last record. */
  addHeader(nameAt: number, nameBytes: number, valueAt: number, valueBytes: number): void {
    const last = this.length - 1;
    assert(last >= 0, 'a header follows its record');
    checkRange(nameAt, nameBytes, this.#bytes.length);
    checkRange(valueAt, valueBytes, this.#bytes.length);
    const count = this.headerCount(last) + 1;
    const userBytes = this.userBytes(last) + nameBytes + Math.max(0, valueBytes);
    checkHeaderCount(count);
    checkHeaderName(nameBytes);
    if (!this.#isName(nameAt, nameBytes)) throw invalid(`the name of header ${count - 1} must be non-empty UTF-8`);
    checkHeadersBytes(
      userBytes - Math.max(0, this.#field(last, KEY_BYTES)) - Math.max(0, this.#field(last, VALUE_BYTES)),
    );
    this.#fields[last * FIELDS + HEADERS] = count;
    this.#fields[last * FIELDS + USER_BYTES] = userBytes;
    const at = this.#headersEnd;
    if (at === this.#headers.length)
      this.#headers = filledFrom(this.#headers, new Int32Array(2 * at + 4 * HEADER_FIELDS));
    this.#headers[at] = nameAt;
    this.#headers[at + 1] = nameBytes;
    this.#headers[at + 2] = valueAt;
    this.#headers[at + 3] = valueBytes;
    this.#headersEnd = at + HEADER_FIELDS;
  }

  /** The records from `from` on, in memory of their own. */
  kept(from: number = 0): PackedRecords {
    const kept = new PackedRecords(new Uint8Array(this.#bytes));
    kept.#fields = this.#fields.slice(from * FIELDS);
    kept.#headers = this.#headers.slice();
    kept.#headersEnd = this.#headersEnd;
    kept.#timestamps = this.#timestamps.slice(from);
    kept.#length = this.#length - from;
    return kept;
  }

  timestamp(index: number, now: number): number {
    const timestamp = this.#timestamps[index] as number;
    return Number.isNaN(timestamp) ? now : timestamp;
  }

  headerCount(index: number): number {
    return this.#fields[index * FIELDS + HEADERS] as number;
  }

  userBytes(index: number): number {
    return this.#fields[index * FIELDS + USER_BYTES] as number;
  }

  /** What the record takes in a frame. */
  recordBytes(index: number): number {
    return recordBytes(prefixBytes(this.headerCount(index)), this.userBytes(index));
  }

  /** As `writeRecord`. */
  write(index: number, memory: FrameMemory, at: number, timestampDelta: number): number {
    const fields = this.#fields;
    const { words } = memory;
    const start = index * FIELDS;
    const keyBytes = fields[start + KEY_BYTES] as number;
    const valueBytes = fields[start + VALUE_BYTES] as number;
    words[at >>> 2] = valueBytes;
    words[(at >>> 2) + 1] = keyBytes;
    words[(at >>> 2) + 2] = timestampDelta;
    const isBare = keyBytes <= 0 && fields[start + HEADERS] === 0;
    const end = isBare ? at + RECORD_HEADER_BYTES : this.#writeKeyField(index, memory, at);
    if (valueBytes > 0) memory.copy(this.#view, fields[start + VALUE_AT] as number, valueBytes, end);
    return padRecord(memory.bytes, at, end + Math.max(0, valueBytes));
  }

  /** Whether the record has this key and value. */
  matches(index: number, key: Buffer | null, value: Buffer | null): boolean {
    const start = index * FIELDS;
    return this.#equals(start + KEY_AT, key) && this.#equals(start + VALUE_AT, value);
  }

  /** Views of the record's key and value. */
  content(index: number): readonly [key: Uint8Array | null, value: Uint8Array | null] {
    return [this.#part(index * FIELDS + KEY_AT), this.#part(index * FIELDS + VALUE_AT)];
  }

  #equals(field: number, other: Buffer | null): boolean {
    const own = this.#part(field);
    return other === null || own === null ? other === own : other.equals(own);
  }

  #part(field: number): Uint8Array | null {
    const [at, bytes] = [this.#fields[field] as number, this.#fields[field + 1] as number];
    return bytes < 0 ? null : this.#bytes.subarray(at, at + bytes);
  }

  /** Writes the key and the headers of the record at `at`, and returns their end. */
  #writeKeyField(index: number, memory: FrameMemory, at: number): number {
    const count = this.headerCount(index);
    const keyAt = at + RECORD_HEADER_BYTES;
    let end = this.#copy(this.#fields, index * FIELDS + KEY_AT, memory, count > 0 ? keyAt + KEY_PREFIX_BYTES : keyAt);
    if (count === 0) return end;
    const headers = this.#headers;
    const first = this.#field(index, FIRST_HEADER);
    for (let name = first; name < first + count * HEADER_FIELDS; name += HEADER_FIELDS) {
      writeHeaderPrefix(memory.bytes, end, headers[name + 1] as number, headers[name + 3] as number);
      end = this.#copy(headers, name, memory, end + HEADER_PREFIX_BYTES);
      end = this.#copy(headers, name + 2, memory, end);
    }
    memory.words[keyAt >>> 2] = this.#field(index, KEY_BYTES);
    memory.words[(at >>> 2) + 1] = keyWord(end - keyAt, count);
    return end;
  }

  /** Copies the range whose position and length are at `field`, and returns its end in `memory`. */
  #copy(numbers: Int32Array, field: number, memory: FrameMemory, at: number): number {
    const bytes = numbers[field + 1] as number;
    if (bytes <= 0) return at;
    memory.copy(this.#view, numbers[field] as number, bytes, at);
    return at + bytes;
  }

  #field(index: number, field: number): number {
    return this.#fields[index * FIELDS + field] as number;
  }

  #grow(): void {
    const capacity = 2 * this.#length + 2;
    this.#fields = filledFrom(this.#fields, new Int32Array(capacity * FIELDS));
    this.#timestamps = filledFrom(this.#timestamps, new Float64Array(capacity));
  }

  #isName(at: number, bytes: number): boolean {
    let bits = 0;
    for (let index = at; index < at + bytes; index += 1) bits |= this.#bytes[index] as number;
    return bytes > 0 && (bits < 0x80 || isUtf8(this.#bytes.subarray(at, at + bytes)));
  }
}

function checkRange(at: number, bytes: number, length: number): void {
  if (bytes === -1 || (at >>> 0 === at && bytes >>> 0 === bytes && at + bytes <= length)) return;
  throw invalid(`${bytes} bytes at ${at} are not within the ${length} bytes of the records`);
}

function filledFrom<Numbers extends Int32Array | Float64Array>(source: Numbers, target: Numbers): Numbers {
  target.set(source);
  return target;
}
