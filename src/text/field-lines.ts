/** Stages the lines of an `appendLines` that has a publisher, or whose keys, timestamps or streams are fields. */
import { piecesOf } from '../append/line-group.ts';
import type { StagedRecords } from '../append/staged-records.ts';
import { writeText } from '../base/write-text.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { KIB } from '../limits/limits.ts';
import { TEXT_BYTES_PER_UNIT } from '../record/record-input.ts';
import { DATE_ORDERS } from '../units/calendar-day.ts';
import { TIMESTAMP_UNITS } from './event-time.ts';
import { PARAMETER_NAMES } from './input-forms.ts';
import { refuse } from './json-line.ts';
import { KernelReader, unsure } from './kernel-reader.ts';
import { type LineReader, lineReader, type ReaderOptions } from './line-reader.ts';
import type { LineRecord } from './record-line.ts';

/** Where `appendLines` finds a record's key and timestamp. With either field, each line must be a JSON object. */
export interface LineFields {
  /** The field that holds the key, such as `user.id`: a string, a number or a boolean. */
  readonly keyField?: string | undefined;
  /** The field that holds the timestamp, or its parts with commas between them. A time without a zone is UTC. */
  readonly timestampField?: string | undefined;
  /** The unit of numbers in that field, which are refused without it. */
  readonly timestampUnit?: 's' | 'ms' | 'us' | 'ns' | undefined;
  /** Whether a date such as `01/02/2016` in that field has the day or the month first. `ymd` reads `20160201`. */
  readonly dateOrder?: 'dmy' | 'mdy' | 'ymd' | undefined;
}

export const LINE_FIELDS: readonly (keyof LineFields)[] = ['keyField', 'timestampField', 'timestampUnit', 'dateOrder'];

/**
 * The key of an option of `store.appendLines` for the server. With it, the event loop runs while a long chunk of bytes
 * is staged. The caller must leave those bytes alone, and later calls may overtake this one.
 */
export const PAUSES: unique symbol = Symbol('pauses');

export type LineSettings = LineFields & Pick<ReaderOptions, 'maxRecordBytes' | 'naming' | 'isQuiet'>;

interface Readers {
  readonly reader: LineReader;
  readonly kernel: KernelReader | undefined;
}

/** By their settings. They last from call to call, because making them costs more than reading a few lines. */
const recent = new Map<string, Readers>();
const RECENT_MAX = 256;
/** The settings that were used last. A caller that keeps its settings is spared making their name. */
let last: { readonly settings: LineSettings; readonly readers: Readers } | undefined;

/** Usual text is encoded here, because a buffer for each call makes the collector run through the whole heap often. */
let encoded: Buffer | undefined;
const ENCODED_BYTES: number = 384 * KIB;

/** Reads each option once. `undefined` if no field is named. */
export function checkedFields({
  keyField,
  timestampField,
  timestampUnit,
  dateOrder,
}: LineFields): LineFields | undefined {
  checkPath('keyField', keyField);
  checkPath('timestampField', timestampField);
  checkChoice('timestampUnit', timestampUnit, TIMESTAMP_UNITS, timestampField);
  checkChoice('dateOrder', dateOrder, DATE_ORDERS, timestampField);
  return (keyField ?? timestampField) === undefined
    ? undefined
    : { keyField, timestampField, timestampUnit, dateOrder };
}

function checkPath(name: string, path: unknown): void {
  if (path !== undefined && typeof path !== 'string') throw invalid(`${name} must be a string, not ${shown(path)}`);
}

function checkChoice(
  name: string,
  given: string | undefined,
  choices: readonly string[],
  field: string | undefined,
): void {
  if (given === undefined) return;
  if (!choices.includes(given)) throw invalid(`${name} must be one of ${choices.join(', ')}, not ${shown(given)}`);
  if (field === undefined) throw invalid(`${name} requires timestampField`);
}

