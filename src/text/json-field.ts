/**
 * A field of JSON lines, by a path such as `user.id` or `items.0.sku`. Names may hold dots themselves: in each object,
 * the longest name that leads to the field counts, and the last of equal ones, as for `JSON.parse`.
 */
import { flat } from '../base/write-text.ts';
import { quote } from '../errors/quote.ts';
import { refuse } from './json-line.ts';
import { BACKSLASH, scanJson } from './json-scanner.ts';
import { stringBytes } from './json-values.ts';

/** What the value from `start` to `end` means, or what is wrong with it. */
export type ValueReader<T> = (json: Buffer, start: number, end: number) => T | string;

const DOT = 0x2e;
/** Each level scans its part of the line again. */
export const LEVELS_MAX = 16;

export class JsonField<T> {
  readonly #path: Buffer;
  readonly #read: ValueReader<T>;
  /** Where the rest of the path begins. */
  #from = 0;
  /** Only names that end before this place in the path count, because the longer ones have led nowhere. */
  #limit = Infinity;
  /** Where in the path the best name so far ends; -1 without one. */
  #matched = -1;
  #start = 0;
  #end = 0;

  constructor(path: string, read: ValueReader<T>) {
    this.#path = Buffer.from(flat(path));
    this.#read = read;
  }

  /** Before each line. The caller scans it, once for all fields, and shows its members to `see`. */
  reset(): void {
    this.#from = 0;
    this.#limit = Infinity;
    this.#matched = -1;
  }

  see(json: Buffer, nameStart: number, nameEnd: number, start: number, end: number): void {
    const path = this.#path;
    const matched = afterName(path, this.#from, json, nameStart, nameEnd);
    if (matched < 0 || matched < this.#matched || (matched < path.length && path[matched] !== DOT)) return;
    this.#found(matched, start, end);
  }

  /** Of the line whose members were seen. `line` is its number, for errors. */
  valueIn(bytes: Buffer, line: number, ifMissing?: () => T): T {
    const json = this.#follow(bytes, 1, line);
    if (json === undefined && ifMissing !== undefined) return ifMissing();
    if (json === undefined) throw this.#refusal(line, 'is missing: give its name, or a path such as user.id');
    const value = this.#read(json, this.#start, this.#end);
    if (typeof value === 'string') throw this.#refusal(line, value);
    return value;
  }

  /** Goes on from the best member of `json`, and returns the object or array that has the field. */
  #follow(json: Buffer, level: number, line: number): Buffer | undefined {
    const from = this.#from;
    while (this.#matched >= 0 && this.#matched < this.#path.length) {
      if (level === LEVELS_MAX) throw this.#refusal(line, `must not be more than ${LEVELS_MAX} levels deep`);
      const tried = this.#matched;
      const inner = json.subarray(this.#start, this.#end);
      this.#enter(inner, tried + 1, Infinity);
      const found = this.#follow(inner, level + 1, line);
      if (found !== undefined) return found;
      this.#enter(json, from, tried);
    }
    return this.#matched < 0 ? undefined : json;
  }

  #enter(json: Buffer, from: number, limit: number): void {
    this.#from = from;
    this.#limit = limit;
    this.#matched = -1;
    let wanted: string | undefined;
    let index = 0;
    scanJson(
      json,
      (nameStart, nameEnd, start, end) => this.see(json, nameStart, nameEnd, start, end),
      undefined,
      (start, end) => {
        wanted ??= this.#path.toString('latin1', from).split('.', 1).join();
        if (this.#matched < 0 && String(index++) === wanted) this.#found(from + wanted.length, start, end);
      },
    );
  }

  #found(matched: number, start: number, end: number): void {
    if (matched >= this.#limit) return;
    this.#matched = matched;
    this.#start = start;
    this.#end = end;
  }

  #refusal(line: number, problem: string): Error {
    return refuse(line, `field ${quote(this.#path.toString())} ${problem}`);
  }
}

/** The position in `path` behind the name, which has its quotes; -1 unless the path has that name at `from`. */
export function afterName(path: Buffer, from: number, json: Buffer, start: number, end: number): number {
  let index = from;
  for (let at = start + 1; at < end - 1; at += 1, index += 1) {
    if (json[at] === BACKSLASH) {
      const name = stringBytes(json, start, end);
      return name?.equals(path.subarray(from, from + name.length)) === true ? from + name.length : -1;
    }
    if (json[at] !== path[index]) return -1;
  }
  return index;
}
