/**
 * Applies the options `where` and `contains` of a read. They are judged on stored bytes, so only matches are parsed.
 *
 * `conditions.ts` turns the options into tests. The kernel (`kernel-filter.ts`) judges the usual values by them, and
 * the scanner (`field-search.ts`) judges those that the kernel is not sure of. Both must give the same verdict.
 */
import { isUtf8 } from 'node:buffer';
import { flat } from '../base/write-text.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { isPlainString, KIND, testsOf, type ValueTest } from './conditions.ts';
import { FieldSearch } from './field-search.ts';
import { afterSpace, JsonProblem, OPEN_BRACE, scanJson } from './json-scanner.ts';
import { KernelFilter, MATCHES, UNSURE } from './kernel-filter.ts';

export type { FieldCondition, FieldValue, Where } from './conditions.ts';

const ESCAPE = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g;

export class ContentFilter {
  /** See `ReadFilter.requiredStrings`. */
  readonly requiredStrings: readonly (readonly string[])[];
  readonly #tests: readonly ValueTest[];
  // The judges are made when they are first needed, because many filters are only checked, or meet no record.
  #kernel: KernelFilter | undefined;
  #scanner: ScannerFilter | undefined;

  private constructor(tests: readonly ValueTest[]) {
    this.#tests = tests;
    this.requiredStrings = tests
      .filter(({ kind, isNegated }) => kind === KIND.equals && !isNegated)
      .map(({ operands }) => operands)
      .filter((operands) => operands.every(isPlainString));
  }

  /** Returns `undefined` if the options select nothing. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming a bad option. */
  static of(where: unknown, contains: unknown): ContentFilter | undefined {
    const tests = testsOf(where, contains);
    return tests.length === 0 ? undefined : new ContentFilter(tests);
  }

  apply(batch: RecordBatch): RecordBatch {
    if (batch.length === 0) return batch;
    const verdicts = (this.#kernel ??= new KernelFilter(this.#tests)).verdictsOf(batch);
    const matches: number[] = [];
    for (let index = 0; index < verdicts.length; index += 1) {
      const verdict = verdicts[index];
      if (verdict === MATCHES || (verdict === UNSURE && this.#scan(batch.value(index)))) matches.push(index);
    }
    return batch.pick(matches);
  }

  includes(value: Buffer): boolean {
    const verdict = (this.#kernel ??= new KernelFilter(this.#tests)).verdictOf(value);
    return verdict === UNSURE ? this.#scan(value) : verdict === MATCHES;
  }

  #scan(value: Buffer | null): boolean {
    return value !== null && (this.#scanner ??= new ScannerFilter(this.#tests)).includes(value);
  }
}

class ScannerFilter {
  readonly #texts: string[] = [];
  readonly #fields: { readonly isNegated: boolean; readonly searches: readonly FieldSearch[] }[] = [];
  readonly #searches: readonly FieldSearch[];

  constructor(tests: readonly ValueTest[]) {
    for (const test of tests) {
      if (test.kind === KIND.anywhere) this.#texts.push(test.operands[0] as string);
      else this.#fields.push({ isNegated: test.isNegated, searches: FieldSearch.of(test) });
    }
    this.#searches = this.#fields.flatMap(({ searches }) => searches);
  }

  includes(value: Buffer): boolean {
    return (this.#texts.length === 0 || this.#hasTexts(value)) && (this.#fields.length === 0 || this.#hasFields(value));
  }

  #hasTexts(value: Buffer): boolean {
    const stored = value.toString();
    let decoded: string | undefined;
    return this.#texts.every((text) => stored.includes(text) || (decoded ??= withoutEscapes(stored)).includes(text));
  }

  #hasFields(value: Buffer): boolean {
    if (value[afterSpace(value, 0)] !== OPEN_BRACE) return false;
    // A JSON view reads what is not UTF-8 with replacement characters.
    const json = isUtf8(value) ? value : Buffer.from(flat(value.toString()));
    const all = this.#searches;
    for (const search of all) search.reset();
    try {
      scanJson(json, (nameStart, nameEnd, start, end) => {
        for (const search of all) search.see(json, nameStart, nameEnd, start, end);
      });
    } catch (error) {
      if (error instanceof JsonProblem) return false;
      throw error;
    }
    return this.#fields.every(({ isNegated, searches }) => searches.some(({ isFound }) => isFound) !== isNegated);
  }
}

/** Decodes the escapes of JSON in any text, since a line of plain text may hold JSON too. */
function withoutEscapes(text: string): string {
  return text.replace(ESCAPE, (escape) => JSON.parse(`"${escape}"`) as string);
}
