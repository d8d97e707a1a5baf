/**
 * Writes a column of a row group as one data page, behind a dictionary page where that saves space. The pages are of
 * version 1, because fastparquet takes the deltas in those of version 2 for 32-bit integers.
 */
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
  /** For values that rarely repeat. Without it, a dictionary is tried. Large deltas stay plain. */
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
/** fastparquet misreads wide deltas. Those within this distance of 0 are packed into at most 24 bits. */
const DELTA_MAX: number = 2 ** 23 - 1;

export class PageWriter {
  readonly #library: Library;
  readonly #output: ByteWriter;
  /** A data page before compression: its levels, and then its values. */
  readonly #page: ByteWriter;
  readonly #dictionaries = new DictionaryMaker();

  constructor(library: Library, output: ByteWriter) {
    this.#library = library;
    this.#output = output;
    this.#page = new library.ByteWriter();
  }

  /** Returns the column's entry for the footer. */
  write(leaf: Leaf, column: Column, group: RowGroup): ChunkMetadata {
    const { path, type } = leaf;
    const isRepeated = path.length > 1;
    const entries = isRepeated ? group.entries : group.rows;
    this.#page.index = 0;
    this.#writeLevels(group.repetitions.subarray(0, entries), Number(isRepeated));
    this.#writeLevels(column.levels.subarray(0, entries), column.defined);
    const { encoding, data, dictionary } = this.#encode(leaf, column);
    const start = this.#output.offset;
    let rawBytes = dictionary === undefined ? 0 : this.#writeDictionary(dictionary);
    const dataStart = this.#output.offset;
    rawBytes += this.#writePage(data, {
      type: 'DATA_PAGE',
      data_page_header: {
        num_values: entries,
        encoding,
        definition_level_encoding: 'RLE',
        repetition_level_encoding: 'RLE',
      },
    });
    return {
      type,
      path_in_schema: path,
      codec: 'ZSTD',
      encodings: dictionary === undefined ? ['RLE', encoding] : ['RLE', 'PLAIN', encoding],
      num_values: BigInt(entries),
      total_uncompressed_size: BigInt(rawBytes),
      total_compressed_size: BigInt(this.#output.offset - start),
      data_page_offset: BigInt(dataStart),
      ...(dictionary && { dictionary_page_offset: BigInt(start) }),
      encoding_stats: [
        ...(dictionary === undefined ? [] : [{ page_type: 'DICTIONARY_PAGE', encoding: 'PLAIN', count: 1 } as const]),
        { page_type: 'DATA_PAGE', encoding, count: 1 },
      ],
    };
  }

  /** zstd alone does better with some columns, such as times that come four at once, so both ways are measured. */
  #encode({ type, encoding }: Leaf, { values, count, rises }: Column): Encoded {
    const library = this.#library;
    const plainPage = (): Compressed => this.#compressPage((page) => page.appendBytes(values));
    const numbers = encoding === 'DELTA_BINARY_PACKED' ? closeNumbers(values) : undefined;
    if (numbers !== undefined) {
      const data = this.#compressPage((page) => library.deltaBinaryPack(page, numbers, 'INT64'));
      return { encoding: 'DELTA_BINARY_PACKED', data };
    }
    const isPlain = encoding !== undefined || 2 * rises > count;
    const found = isPlain ? undefined : this.#dictionaries.of(values, count, type === 'INT64' ? 8 : undefined);
    if (found === undefined) return { encoding: 'PLAIN', data: plainPage() };
    const data = this.#compressPage((page) => {
      page.appendUint8(found.bits);
      library.writeRleBitPackedHybrid(page, found.indexes, found.bits);
    });
    const dictionary = { ...compress(found.entries), count: found.length };
    const plain = found.length === 1 ? undefined : plainPage();
    return plain !== undefined && plain.bytes.length <= dictionary.bytes.length + data.bytes.length
      ? { encoding: 'PLAIN', data: plain }
      : { encoding: 'RLE_DICTIONARY', data, dictionary };
  }

  /** Compresses the levels together with the values behind them, and keeps the levels for another encoding. */
  #compressPage(writeValues: (page: ByteWriter) => void): Compressed {
    const page = this.#page;
    const levelBytes = page.index;
    writeValues(page);
    const compressed = compress(page.getBytes());
    page.index = levelBytes;
    return compressed;
  }

  #writeDictionary(dictionary: NonNullable<Encoded['dictionary']>): number {
    const header = { num_values: dictionary.count, encoding: 'PLAIN' } as const;
    return this.#writePage(dictionary, { type: 'DICTIONARY_PAGE', dictionary_page_header: header });
  }

  /** Their length stands in front of them. Levels that can only be 0 are not stored. */
  #writeLevels(levels: Uint8Array, highest: number): void {
    if (highest === 0) return;
    const page = this.#page;
    const start = page.index;
    page.appendUint32(0);
    const bytes = this.#library.writeRleBitPackedHybrid(page, levels, 32 - Math.clz32(highest));
    page.view.setUint32(start, bytes, true);
  }

  /** Returns the bytes that the page and its header would have without compression. */
  #writePage({ bytes, rawBytes }: Compressed, header: Omit<PageHeader, `${string}_page_size`>): number {
    const output = this.#output;
    const start = output.offset;
    const sizes = { uncompressed_page_size: rawBytes, compressed_page_size: bytes.length };
    this.#library.writePageHeader(output, { ...header, ...sizes });
    const headBytes = output.offset - start;
    output.appendBytes(bytes);
    releaseMemory(bytes);
    return headBytes + rawBytes;
  }
}

/**
 * The integers as numbers, with which the library is several times as fast as with bigints. `undefined` if two
 * neighbours are too far apart for a delta.
 */
function closeNumbers(values: Buffer): Float64Array | undefined {
  const view = viewOf(values);
  const numbers = new Float64Array(values.length / 8);
  for (let index = 0; index < numbers.length; index += 1) {
    const number = (numbers[index] = readInt64(view, 8 * index));
    if (index > 0 && Math.abs(number - (numbers[index - 1] as number)) > DELTA_MAX) return undefined;
  }
  return numbers;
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