/**
 * Throws for the first line that is refused, with its number in the chunk, unless `naming.takesOdd` makes it an *odd*
 * line. `streams` gets the name of each record's stream, or `undefined` for an odd line. `first` is the number of the
 * chunk's first line, and the result is that of the line behind it.
 */
export function stageFieldLines(
  chunk: Uint8Array | string,
  settings: LineSettings,
  records: StagedRecords,
  streams?: (string | undefined)[],
  first: number = 1,
): number {
  // Encoding would replace it, and could make two keys equal.
  if (typeof chunk === 'string' && settings.keyField !== undefined && !chunk.isWellFormed()) {
    const index = chunk.split('\n').findIndex((line) => !line.isWellFormed());
    throw refuse(first + index, 'the line contains an unpaired surrogate, which UTF-8 cannot encode');
  }
  const { reader, kernel } = readersOf(settings);
  const { naming } = settings;
  for (const lines of piecesOf(bytesIfShort(chunk))) {
    for (let index = 0; index < lines.length;) {
      const { sureEnd, unsureEnd, length } = kernel?.stage(lines, index, records) ?? unsure(index, lines.length);
      if (streams !== undefined) kernel?.noteStreams(length, naming?.prefix ?? '', streams);
      for (index = sureEnd; index < unsureEnd; index += 1) {
        const line = lines.value(index);
        const record = naming?.takesOdd === true ? unlessRefused(reader, line) : reader(line, first + index);
        if (record === null) stageOddLine(line, settings, records, streams);
        else if (record !== undefined) {
          records.push(record);
          streams?.push(record.stream);
        }
      }
    }
    first += lines.length;
  }
  return first;
}

/**
 * Stages a line as it is, without a key, and with its timestamp if that can be read. A line that exceeds the largest
 * record becomes several.
 */
export function stageOddLine(
  line: Buffer,
  { timestampField, timestampUnit, dateOrder, maxRecordBytes }: LineSettings,
  records: StagedRecords,
  streams?: (string | undefined)[],
): void {
  const { reader } = readersOf({ timestampField, timestampUnit, dateOrder, maxRecordBytes: Infinity, isQuiet: true });
  const timestamp = unlessRefused(reader, line)?.timestamp;
  for (let start = 0; start < line.length; start += maxRecordBytes) {
    records.add(null, line.subarray(start, start + maxRecordBytes), timestamp);
    streams?.push(undefined);
  }
}

/** The bytes are valid until the next call. */
function bytesIfShort(chunk: Uint8Array | string): Uint8Array | string {
  if (typeof chunk !== 'string' || chunk.length * TEXT_BYTES_PER_UNIT > ENCODED_BYTES) return chunk;
  encoded ??= Buffer.allocUnsafeSlow(ENCODED_BYTES);
  return encoded.subarray(0, writeText(encoded, 0, chunk));
}

/** Returns `null` for a line that the reader refuses. */
function unlessRefused(reader: LineReader, line: Buffer): LineRecord | undefined | null {
  // Nobody sees these errors, and their stacks would take most of the time for an odd line.
  const { stackTraceLimit } = Error;
  Reflect.set(Error, 'stackTraceLimit', 0);
  try {
    return reader(line, 1);
  } catch (error) {
    if (isMillraceError(error)) return null;
    throw error;
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  }
}

function readersOf(settings: LineSettings): Readers {
  if (last?.settings === settings) return last.readers;
  const name = JSON.stringify(settings);
  let readers = recent.get(name);
  if (readers === undefined) {
    const options: ReaderOptions = { ...settings, format: 'lines', names: PARAMETER_NAMES, warn: () => undefined };
    readers = { reader: lineReader(options) ?? ((value) => ({ value })), kernel: KernelReader.of(options) };
    if (recent.size === RECENT_MAX) recent.clear();
    recent.set(name, readers);
  }
  last = { settings, readers };
  return readers;
}
