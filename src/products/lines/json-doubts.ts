/**
 * Finds values that were meant as JSON and would stop a JSON reader. They are stored all the same. Scanning them all
 * would take longer than storing them, so most are judged by their ends.
 */
import type { ValueRanges } from '../../internal.ts';
import { isJson, type Warn } from '../../text/input-forms.ts';
import { afterSpace, OPEN_BRACE, OPEN_BRACKET, QUOTE, TO_CLOSING } from '../../text/json-scanner.ts';

const SPACE = 0x20;
const REMEDY = "json().read() stops at such a record unless it has onInvalid: 'skip'";

/** Warns of the first line that is no JSON, in an input that begins with a JSON object or array. */
export class JsonLinesWatch {
  readonly #warn: Warn;
  #state: 'undecided' | 'json' | 'done' = 'undecided';
  #hasEnded: boolean = false;

  constructor(warn: Warn) {
    this.#warn = warn;
  }

  /** The input has ended. Lines that still come are scanned whole, as the last may be cut off behind any brace. */
  noteEnd(): void {
    this.#hasEnded = true;
  }

  /** `first` is the number of the first of the lines. */
  see(lines: ValueRanges, first: number): void {
    let index = 0;
    for (; this.#state === 'undecided' && index < lines.length; index += 1) {
      this.#decide(lines.value(index), first + index);
    }
    for (; this.#state === 'json'; index += 1) {
      if (!this.#hasEnded) index = nextOpenLine(lines, index);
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
function nextOpenLine({ bytes, ranges }: ValueRanges, from: number): number {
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
