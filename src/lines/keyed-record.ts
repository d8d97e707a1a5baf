/**
 * A record whose key is a field of the JSON object that its value is. Two keys are equal only where the fields say the
 * same: what reading JSON would round or replace is refused, or one record would take the place of another.
 */
import { quote } from '../errors/quote.ts';
import { isExactNumber } from './exact-number.ts';
import { refuse, scanLine } from './json-line.ts';
import { OPEN_BRACE, OPEN_BRACKET, QUOTE } from './json-scanner.ts';
import { isString, scalarText, stringBytes } from './json-values.ts';

interface KeyedRecord {
  readonly value: Buffer;
  readonly key: Buffer;
}

const KINDS = 'the key must be a top-level field with a string, a number or a boolean';

/** `line` is the number of the line, from 1, for errors. The value stays as it was read, byte for byte. */
export function keyedRecord(value: Buffer, field: Buffer, line: number): KeyedRecord {
  let start = -1;
  let end = -1;
  // Of two fields with one name the last counts, as for `JSON.parse`.
  scanLine(value, line, (nameStart, nameEnd, valueStart, valueEnd) => {
    if (!isString(value, nameStart, nameEnd, field)) return;
    start = valueStart;
    end = valueEnd;
  });
  const key = start < 0 ? `is missing: ${KINDS}` : keyOrProblem(value, start, end);
  if (typeof key === 'string') throw refuse(line, `field ${quote(field.toString())} ${key}`);
  return { value, key };
}

function keyOrProblem(json: Buffer, start: number, end: number): Buffer | string {
  const first = json[start];
  if (first === QUOTE)
    return stringBytes(json, start, end) ?? 'contains an unpaired surrogate, which UTF-8 cannot encode';
  if (first === OPEN_BRACE || first === OPEN_BRACKET) return `is an array or an object: ${KINDS}`;
  const text = scalarText(json, start, end);
  if (text === 'null') return `is null: ${KINDS}`;
  if (text === 'true' || text === 'false') return json.subarray(start, end);
  const number = Number(text);
  // Also those beyond 2^53 that happen to be exact: their neighbours are not.
  const isExact = (Number.isSafeInteger(number) || !Number.isInteger(number)) && isExactNumber(text);
  if (!isExact) return 'is a number that would be rounded: make it a string';
  return String(number) === text ? json.subarray(start, end) : Buffer.from(String(number));
}
