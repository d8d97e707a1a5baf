/**
 * A record's headers travel in its key field, so that whatever moves records need not know of them. The top 12 bits of
 * the field's length word count them. See `docs/internals/formats/frame.md`.
 *
 * ```
 * key field  key bytes u32 (0xffffffff: no key) · key · headers
 * header     name bytes u8 · value bytes u16 · name · value
 *            0 u8 · name bytes u16 · name                      where the value is null
 * ```
 */
import { assert } from '../base/assert.ts';
import { bufferOver } from '../base/buffer-over.ts';
import { HEADER_NAME_BYTES_MAX, HEADERS_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX } from '../limits/limits.ts';
import { ABSENT, FRAME_FLAG } from './frame-format.ts';

/** A header as it is read: its name, and its value or `null`. */
export type RecordHeader = [name: string, value: Buffer<ArrayBuffer> | null];

/** The headers of every record that has none. */
export const NO_HEADERS: readonly never[] = Object.freeze([]);

const COUNT_SHIFT = 20;
/** The bits of a key word that hold the length of the key field. */
export const KEY_FIELD_MASK: number = (1 << COUNT_SHIFT) - 1;
/** In front of the key, and of each header. */
export const KEY_PREFIX_BYTES = 4;
export const HEADER_PREFIX_BYTES = 3;

assert(KEY_BYTES_MAX + HEADERS_BYTES_MAX + prefixBytes(HEADERS_MAX) <= KEY_FIELD_MASK, 'a key word holds any length');
assert(HEADERS_MAX < 2 ** (31 - COUNT_SHIFT), 'a key word is positive as an i32, unless it is absent');
assert(HEADER_NAME_BYTES_MAX < 2 ** 8 && HEADERS_BYTES_MAX <= 2 ** 16, 'lengths fit the prefix of a header');

/** A key field that was encoded from text or with headers. It goes wherever a key's bytes go. */
export class EncodedKey {
  /** Where its `size` bytes lie, from byte `at` on, which is a multiple of 4. */
  declare readonly page: Int32Array;
  declare readonly at: number;
  declare readonly size: number;
  /** What the record's header says of it. */
  declare readonly word: number;
  /** User bytes: of the key, and of the headers' names and values. */
  declare readonly length: number;

  constructor(page: Int32Array, at: number, size: number, count: number) {
    this.page = page;
    this.at = at;
    this.size = size;
    this.word = keyWord(size, count);
    this.length = size - prefixBytes(count);
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.page.buffer, this.at, this.size);
  }
}

/** Of a key field with `bytes` and `count` headers. */
export function keyWord(bytes: number, count: number): number {
  return (count << COUNT_SHIFT) | bytes;
}

/** What a record has in front of its value. */
export type KeyField = Uint8Array | EncodedKey | null;

/** The bytes that a key field takes in its record. */
export function keyRoom(key: KeyField): number {
  if (key === null) return 0;
  return ArrayBuffer.isView(key) ? key.length : key.size;
}

/** The key in a key field, without the headers. */
export function keyIn(field: KeyField): Uint8Array | null {
  if (!(field instanceof EncodedKey)) return field;
  if (headerCount(field.word) === 0) return field.bytes;
  const bytes = innerKeyBytes(new DataView(field.page.buffer), field.at);
  return bytes < 0 ? null : field.bytes.subarray(KEY_PREFIX_BYTES, KEY_PREFIX_BYTES + bytes);
}

/** Copies of the headers in a key field. */
export function headersIn(field: KeyField): readonly RecordHeader[] {
  if (!(field instanceof EncodedKey) || headerCount(field.word) === 0) return NO_HEADERS;
  return copyHeaders(readHeaders(new DataView(field.page.buffer), field.at, field.word));
}

/** The bytes that a key field takes, by its key word. */
export function keyFieldBytes(word: number): number {
  return word === ABSENT ? 0 : word & KEY_FIELD_MASK;
}

export function headerCount(word: number): number {
  return word === ABSENT ? 0 : word >>> COUNT_SHIFT;
}

/** Bytes of a key field with `count` headers that are not user bytes. */
export function prefixBytes(count: number): number {
  return count === 0 ? 0 : KEY_PREFIX_BYTES + count * HEADER_PREFIX_BYTES;
}

/** `valueBytes` is -1 for `null`. */
export function writeHeaderPrefix(bytes: Uint8Array, at: number, nameBytes: number, valueBytes: number): void {
  const second = valueBytes < 0 ? nameBytes : valueBytes;
  bytes[at] = valueBytes < 0 ? 0 : nameBytes;
  bytes[at + 1] = second & 0xff;
  bytes[at + 2] = second >>> 8;
}

/**
 * What is wrong with the key field at `at`, which lies inside `view` and whose `word` counts headers; `undefined` when
 * it can be read. `flags` are those of its frame.
 */
export function headersProblem(view: DataView, at: number, word: number, flags: number): string | undefined {
  const count = headerCount(word);
  const end = at + keyFieldBytes(word);
  if ((flags & FRAME_FLAG.headers) === 0) return 'a record with headers in a frame without';
  if (count > HEADERS_MAX || at + prefixBytes(count) > end) return `${count} headers in ${end - at} bytes`;
  let position = at + KEY_PREFIX_BYTES + Math.max(0, innerKeyBytes(view, at));
  for (let index = 0; index < count; index += 1) {
    if (position + HEADER_PREFIX_BYTES > end) return 'a header outside its key field';
    const [first, second] = [view.getUint8(position), view.getUint16(position + 1, true)];
    if (first === 0 && (second === 0 || second > HEADER_NAME_BYTES_MAX)) return `a header name of ${second} bytes`;
    position += HEADER_PREFIX_BYTES + first + second;
  }
  return position === end ? undefined : 'headers that do not end with their key field';
}

/** Length of the key in the key field with headers at `at`; -1 without a key. */
export function innerKeyBytes(view: DataView, at: number): number {
  const keyBytes = view.getUint32(at, true);
  return keyBytes === ABSENT ? -1 : keyBytes;
}

/** The headers of the key field at `at`, which has passed `headersProblem`. Values are views of the same memory. */
export function readHeaders(view: DataView, at: number, word: number): RecordHeader[] {
  const { buffer, byteOffset } = view;
  const field = bufferOver(buffer, byteOffset + at, keyFieldBytes(word));
  const headers: RecordHeader[] = [];
  let position = KEY_PREFIX_BYTES + Math.max(0, innerKeyBytes(view, at));
  while (position < field.length) {
    const [first, second] = [view.getUint8(at + position), view.getUint16(at + position + 1, true)];
    const nameAt = position + HEADER_PREFIX_BYTES;
    position = nameAt + first + second;
    if (first === 0) headers.push([field.toString('utf8', nameAt, position), null]);
    else {
      const value = bufferOver(buffer, byteOffset + at + nameAt + first, second);
      headers.push([field.toString('utf8', nameAt, nameAt + first), value]);
    }
  }
  return headers;
}

/** The same headers over bytes of their own. */
export function copyHeaders(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  return headers.length === 0 ? NO_HEADERS : headers.map(([name, value]) => [name, value && Buffer.from(value)]);
}
