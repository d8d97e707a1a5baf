/** The compressed blocks of a zstd frame. RFC 8878, section 3.1.1.3. */
import { Input, malformed, type Output } from './buffers.ts';
import { BackwardBits, decodeHuffman, fseTable, readFseTable, readHuffmanTable, type Table } from './zstd-entropy.ts';

export const BLOCK_BYTES_MAX = 131_072;

const LITERALS = { raw: 0, run: 1, huffman: 2 } as const;
const MODE = { predefined: 0, run: 1, described: 2 } as const;

/** How one of the three numbers of a sequence is coded: a symbol gives a base, and a count of bits to add to it. */
interface Code {
  readonly extraBits: readonly number[];
  readonly bases: readonly number[];
  readonly logMax: number;
  readonly predefined: Table;
}

function code(least: number, extraBits: readonly number[], logMax: number, predefined: Table): Code {
  const bases = [least];
  for (const bits of extraBits.slice(0, -1)) bases.push((bases.at(-1) as number) + (1 << bits));
  return { extraBits, bases, logMax, predefined };
}

const times = (count: number, value: number): number[] => new Array<number>(count).fill(value);
const range = (first: number, last: number): number[] =>
  times(last - first + 1, first).map((_, index) => first + index);

const LITERAL_LENGTH = code(
  0,
  [...times(16, 0), 1, 1, 1, 1, 2, 2, 3, 3, 4, ...range(6, 16)],
  9,
  fseTable(6, [4, 3, ...times(11, 2), 1, 1, 1, ...times(9, 2), 3, 2, ...times(5, 1), ...times(4, -1)]),
);
const MATCH_LENGTH = code(
  3,
  [...times(32, 0), 1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5, ...range(7, 16)],
  9,
  fseTable(6, [1, 4, 3, ...times(6, 2), ...times(37, 1), ...times(7, -1)]),
);
/** Symbol 31 would reach back further than any batch is long. */
const OFFSET = code(1, range(0, 30), 8, fseTable(5, [...times(6, 1), 2, 2, 2, ...times(15, 1), ...times(5, -1)]));

function readNumber(bits: BackwardBits, { bases, extraBits }: Code, cell: number): number {
  const base = bases[cell & 0xff] as number;
  const count = extraBits[cell & 0xff] as number;
  if (count === 0) return base;
  return base + (count <= 24 ? bits.read(count) : (bits.read(count - 16) << 16) | bits.read(16));
}

function checkSize(bytes: number): number {
  if (bytes > BLOCK_BYTES_MAX) throw malformed('a block decompresses to more than 128 KiB');
  return bytes;
}

/** One for each frame: a block may use the tables and the offsets of those before it. */
export class ZstdBlocks {
  #huffman: Table | undefined;
  readonly #tables = new Map<Code, Table>();
  readonly #recent: [number, number, number] = [1, 4, 8];

  decode(block: Input, output: Output): void {
    const start = output.length;
    const literals = this.#readLiterals(block);
    let count = block.byte();
    if (count === 255) count = 0x7f00 + block.integer(2);
    else if (count >= 128) count = ((count - 128) << 8) + block.byte();
    if (count > 0) this.#runSequences(block, count, literals, output);
    if (block.left > 0) throw malformed('a block has bytes after its end');
    output.copy(literals, literals.left);
    checkSize(output.length - start);
  }

  #readLiterals(block: Input): Input {
    const first = block.byte();
    const [kind, format] = [first & 3, (first >> 2) & 3];
    if (kind === LITERALS.raw || kind === LITERALS.run) {
      const size = checkSize(format & 1 ? (first >> 4) + 16 * block.integer((format + 1) / 2) : first >> 3);
      return kind === LITERALS.raw ? block.part(size) : new Input(Buffer.alloc(size, block.byte()));
    }
    const width = Math.max(2, format + 1);
    const sizes = (first >> 4) + 16 * block.integer(width);
    const sizeRange = 1 << (4 * width + 2);
    const literals = Buffer.allocUnsafe(checkSize(sizes % sizeRange));
    const coded = block.part(Math.floor(sizes / sizeRange));
    if (kind === LITERALS.huffman) this.#huffman = readHuffmanTable(coded);
    if (this.#huffman === undefined) throw malformed('a block repeats a Huffman tree that none has defined');
    const target = new Input(literals);
    const leadingStreams = format === 0 ? [] : [coded.integer(2), coded.integer(2), coded.integer(2)];
    for (const bytes of leadingStreams) {
      decodeHuffman(coded.part(bytes), this.#huffman, target.part(Math.ceil(literals.length / 4)).bytes);
    }
    decodeHuffman(coded, this.#huffman, literals.subarray(target.at));
    return new Input(literals);
  }

  #readTable(block: Input, of: Code, mode: number): Table {
    const symbolMax = of.bases.length - 1;
    let table = this.#tables.get(of);
    if (mode === MODE.predefined) table = of.predefined;
    else if (mode === MODE.described) table = readFseTable(block, of.logMax, symbolMax);
    else if (mode === MODE.run) {
      const symbol = block.byte();
      table = symbol > symbolMax ? undefined : { log: 0, cells: [symbol] };
    }
    if (table === undefined) throw malformed('a block uses an FSE table that does not exist');
    this.#tables.set(of, table);
    return table;
  }

  #runSequences(block: Input, count: number, literals: Input, output: Output): void {
    const start = output.length;
    const modes = block.byte();
    if (modes & 3) throw malformed('a block sets reserved bits');
    const literalTable = this.#readTable(block, LITERAL_LENGTH, modes >> 6);
    const offsetTable = this.#readTable(block, OFFSET, (modes >> 4) & 3);
    const matchTable = this.#readTable(block, MATCH_LENGTH, (modes >> 2) & 3);
    const bits = new BackwardBits(block);
    let literalCell = bits.firstCell(literalTable);
    let offsetCell = bits.firstCell(offsetTable);
    let matchCell = bits.firstCell(matchTable);
    for (let done = 1; ; done += 1) {
      const offset = readNumber(bits, OFFSET, offsetCell);
      const matchBytes = readNumber(bits, MATCH_LENGTH, matchCell);
      const literalBytes = readNumber(bits, LITERAL_LENGTH, literalCell);
      checkSize(output.length - start + literalBytes + matchBytes);
      output.copy(literals, literalBytes);
      output.match(this.#distance(offset, literalBytes), matchBytes);
      if (done === count) break;
      literalCell = bits.nextCell(literalTable, literalCell);
      matchCell = bits.nextCell(matchTable, matchCell);
      offsetCell = bits.nextCell(offsetTable, offsetCell);
    }
    bits.checkEnd();
  }

  /** The offsets 1 to 3 name recent distances. */
  #distance(offset: number, literalBytes: number): number {
    const recent = this.#recent;
    const index = literalBytes === 0 ? offset : offset - 1;
    if (index === 0) return recent[0];
    let distance = offset - 3;
    if (offset <= 3) distance = index === 3 ? recent[0] - 1 : (recent[index] as number);
    if (index > 1) recent[2] = recent[1];
    recent[1] = recent[0];
    recent[0] = distance;
    return distance;
  }
}
