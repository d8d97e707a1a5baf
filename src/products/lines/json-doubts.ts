/**
 * Finds values that were meant as JSON and would stop a JSON reader. Scanning them all would take longer than storing
 * them, so most are judged by a few of their bytes.
 */
import type { PackedValues } from '../../internal.ts';
import { gluedAdvice, isJson, type OptionNames, type Warn } from '../../text/input-forms.ts';
import { afterSpace, OPEN_BRACE, OPEN_BRACKET, QUOTE, TO_CLOSING } from '../../text/json-scanner.ts';

const SPACE = 0x20;
const REMEDY = "json().read() stops at such a record unless it has onInvalid: 'skip'";
const SEAM = /\}[ \t\r]*(?:\]\[)?\{/g;

/** The lines that hold several JSON objects, each by its index and with the option that reads it. */
export function gluedLines(lines: PackedValues, names: OptionNames): Map<number, string> {
  const { bytes, ranges } = lines;
  const [start = 0] = ranges;
  const found = new Map<number, string>();
  let next = 0;
  for (const seam of bytes.toString('latin1', start, ranges.at(-1)).matchAll(SEAM)) {
    if (start + seam.index < (ranges[2 * next] ?? Infinity)) continue;
    while ((ranges[2 * next + 1] as number) <= start + seam.index) next += 1;
    const advice = gluedAdvice(lines.value(next), names);
    if (advice !== undefined) found.set(next, advice);
    next += 1;
  }
  return found;
}

/** Warns of the first line that is no JSON, in an input that begins with a JSON object or array. */
export class JsonLinesWatch {
  readonly #warn: Warn;
  #state: 'undecided' | 'json' | 'done' = 'undecided';

  constructor(warn: Warn) {
    this.#warn = warn;
  }

  /** `first` is the number of the first of the lines. An unended line may be cut off behind any inner brace. */
  see(lines: PackedValues, first: number, isUnended: boolean): void {
    let index = 0;
    for (; this.#state === 'undecided' && index < lines.length; index += 1) {
      this.#decide(lines.value(index), first + index);
    }
    for (; this.#state === 'json'; index += 1) {
      if (!isUnended) index = nextOpenLine(lines, index);
      if (index >= lines.length) return;
      const line = lines.value(index);
      if (!isJson(line)) this.#say(first + index, afterSpace(line, 0) === line.length ? 'blank' : 'not valid JSON');
    }
  }

  #decide(line: Buffer, number: number): void {
    const start = afterSpace(line, 0);
    if (start === line.length) return;
    const isUsual = line[start] === OPEN_BRACE && line[start + 1] === QUOTE;
    this.#state = isEnclosed(line, start, line.length) && (isUsual || isJson(line)) ? 'json' : 'done';
    if (this.#state === 'json' && number > 1) this.#say(1, 'blank');
  }

  #say(line: number, what: string): void {
    this.#state = 'done';
    this.#warn(`line ${line} is ${what}, but is stored as a record among JSON lines: ${REMEDY}`);
  }
}

/** The index of the first line from `from` on that is not enclosed, or the number of lines. */
function nextOpenLine({ bytes, ranges }: PackedValues, from: number): number {
  let at = 2 * from;
  for (const { length } = ranges; at < length; at += 2) {
    const start = ranges[at] as number;
    const end = ranges[at + 1] as number;
    // `{` and `}`: this runs for each line, and the usual one needs no more.
    if (bytes[start] === 0x7b && bytes[end - 1] === 0x7d) continue;
    if (!isEnclosed(bytes, start, end)) break;
  }
  return at / 2;
}

/** Whether the range begins and ends as an object or an array does. */
function isEnclosed(bytes: Buffer, start: number, end: number): boolean {
  let first = start;
  let last = end - 1;
  while (first < last && (bytes[first] as number) <= SPACE) first += 1;
  while (first < last && (bytes[last] as number) <= SPACE) last -= 1;
  const opening = bytes[first];
  return first < last && (opening === OPEN_BRACE || opening === OPEN_BRACKET) && bytes[last] === opening + TO_CLOSING;
}
