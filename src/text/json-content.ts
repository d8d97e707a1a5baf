/** Keys, values and headers as JSON has them. Each function returns what it read, or what is wrong with it. */
import { flat } from '../base/write-text.ts';
import { elementsOf, OPEN_BRACE, OPEN_BRACKET, QUOTE, scanJson } from './json-scanner.ts';
import { isString, scalarText, stringBytes } from './json-values.ts';

export type LineHeaders = readonly (readonly [name: string, value: Buffer | null])[];

const BASE64_NAME: Buffer = Buffer.from('base64');
/** Without a repeated group, for which the matcher would need stack in proportion to the text. */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
const UNPAIRED = 'contains an unpaired surrogate, which UTF-8 cannot encode';
const PAIRS = 'must be an array of pairs, such as [["name","value"]]';

/** Text, nothing, or bytes in base64. */
export function contentOrProblem(json: Buffer, start: number, end: number): Buffer | null | string {
  if (json[start] === QUOTE) return stringBytes(json, start, end) ?? UNPAIRED;
  const bytes = json[start] === OPEN_BRACE ? base64Of(json.subarray(start, end)) : undefined;
  if (bytes !== undefined) return bytes;
  return scalarText(json, start, end) === 'null' ? null : 'must be a string, null or {"base64":"<valid base64>"}';
}

/** Pairs of a name and a content; `null` for none. Their limits are not checked. */
export function headersOrProblem(json: Buffer, start: number, end: number): LineHeaders | string {
  if (json[start] !== OPEN_BRACKET) return scalarText(json, start, end) === 'null' ? [] : PAIRS;
  const headers: [string, Buffer | null][] = [];
  for (const pair of elementsOf(json.subarray(start, end))) {
    const [name, content, third] = pair[0] === OPEN_BRACKET ? elementsOf(pair, 3) : [];
    if (name?.[0] !== QUOTE || content === undefined || third !== undefined) return PAIRS;
    const nameBytes = stringBytes(name, 0, name.length);
    if (nameBytes === undefined) return `have a name that ${UNPAIRED}`;
    const value = contentOrProblem(content, 0, content.length);
    if (typeof value === 'string') return `have a value that ${value}`;
    headers.push([nameBytes.toString(), value]);
  }
  return headers;
}

function base64Of(object: Buffer): Buffer | undefined {
  let start = 0;
  let end = 0;
  let hasOthers = false as boolean;
  scanJson(object, (nameStart, nameEnd, valueStart, valueEnd) => {
    if (start === 0 && isString(object, nameStart, nameEnd, BASE64_NAME)) {
      start = valueStart;
      end = valueEnd;
    } else hasOthers = true;
  });
  if (hasOthers) return undefined;
  // Node keeps a long Latin-1 string outside the heap.
  const text = object[start] === QUOTE ? stringBytes(object, start, end)?.toString('latin1') : undefined;
  return text !== undefined && text.length % 4 === 0 && BASE64.test(text)
    ? Buffer.from(flat(text), 'base64')
    : undefined;
}
