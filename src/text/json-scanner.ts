/**
 * Checks JSON from outside where it lies, and finds the members of an object. `JSON.parse` would build a tree of up to
 * fifty times the size of its text on the heap, and cannot be stopped at a limit.
 */
import { flat } from '../base/write-text.ts';
import { quote } from '../errors/quote.ts';
import { JSON_DEPTH_MAX, JSON_VALUES_MAX } from '../limits/limits.ts';

export const QUOTE = 0x22;
export const BACKSLASH = 0x5c;
export const OPEN_BRACE = 0x7b;
export const OPEN_BRACKET = 0x5b;
/** From an opening brace or bracket to its closing one. */
export const TO_CLOSING = 2;
const [SPACE, TAB, NEWLINE, CARRIAGE_RETURN] = [0x20, 0x09, 0x0a, 0x0d];
const [COMMA, COLON, MINUS, PLUS, POINT, ZERO, NINE] = [0x2c, 0x3a, 0x2d, 0x2b, 0x2e, 0x30, 0x39];
const [LOWER_CASE_BIT, LETTER_A, LETTER_E, LETTER_F, LETTER_U] = [0x20, 0x61, 0x65, 0x66, 0x75];
const LITERALS: readonly Buffer[] = ['true', 'false', 'null'].map((word) => Buffer.from(flat(word)));
const SHORT_ESCAPES: ReadonlySet<number | undefined> = new Set(Buffer.from('"\\/bfnrt'));
const EXCERPT_BYTES = 24;
/** Behind so many bytes without an escape, a string is worth a view that reads four at a time. */
const RUN_BYTES = 64;

/** The closing byte of each array and object that is open. Scans are synchronous and do not nest. */
const closers = new Uint8Array(JSON_DEPTH_MAX);

/** Why a text is refused, without where it came from. */
export class JsonProblem extends Error {
  override readonly name = 'JsonProblem';
  /** It is valid as far as it goes, and might go on in another line. */
  readonly isUnfinished: boolean;
  /** Of the unexpected byte; `Infinity` if no byte is at fault. */
  readonly position: number;

  constructor(message: string, isUnfinished = false, position: number = Infinity) {
    super(message);
    this.isUnfinished = isUnfinished;
    this.position = position;
  }
}

export interface JsonLimits {
  /** At most `JSON_DEPTH_MAX`. */
  readonly maxDepth?: number;
  readonly maxValues?: number;
}

/** Where a member's name lies, with its quotes, and where its value does. */
export type MemberVisitor = (nameStart: number, nameEnd: number, valueStart: number, valueEnd: number) => void;

/**
 * Throws a `JsonProblem` unless `text`, which is UTF-8, is one JSON value within the limits. Returns whether that is an
 * object, whose members `visit` is called with as they are passed. `visitElement` is called with those of an array.
 */
export function scanJson(
  text: Buffer,
  visit?: MemberVisitor,
  limits: JsonLimits = {},
  visitElement?: (start: number, end: number) => void,
): boolean {
  const { maxDepth = JSON_DEPTH_MAX, maxValues = JSON_VALUES_MAX } = limits;
  let at = afterSpace(text, 0);
  const isObject = text[at] === OPEN_BRACE;
  let depth = 0;
  let nameStart = 0;
  let nameEnd = 0;
  let valueStart = 0;
  for (let values = 1; values <= maxValues; values += 1) {
    if (depth > 0 && closers[depth - 1] === OPEN_BRACE + TO_CLOSING) {
      if (text[at] !== QUOTE) throw unexpected(text, at);
      const end = afterString(text, at);
      const colon = afterSpace(text, end);
      if (text[colon] !== COLON) throw unexpected(text, colon);
      const next = afterSpace(text, colon + 1);
      if (depth === 1) {
        nameStart = at;
        nameEnd = end;
        valueStart = next;
      }
      at = next;
    } else if (depth === 1) valueStart = at;
    const first = text[at];
    if (first === OPEN_BRACE || first === OPEN_BRACKET) {
      if (depth === maxDepth) throw new JsonProblem(`JSON must not be nested more than ${maxDepth} levels deep`);
      at = afterSpace(text, at + 1);
      if (text[at] !== first + TO_CLOSING) {
        closers[depth++] = first + TO_CLOSING;
        continue;
      }
      at += 1;
    } else at = first === QUOTE ? afterString(text, at) : afterScalar(text, at);
    // A value has ended, and with it maybe those around it.
    for (; ; depth -= 1, at += 1) {
      if (depth === 1 && isObject) visit?.(nameStart, nameEnd, valueStart, at);
      else if (depth === 1) visitElement?.(valueStart, at);
      at = afterSpace(text, at);
      if (depth === 0 || text[at] !== closers[depth - 1]) break;
    }
    if (depth === 0 && at === text.length) return isObject;
    if (depth === 0 || text[at] !== COMMA) throw unexpected(text, at);
    at = afterSpace(text, at + 1);
  }
  throw new JsonProblem(`JSON must not have more than ${maxValues} values`);
}

