/**
 * The key in a field of a JSON line. Two keys are equal only where the fields say the same: what reading JSON would
 * round or replace is refused, or one record would take the place of another.
 */
import { flat } from '../base/write-text.ts';
import { isExactNumber } from './exact-number.ts';
import { OPEN_BRACE, OPEN_BRACKET, QUOTE } from './json-scanner.ts';
import { scalarText, stringBytes } from './json-values.ts';

const KINDS = 'must be a string, a number or a boolean';
const INTEGER = /^-?[1-9]\d*$/;

/** `subject` is what a problem calls the value. */
export function keyOrProblem(json: Buffer, start: number, end: number, subject: string = 'the key'): Buffer | string {
  const first = json[start];
  if (first === QUOTE)
    return stringBytes(json, start, end) ?? 'contains an unpaired surrogate, which UTF-8 cannot encode';
  if (first === OPEN_BRACE || first === OPEN_BRACKET) return `is an array or an object: ${subject} ${KINDS}`;
  const text = scalarText(json, start, end);
  if (text === 'null') return `is null: ${subject} ${KINDS}`;
  if (text === 'true' || text === 'false' || INTEGER.test(text)) return json.subarray(start, end);
  const number = Number(text);
  // Also those beyond 2^53 that happen to be exact: their neighbours are not.
  const isExact = (Number.isSafeInteger(number) || !Number.isInteger(number)) && isExactNumber(text);
  if (!isExact) return 'is a number that would be rounded: make it a string, or an integer in digits';
  return String(number) === text ? json.subarray(start, end) : Buffer.from(flat(String(number)));
}
