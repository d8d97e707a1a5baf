/** The columns of one row group, filled from the bytes of batches without an object for each record. */
import { isUtf8 } from 'node:buffer';
import { viewOf } from '../../../base/bytes.ts';
import { flat } from '../../../base/write-text.ts';
import type { RecordBatch } from '../../../index.ts';
import type { RecordCursor } from '../../../internal.ts';
import { HEADERS_MAX, MIB } from '../../../limits/limits.ts';
import { KIND, valueKinds } from '../../../text/kernel-writer.ts';
import { Column } from './parquet-column.ts';
import { type Content, isDate, type Row, withRow } from './row.ts';

/** The most records that `add` takes. A group exceeds its size by no more than these. */
export const RECORDS_AT_ONCE = 256;
const GROUP_BYTES: number = 16 * MIB;
const GROUP_ENTRIES = 131_072;
const ENTRIES_MAX: number = GROUP_ENTRIES + RECORDS_AT_ONCE * HEADERS_MAX;
/** The definition levels of a header without this kind of value, and with it. Without a header, it is 0. */
const HEADER = { lacks: 1, has: 2 } as const;
const NOT_ASCII = 0x80808080;

export type ColumnName =
  | ('stream' | 'offset' | 'time' | 'timestamp' | 'key' | 'keyBytes')
  | ('value' | 'valueText' | 'valueBytes' | 'headerName' | 'headerText' | 'headerBytes');

const column = (defined: number): Column => new Column(defined, ENTRIES_MAX);

export class RowGroup {
  readonly columns: Readonly<Record<ColumnName, Column>> = {
    stream: column(0),
    offset: column(0),
    time: column(1),
    timestamp: column(0),
    key: column(1),
    keyBytes: column(1),
    value: column(1),
    valueText: column(1),
    valueBytes: column(1),
    headerName: column(HEADER.lacks),
    headerText: column(HEADER.has),
    headerBytes: column(HEADER.has),
  };
  rows: number = 0;
  /** Each header is an entry of the last three columns, and so is each row without one. */
  entries: number = 0;
  /** For each of these entries: 1 if it belongs to the same row as the one before. */
  readonly repetitions: Uint8Array = new Uint8Array(ENTRIES_MAX);
  /** The names of the first and the last stream in the order of UTF-8. */
  bounds: readonly [least: Buffer, most: Buffer] | undefined;

  get isFull(): boolean {
    const bytes = Object.values(this.columns).reduce((sum, { length }) => sum + length, 0);
    return bytes >= GROUP_BYTES || this.entries >= GROUP_ENTRIES;
  }

  /** The group must not be full, and the batch not empty. */
  add(stream: string, batch: RecordBatch): void {
    const name = Buffer.from(flat(stream));
    const [least, most] = this.bounds ?? [name, name];
    this.bounds = [name.compare(least) < 0 ? name : least, name.compare(most) > 0 ? name : most];
    const { columns } = this;
    const nameView = viewOf(name);
    const kinds = valueKinds(batch);
    const cursor = batch.cursor();
    const view = viewOf(cursor.bytes);
    for (let index = 0; cursor.next(); index += 1) {
      const row = this.rows;
      const { timestamp } = cursor;
      columns.stream.addBytes(row, nameView, 0, name.length);
      columns.offset.addInteger(row, cursor.offset);
      if (isDate(timestamp)) columns.time.addInteger(row, timestamp);
      columns.timestamp.addInteger(row, timestamp);
      addTextOrBytes(row, view, cursor.keyAt, cursor.keyBytes, columns.key, columns.keyBytes);
      const kind = kinds[index] as number;
      if (kind > KIND.json) withRow(stream, batch.record(index), (found) => this.#addValueOf(found));
      else if (kind !== KIND.nothing) {
        const target = kind === KIND.json ? columns.value : kind === KIND.text ? columns.valueText : columns.valueBytes;
        target.addBytes(row, view, cursor.valueAt, cursor.valueBytes);
      }
      if (cursor.headerCount > 0) this.#addHeaders(cursor, view);
      this.entries += Math.max(1, cursor.headerCount);
      this.rows += 1;
    }
  }

  clear(): void {
    for (const each of Object.values(this.columns)) each.clear(this.entries);
    this.repetitions.fill(0, 0, this.entries);
    this.rows = this.entries = 0;
    this.bounds = undefined;
  }

  #addValueOf({ json, original }: Row): void {
    const { value, valueText, valueBytes } = this.columns;
    addContent(this.rows, json, value);
    addContent(this.rows, original, typeof original === 'string' ? valueText : valueBytes);
  }

  #addHeaders(cursor: RecordCursor, view: DataView): void {
    const { headerName, headerText, headerBytes } = this.columns;
    for (let entry = this.entries; cursor.nextHeader(); entry += 1) {
      this.repetitions[entry] = Number(entry > this.entries);
      headerName.addBytes(entry, view, cursor.headerNameAt, cursor.headerNameBytes);
      headerText.levels[entry] = headerBytes.levels[entry] = HEADER.lacks;
      addTextOrBytes(entry, view, cursor.headerValueAt, cursor.headerValueBytes, headerText, headerBytes);
    }
  }
}

/** A length of -1 is null in both columns. */
function addTextOrBytes(entry: number, view: DataView, at: number, bytes: number, text: Column, binary: Column): void {
  if (bytes < 0) return;
  let bits = 0;
  let done = 0;
  for (; done + 4 <= bytes; done += 4) bits |= view.getInt32(at + done, true);
  for (; done < bytes; done += 1) bits |= view.getUint8(at + done);
  const isText = (bits & NOT_ASCII) === 0 || isUtf8(new Uint8Array(view.buffer, view.byteOffset + at, bytes));
  (isText ? text : binary).addBytes(entry, view, at, bytes);
}

function addContent(row: number, content: Content, target: Column): void {
  if (content === null) return;
  const bytes = typeof content === 'string' ? Buffer.from(flat(content)) : content;
  target.addBytes(row, viewOf(bytes), 0, bytes.length);
}
