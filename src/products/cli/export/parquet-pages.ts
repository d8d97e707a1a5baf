/** Writes a column of a row group as one data page, behind a dictionary page where that saves space. */
import type { ByteWriter } from 'hyparquet-writer';
import { compressByKernel } from '../../../text/snappy.ts';
import type { Column } from './parquet-column.ts';
import { type Dictionary, DictionaryMaker } from './parquet-dictionary.ts';
import type { RowGroup } from './parquet-group.ts';
import type { ChunkMetadata, Library, PageHeader } from './parquet-library.ts';

/** A column in the file's schema. */
export interface Leaf {
  readonly path: string[];
  readonly type: 'INT64' | 'BYTE_ARRAY';
  /** Its values rarely repeat, so no dictionary is tried. */
  readonly isPlain?: boolean;
}

type Encoding = 'PLAIN' | 'RLE_DICTIONARY';
/** A dictionary whose indexes are as a data page holds them. */
type Encoded = Pick<Dictionary, 'entries' | 'length'> & { readonly indexes: Uint8Array };

export class PageWriter {
  readonly #library: Library;
  readonly #output: ByteWriter;
  /** What follows a page's header: its levels, and then its compressed values. */
  readonly #body: ByteWriter;
  readonly #indexes: ByteWriter;
  readonly #dictionaries = new DictionaryMaker();

  constructor(library: Library, output: ByteWriter) {
    this.#library = library;
    this.#output = output;
    this.#body = new library.ByteWriter();
    this.#indexes = new library.ByteWriter();
  }

  /** Returns the column's entry for the footer. */
  write({ path, type, isPlain }: Leaf, column: Column, group: RowGroup): ChunkMetadata {
    const { values, count } = column;
    const dictionary = isPlain ? undefined : this.#dictionaryOf(column, type === 'INT64' ? 8 : undefined);
    const encoding: Encoding = dictionary === undefined ? 'PLAIN' : 'RLE_DICTIONARY';
    const isRepeated = path.length > 1;
    const entries = isRepeated ? group.entries : group.rows;
    const start = this.#output.offset;
    let rawBytes = dictionary === undefined ? 0 : this.#writeDictionary(dictionary);
    const dataStart = this.#output.offset;
    const repetitionBytes = this.#writeLevels(group.repetitions.subarray(0, entries), Number(isRepeated));
    const definitionBytes = this.#writeLevels(column.levels.subarray(0, entries), column.defined);
    rawBytes += this.#writePage(dictionary?.indexes ?? values, {
      type: 'DATA_PAGE_V2',
      data_page_header_v2: {
        num_values: entries,
        num_nulls: entries - count,
        num_rows: group.rows,
        encoding,
        definition_levels_byte_length: definitionBytes,
        repetition_levels_byte_length: repetitionBytes,
        is_compressed: true,
      },
    });
    return {
      type,
      path_in_schema: path,
      codec: 'SNAPPY',
      encodings: dictionary === undefined ? [encoding] : ['PLAIN', encoding],
      num_values: BigInt(entries),
      total_uncompressed_size: BigInt(rawBytes),
      total_compressed_size: BigInt(this.#output.offset - start),
      data_page_offset: BigInt(dataStart),
      ...(dictionary && { dictionary_page_offset: BigInt(start) }),
      encoding_stats: [
        ...(dictionary === undefined ? [] : [{ page_type: 'DICTIONARY_PAGE', encoding: 'PLAIN', count: 1 } as const]),
        { page_type: 'DATA_PAGE_V2', encoding, count: 1 },
      ],
    };
  }

  /** Snappy alone does better with some columns, such as times that come four at once, so both ways are measured. */
  #dictionaryOf({ values, count, rises }: Column, width: number | undefined): Encoded | undefined {
    const found = 2 * rises > count ? undefined : this.#dictionaries.of(values, count, width);
    if (found === undefined) return undefined;
    this.#indexes.appendUint8(found.bits);
    this.#library.writeRleBitPackedHybrid(this.#indexes, found.indexes, found.bits);
    const indexes = takeBytes(this.#indexes);
    const isSmaller =
      this.#compressedBytes(found.entries) + this.#compressedBytes(indexes) < this.#compressedBytes(values);
    return isSmaller ? { ...found, indexes } : undefined;
  }

  #compressedBytes(bytes: Uint8Array): number {
    let sum = 0;
    this.#compress(bytes, (part) => (sum += part.length));
    return sum;
  }

  #compress(bytes: Uint8Array, write: (part: Uint8Array) => void): void {
    if (!compressByKernel(bytes, write)) write(this.#library.snappyCompress(bytes));
  }

  #writeDictionary({ entries, length }: Encoded): number {
    const header = { num_values: length, encoding: 'PLAIN' } as const;
    return this.#writePage(entries, { type: 'DICTIONARY_PAGE', dictionary_page_header: header });
  }

  /** Returns their bytes. Levels that can only be 0 are not stored. */
  #writeLevels(levels: Uint8Array, highest: number): number {
    return highest === 0 ? 0 : this.#library.writeRleBitPackedHybrid(this.#body, levels, 32 - Math.clz32(highest));
  }

  /** Returns the bytes that the page and its header would have without compression. */
  #writePage(values: Uint8Array, header: Omit<PageHeader, `${string}_page_size`>): number {
    const body = this.#body;
    const output = this.#output;
    const rawBytes = body.index + values.length;
    this.#compress(values, (part) => body.appendBytes(part));
    const start = output.offset;
    const sizes = { uncompressed_page_size: rawBytes, compressed_page_size: body.index };
    this.#library.writePageHeader(output, { ...header, ...sizes });
    const headerBytes = output.offset - start;
    output.appendBytes(takeBytes(body));
    return headerBytes + rawBytes;
  }
}

/** What was written since the last call. It is valid until the next write. */
export function takeBytes(writer: ByteWriter): Uint8Array {
  const bytes = writer.getBytes();
  writer.index = 0;
  return bytes;
}