/** Views of the elements of an array that was scanned, or of its first `countMax`. Each is made when it is needed. */
export function* elementsOf(array: Buffer, countMax: number = Infinity): Generator<Buffer, undefined> {
  const places = placesOf(array, countMax);
  for (let at = 0; at < places.length; at += 2) yield array.subarray(places[at], places[at + 1]);
}

function placesOf(array: Buffer, countMax: number): Uint32Array {
  const places: number[] = [];
  scanJson(array, undefined, undefined, (start, end) => {
    if (places.length < 2 * countMax) places.push(start, end);
  });
  return Uint32Array.from(places);
}

/** The first position from `start` on that is no whitespace. */
export function afterSpace(text: Buffer, start: number): number {
  let at = start;
  for (; at < text.length; at += 1) {
    const byte = text[at] as number;
    if (byte > SPACE || (byte !== SPACE && byte !== TAB && byte !== CARRIAGE_RETURN && byte !== NEWLINE)) break;
  }
  return at;
}

function afterString(text: Buffer, start: number): number {
  const { length } = text;
  let words: DataView | undefined;
  let runEnd = start + RUN_BYTES;
  for (let at = start + 1; at < length; at += 1) {
    if (at === runEnd) at = afterPlainWords((words ??= new DataView(text.buffer, text.byteOffset, length)), at);
    const byte = text[at] as number;
    if (byte === QUOTE) return at + 1;
    if (byte < SPACE) throw unexpected(text, at);
    if (byte !== BACKSLASH) continue;
    const escaped = text[at + 1];
    if (escaped === QUOTE || SHORT_ESCAPES.has(escaped)) at += 1;
    else if (escaped === LETTER_U && hexUnit(text, at + 2) >= 0) at += 5;
    else throw unexpected(text, at);
    runEnd = at + RUN_BYTES;
  }
  throw new JsonProblem('invalid JSON (unterminated string)');
}

/** Up to the first four bytes with a quote, a backslash or a control character; leaves at least one byte. */
function afterPlainWords(words: DataView, start: number): number {
  let at = start;
  for (const last = words.byteLength - 4; at < last; at += 4) {
    const word = words.getInt32(at, true);
    // A subtraction sets the top bit of an ASCII byte that is less, and XOR has made the wanted bytes zero.
    const borrowed = (word - 0x20202020) | ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101);
    if ((borrowed & ~word & 0x80808080) !== 0) break;
  }
  return at;
}

/** What the four hexadecimal digits at `start` say; -1 when they are none. */
export function hexUnit(text: Buffer, start: number): number {
  let unit = 0;
  for (let at = start; at < start + 4; at += 1) {
    const byte = text[at] ?? 0;
    const letter = byte | LOWER_CASE_BIT;
    if (byte >= ZERO && byte <= NINE) unit = 16 * unit + byte - ZERO;
    else if (letter >= LETTER_A && letter <= LETTER_F) unit = 16 * unit + letter - LETTER_A + 10;
    else return -1;
  }
  return unit;
}

/** Of a number, `true`, `false` or `null`. */
function afterScalar(text: Buffer, start: number): number {
  if ((text[start] ?? 0) > NINE) return afterLiteral(text, start);
  let at = text[start] === MINUS ? start + 1 : start;
  at = text[at] === ZERO ? at + 1 : afterDigits(text, at);
  if (text[at] === POINT) at = afterDigits(text, at + 1);
  if (((text[at] ?? 0) | LOWER_CASE_BIT) !== LETTER_E) return at;
  return afterDigits(text, text[at + 1] === PLUS || text[at + 1] === MINUS ? at + 2 : at + 1);
}

function afterLiteral(text: Buffer, start: number): number {
  for (const literal of LITERALS) {
    let length = 0;
    while (length < literal.length && text[start + length] === literal[length]) length += 1;
    if (length === literal.length) return start + length;
  }
  throw unexpected(text, start);
}

function afterDigits(text: Buffer, start: number): number {
  let at = start;
  while (at < text.length && (text[at] as number) >= ZERO && (text[at] as number) <= NINE) at += 1;
  if (at === start) throw unexpected(text, at);
  return at;
}

function unexpected(text: Buffer, at: number): JsonProblem {
  if (at >= text.length) return new JsonProblem('invalid JSON (unexpected end)', true);
  const excerpt = quote(text.toString('utf8', at, at + EXCERPT_BYTES));
  return new JsonProblem(`invalid JSON (unexpected ${excerpt} at byte ${at + 1})`, false, at);
}
