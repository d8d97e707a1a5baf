/** The entropy codes of zstd: finite state entropy (FSE) and Huffman. RFC 8878, section 4. */
import { type Input, malformed } from './buffers.ts';

/** `2 ** log` cells, each `base << 16 | bit count << 8 | symbol`. Huffman cells have no base. */
export interface Table {
  readonly log: number;
  readonly cells: readonly number[];
}

const HUFFMAN_LOG_MAX = 11;
const WEIGHTS_LOG_MAX = 6;
const WEIGHTS_MAX = 255;

function highestBit(value: number): number {
  return 31 - Math.clz32(value);
}

/** Up to 25 bits from a bit position. Those outside the input are 0. */
function bitsAt({ bytes, view }: Input, position: number, count: number): number {
  const at = position >> 3;
  let word = 0;
  if (at >= 0 && at + 4 <= bytes.length) word = view.getInt32(at, true);
  else {
    const end = Math.min(at + 4, bytes.length);
    for (let index = Math.max(0, at); index < end; index += 1) word |= view.getUint8(index) << (8 * (index - at));
  }
  return (word >> (position & 7)) & ((1 << count) - 1);
}

/** The rest of an input, read from its last set bit down. */
export class BackwardBits {
  /** Negative once more was read than there is. */
  left: number = 0;
  readonly #input: Input;

  constructor(input: Input) {
    this.#input = input.part(input.left);
    const last = this.#input.bytes.at(-1) ?? 0;
    if (last === 0) throw malformed('a bit stream has no end mark');
    this.left = 8 * (this.#input.left - 1) + highestBit(last);
  }

  peek(count: number): number {
    return bitsAt(this.#input, this.left - count, count);
  }

  read(count: number): number {
    this.left -= count;
    return bitsAt(this.#input, this.left, count);
  }

  firstCell({ cells, log }: Table): number {
    return cells[this.read(log)] as number;
  }

  nextCell({ cells }: Table, cell: number): number {
    return cells[(cell >> 16) + this.read((cell >> 8) & 0xff)] as number;
  }

  checkEnd(): void {
    if (this.left !== 0) throw malformed('a bit stream does not end with its last symbol');
  }
}

/** `counts` by symbol add up to `2 ** log`, where -1, for "less than one", counts as 1. */
export function fseTable(log: number, counts: readonly number[]): Table {
  const size = 1 << log;
  const symbols = new Array<number>(size).fill(0);
  let free = size;
  for (const [symbol, count] of counts.entries()) if (count < 0) symbols[--free] = symbol;
  let at = 0;
  for (const [symbol, count] of counts.entries()) {
    for (let placed = 0; placed < count; placed += 1) {
      symbols[at] = symbol;
      do at = (at + (size >> 1) + (size >> 3) + 3) & (size - 1);
      while (at >= free);
    }
  }
  const states = counts.map(Math.abs);
  const cells = symbols.map((symbol) => {
    const state = states[symbol] as number;
    states[symbol] = state + 1;
    const bits = log - highestBit(state);
    return (((state << bits) - size) << 16) | (bits << 8) | symbol;
  });
  return { log, cells };
}

export function readFseTable(input: Input, logMax: number, symbolMax: number): Table {
  let position = 8 * input.at;
  const read = (count: number): number => bitsAt(input, (position += count) - count, count);
  const log = 5 + read(4);
  if (log > logMax) throw malformed('an FSE table is too large');
  const counts: number[] = [];
  for (let left = 1 << log; left > 0;) {
    if (counts.length > symbolMax) throw malformed('an FSE table has too many symbols');
    const bits = highestBit(left + 1);
    const shortCodes = (2 << bits) - 2 - left;
    let value = read(bits);
    if (value >= shortCodes && read(1) === 1) value += (1 << bits) - shortCodes;
    counts.push(value - 1);
    left -= Math.abs(value - 1);
    for (let zeros = 3; value === 1 && zeros === 3 && counts.length <= symbolMax;) {
      zeros = read(2);
      counts.push(...[0, 0, 0].slice(0, zeros));
    }
  }
  input.take(Math.ceil(position / 8) - input.at);
  return fseTable(log, counts);
}

export function readHuffmanTable(input: Input): Table {
  const header = input.byte();
  const weights = header < 128 ? readCodedWeights(input.part(header)) : readPlainWeights(input, header - 127);
  const total = weights.reduce((sum, weight) => sum + ((1 << weight) >> 1), 0);
  const log = highestBit(total) + 1;
  const rest = (1 << log) - total;
  if (total === 0 || log > HUFFMAN_LOG_MAX || (rest & (rest - 1)) !== 0)
    throw malformed('a Huffman tree is incomplete');
  weights.push(highestBit(rest) + 1);
  const cells: number[] = [];
  for (let weight = 1; weight <= log; weight += 1) {
    for (let symbol = weights.indexOf(weight); symbol >= 0; symbol = weights.indexOf(weight, symbol + 1)) {
      for (let count = 1 << (weight - 1); count > 0; count -= 1) cells.push(((log + 1 - weight) << 8) | symbol);
    }
  }
  return { log, cells };
}

function readPlainWeights(input: Input, count: number): number[] {
  return [...input.part(Math.ceil(count / 2)).bytes].flatMap((byte) => [byte >> 4, byte & 15]).slice(0, count);
}

/** Two states take turns until the bits run out. */
function readCodedWeights(input: Input): number[] {
  const table = readFseTable(input, WEIGHTS_LOG_MAX, HUFFMAN_LOG_MAX);
  const bits = new BackwardBits(input);
  const weights: number[] = [];
  let [cell, other] = [bits.firstCell(table), bits.firstCell(table)];
  while (bits.left >= 0 && weights.length + 2 <= WEIGHTS_MAX) {
    weights.push(cell & 0xff);
    [cell, other] = [other, bits.nextCell(table, cell)];
    if (bits.left < 0) return [...weights, cell & 0xff];
  }
  throw malformed('a Huffman tree has too few or too many weights');
}

/** Fills `target` from all of `input`. */
export function decodeHuffman(input: Input, { cells, log }: Table, target: Uint8Array): void {
  const bits = new BackwardBits(input);
  for (let index = 0; index < target.length; index += 1) {
    const cell = cells[bits.peek(log)] as number;
    target[index] = cell & 0xff;
    bits.left -= cell >> 8;
  }
  bits.checkEnd();
}
