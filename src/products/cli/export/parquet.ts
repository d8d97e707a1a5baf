/** Rows as a Parquet file, a row group at a time. */
import type { ByteWriter, SchemaElement } from 'hyparquet-writer';
import type { RecordBatch } from '../../../index.ts';
import { type ColumnName, RECORDS_AT_ONCE, RowGroup } from './parquet-group.ts';
import { type ChunkMetadata, type Library, loadLibrary, type Metadata } from './parquet-library.ts';
import { type Leaf, PageWriter, takeBytes } from './parquet-pages.ts';
import type { Encoder } from './row.ts';

const MAGIC: Buffer = Buffer.from('PAR1');

const BYTES = { type: 'BYTE_ARRAY', repetition_type: 'OPTIONAL' } as const;
const TEXT = { ...BYTES, converted_type: 'UTF8', logical_type: { type: 'STRING' } } as const;
const INTEGER = { type: 'INT64', repetition_type: 'REQUIRED' } as const;
const TIME = {
  type: 'INT64',
  repetition_type: 'OPTIONAL',
  converted_type: 'TIMESTAMP_MILLIS',
  logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MILLIS' },
} as const;

const SCHEMA: SchemaElement[] = [
  { name: 'record', num_children: 10 },
  { name: 'stream', ...TEXT, repetition_type: 'REQUIRED' },
  { name: 'offset', ...INTEGER },
  { name: 'time', ...TIME },
  { name: 'timestamp', ...INTEGER },
  { name: 'key', ...TEXT },
  { name: 'key_bytes', ...BYTES },
  { name: 'value', ...BYTES, converted_type: 'JSON', logical_type: { type: 'JSON' } },
  { name: 'value_text', ...TEXT },
  { name: 'value_bytes', ...BYTES },
  { name: 'headers', repetition_type: 'REQUIRED', converted_type: 'LIST', num_children: 1 },
  { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
  { name: 'element', repetition_type: 'REQUIRED', num_children: 3 },
  { name: 'name', ...TEXT, repetition_type: 'REQUIRED' },
  { name: 'value', ...TEXT },
  { name: 'value_bytes', ...BYTES },
];

const HEADER = ['headers', 'list', 'element'] as const;
/** In the order of the schema. */
const LEAVES: Readonly<Record<ColumnName, Leaf>> = {
  stream: { path: ['stream'], type: 'BYTE_ARRAY' },
  offset: { path: ['offset'], type: 'INT64', encoding: 'DELTA_BINARY_PACKED' },
  time: { path: ['time'], type: 'INT64' },
  timestamp: { path: ['timestamp'], type: 'INT64' },
  key: { path: ['key'], type: 'BYTE_ARRAY' },
  keyBytes: { path: ['key_bytes'], type: 'BYTE_ARRAY' },
  value: { path: ['value'], type: 'BYTE_ARRAY', encoding: 'PLAIN' },
  valueText: { path: ['value_text'], type: 'BYTE_ARRAY', encoding: 'PLAIN' },
  valueBytes: { path: ['value_bytes'], type: 'BYTE_ARRAY', encoding: 'PLAIN' },
  headerName: { path: [...HEADER, 'name'], type: 'BYTE_ARRAY' },
  headerText: { path: [...HEADER, 'value'], type: 'BYTE_ARRAY' },
  headerBytes: { path: [...HEADER, 'value_bytes'], type: 'BYTE_ARRAY' },
};

/** Throws `ERR_MILLRACE_UNSUPPORTED` if the library is not installed. */
export async function parquetEncoder(): Promise<Encoder> {
  return new ParquetEncoder(await loadLibrary());
}

class ParquetEncoder implements Encoder {
  readonly #library: Library;
  readonly #output: ByteWriter;
  readonly #pages: PageWriter;
  readonly #group = new RowGroup();
  readonly #written: Metadata['row_groups'] = [];

  constructor(library: Library) {
    this.#library = library;
    this.#output = new library.ByteWriter();
    this.#output.appendBytes(MAGIC);
    this.#pages = new PageWriter(library, this.#output);
  }

  *add(stream: string, batch: RecordBatch): Generator<Uint8Array, void> {
    for (let rest = batch; rest.length > 0; rest = rest.rest(RECORDS_AT_ONCE)) {
      this.#group.add(stream, rest.first(RECORDS_AT_ONCE));
      if (!this.#group.isFull) continue;
      this.#writeGroup();
      yield takeBytes(this.#output);
    }
  }

  end(): Uint8Array {
    if (this.#group.rows > 0) this.#writeGroup();
    this.#library.writeMetadata(this.#output, {
      version: 2,
      created_by: 'millrace',
      schema: SCHEMA,
      num_rows: this.#written.reduce((sum, group) => sum + group.num_rows, 0n),
      row_groups: this.#written,
      metadata_length: 0,
    });
    this.#output.appendBytes(MAGIC);
    return takeBytes(this.#output);
  }

  #writeGroup(): void {
    const group = this.#group;
    const start = this.#output.offset;
    const columns = (Object.keys(LEAVES) as ColumnName[]).map((name) => ({
      file_offset: BigInt(this.#output.offset),
      meta_data: { ...this.#pages.write(LEAVES[name], group.columns[name], group), ...statisticsOf(name, group) },
    }));
    this.#written.push({
      columns,
      num_rows: BigInt(group.rows),
      total_byte_size: columns.reduce((sum, { meta_data }) => sum + meta_data.total_uncompressed_size, 0n),
      total_compressed_size: BigInt(this.#output.offset - start),
    });
    group.clear();
  }
}

/** Statistics stay in memory until the end, so only columns with short values have them. */
function statisticsOf(name: ColumnName, { columns, rows, bounds }: RowGroup): Pick<ChunkMetadata, 'statistics'> {
  const { count, least, most } = columns[name];
  const statistics = { null_count: BigInt(rows - count) };
  if (name === 'stream' && bounds !== undefined) {
    return { statistics: { ...statistics, min_value: String(bounds[0]), max_value: String(bounds[1]) } };
  }
  if (LEAVES[name].type !== 'INT64') return {};
  return {
    statistics: count === 0 ? statistics : { ...statistics, min_value: BigInt(least), max_value: BigInt(most) },
  };
}
