/** A record whose key, value and headers are ranges of one buffer, such as a batch of a wire protocol. */
import { isUtf8 } from 'node:buffer';
import { viewOf } from '../base/bytes.ts';
import { invalid } from '../errors/argument-checks.ts';
import { RECORD_HEADER_BYTES, recordBytes } from './frame-format.ts';
import { type FrameMemory, padRecord } from './frame-writer.ts';
import { HEADER_PREFIX_BYTES, KEY_PREFIX_BYTES, keyWord, prefixBytes, writeHeaderPrefix } from './header-format.ts';
import { checkHeaderCount, checkHeaderName, checkHeadersBytes } from './header-input.ts';
import { checkKeyBytes } from './record-input.ts';

/** Describes one record after the other. A length of -1 is `null`. `set` and `addHeader` throw as an append does. */
export class RecordRanges {
  valueBytes: number = -1;
  headerCount: number = 0;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #keyAt: number = 0;
  #keyBytes: number = -1;
  #valueAt: number = 0;
  /** For each header: the position and the length of its name, and those of its value. */
  readonly #headers: number[] = [];
  #headerBytes: number = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = viewOf(bytes);
  }

  get userBytes(): number {
    return Math.max(0, this.#keyBytes) + this.#headerBytes + Math.max(0, this.valueBytes);
  }

  /** What the record takes in a frame. */
  get recordBytes(): number {
    return recordBytes(prefixBytes(this.headerCount), this.userBytes);
  }

  /** Begins the next record. */
  set(keyAt: number, keyBytes: number, valueAt: number, valueBytes: number): void {
    checkRange(keyAt, keyBytes, this.#bytes.length);
    checkRange(valueAt, valueBytes, this.#bytes.length);
    checkKeyBytes(keyBytes);
    this.#keyAt = keyAt;
    this.#keyBytes = keyBytes;
    this.#valueAt = valueAt;
    this.valueBytes = valueBytes;
    this.headerCount = this.#headerBytes = 0;
  }

  addHeader(nameAt: number, nameBytes: number, valueAt: number, valueBytes: number): void {
    checkRange(nameAt, nameBytes, this.#bytes.length);
    checkRange(valueAt, valueBytes, this.#bytes.length);
    const index = this.headerCount;
    const headerBytes = this.#headerBytes + nameBytes + Math.max(0, valueBytes);
    checkHeaderCount(index + 1);
    checkHeaderName(nameBytes);
    if (!this.#isName(nameAt, nameBytes)) throw invalid(`the name of header ${index} must be non-empty UTF-8`);
    checkHeadersBytes(headerBytes);
    const headers = this.#headers;
    headers[4 * index] = nameAt;
    headers[4 * index + 1] = nameBytes;
    headers[4 * index + 2] = valueAt;
    headers[4 * index + 3] = valueBytes;
    this.headerCount = index + 1;
    this.#headerBytes = headerBytes;
  }

  /** As `writeRecord`, but leaves the timestamp to the caller. */
  write(memory: FrameMemory, at: number): number {
    memory.words[at >>> 2] = this.valueBytes;
    memory.words[(at >>> 2) + 1] = this.#keyBytes;
    const keyEnd =
      this.headerCount === 0
        ? this.#copy(this.#keyAt, this.#keyBytes, memory, at + RECORD_HEADER_BYTES)
        : this.#writeKeyField(memory, at);
    return padRecord(memory.bytes, at, this.#copy(this.#valueAt, this.valueBytes, memory, keyEnd));
  }

  /** Writes the key and the headers of the record at `at`, and returns their end. */
  #writeKeyField(memory: FrameMemory, at: number): number {
    const headers = this.#headers;
    const start = at + RECORD_HEADER_BYTES;
    let end = this.#copy(this.#keyAt, this.#keyBytes, memory, start + KEY_PREFIX_BYTES);
    for (let field = 0; field < 4 * this.headerCount; field += 4) {
      const nameBytes = headers[field + 1] as number;
      const valueBytes = headers[field + 3] as number;
      writeHeaderPrefix(memory.bytes, end, nameBytes, valueBytes);
      end = this.#copy(headers[field] as number, nameBytes, memory, end + HEADER_PREFIX_BYTES);
      end = this.#copy(headers[field + 2] as number, valueBytes, memory, end);
    }
    memory.words[start >>> 2] = this.#keyBytes;
    memory.words[(at >>> 2) + 1] = keyWord(end - start, this.headerCount);
    return end;
  }

  /** Returns the end of the copy. */
  #copy(from: number, bytes: number, memory: FrameMemory, at: number): number {
    if (bytes <= 0) return at;
    memory.copy(this.#view, from, bytes, at);
    return at + bytes;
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
