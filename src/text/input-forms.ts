/** Forms of input that are not one record per line, or not meant as values, and what to do about each. */
import { afterSpace, JsonProblem, OPEN_BRACE, OPEN_BRACKET, scanJson } from './json-scanner.ts';

/** How the user spells options: as flags or as query parameters. */
export interface OptionNames {
  readonly raw: string;
  readonly lines: string;
  readonly records: string;
  readonly unit: string;
  readonly order: string;
  /** Absent where CSV cannot be read. */
  readonly csv?: string;
}

/** Over HTTP, and for `appendLines`. */
export const PARAMETER_NAMES: OptionNames = {
  raw: 'raw=true',
  lines: 'format=lines',
  records: 'format=records',
  unit: 'timestampUnit',
  order: 'dateOrder',
};

/** What is wrong with an input whose records are stored all the same. */
export type Warn = (warning: string) => void;

const JSON_ARRAY = "the input looks like a JSON array: jq -c '.[]' puts each element on a line";
const FEATURES = "jq -c '.features[]' puts each feature on a line";
const GEOJSON: string = `the input looks like GeoJSON: ${FEATURES}`;
const PRETTY_JSON: string =
  'the input looks like pretty-printed JSON: jq -c . puts each object on a line, or for GeoJSON ' + FEATURES;
const CR_REMEDY = "if they end lines, convert it with tr '\\r' '\\n'";
const CR_LINES = `the input has a line with CRs in it: ${CR_REMEDY}`;

const HEAD_BYTES = 300;
const CARRIAGE_RETURN = 13;
const CLOSE_BRACE = 0x7d;
const ARRAY_START = /^\s*\[\s*(?:[[{"]|[-\d.]+\s*,)/;
const COLLECTION = /^\s*\{[^{]*"type":\s*"FeatureCollection"/;
const READ_OUTPUT = /^\s*\{\s*"offset":\s*\d+,\s*"timestamp":\s*-?\d+,\s*"key":/;
/** By the head of a line. Binary records might begin so too, so these are not refused. */
const SUSPECTS: readonly (readonly [signature: RegExp, form: string])[] = [
  [/^(?:[ -~]\0{3}){2}/, 'UTF-32 without a byte order mark: convert it with iconv -f UTF-32LE -t UTF-8'],
  [/^(?:\0{3}[ -~]){2}/, 'UTF-32 without a byte order mark: convert it with iconv -f UTF-32BE -t UTF-8'],
  [/^(?:[ -~]\0){4}|^(?:[ -~\r]\0)+$/, 'UTF-16 without a byte order mark: convert it with iconv -f UTF-16LE -t UTF-8'],
  [
    /^(?:\0[ -~]){4}|^(?:\0[ -~\r])+\0$/,
    'UTF-16 without a byte order mark: convert it with iconv -f UTF-16BE -t UTF-8',
  ],
  [/^BZh[1-9]1AY&SY/, 'bzip2: convert it with bzip2 -dc'],
  [/^.{257}ustar[ \0] ?\0?/s, 'a tar archive: convert it with tar -xO'],
];

/** The form that a line which is no JSON object suggests, with its remedy. */
export function formOf(line: Buffer): string | undefined {
  return listForm(line) ?? spanningForm(line) ?? soleLineForm(line);
}

/** Needs only the beginning of a line, however long it is. */
export function listForm(line: Buffer): string | undefined {
  return ARRAY_START.test(headOf(line)) ? JSON_ARRAY : featureForm(line);
}

function featureForm(line: Buffer): string | undefined {
  return COLLECTION.test(headOf(line)) ? GEOJSON : undefined;
}

export function isJson(text: Buffer): boolean {
  try {
    scanJson(text);
    return true;
  } catch (error) {
    if (error instanceof JsonProblem) return false;
    throw error;
  }
}

/** Watches lines that are stored as values for a sign that they were meant otherwise. */
export class FormWatch {
  readonly #names: OptionNames;
  readonly #warn: Warn;
  #lines = 0;
  /** What to say if no second line comes: in many lines, an array or a CR is nothing odd. */
  #ofSoleLine: string | undefined;

  constructor(names: OptionNames, warn: Warn) {
    this.#names = names;
    this.#warn = warn;
  }

  /** Whether it needs no more lines. */
  get isDone(): boolean {
    return this.#lines > 1;
  }

  see(line: Buffer): void {
    if (afterSpace(line, 0) === line.length) return;
    this.#lines += 1;
    this.#ofSoleLine = undefined;
    if (this.#lines > 1) return;
    const form = READ_OUTPUT.test(headOf(line))
      ? `the input looks like the output of a read: ${this.#names.records} copies its keys, timestamps and values`
      : spanningForm(line);
    if (form !== undefined) this.#say(form);
    else this.#ofSoleLine = soleLineForm(line);
  }

  /** `keepsReturns`: the input had CRs and no LF, and was stored as one line. */
  end(keepsReturns = false): void {
    if (keepsReturns) this.#warn(`the input has no LF, and is kept as one line with CRs in it: ${CR_REMEDY}`);
    else if (this.#ofSoleLine !== undefined) this.#say(this.#ofSoleLine);
  }

  #say(form: string): void {
    this.#warn(`each line is stored as a value, but ${form}`);
  }
}

/** Of forms that make nonsense of each line. */
function spanningForm(line: Buffer): string | undefined {
  const head = headOf(line);
  const suspect = SUSPECTS.find(([signature]) => signature.test(head));
  if (suspect !== undefined) return `the input looks like ${suspect[1]}`;
  if (jsonShapeOf(line) !== 'unfinished') return undefined;
  return line[afterSpace(line, 0)] === OPEN_BRACKET ? JSON_ARRAY : (featureForm(line) ?? PRETTY_JSON);
}

/** Of forms that put all records on one line. */
function soleLineForm(line: Buffer): string | undefined {
  if (jsonShapeOf(line) === 'array') return JSON_ARRAY;
  const firstReturn = line.indexOf(CARRIAGE_RETURN);
  return firstReturn >= 0 && firstReturn < line.length - 1 && !line.includes(0) ? CR_LINES : featureForm(line);
}

function jsonShapeOf(line: Buffer): 'array' | 'unfinished' | 'other' {
  const first = line[afterSpace(line, 0)];
  // A usual line of NDJSON is not worth a scan.
  if (first !== OPEN_BRACKET && (first !== OPEN_BRACE || line.at(-1) === CLOSE_BRACE)) return 'other';
  try {
    return scanJson(line) ? 'other' : 'array';
  } catch (error) {
    return error instanceof JsonProblem && error.isUnfinished ? 'unfinished' : 'other';
  }
}

function headOf(line: Buffer): string {
  return line.toString('latin1', 0, HEAD_BYTES);
}
