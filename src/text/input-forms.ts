/** Forms of JSON that are not one value per line, and the options that read them. */
import { quote } from '../errors/quote.ts';
import { afterSpace, JsonProblem, OPEN_BRACE, OPEN_BRACKET, scanJson } from './json-scanner.ts';

/** How the user spells options: as flags or as query parameters. */
export interface OptionNames {
  readonly raw: string;
  readonly lines: string;
  readonly json: string;
  readonly records: string;
  readonly path: string;
  readonly unit: string;
  readonly order: string;
  /** Absent where CSV cannot be read. */
  readonly csv?: string;
}

/** Over HTTP, and for `appendLines`. */
export const PARAMETER_NAMES: OptionNames = {
  raw: 'raw=true',
  lines: 'format=lines',
  json: 'format=json',
  records: 'format=records',
  path: 'jsonPath',
  unit: 'timestampUnit',
  order: 'dateOrder',
};

/** What is wrong with an input whose records are stored all the same. */
export type Warn = (warning: string) => void;

/** What the first line says about an input. */
export interface JsonForm {
  /** What the input is, and the option that reads it. */
  readonly advice: string;
  /** `spanning`: only if the next lines go on with it. `whole`: only if none follows, as it is a line too. */
  readonly kind: 'spanning' | 'whole array' | 'whole object';
}

/** An array of objects inside an object. */
interface Wrapped {
  /** Its path. */
  readonly name: string;
  /** Whether the object is hardly a record itself, as an order with its items is. */
  readonly isPlain: boolean;
  readonly length: number;
}

/** Precedes each value of a JSON text sequence (RFC 7464), as `jq --seq` writes it. */
export const RECORD_SEPARATOR = 0x1e;

