/** Rows as a Parquet file, a row group at a time. */
import type * as Library from 'hyparquet-writer';
import { loaded } from '../../command/open-place.ts';
import type { RecordBatch } from '../../../index.ts';
import { snappyCompressor } from '../../../text/snappy.ts';
import { type Columns, RowGroup } from './parquet-group.ts';
import type { Encoder } from './row.ts';

type Element = Library.SchemaElement;

interface Column extends Pick<Library.ColumnSource, 'encoding' | 'statistics'> {
  /** Its own element, then those nested in it. */
  readonly schema: readonly [Element & { readonly name: keyof Columns }, ...Element[]];
}

const GROUP_BYTES = 16 * 1024 * 1024;
/** A group exceeds its size by no more than these. */
const RECORDS_AT_ONCE = 256;

const BYTES = { type: 'BYTE_ARRAY', repetition_type: 'OPTIONAL' } as const;
const TEXT = { ...BYTES, converted_type: 'UTF8', logical_type: { type: 'STRING' } } as const;
const INTEGER = { type: 'INT64', repetition_type: 'REQUIRED' } as const;
const TIME = {
  type: 'INT64',
  repetition_type: 'OPTIONAL',
  converted_type: 'TIMESTAMP_MILLIS',
  logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MILLIS' },
} as const;
const VALUE = { name: 'value', ...BYTES, logical_type: { type: 'JSON' } } as const;

/** Statistics stay in memory until the end, so only columns with short values have them. */
const COLUMNS: readonly Column[] = [
  { schema: [{ name: 'stream', ...TEXT, repetition_type: 'REQUIRED' }], statistics: true },
  { schema: [{ name: 'offset', ...INTEGER }], statistics: true, encoding: 'PLAIN' },
  { schema: [{ name: 'time', ...TIME }], statistics: true },
  { schema: [{ name: 'timestamp', ...INTEGER }], statistics: true },
  { schema: [{ name: 'key', ...TEXT }] },
  { schema: [{ name: 'key_bytes', ...BYTES }] },
  { schema: [VALUE], encoding: 'PLAIN' },
  { schema: [{ name: 'value_text', ...TEXT }], encoding: 'PLAIN' },
  { schema: [{ name: 'value_bytes', ...BYTES }], encoding: 'PLAIN' },
  {
    schema: [
      { name: 'headers', repetition_type: 'REQUIRED', converted_type: 'LIST', num_children: 1 },
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      { name: 'element', repetition_type: 'REQUIRED', num_children: 3 },
      { name: 'name', ...TEXT, repetition_type: 'REQUIRED' },
      { name: 'value', ...TEXT },
      { name: 'value_bytes', ...BYTES },
    ],
  },
];

/** Throws `ERR_MILLRACE_UNSUPPORTED` if the library is not installed. */
export async function parquetEncoder(): Promise<Encoder> {
  return new ParquetEncoder(await loaded('hyparquet-writer', () => importUnbundled('hyparquet-writer')));
}

/** A bundler would fail on a package that is not installed. */
function importUnbundled(name: string): Promise<typeof Library> {
  return import(/* webpackIgnore: true */ /* @vite-ignore */ name) as Promise<typeof Library>;
}

/** The library writes to memory here, so its calls return no promises. */
class ParquetEncoder implements Encoder {
  readonly #output: Library.ByteWriter;
  readonly #file: Library.ParquetWriter;
  #group = new RowGroup();

  constructor({ ByteWriter, ParquetWriter }: typeof Library) {
    const schema = [{ name: 'record', num_children: COLUMNS.length }, ...COLUMNS.flatMap((column) => column.schema)];
    this.#output = new ByteWriter();
    const snappy = snappyCompressor();
    const compressors = snappy === undefined ? {} : { SNAPPY: snappy };
    this.#file = new ParquetWriter({ writer: this.#output, schema, statistics: false, compressors });
  }

  *add(stream: string, batch: RecordBatch): Generator<Uint8Array, void> {
    for (let rest = batch; rest.length > 0; rest = rest.rest(RECORDS_AT_ONCE)) {
      this.#group.add(stream, rest.first(RECORDS_AT_ONCE));
      if (this.#group.bytes < GROUP_BYTES) continue;
      this.#writeGroup();
      yield this.#take();
    }
  }

  end(): Uint8Array {
    this.#writeGroup();
    // Readers look for this older annotation. Given it earlier, the library would encode the JSON a second time.
    this.#file.schema = this.#file.schema.map((each) => (each === VALUE ? { ...each, converted_type: 'JSON' } : each));
    void this.#file.finish();
    return this.#take();
  }

  #writeGroup(): void {
    const { columns } = this.#group;
    this.#group = new RowGroup();
    const columnData = COLUMNS.map(({ schema: [{ name }], ...options }) => ({
      name,
      data: columns[name],
      offsetIndex: false,
      ...options,
    }));
    void this.#file.write({ columnData, rowGroupSize: columns.offset.length });
  }

  #take(): Uint8Array {
    const part = this.#output.getBytes();
    this.#output.index = 0;
    return part;
  }
}
