/** The columns of one row group, filled a batch at a time. Text stays bytes: the library would encode it again. */
import type { RecordBatch } from '../../../index.ts';
import { classified, KIND } from '../../../text/kernel-writer.ts';
import { type Content, contentOf, isDate, type Row, withRow } from './row.ts';

/** What a row or a header counts beside its content, so that empty ones fill a group too. */
const ENTRY_BYTES = 256;
const NO_HEADERS: readonly Header[] = [];

type Bytes = Uint8Array | null;

interface Header {
  readonly name: string;
  readonly value: Bytes;
  readonly value_bytes: Bytes;
}

export interface Columns {
  readonly stream: string[];
  readonly offset: bigint[];
  readonly time: (bigint | null)[];
  readonly timestamp: bigint[];
  readonly key: Bytes[];
  readonly key_bytes: Bytes[];
  readonly value: Bytes[];
  readonly value_text: Bytes[];
  readonly value_bytes: Bytes[];
  readonly headers: (readonly Header[])[];
}

export class RowGroup {
  readonly columns: Columns = {
    stream: [],
    offset: [],
    time: [],
    timestamp: [],
    key: [],
    key_bytes: [],
    value: [],
    value_text: [],
    value_bytes: [],
    headers: [],
  };
  /** About what it holds in memory. */
  bytes: number = 0;

  add(stream: string, batch: RecordBatch): void {
    const { columns } = this;
    const addRow = (index: number): void => withRow(stream, batch.record(index), (row) => this.#addRow(row));
    const copiedBytes = classified(
      batch,
      (index, key, keyKind, value, valueKind) => {
        const given = batch.headers(index);
        const headers =
          given.length === 0 ? NO_HEADERS : given.map(([name, each]) => headerOf([name, contentOf(each)]));
        this.#addPlace(stream, batch.offset(index), batch.timestamp(index), headers);
        columns.key.push(keyKind === KIND.text ? key : null);
        columns.key_bytes.push(keyKind === KIND.binary ? key : null);
        columns.value.push(valueKind === KIND.json ? value : null);
        columns.value_text.push(valueKind === KIND.text ? value : null);
        columns.value_bytes.push(valueKind === KIND.binary ? value : null);
      },
      addRow,
    );
    this.bytes += copiedBytes;
  }

  #addRow({ stream, offset, timestamp, key, json, original, headers, bytes }: Row): void {
    const { columns } = this;
    this.#addPlace(stream, offset, timestamp, headers.map(headerOf));
    columns.key.push(text(key));
    columns.key_bytes.push(binary(key));
    columns.value.push(text(json));
    columns.value_text.push(text(original));
    columns.value_bytes.push(binary(original));
    this.bytes += bytes;
  }

  #addPlace(stream: string, offset: number, timestamp: number, headers: readonly Header[]): void {
    const { columns } = this;
    const time = BigInt(timestamp);
    columns.stream.push(stream);
    columns.offset.push(BigInt(offset));
    columns.time.push(isDate(timestamp) ? time : null);
    columns.timestamp.push(time);
    columns.headers.push(headers);
    this.bytes += ENTRY_BYTES * (1 + headers.length);
  }
}

function headerOf([name, value]: Row['headers'][number]): Header {
  return { name, value: text(value), value_bytes: binary(value) };
}

function text(content: Content): Buffer | null {
  return typeof content === 'string' ? Buffer.from(content) : null;
}

function binary(content: Content): Buffer | null {
  return typeof content === 'string' ? null : content;
}
