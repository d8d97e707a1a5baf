/** Searches valid JSON for a value that meets a test of `where`. The kernel does the same in `where.h`. */
import { flat } from '../base/write-text.ts';
import { type FieldValue, KIND, ORDER, type ValueTest } from './conditions.ts';
import { compareNumber, integerOf, isDecimal } from './exact-number.ts';
import { afterName } from './json-field.ts';
import { afterSpace, BACKSLASH, OPEN_BRACE, OPEN_BRACKET, QUOTE, TO_CLOSING } from './json-scanner.ts';

/** Whether a string, a number, a boolean or null fits the operands of a test. `written` is its JSON. */
type Fits = (written: string) => boolean;

/** What may follow a name or a value. */
const ENDINGS: ReadonlySet<number | undefined> = new Set([...Buffer.from(' \t\r\n,:]}'), undefined]);
export const INDEX: RegExp = /^(0|[1-9]\d{0,8})$/;

/**
 * Follows one path. In an object it tries every name that fits, since names may hold dots, and the last of equal names
 * counts, as for `JSON.parse`. In an array, an index picks one element, and any other name tries all of them.
 */
export class FieldSearch {
  readonly #path: Buffer;
  /** By level: where its name ends in the path. */
  readonly #ends: number[] = [];
  /** By level: the index that its name spells, if any. */
  readonly #indexes: readonly (number | undefined)[];
  /** Absent if any value will do. */
  readonly #fits: Fits | undefined;
  /** The hits among the members that `see` was shown. */
  #hits = 0;

  private constructor(path: string, fits: Fits | undefined) {
    const names = path.split('.');
    this.#path = Buffer.from(flat(path));
    for (const name of names) this.#ends.push(this.#startOf(this.#ends.length) + Buffer.byteLength(flat(name)));
    this.#indexes = names.map((name) => (INDEX.test(name) ? Number(name) : undefined));
    this.#fits = fits;
  }

  /** Returns one search for each path of the test. */
  static of(test: ValueTest): FieldSearch[] {
    const fits = fitsOf(test);
    return test.paths.map((path) => new FieldSearch(path, fits));
  }

  get isFound(): boolean {
    return this.#hits !== 0;
  }

  /** The caller resets the search before each value. It scans the value once, and shows its members to `see`. */
  reset(): void {
    this.#hits = 0;
  }

  see(json: Buffer, nameStart: number, nameEnd: number, start: number, end: number): void {
    this.#hits = this.#withMember(this.#hits, 0, json, nameStart, nameEnd, start, end);
  }

  #startOf(level: number): number {
    return level === 0 ? 0 : (this.#ends[level - 1] as number) + 1;
  }

  /** `hits` has a bit for each level, which is set if the name that ends there has led to a fitting value. */
  #withMember(hits: number, level: number, json: Buffer, name: number, nameEnd: number, start: number, end: number) {
    const last = this.#ends.indexOf(afterName(this.#path, this.#startOf(level), json, name, nameEnd));
    if (last < 0) return hits;
    return this.#leads(last + 1, json, start, end) ? hits | (1 << last) : hits & ~(1 << last);
  }

  /** Whether the path from this level on leads from the value to one that fits. */
  #leads(level: number, json: Buffer, start: number, end: number): boolean {
    const isThere = level === this.#ends.length;
    if (isThere && this.#fits === undefined) return true;
    if (json[start] === OPEN_BRACKET) return this.#leadsInArray(level, json, start, end);
    if (json[start] === OPEN_BRACE) return !isThere && this.#leadsInObject(level, json, start);
    return isThere && this.#fits?.(json.toString('utf8', start, end)) === true;
  }

  #leadsInObject(level: number, json: Buffer, start: number): boolean {
    let hits = 0;
    let name = afterSpace(json, start + 1);
    while (json[name] === QUOTE) {
      const nameEnd = afterValue(json, name);
      const value = afterSpace(json, afterSpace(json, nameEnd) + 1);
      const valueEnd = afterValue(json, value);
      hits = this.#withMember(hits, level, json, name, nameEnd, value, valueEnd);
      const next = afterSpace(json, valueEnd);
      if (json[next] === OPEN_BRACE + TO_CLOSING) break;
      name = afterSpace(json, next + 1);
    }
    return hits !== 0;
  }

  /** Without an index, the loop steps over the brackets of inner arrays, so that their depth costs nothing. */
  #leadsInArray(level: number, json: Buffer, start: number, end: number): boolean {
    const wanted = this.#indexes[level];
    for (let at = start + 1, index = 0; at < end; at += 1) {
      if (ENDINGS.has(json[at]) || (wanted === undefined && json[at] === OPEN_BRACKET)) continue;
      const elementEnd = afterValue(json, at);
      if (index++ === wanted) return this.#leads(level + 1, json, at, elementEnd);
      if (wanted === undefined && this.#leads(level, json, at, elementEnd)) return true;
      at = elementEnd;
    }
    return false;
  }
}

function afterValue(json: Buffer, start: number): number {
  let at = start;
  for (let depth = 0; depth > 0 || !ENDINGS.has(json[at]); at += 1) {
    const byte = json[at];
    if (byte === OPEN_BRACE || byte === OPEN_BRACKET) depth += 1;
    else if (byte === OPEN_BRACE + TO_CLOSING || byte === OPEN_BRACKET + TO_CLOSING) depth -= 1;
    else if (byte === QUOTE) for (at += 1; json[at] !== QUOTE;) at += json[at] === BACKSLASH ? 2 : 1;
  }
  return at;
}

function fitsOf({ kind, operands, orders = [] }: ValueTest): Fits | undefined {
  if (kind === KIND.exists) return undefined;
  if (kind === KIND.equals) return isOneOf(new Set(operands));
  return (written) => {
    const value = JSON.parse(written) as FieldValue;
    if (kind === KIND.contains) return typeof value === 'string' && value.includes(operands[0] as string);
    return operands.every((bound, index) => (orderOf(value, written, bound) & (orders[index] as number)) !== 0);
  };
}

function isOneOf(values: ReadonlySet<unknown>): Fits {
  return (written) => {
    const value: unknown = JSON.parse(written);
    if (values.has(value)) return true;
    if (!Number.isInteger(value) || Number.isSafeInteger(value)) return false;
    const { integer, hasFraction } = integerOf(written);
    return !hasFraction && values.has(integer);
  };
}

/** Returns 0 if the value cannot be compared with the bound. */
function orderOf(value: FieldValue, written: string, bound: FieldValue): number {
  if (typeof bound === 'string') {
    if (typeof value !== 'string') return 0;
    return value === bound ? ORDER.same : value < bound ? ORDER.below : ORDER.above;
  }
  const text = typeof value === 'string' ? value : written;
  if (!isDecimal(text)) return 0;
  const sign = compareNumber(text, bound as number | bigint);
  return sign === 0 ? ORDER.same : sign < 0 ? ORDER.below : ORDER.above;
}