const HEAD_BYTES = 300;
/** An array with more elements is no row. */
const ROW_LENGTH_MAX = 100;
/** So many objects may be a page of results. They may also be the items of an order, so they get only a warning. */
const PAGE_LENGTH_MIN = 10;
/** Each level is scanned once more. */
const WRAPPER_DEPTH_MAX = 4;
const LIST_START = /^\s*\[\s*(?:[[\]{]|$)/;
const NEXT_OBJECT = /^\[?\s*\{\s*"/;
const NEXT_ELEMENT = /^,\s*\{\s*"/;
const COLLECTION = /^\s*\{[^{]*"type":\s*"FeatureCollection"/;
const PLAIN_NAME = /^[\w.-]+$/;

/** `undefined` for text that is no JSON, and for a usual JSON line. */
export function jsonFormOf(line: Buffer, names: OptionNames): JsonForm | undefined {
  const first = line[afterSpace(line, 0)];
  if (first !== OPEN_BRACE && first !== OPEN_BRACKET) return undefined;
  const isList = LIST_START.test(line.toString('latin1', 0, HEAD_BYTES));
  const ofArray = `the input is a JSON array: use ${names.json}`;
  let length = 0;
  try {
    if (!scanJson(line, undefined, undefined, () => (length += 1))) {
      return isList || length > ROW_LENGTH_MAX ? { kind: 'whole array', advice: ofArray } : undefined;
    }
  } catch (error) {
    if (!(error instanceof JsonProblem)) throw error;
    // Such an array may also be cut off inside a string, or have too many values for a line.
    if (isList && error.position === Infinity) return { kind: 'spanning', advice: ofArray };
    const { position, isUnfinished } = error;
    if (isUnfinished) return { kind: 'spanning', advice: `a value spans lines: ${generalAdvice(names)}` };
    const isListed =
      first === OPEN_BRACE && NEXT_ELEMENT.test(line.toString('latin1', position, position + HEAD_BYTES));
    const advice = `the input has several JSON values on a line: enclose them in [ and ], and use ${names.json}`;
    return isListed && isJson(line.subarray(0, position)) ? { kind: 'whole array', advice } : undefined;
  }
  const wrapped = wrappedIn(line);
  if (wrapped?.isPlain !== true) return undefined;
  return { kind: 'whole object', advice: `the input wraps its records in an array: use ${pathOption(wrapped, names)}` };
}

/** The option that reads a line on which JSON objects follow each other; `undefined` for any other line. */
export function gluedAdvice(line: Buffer, names: OptionNames): string | undefined {
  // A log line may begin with a number in brackets, and go on with an object.
  if (!NEXT_OBJECT.test(line.toString('latin1', 0, HEAD_BYTES).trimStart())) return undefined;
  const position = jsonProblemOf(line)?.position ?? Infinity;
  const value = line.subarray(0, position);
  if (!NEXT_OBJECT.test(line.toString('latin1', position, position + HEAD_BYTES)) || !isJson(value)) return undefined;
  const wrapped = wrappedIn(value);
  const option = wrapped?.isPlain === true ? pathOption(wrapped, names) : names.json;
  return `there are several JSON values on a line: use ${option}; ${names.raw} stores each line as it is`;
}

/** The option that reads an input whose first line begins a JSON text sequence; `undefined` for any other line. */
export function sequenceAdvice(line: Buffer, names: OptionNames): string | undefined {
  if (line[0] !== RECORD_SEPARATOR || afterSpace(line, 1) === line.length) return undefined;
  const isValue = jsonProblemOf(line.subarray(1))?.isUnfinished ?? true;
  return isValue ? `the input is a JSON text sequence (RFC 7464): use ${names.json}` : undefined;
}

/** For JSON of which only the beginning is known. */
export function generalAdvice({ json, path }: OptionNames): string {
  const inner = `with ${path} if the records are in an array inside an object`;
  return `for JSON that is not one value per line, use ${json}, ${inner}`;
}

/** For a first value that is doubted or refused as a record: the option that reads the records inside it, if any. */
export function innerAdvice(value: Buffer, names: OptionNames, mustBeLikely: boolean): string | undefined {
  const wrapped = isJson(value) ? wrappedIn(value) : undefined;
  if (wrapped === undefined || (mustBeLikely && !wrapped.isPlain && wrapped.length < PAGE_LENGTH_MIN)) return undefined;
  return `if the records are the elements of its array, use ${pathOption(wrapped, names)}`;
}

function pathOption({ name }: Wrapped, { path }: OptionNames): string {
  return `${path}${path.startsWith('-') ? ' ' : '='}${PLAIN_NAME.test(name) ? name : quote(name)}`;
}

/** Follows the largest member that is an object or an array of objects, in a value that was scanned. */
function wrappedIn(json: Buffer): Wrapped | undefined {
  const path: string[] = [];
  let members = 0;
  let value = json;
  do {
    const object = value;
    let name = (value = object.subarray(0, 0));
    scanJson(object, (nameStart, nameEnd, start, end) => {
      members += 1;
      if (object[object[start] === OPEN_BRACKET ? afterSpace(object, start + 1) : start] !== OPEN_BRACE) return;
      if (end - start <= value.length || nameEnd - nameStart > HEAD_BYTES) return;
      [name, value] = [object.subarray(nameStart, nameEnd), object.subarray(start, end)];
    });
    if (value.length > 0) path.push(JSON.parse(name.toString()) as string);
  } while (value[0] === OPEN_BRACE && path.length < WRAPPER_DEPTH_MAX);
  if (value[0] !== OPEN_BRACKET) return undefined;
  let length = 0;
  scanJson(value, undefined, undefined, () => (length += 1));
  const isBare = members === path.length || COLLECTION.test(json.toString('latin1', 0, HEAD_BYTES));
  return { name: path.join('.'), isPlain: isBare || length > ROW_LENGTH_MAX, length };
}

export function isJson(text: Buffer): boolean {
  return jsonProblemOf(text) === undefined;
}

/** `undefined` for one JSON value. */
export function jsonProblemOf(text: Buffer): JsonProblem | undefined {
  try {
    scanJson(text);
    return undefined;
  } catch (error) {
    if (error instanceof JsonProblem) return error;
    throw error;
  }
}
