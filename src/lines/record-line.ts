/** A line that is a record as reads give it, so that what was read can be appended again. */
import { quote } from '../errors/quote.ts';
import { refuse, scanLine } from './json-line.ts';
import { OPEN_BRACE, QUOTE, scanJson } from './json-scanner.ts';
import { isString, scalarText, stringBytes } from './json-values.ts';

export interface LineRecord {
  readonly value: Buffer | null;
  readonly key?: Buffer | null;
  readonly timestamp?: number;
}

const [VALUE, KEY, TIMESTAMP] = [0, 1, 2];
const NAMES: readonly Buffer[] = ['value', 'key', 'timestamp', 'offset'].map((name) => Buffer.from(name));
const BASE64_NAME: Buffer = Buffer.from('base64');
/** Without a repeated group, for which the matcher would need stack in proportion to the text. */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
/** A record has seven values at most, and its line may be long enough for seconds of scanning. */
const LIMITS = { maxValues: 1_000 };
const NAME_BYTES_SHOWN = 400;

/** `line` is its number, from 1, and `advice` says how to store it unparsed: both for errors. */
export function recordOf(json: Buffer, line: number, advice: string): LineRecord {
  /** By twice the index of a name: where its value starts, and where it ends. */
  const places = [0, 0, 0, 0, 0, 0, 0, 0];
  const visit = (nameStart: number, nameEnd: number, valueStart: number, valueEnd: number): void => {
    const index = NAMES.findIndex((name) => isString(json, nameStart, nameEnd, name));
    if (index < 0) {
      const name = json.toString('utf8', nameStart + 1, Math.min(nameEnd - 1, nameStart + NAME_BYTES_SHOWN));
      throw refuse(line, `unknown field ${quote(name)}: use value, key and timestamp${advice}`);
    }
    places[2 * index] = valueStart;
    places[2 * index + 1] = valueEnd;
  };
  scanLine(json, line, visit, advice, LIMITS);
  const field = <T>(index: number, read: (json: Buffer, start: number, end: number) => T | string): T | undefined => {
    const start = places[2 * index] as number;
    const found = start === 0 ? undefined : read(json, start, places[2 * index + 1] as number);
    if (typeof found !== 'string') return found;
    throw refuse(line, `${String(NAMES[index])} ${found}${index === TIMESTAMP ? '' : advice}`);
  };
  const value = field<Buffer | null>(VALUE, contentOrProblem);
  if (value === undefined) throw refuse(line, 'value is missing: use null for a tombstone');
  const timestamp = field<number>(TIMESTAMP, timestampOrProblem);
  const key = field<Buffer | null>(KEY, contentOrProblem) ?? null;
  return timestamp === undefined ? { value, key } : { value, key, timestamp };
}

function timestampOrProblem(json: Buffer, start: number, end: number): number | string {
  const timestamp = Number.parseFloat(scalarText(json, start, end));
  return Number.isSafeInteger(timestamp) ? timestamp : 'must be an integer number of milliseconds';
}

/** Text, nothing, or bytes in base64. */
function contentOrProblem(json: Buffer, start: number, end: number): Buffer | null | string {
  if (json[start] === QUOTE) {
    return stringBytes(json, start, end) ?? 'contains an unpaired surrogate, which UTF-8 cannot encode';
  }
  const bytes = json[start] === OPEN_BRACE ? base64Of(json.subarray(start, end)) : undefined;
  if (bytes !== undefined) return bytes;
  return scalarText(json, start, end) === 'null' ? null : 'must be a string, null or {"base64":"<valid base64>"}';
}

function base64Of(object: Buffer): Buffer | undefined {
  let start = 0;
  let end = 0;
  scanJson(object, (nameStart, nameEnd, valueStart, valueEnd) => {
    if (!isString(object, nameStart, nameEnd, BASE64_NAME)) return;
    start = valueStart;
    end = valueEnd;
  });
  // Node keeps a long Latin-1 string outside the heap.
  const text = object[start] === QUOTE ? stringBytes(object, start, end)?.toString('latin1') : undefined;
  return text !== undefined && text.length % 4 === 0 && BASE64.test(text) ? Buffer.from(text, 'base64') : undefined;
}
