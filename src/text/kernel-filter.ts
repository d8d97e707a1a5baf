/** Has the kernel (`where.h`) judge values by the tests of a filter. */
import { flat } from '../base/write-text.ts';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { type FieldValue, isPlainString, KIND, ORDER, type ValueTest } from './conditions.ts';
import { INDEX } from './field-search.ts';

/** The verdicts of `where.h`. Any other means that the value does not match. */
export const UNSURE = 0;
export const MATCHES = 2;

/** The types of operands in `where.h`. */
const TYPE = { string: 0, number: 8, literal: 16 } as const;
const NEGATED = 1 << 16;
/** The kernel goes through a list value by value, so a `Set` is faster for a longer one. */
const NAMES_MAX = 256;
/** The kernel compares a text afresh at each place where it may begin, which is slow for a long one. */
const SEARCHED_BYTES_MAX = 256;
const TAG_MAX = 255;
/** The tag and the two quotes. */
const NAME_OVERHEAD_BYTES = 3;

/** A path or an operand, as `where.h` describes it. */
interface Name {
  readonly tag: number;
  readonly text: string;
  readonly number?: number;
}

export class KernelFilter {
  readonly #count: number;
  readonly #names: Name[] = [];
  /** The tests, as `where.h` reads them from `paths`. */
  readonly #words: number[] = [];
  /** The room that the names need. It is `Infinity` if the kernel cannot take the tests. */
  readonly #bytes: number = Infinity;
  /** While the memory has this input version, the tests are still in it. */
  #inputVersion = -1;

  constructor(tests: readonly ValueTest[]) {
    this.#count = tests.length;
    const count = tests.reduce((sum, { paths, operands }) => sum + paths.length + operands.length, 0);
    if (count >= NAMES_MAX || tests.some(searchesLongText)) return;
    const names = this.#names;
    for (const { kind, isNegated, paths, operands, orders } of tests) {
      this.#words.push(kind | (isNegated ? NEGATED : 0), names.length);
      this.#words.push(names.push(...paths.map(pathName)));
      this.#words.push(names.push(...operands.map((operand, index) => operandName(operand, orders?.[index]))));
    }
    if (!names.every(({ text }) => isPlainString(text))) return;
    this.#bytes = names.reduce((sum, { text }) => sum + NAME_OVERHEAD_BYTES + Buffer.byteLength(flat(text)), 0);
  }

  verdictOf(value: Buffer): number {
    const memory = this.#prepared();
    if (memory === undefined || value.length > memory.input.length) return UNSURE;
    const { input, kernel } = memory;
    input.set(value);
    return kernel.judge(input.byteOffset, input.byteOffset + value.length, this.#count);
  }

  /** The kernel gets as many records at once as fit its rows and input. */
  verdictsOf(batch: RecordBatch): Uint8Array {
    const verdicts = new Uint8Array(batch.length);
    const memory = this.#prepared();
    if (memory === undefined) return verdicts;
    const { input, valueStarts, valueKinds, kernel } = memory;
    const { bytes, positions, headerBytes } = batch.places();
    for (let first = 0, end: number; first < batch.length; first = Math.max(first + 1, end)) {
      const start = positions[first] as number;
      end = Math.min(batch.length, first + valueStarts.length);
      while (end > first && (positions[end] ?? bytes.length) - start > input.length) end = (first + end) >>> 1;
      if (end === first) continue;
      input.set(bytes.subarray(start, positions[end]));
      valueStarts.set(positions.subarray(first, end));
      valueKinds.set(headerBytes.subarray(first, end));
      kernel.judge_records(end - first, start, this.#count);
      valueKinds.copy(verdicts, first, 0, end - first);
    }
    return verdicts;
  }

  /** Returns the kernel's memory with the tests in it, or `undefined` if the scanner has to judge everything. */
  #prepared(): TextMemory | undefined {
    const memory = textMemory();
    if (memory === undefined || this.#bytes > memory.names.length) return undefined;
    if (memory.inputVersion === this.#inputVersion) return memory;
    let end = 0;
    for (const [index, { tag, text, number = 0 }] of this.#names.entries()) {
      memory.names[end++] = tag;
      end += memory.names.write(flat(`"${text}"`), end);
      memory.nameEnds[index] = end;
      memory.times[index] = number;
    }
    memory.paths.set(this.#words);
    this.#inputVersion = memory.inputVersion += 1;
    return memory;
  }
}

function searchesLongText({ kind, operands: [text] }: ValueTest): boolean {
  const isSearch = kind === KIND.anywhere || kind === KIND.contains;
  return isSearch && Buffer.byteLength(flat(text as string)) > SEARCHED_BYTES_MAX;
}

function pathName(path: string): Name {
  const lastName = path.slice(path.lastIndexOf('.') + 1);
  const bytes = Buffer.byteLength(flat(lastName));
  return { tag: bytes > TAG_MAX || INDEX.test(lastName) ? 0 : bytes, text: path };
}

function operandName(operand: FieldValue, orders: number = ORDER.same): Name {
  if (typeof operand === 'string') return { tag: TYPE.string | orders, text: operand };
  if (operand === null || typeof operand === 'boolean') return { tag: TYPE.literal | orders, text: String(operand) };
  const isInteger = typeof operand === 'bigint' || Number.isSafeInteger(operand);
  return { tag: TYPE.number | orders, text: isInteger ? String(operand) : '', number: Number(operand) };
}
