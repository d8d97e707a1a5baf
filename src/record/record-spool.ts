/**
 * Records that wait for an atomic append, as bytes outside the heap. As objects and views, a short record takes
 * hundreds of bytes of it, and a few large requests would exhaust it.
 *
 * ```
 * record  key word i32 (-1: no key) · value bytes i32 (-1: null) · timestamp f64 (NaN: none) · key field · value
 * ```
 */
import { viewOf } from '../base/bytes.ts';
import { KIB } from '../limits/limits.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes, keyRoom, readHeaders } from './header-format.ts';
import { keyField } from './header-input.ts';
import { exactValueRoom, isBareValue, type RecordInput } from './record-input.ts';

const PREFIX_BYTES = 16;
/** The records of a page become objects together. A larger record has a page of its own. */
const PAGE_BYTES_MAX: number = 256 * KIB;

interface Page {
  readonly bytes: Buffer;
  end: number;
}

export class RecordSpool {
  readonly #pages: Page[] = [];
  #length = 0;
  #memoryBytes = 0;

  get length(): number {
    return this.#length;
  }

  get memoryBytes(): number {
    return this.#memoryBytes;
  }

  /** Copies a record of plain data. Returns its user bytes. */
  push(record: RecordInput): number {
    const { value, key = null, timestamp = NaN, headers } = isBareValue(record) ? { value: record } : record;
    const field = keyField(key, headers);
    const [word, keyBytes] =
      field === null || ArrayBuffer.isView(field) ? [field?.length ?? -1, field] : [field.word, field.bytes];
    const valueBytes = exactValueRoom(value);
    const page = this.#pageFor(PREFIX_BYTES + keyRoom(field) + valueBytes);
    const { bytes, end } = page;
    const valueAt = end + PREFIX_BYTES + keyRoom(field);
    bytes.writeInt32LE(word, end);
    bytes.writeInt32LE(value === null ? -1 : valueBytes, end + 4);
    bytes.writeDoubleLE(timestamp, end + 8);
    if (keyBytes !== null) bytes.set(keyBytes, end + PREFIX_BYTES);
    if (value !== null) bytes.set(typeof value === 'string' ? Buffer.from(value) : value, valueAt);
    page.end = valueAt + valueBytes;
    this.#length += 1;
    return (field?.length ?? 0) + valueBytes;
  }

  /** All records in their order, some at a time, as views. */
  *parts(): Generator<RecordInput[]> {
    for (const page of this.#pages) yield recordsOf(page);
  }

  /** Pages grow with the spool: a batch may have thousands of small ones. */
  #pageFor(recordBytes: number): Page {
    const last = this.#pages.at(-1);
    if (last !== undefined && last.end + recordBytes <= last.bytes.length) return last;
    const bytes = Buffer.allocUnsafe(Math.max(recordBytes, Math.min(this.#memoryBytes, PAGE_BYTES_MAX)));
    const page = { bytes, end: 0 };
    this.#pages.push(page);
    this.#memoryBytes += bytes.length;
    return page;
  }
}

function recordsOf({ bytes, end }: Page): RecordInput[] {
  const view = viewOf(bytes);
  const slice = (at: number, length: number): Buffer | null => (length < 0 ? null : bytes.subarray(at, at + length));
  const records: RecordInput[] = [];
  for (let at = 0; at < end;) {
    const [word, valueBytes] = [view.getInt32(at, true), view.getInt32(at + 4, true)];
    const time = view.getFloat64(at + 8, true);
    const keyAt = at + PREFIX_BYTES;
    const valueAt = keyAt + (word < 0 ? 0 : keyFieldBytes(word));
    const hasHeaders = word >= 0 && headerCount(word) > 0;
    const key = hasHeaders ? slice(keyAt + KEY_PREFIX_BYTES, innerKeyBytes(view, keyAt)) : slice(keyAt, word);
    const headers = hasHeaders ? readHeaders(view, keyAt, word) : null;
    const value = slice(valueAt, valueBytes);
    records.push(Number.isNaN(time) ? { value, key, headers } : { value, key, headers, timestamp: time });
    at = valueAt + Math.max(0, valueBytes);
  }
  return records;
}
