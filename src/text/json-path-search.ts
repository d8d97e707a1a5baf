/**
 * Decides which values of a JSON input are records. With a path, they are the elements of the array at that path in
 * each value of the top level. Without one, the beginning decides: an input that begins with an array holds only arrays
 * of records, as concatenated files do, and any other is a sequence, whose arrays stay whole.
 *
 * The splitter reports the names and values that lie outside records. A value's depth is the number of objects and
 * arrays around it.
 */
import { quote } from '../errors/quote.ts';
import type { OptionNames } from './input-forms.ts';
import { OPEN_BRACE, OPEN_BRACKET } from './json-scanner.ts';

/** An open object or array on the way to the records. */
interface Step {
  /** The path from there on. */
  readonly rest: string;
  /** The index of an array's next element. An object has none. */
  index: number | undefined;
}

export class JsonPathSearch {
  readonly #path: string | undefined;
  readonly #names: OptionNames;
  readonly #fault: (problem: string) => Error;
  readonly #steps: Step[] = [];
  /** The name of the last step's current member. The splitter sets it. */
  memberName = '';
  /** The depth of the elements of the open array of records, or -1 if none is open. */
  #listDepth = -1;
  #hasFoundList = false;

  /** `fault` makes the error for an input that has its records elsewhere. */
  constructor(path: string | undefined, names: OptionNames, fault: (problem: string) => Error) {
    this.#path = path;
    this.#names = names;
    this.#fault = fault;
  }

  /** Whether the records so far were values of a sequence, and in no array. */
  get isSequence(): boolean {
    return this.#path === undefined && !this.#hasFoundList;
  }

  hasRecordsAt(depth: number): boolean {
    return depth === this.#listDepth || (depth === 0 && this.isSequence);
  }

  /** Whether the search must see each name and value at this depth, because the path may lead through it. */
  isLookingAt(depth: number): boolean {
    return depth === this.#steps.length;
  }

  /**
   * Returns whether the value that begins with `byte` is a record. `mayBeList` is false if the input so far rules out
   * that an array at the top level holds records.
   */
  beginValue(byte: number, depth: number, mayBeList: boolean): boolean {
    if (depth === this.#listDepth) return true;
    if (this.#path !== undefined) {
      if (this.isLookingAt(depth)) this.#follow(this.#path, byte, depth);
    } else if (byte === OPEN_BRACKET && mayBeList) this.#beginList(depth);
    else if (this.#hasFoundList) {
      throw this.#fault(
        'the input begins with an array of records, so only such arrays may follow it: to store each value whole, ' +
          `put each on a line and use ${this.#names.lines}`,
      );
    }
    return this.isSequence;
  }

  endValue(depth: number): void {
    if (depth < this.#listDepth) this.#listDepth = -1;
    if (depth < this.#steps.length) this.#steps.pop();
    if (depth > 0 || this.#path === undefined) return;
    if (!this.#hasFoundList) {
      const { path, json } = this.#names;
      throw this.#fault(
        `the JSON value that ends here has no array ${quote(this.#path)}: check its spelling and case; ${path} takes ` +
          `names joined by dots, such as hits.hits; for an array at the top level, drop it and use ${json}`,
      );
    }
    this.#hasFoundList = false;
  }

  /** Enters the value that begins with `byte` if it is the array of records, or a step on the way to it. */
  #follow(path: string, byte: number, depth: number): void {
    const step = this.#steps.at(-1);
    const name = step?.index === undefined ? this.memberName : String(step.index++);
    if (step?.rest === name) {
      if (byte !== OPEN_BRACKET) throw this.#fault(`${quote(path)} must be an array`);
      if (this.#hasFoundList) throw this.#fault(`${quote(path)} must not be repeated`);
      this.#beginList(depth);
    } else if ((byte === OPEN_BRACE || byte === OPEN_BRACKET) && (step?.rest.startsWith(`${name}.`) ?? true)) {
      const rest = step?.rest.slice(name.length + 1) ?? path;
      this.#steps.push({ rest, index: byte === OPEN_BRACKET ? 0 : undefined });
    }
  }

  #beginList(depth: number): void {
    this.#listDepth = depth + 1;
    this.#hasFoundList = true;
  }
}
