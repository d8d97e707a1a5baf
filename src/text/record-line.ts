/** A line that is a record as reads give it, so that what was read can be appended again. */
import { flat } from '../base/write-text.ts';
import { quote } from '../errors/quote.ts';
import { HEADERS_MAX } from '../limits/limits.ts';
import { instantOf, textOf } from './event-time.ts';
import { contentOrProblem, headersOrProblem, type LineHeaders } from './json-content.ts';
import { refuse, scanLine, type Where } from './json-line.ts';
import { JsonProblem, QUOTE, scanJson } from './json-scanner.ts';
import { isString, scalarText } from './json-values.ts';

export interface LineRecord {
  readonly value: Buffer | null;
  readonly key?: Buffer | null;
  readonly timestamp?: number;
  readonly headers?: LineHeaders;
  readonly publishingId?: number;
  /** The name of its stream, if a field of the line chooses that. */
  readonly stream?: string;
}

type FieldReader<T> = (json: Buffer, start: number, end: number) => T | string;

const [VALUE, KEY, TIMESTAMP, OFFSET, HEADERS, PUBLISHING_ID] = [0, 1, 2, 3, 4, 5];
const NAMES: readonly Buffer[] = ['value', 'key', 'timestamp', 'offset', 'headers', 'publishingId'].map((name) =>
  Buffer.from(flat(name)),
);
/** A record has at most four values per header and eight others, yet may be long enough for seconds of scanning. */
const LIMITS = { maxValues: 5 * HEADERS_MAX };
const NAME_BYTES_SHOWN = 400;
const TIME_FORMS = 'must be an integer number of milliseconds, or a time with a zone such as "2026-01-31T12:00:00Z"';
const PUBLISHERS_ONLY = 'only an HTTP append with the headers Millrace-Publisher and Millrace-Publishing-Id takes it';

/** `line` is where it is, and `advice` says how to store it unparsed: both for errors. Only publishers have ids. */
export function recordOf(json: Buffer, line: Where, advice: string, isPublished: boolean = false): LineRecord {
  /** By twice the index of a name: where its value starts, and where it ends. */
  const places = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
  const visit = (nameStart: number, nameEnd: number, valueStart: number, valueEnd: number): void => {
    const index = NAMES.findIndex((name) => isString(json, nameStart, nameEnd, name));
    if (index < 0) {
      throw refuse(line, `${unknownField(json, nameStart, nameEnd)}: use value, key, timestamp and headers${advice}`);
    }
    if (index === PUBLISHING_ID && !isPublished) {
      throw refuse(line, `${unknownField(json, nameStart, nameEnd)}: ${PUBLISHERS_ONLY}${advice}`);
    }
    if (places[2 * index] !== 0) throw refuse(line, `${String(NAMES[index])} must not be repeated`);
    places[2 * index] = valueStart;
    places[2 * index + 1] = valueEnd;
  };
  scanLine(json, line, visit, advice, LIMITS);
  const field = <T>(index: number, read: FieldReader<T>): T | undefined => {
    const start = places[2 * index] as number;
    const found = start === 0 ? undefined : read(json, start, places[2 * index + 1] as number);
    if (typeof found !== 'string') return found;
    throw refuse(
      line,
      `${String(NAMES[index])} ${found}${index === TIMESTAMP || index === PUBLISHING_ID ? '' : advice}`,
    );
  };
  const value = field<Buffer | null>(VALUE, contentOrProblem);
  if (value === undefined) throw refuse(line, 'value is missing: use null for a tombstone');
  const timestamp = field<number>(TIMESTAMP, timestampOrProblem);
  // With a timestamp it is the output of a read, which is meant to be appended as it is.
  if (places[2 * OFFSET] !== 0 && timestamp === undefined) {
    throw refuse(line, 'offset must be left out, except in a record that was read: the stream assigns offsets');
  }
  const key = field<Buffer | null>(KEY, contentOrProblem) ?? null;
  const plain = timestamp === undefined ? { value, key } : { value, key, timestamp };
  const publishingId = field<number>(PUBLISHING_ID, idOrProblem);
  const record = publishingId === undefined ? plain : { ...plain, publishingId };
  const headers = field<LineHeaders>(HEADERS, headersOrProblem);
  return headers === undefined || headers.length === 0 ? record : { ...record, headers };
}

/** Headers as a line has them, by themselves. `where` says what the text is, for errors. */
export function headersOfText(text: string, where: string): LineHeaders {
  const json = Buffer.from(flat(text.trim()));
  try {
    scanJson(json);
  } catch (error) {
    throw error instanceof JsonProblem ? refuse(where, error.message) : error;
  }
  const headers = headersOrProblem(json, 0, json.length);
  if (typeof headers === 'string') throw refuse(where, `headers ${headers}`);
  return headers;
}

/** For an error about the member whose name lies there, with its quotes. */
export function unknownField(json: Buffer, start: number, end: number): string {
  return `unknown field ${quote(json.toString('utf8', start + 1, Math.min(end - 1, start + NAME_BYTES_SHOWN)))}`;
}

/** Digits only, because parsing rounds a long fraction to an integer. */
function idOrProblem(json: Buffer, start: number, end: number): number | string {
  const text = scalarText(json, start, end);
  return /^\d+$/.test(text) && Number.isSafeInteger(Number(text))
    ? Number(text)
    : 'must be an integer from 0 to 2^53 - 1, in digits';
}

/** Text is read as `JSON.stringify` writes a `Date` or a time of `Temporal`. */
function timestampOrProblem(json: Buffer, start: number, end: number): number | string {
  const text = scalarText(json, start, end);
  const timestamp = json[start] === QUOTE ? instantOf(textOf(json, start, end)) : Number.parseFloat(text);
  return Number.isSafeInteger(timestamp) ? timestamp : TIME_FORMS;
}
