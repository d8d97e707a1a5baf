/** Rows as a Parquet file, a row group at a time. */
import type * as Library from 'hyparquet-writer';
import { loaded } from '../../command/open-place.ts';
import { type Content, isDate, type Row, type RowEncoder } from './row.ts';

type Element = Library.SchemaElement;

interface Column extends Pick<Library.ColumnSource, 'encoding' | 'statistics'> {
  /** Its own element, then those nested in it. */
  readonly schema: readonly [Element, ...Element[]];
  readonly of: (row: Row) => unknown;
}

const GROUP_BYTES = 16 * 1024 * 1024;
/** What a row or a header counts beside its content, so that empty ones fill a group too. */
const ENTRY_BYTES = 256;

const BYTES = { type: 'BYTE_ARRAY', repetition_type: 'OPTIONAL' } as const;
const TEXT = { ...BYTES, converted_type: 'UTF8', logical_type: { type: 'STRING' } } as const;
const INTEGER = { type: 'INT64', repetition_type: 'REQUIRED' } as const;
const TIME = {
  type: 'INT64',
  repetition_type: 'OPTIONAL',
  converted_type: 'TIMESTAMP_MILLIS',
  logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MILLIS' },
} as const;
const VALUE: Element = { name: 'value', ...BYTES, logical_type: { type: 'JSON' } };

/** Statistics stay in memory until the end, so only columns with short values have them. */
const COLUMNS: readonly Column[] = [
  { schema: [{ name: 'stream', ...TEXT, repetition_type: 'REQUIRED' }], of: (row) => row.stream, statistics: true },
  { schema: [{ name: 'offset', ...INTEGER }], of: (row) => BigInt(row.offset), statistics: true, encoding: 'PLAIN' },
  {
    schema: [{ name: 'time', ...TIME }],
    of: ({ timestamp }) => (isDate(timestamp) ? BigInt(timestamp) : null),
    statistics: true,
  },
  { schema: [{ name: 'timestamp', ...INTEGER }], of: (row) => BigInt(row.timestamp), statistics: true },
  { schema: [{ name: 'key', ...TEXT }], of: (row) => text(row.key) },
  { schema: [{ name: 'key_bytes', ...BYTES }], of: (row) => binary(row.key) },
  { schema: [VALUE], of: (row) => text(row.json), encoding: 'PLAIN' },
  { schema: [{ name: 'value_text', ...TEXT }], of: (row) => text(row.original), encoding: 'PLAIN' },
  { schema: [{ name: 'value_bytes', ...BYTES }], of: (row) => binary(row.original), encoding: 'PLAIN' },
  {
    schema: [
      { name: 'headers', repetition_type: 'REQUIRED', converted_type: 'LIST', num_children: 1 },
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      { name: 'element', repetition_type: 'REQUIRED', num_children: 3 },
      { name: 'name', ...TEXT, repetition_type: 'REQUIRED' },
      { name: 'value', ...TEXT },
      { name: 'value_bytes', ...BYTES },
    ],
    of: (row) => row.headers.map(([name, value]) => ({ name, value: text(value), value_bytes: binary(value) })),
  },
];

/** Throws `ERR_MILLRACE_UNSUPPORTED` if the library is not installed. */
export async function parquetEncoder(): Promise<RowEncoder> {
  return new ParquetEncoder(await loaded('hyparquet-writer', () => importUnbundled('hyparquet-writer')));
}

/** A bundler would fail on a package that is not installed. */
function importUnbundled(name: string): Promise<typeof Library> {
  return import(/* webpackIgnore: true */ /* @vite-ignore */ name) as Promise<typeof Library>;
}

/** The library writes to memory here, so its calls return no promises. */
class ParquetEncoder implements RowEncoder {
  readonly #output: Library.ByteWriter;
  readonly #file: Library.ParquetWriter;
  #rows: Row[] = [];
  #bytes = 0;

  constructor({ ByteWriter, ParquetWriter }: typeof Library) {
    const schema = [{ name: 'record', num_children: COLUMNS.length }, ...COLUMNS.flatMap((column) => column.schema)];
    this.#output = new ByteWriter();
    this.#file = new ParquetWriter({ writer: this.#output, schema, statistics: false });
  }

  add(row: Row): Uint8Array | undefined {
    this.#rows.push(row);
    this.#bytes += row.bytes + ENTRY_BYTES * (1 + row.headers.length);
    if (this.#bytes < GROUP_BYTES) return undefined;
    this.#writeGroup();
    return this.#take();
  }

  end(): Uint8Array {
    this.#writeGroup();
    // Readers look for this older annotation. Given it earlier, the library would encode the JSON a second time.
    this.#file.schema = this.#file.schema.map((each) => (each === VALUE ? { ...each, converted_type: 'JSON' } : each));
    void this.#file.finish();
    return this.#take();
  }

  #writeGroup(): void {
    const rowGroupSize = this.#rows.length;
    const columnData = COLUMNS.map(({ schema: [{ name }], of, ...options }) => ({
      name,
      data: this.#rows.map(of),
      offsetIndex: false,
      ...options,
    }));
    this.#rows = [];
    this.#bytes = 0;
    void this.#file.write({ columnData, rowGroupSize });
  }

  #take(): Uint8Array {
    const part = this.#output.getBytes();
    this.#output.index = 0;
    return part;
  }
}

/** The library would allocate an `ArrayBuffer` for every string. */
function text(content: Content): Buffer | null {
  return typeof content === 'string' ? Buffer.from(content) : null;
}

function binary(content: Content): Buffer | null {
  return typeof content === 'string' ? null : content;
}
