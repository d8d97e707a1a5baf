/** Reads the records of a batch without an object for each: for code that encodes them in another format. */
import { bufferOver } from '../base/buffer-over.ts';
import { HEADER_PREFIX_BYTES, headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes } from './header-format.ts';
import type { RecordIndex } from './record-index.ts';

/**
 * Describes one record and one of its headers at a time. Positions count from the start of `bytes`, and a length of -1
 * means `null`. Lengths were checked when the batch was decoded. A cursor is valid as long as its batch.
 */
export class RecordCursor {
  readonly bytes: Buffer;
  offset: number = 0;
  timestamp: number = 0;
  keyAt: number = 0;
  keyBytes: number = -1;
  valueAt: number = 0;
  valueBytes: number = -1;
  headerCount: number = 0;
  /** The name is UTF-8. */
  headerNameAt: number = 0;
  headerNameBytes: number = 0;
  headerValueAt: number = 0;
  headerValueBytes: number = -1;
  readonly #index: RecordIndex;
  readonly #step: number;
  readonly #end: number;
  #next: number;
  #nextHeaderAt: number = 0;

  constructor(index: RecordIndex, start: number, length: number, step: number) {
    this.bytes = bufferOver(index.memory, index.start, index.view.byteLength);
    this.#index = index;
    this.#step = step;
    this.#next = start;
    this.#end = start + length * step;
  }

  /** Moves to the next record, starting with the first. Returns `false` after the last. */
  next(): boolean {
    const at = this.#next;
    if (at === this.#end) return false;
    this.#next = at + this.#step;
    const { fields, view } = this.#index;
    const position = fields.positions[at] as number;
    const contentAt = position + (fields.headerBytes[at] as number);
    const keyWord = view.getUint32(position + 4, true);
    this.offset = fields.offsets[at] as number;
    this.timestamp = fields.timestamps[at] as number;
    this.headerCount = headerCount(keyWord);
    this.keyAt = this.headerCount === 0 ? contentAt : contentAt + KEY_PREFIX_BYTES;
    // As a signed integer, `ABSENT` is -1.
    this.keyBytes = this.headerCount === 0 ? keyWord | 0 : innerKeyBytes(view, contentAt);
    this.valueAt = contentAt + keyFieldBytes(keyWord);
    this.valueBytes = view.getInt32(position, true);
    this.rewindHeaders();
    return true;
  }

  /** Of the record's key, headers and value. */
  get userBytes(): number {
    return this.valueAt - this.keyAt - HEADER_PREFIX_BYTES * this.headerCount + Math.max(0, this.valueBytes);
  }

  /** Moves to the record's next header, starting with the first. Returns `false` after the last. */
  nextHeader(): boolean {
    const at = this.#nextHeaderAt;
    if (at === this.valueAt) return false;
    const first = this.#index.view.getUint8(at);
    const second = this.#index.view.getUint16(at + 1, true);
    this.headerNameAt = at + HEADER_PREFIX_BYTES;
    this.headerNameBytes = first === 0 ? second : first;
    this.headerValueAt = this.headerNameAt + this.headerNameBytes;
    this.headerValueBytes = first === 0 ? -1 : second;
    this.#nextHeaderAt = this.headerNameAt + first + second;
    return true;
  }

  /** Goes back before the record's first header, so that an encoder can measure a record before it writes it. */
  rewindHeaders(): void {
    this.#nextHeaderAt = this.keyAt + Math.max(0, this.keyBytes);
  }
}
