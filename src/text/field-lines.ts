/** Stages the lines of an `appendLines` that has a publisher, or whose keys or timestamps are fields of the lines. */
import { piecesOf } from '../append/line-group.ts';
import type { StagedRecords } from '../append/staged-records.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { DATE_ORDERS } from '../units/calendar-day.ts';
import { TIMESTAMP_UNITS } from './event-time.ts';
import { PARAMETER_NAMES } from './input-forms.ts';
import { refuse } from './json-line.ts';
import { KernelReader, unsure } from './kernel-reader.ts';
import { type LineReader, lineReader, type ReaderOptions } from './line-reader.ts';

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

type Settings = LineFields & Pick<ReaderOptions, 'maxRecordBytes'>;

interface Readers {
  readonly reader: LineReader;
  readonly kernel: KernelReader | undefined;
}

/** By their settings. They last from call to call, because making them costs more than reading a few lines. */
const recent = new Map<string, Readers>();
const RECENT_MAX = 256;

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

/** Throws for the first line that is refused, with its number in the chunk. */
export function stageFieldLines(chunk: Uint8Array | string, settings: Settings, records: StagedRecords): void {
  // Encoding would replace it, and could make two keys equal.
  if (typeof chunk === 'string' && settings.keyField !== undefined && !chunk.isWellFormed()) {
    const index = chunk.split('\n').findIndex((line) => !line.isWellFormed());
    throw refuse(index + 1, 'the line contains an unpaired surrogate, which UTF-8 cannot encode');
  }
  const { reader, kernel } = readersOf(settings);
  let first = 1;
  for (const lines of piecesOf(chunk)) {
    for (let index = 0; index < lines.length;) {
      const { sureEnd, unsureEnd } = kernel?.stage(lines, index, records) ?? unsure(index, lines.length);
      for (index = sureEnd; index < unsureEnd; index += 1) {
        const record = reader(lines.value(index), first + index);
        if (record !== undefined) records.push(record);
      }
    }
    first += lines.length;
  }
}

function readersOf(settings: Settings): Readers {
  const name = JSON.stringify(settings);
  let readers = recent.get(name);
  if (readers === undefined) {
    const options: ReaderOptions = { ...settings, format: 'lines', names: PARAMETER_NAMES, warn: () => undefined };
    readers = { reader: lineReader(options) ?? ((value) => ({ value })), kernel: KernelReader.of(options) };
    if (recent.size === RECENT_MAX) recent.clear();
    recent.set(name, readers);
  }
  return readers;
}
