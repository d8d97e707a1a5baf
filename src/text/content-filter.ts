/** The option `where` of a read. It is judged on stored bytes, so only matches are parsed. */
import { isUtf8 } from 'node:buffer';
import { flat } from '../base/write-text.ts';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import { invalid, isPlainObject, shown } from '../errors/argument-checks.ts';
import { quote } from '../errors/quote.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { JsonField, LEVELS_MAX } from './json-field.ts';
import { afterSpace, JsonProblem, OPEN_BRACE, OPEN_BRACKET, scanJson } from './json-scanner.ts';

/** What a field is compared with. */
export type FieldValue = string | number | boolean | null;

/** By the path of a field, as for `keyField`: its value, or a list of the values that it may have. */
export type Where = Readonly<Record<string, FieldValue | readonly FieldValue[]>>;

/** Verdicts of `where.h`. */
const UNSURE = 0;
const MATCHES = 2;
const FIELDS_MAX = 64;
/** The kernel goes through a list value by value, so a `Set` is faster for a longer one. */
const KERNEL_NAMES_MAX = 256;

type Condition = readonly [path: string, values: readonly FieldValue[]];

/** The kernel judges the usual values, and the scanner those that it is not sure of. */
export class ContentFilter {
  /** See `ReadFilter.requiredStrings`. */
  readonly requiredStrings: readonly (readonly string[])[];
  readonly #fields: readonly JsonField<boolean>[];
  /** By field: its path and its values, as `where.h` takes them. Absent if they are not for the kernel. */
  readonly #names: readonly (readonly string[])[] | undefined;
  readonly #texts: readonly string[];
  readonly #hasWhere: boolean;
  /** While the memory has this input version, the names are still in it. */
  #inputVersion = -1;

  private constructor(where: Where | undefined, contains: unknown) {
    const conditions = where === undefined ? [] : conditionsOf(where);
    const texts: unknown[] = contains === undefined ? [] : [contains].flat();
    if (!texts.every((text) => typeof text === 'string'))
      throw invalid('contains must be a string or a list of strings');
    this.#texts = texts;
    this.#hasWhere = where !== undefined;
    this.requiredStrings = conditions.map(([, values]) => values).filter((values) => values.every(isPlainString));
    this.#fields = conditions.map(([path, values]) => new JsonField(path, isOneOf(new Set(values))));
    const names = conditions.map(([path, values]) => [
      path,
      ...values.map((value) => (typeof value === 'string' ? `"${value}"` : String(value))),
    ]);
    const all = names.flat();
    const bytes = all.length <= KERNEL_NAMES_MAX ? Buffer.from(flat(all.join('\n'))) : undefined;
    if (contains !== undefined) return;
    // The replacement character may stand for bytes that are not UTF-8, or for an unpaired surrogate.
    if (bytes?.includes('\ufffd') === false && bytes.length <= (textMemory()?.names.length ?? -1)) this.#names = names;
  }

  /** Returns `undefined` if the options do not select by values. */
  static of(where: Where | undefined, contains: unknown): ContentFilter | undefined {
    return where === undefined && contains === undefined ? undefined : new ContentFilter(where, contains);
  }

  apply(batch: RecordBatch): RecordBatch {
    const verdicts = this.#verdictsOf(batch);
    const matches: number[] = [];
    for (let index = 0; index < verdicts.length; index += 1) {
      const verdict = verdicts[index];
      if (verdict === MATCHES || (verdict === UNSURE && this.#scan(batch.value(index)))) matches.push(index);
    }
    return batch.pick(matches);
  }

  includes(value: Buffer): boolean {
    const memory = this.#prepared();
    if (memory === undefined || value.length > memory.input.length) return this.#scan(value);
    const { input, kernel } = memory;
    input.set(value);
    const verdict = kernel.judge(input.byteOffset, input.byteOffset + value.length, this.#fields.length);
    return verdict === UNSURE ? this.#scan(value) : verdict === MATCHES;
  }

  /** The kernel gets as many records at once as fit its rows and input. */
  #verdictsOf(batch: RecordBatch): Uint8Array {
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
      kernel.judge_records(end - first, start, this.#fields.length);
      valueKinds.copy(verdicts, first, 0, end - first);
    }
    return verdicts;
  }

  /** The kernel's memory with the names in it; `undefined` if the scanner has to judge everything. */
  #prepared(): TextMemory | undefined {
    const memory = this.#names && textMemory();
    if (memory === undefined || memory.inputVersion === this.#inputVersion) return memory;
    let count = 0;
    let end = 0;
    for (const [field, names] of this.#names?.entries() ?? []) {
      for (const name of names) memory.nameEnds[count++] = end += memory.names.write(flat(name), end);
      memory.paths[field + 1] = count;
    }
    this.#inputVersion = memory.inputVersion += 1;
    return memory;
  }

  #scan(value: Buffer | null): boolean {
    if (value === null || !this.#texts.every((text) => hasText(value.toString(), text))) return false;
    if (!this.#hasWhere) return true;
    if (value[afterSpace(value, 0)] !== OPEN_BRACE) return false;
    // As a JSON view reads it.
    const json = isUtf8(value) ? value : Buffer.from(flat(value.toString()));
    const fields = this.#fields;
    for (const field of fields) field.reset();
    try {
      scanJson(json, (nameStart, nameEnd, start, end) => {
        for (const field of fields) field.see(json, nameStart, nameEnd, start, end);
      });
    } catch (error) {
      if (error instanceof JsonProblem) return false;
      throw error;
    }
    return fields.every((field) => field.valueIn(json, 1, () => false));
  }
}

/** The replacement character may stand for bytes that are not UTF-8, and an unpaired surrogate has no bytes. */
function isPlainString(value: unknown): value is string {
  return typeof value === 'string' && value.isWellFormed() && !value.includes('\ufffd');
}

function hasText(value: string, text: string): boolean {
  const decoded = (escape: string): string => JSON.parse(`"${escape}"`) as string;
  return value.includes(text) || value.replace(/\\(u[\da-fA-F]{4}|["\\/bfnrt])/g, decoded).includes(text);
}

function isOneOf(values: ReadonlySet<unknown>): (json: Buffer, start: number, end: number) => boolean {
  return (json, start, end) =>
    json[start] !== OPEN_BRACE &&
    json[start] !== OPEN_BRACKET &&
    values.has(JSON.parse(json.toString('utf8', start, end)));
}

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` for what is no `Where`. */
export function conditionsOf(where: unknown): Condition[] {
  if (!isPlainObject(where)) throw invalid(`where must be a plain object of fields and values, not ${shown(where)}`);
  const entries: [string, unknown][] = Object.entries(where);
  if (entries.length > FIELDS_MAX) throw invalid(`where must not have more than ${FIELDS_MAX} fields`);
  return entries.map(([path, wanted]) => {
    const field = `field ${quote(path)} of where`;
    if (!path.isWellFormed()) throw invalid(`${field} must not contain an unpaired surrogate`);
    if (path.split('.', LEVELS_MAX + 1).length > LEVELS_MAX)
      throw invalid(`${field} must not be more than ${LEVELS_MAX} levels deep`);
    const values = Array.from<unknown>(Array.isArray(wanted) ? wanted : [wanted]);
    for (const value of values) {
      if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)) continue;
      const advice = isPlainObject(value)
        ? ': only equality is tested, and an inner field has a path such as user.id'
        : '';
      throw invalid(
        `${field} must be a string, a finite number, a boolean, null or a list of these, not ${shown(value)}${advice}`,
      );
    }
    return [path, values as FieldValue[]];
  });
}
