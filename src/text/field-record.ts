/** A record whose value is a JSON object, and whose key, timestamp or stream is a field of that object. */
import { flat } from '../base/write-text.ts';
import { quote } from '../errors/quote.ts';
import { eventTimeReader, type EventTimeOptions, textOf } from './event-time.ts';
import { keyOrProblem } from './field-key.ts';
import { JsonField, type ValueReader } from './json-field.ts';
import { refuse, scanLine } from './json-line.ts';
import { type MemberVisitor, OPEN_BRACE, OPEN_BRACKET } from './json-scanner.ts';
import type { LineRecord } from './record-line.ts';
import { type StreamNaming, streamNameReader } from './stream-field.ts';

export interface FieldOptions extends EventTimeOptions {
  /** The path of the field that holds the key. */
  readonly keyField?: string | undefined;
  /** The path of the field that holds the timestamp, or those of its parts with commas between them. */
  readonly timestampField?: string | undefined;
  readonly naming?: StreamNaming | undefined;
}

/** `line` is the number of the line, from 1, for errors. The value stays as it was read, byte for byte. */
export function fieldRecordReader(options: FieldOptions): (value: Buffer, line: number) => LineRecord {
  const { keyField, timestampField, naming, names } = options;
  const advice = names.csv === undefined ? '' : `; if the input is CSV, add ${names.csv}`;
  const keys = keyField === undefined ? undefined : new JsonField<Buffer>(keyField, keyOrProblem);
  const readTime = eventTimeReader(options);
  const times = timestampField === undefined ? undefined : new JsonField(timestampField, readTime);
  const joined = timestampField?.includes(',') === true ? joinedTime(timestampField, readTime) : undefined;
  const streams = naming && new JsonField(naming.streamField, streamNameReader(naming));
  return (value, line) => {
    keys?.reset();
    streams?.reset();
    times?.reset();
    const visit: MemberVisitor = (nameStart, nameEnd, start, end) => {
      keys?.see(value, nameStart, nameEnd, start, end);
      times?.see(value, nameStart, nameEnd, start, end);
      streams?.see(value, nameStart, nameEnd, start, end);
    };
    scanLine(value, line, visit, line === 1 && value[0] !== OPEN_BRACE && value[0] !== OPEN_BRACKET ? advice : '');
    const key = keys?.valueIn(value, line) ?? null;
    const timestamp = times?.valueIn(value, line, joined?.bind(undefined, value, line));
    const record = timestamp === undefined ? { value, key } : { value, key, timestamp };
    return streams === undefined ? record : { ...record, stream: streams.valueIn(value, line).name };
  };
}

/** The columns that the options need. A column whose name has a comma comes before the parts of that name. */
export function neededColumns(
  {
    keyField,
    timestampField,
    streamField,
  }: Partial<Record<`${'key' | 'timestamp' | 'stream'}Field`, string | undefined>>,
  names: readonly (string | undefined)[],
): string[] {
  const times =
    timestampField === undefined || names.includes(timestampField) ? [timestampField] : partsOf(timestampField);
  return [keyField, ...times, streamField].filter((name) => name !== undefined);
}

function partsOf(field: string): string[] {
  return field.includes(',') ? field.split(',').map((part) => part.trim()) : [field];
}

/** Reads the parts as one text with spaces between them. An empty time of day must not pass for midnight. */
function joinedTime(field: string, readTime: ValueReader<number>): (value: Buffer, line: number) => number {
  const readPart: ValueReader<string[]> = (json, start, end) => {
    const text = textOf(json, start, end);
    return text === '' ? 'must not be empty' : [text];
  };
  const parts = partsOf(field).map((path) => new JsonField(path, readPart));
  return (value, line) => {
    for (const part of parts) part.reset();
    scanLine(value, line, (...member) => parts.forEach((part) => part.see(value, ...member)), '');
    const json = Buffer.from(flat(JSON.stringify(parts.flatMap((part) => part.valueIn(value, line)).join(' '))));
    const time = readTime(json, 0, json.length);
    if (typeof time === 'string') throw refuse(line, `field ${quote(field)} ${time}`);
    return time;
  };
}
