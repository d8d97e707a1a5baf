/** Writes a column of a row group as one data page, behind a dictionary page where that saves space. */
import { constants, zstdCompressSync } from 'node:zlib';
import type { ByteWriter } from 'hyparquet-writer';
import { readInt64, viewOf } from '../../../base/bytes.ts';
import { releaseMemory } from '../../../base/release-memory.ts';
import type { Column } from './parquet-column.ts';
import { DictionaryMaker } from './parquet-dictionary.ts';
import type { RowGroup } from './parquet-group.ts';
import type { ChunkMetadata, Library, PageHeader } from './parquet-library.ts';

/** A column in the file's schema. */
export interface Leaf {
  readonly path: string[];
  readonly type: 'INT64' | 'BYTE_ARRAY';
  /** For values that rarely repeat. Without it, a dictionary is tried. */
  readonly encoding?: 'PLAIN' | 'DELTA_BINARY_PACKED';
}

interface Compressed {
  readonly bytes: Buffer;
  readonly rawBytes: number;
}

interface Encoded {
  readonly encoding: NonNullable<Leaf['encoding']> | 'RLE_DICTIONARY';
  readonly data: Compressed;
  readonly dictionary?: Compressed & { readonly count: number };
}

/** Levels 2 and 3 take up to twice the time, and seldom make JSON smaller. */
const ZSTD_PARAMS = { [constants.ZSTD_c_compressionLevel]: 1 };

export class PageWriter {
  readonly #library: Library;
  readonly #output: ByteWriter;
  /** The levels of the next page, which stand uncompressed between its header and its values. */
  readonly #levels: ByteWriter;
  readonly #encoded: ByteWriter;
  readonly #dictionaries = new DictionaryMaker();

  constructor(library: Library, output: ByteWriter) {
    this.#library = library;
    this.#output = output;
    this.#levels = new library.ByteWriter();
    this.#encoded = new library.ByteWriter();
  }

  /** Returns the column's entry for the footer. */
  write(leaf: Leaf, column: Column, group: RowGroup): ChunkMetadata {
    const { path, type } = leaf;
    const { encoding, data, dictionary } = this.#encode(leaf, column);
    const isRepeated = path.length > 1;
    const entries = isRepeated ? group.entries : group.rows;
    const start = this.#output.offset;
    let rawBytes = dictionary === undefined ? 0 : this.#writeDictionary(dictionary);
    const dataStart = this.#output.offset;
    const repetitionBytes = this.#writeLevels(group.repetitions.subarray(0, entries), Number(isRepeated));
    const definitionBytes = this.#writeLevels(column.levels.subarray(0, entries), column.defined);
    rawBytes += this.#writePage(data, {
      type: 'DATA_PAGE_V2',
      data_page_header_v2: {
        num_values: entries,
        num_nulls: entries - column.count,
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
      codec: 'ZSTD',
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

  /** zstd alone does better with some columns, such as times that come four at once, so both ways are measured. */
  #encode({ type, encoding }: Leaf, { values, count, rises }: Column): Encoded {
    if (encoding === 'DELTA_BINARY_PACKED') return { encoding, data: compress(this.#deltasOf(values)) };
    const isPlain = encoding === 'PLAIN' || 2 * rises > count;
    const found = isPlain ? undefined : this.#dictionaries.of(values, count, type === 'INT64' ? 8 : undefined);
    if (found === undefined) return { encoding: 'PLAIN', data: compress(values) };
    this.#encoded.appendUint8(found.bits);
    this.#library.writeRleBitPackedHybrid(this.#encoded, found.indexes, found.bits);
    const data = compress(takeBytes(this.#encoded));
    const dictionary = { ...compress(found.entries), count: found.length };
    const plain = found.length === 1 ? undefined : compress(values);
    return plain !== undefined && plain.bytes.length <= dictionary.bytes.length + data.bytes.length
      ? { encoding: 'PLAIN', data: plain }
      : { encoding: 'RLE_DICTIONARY', data, dictionary };
  }

  /** The library is several times as fast with numbers as with bigints. */
  #deltasOf(values: Buffer): Uint8Array {
    const view = viewOf(values);
    const numbers = new Float64Array(values.length / 8);
    for (let index = 0; index < numbers.length; index += 1) numbers[index] = readInt64(view, 8 * index);
    this.#library.deltaBinaryPack(this.#encoded, numbers, 'INT64');
    return takeBytes(this.#encoded);
  }

  #writeDictionary(dictionary: NonNullable<Encoded['dictionary']>): number {
    const header = { num_values: dictionary.count, encoding: 'PLAIN' } as const;
    return this.#writePage(dictionary, { type: 'DICTIONARY_PAGE', dictionary_page_header: header });
  }

  /** Returns their bytes. Levels that can only be 0 are not stored. */
  #writeLevels(levels: Uint8Array, highest: number): number {
    return highest === 0 ? 0 : this.#library.writeRleBitPackedHybrid(this.#levels, levels, 32 - Math.clz32(highest));
  }

  /** Returns the bytes that the page and its header would have without compression. */
  #writePage({ bytes, rawBytes }: Compressed, header: Omit<PageHeader, `${string}_page_size`>): number {
    const output = this.#output;
    const levels = takeBytes(this.#levels);
    const start = output.offset;
    this.#library.writePageHeader(output, {
      ...header,
      uncompressed_page_size: levels.length + rawBytes,
      compressed_page_size: levels.length + bytes.length,
    });
    output.appendBytes(levels);
    const headBytes = output.offset - start;
    output.appendBytes(bytes);
    releaseMemory(bytes);
    return headBytes + rawBytes;
  }
}

/** Given room for the worst case, zstd reads the input in place, which is faster than through its own window. */
function compress(raw: Uint8Array): Compressed {
  const chunkSize = raw.length + (raw.length >>> 8) + 128;
  return { bytes: zstdCompressSync(raw, { params: ZSTD_PARAMS, chunkSize }), rawBytes: raw.length };
}

/** What was written since the last call. It is valid until the next write. */
export function takeBytes(writer: ByteWriter): Uint8Array {
  const bytes = writer.getBytes();
  writer.index = 0;
  return bytes;
}
