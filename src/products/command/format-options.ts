/** How an input becomes records, for `ingest` and for the payload file of `load`. */
import { InvalidArgumentError } from 'commander';
import { quote } from '../../errors/quote.ts';
import { checkStreamName } from '../../internal.ts';
import { LINE_BYTES_DEFAULT, RECORD_BYTES_DEFAULT } from '../../limits/limits.ts';
import type { TimestampUnit } from '../../text/event-time.ts';
import { neededColumns } from '../../text/field-record.ts';
import type { OptionNames, Warn } from '../../text/input-forms.ts';
import type { LineHeaders } from '../../text/json-content.ts';
import type { LineInputOptions } from '../lines/line-input.ts';
import type { LineFormat } from '../../text/line-reader.ts';
import type { Dialect } from '../../text/table-shape.ts';
import type { DateOrder } from '../../units/calendar-day.ts';
import { usageError } from './usage.ts';

export interface FormatOptions {
  /** Default `json` with a path, and otherwise `lines`. */
  readonly format?: LineFormat | undefined;
  readonly jsonPath?: string;
  readonly keyField?: string;
  readonly timestampField?: string;
  readonly timestampUnit?: TimestampUnit;
  readonly dateOrder?: DateOrder;
  readonly header?: LineHeaders;
  readonly csv?: true;
  readonly separator?: string;
  readonly quote?: Dialect['quote'];
  readonly headerLine?: number;
  readonly columns?: readonly string[];
  readonly singleHeader?: true;
  readonly crlf?: true;
  readonly raw?: true;
  /** Only `ingest` has these three. */
  readonly streamField?: string;
  readonly prefix?: string;
  readonly oddStream?: string;
}

const NAMES: OptionNames = {
  raw: '--raw',
  lines: '--format lines',
  json: '--format json',
  records: '--format records',
  path: '--json-path',
  unit: '--timestamp-unit',
  order: '--date-order',
  csv: '--csv',
};

export function checkFormat(given: FormatOptions): FormatOptions {
  if (given.timestampUnit !== undefined && given.timestampField === undefined) {
    throw usageError('--timestamp-unit requires --timestamp-field');
  }
  if (given.dateOrder !== undefined && given.timestampField === undefined) {
    throw usageError('--date-order requires --timestamp-field');
  }
  if (given.columns !== undefined) checkColumns(given.columns, given);
  if (given.csv === undefined && (given.separator ?? given.headerLine) !== undefined) {
    throw usageError(`${given.separator === undefined ? '--header-line' : '--separator'} requires --csv`);
  }
  if (given.csv === undefined && given.singleHeader) throw usageError('--single-header requires --csv');
  if (given.csv === undefined && given.quote) throw usageError('--quote requires --csv');
  if (given.dateOrder === 'ymd' && given.timestampUnit !== undefined) {
    throw usageError('--date-order ymd reads numbers as dates, and must not be combined with --timestamp-unit');
  }
  const format = formatOf(given);
  if (given.jsonPath !== undefined && format !== 'json') throw usageError('--json-path requires --format json');
  if (format === 'lines') return given;
  if (given.csv) throw usageError(`--csv must not be combined with --format ${format}`);
  if (format === 'json') return given;
  if (given.keyField !== undefined)
    throw usageError('--key-field requires --format lines or json: records have their own keys');
  if (given.timestampField === undefined) return given;
  throw usageError('--timestamp-field requires --format lines or json: records have their own timestamps');
}

export function formatOf({ format, jsonPath }: FormatOptions): LineFormat {
  return format ?? (jsonPath === undefined ? 'lines' : 'json');
}

function checkColumns(columns: readonly string[], options: FormatOptions): void {
  if (options.csv === undefined) throw usageError('--columns requires --csv');
  const names = columns.map((name) => name.trim()).filter((name) => name !== '');
  if (names.length === 0) throw usageError('--columns must name a column, as in --columns time,item,count');
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined) throw usageError(`--columns has ${quote(repeated)} twice: rename one`);
  const missing = neededColumns(options, names).find((field) => !names.includes(field));
  if (missing === undefined) return;
  throw usageError(`--columns has no column ${quote(missing)}: match its spelling, and separate the names by commas`);
}

export function parseSeparator(text: string): string {
  if (text === 'tab' || text === String.raw`\t`) return '\t';
  if (!/^[^"\r\n]$/u.test(text)) throw new InvalidArgumentError('Use tab, or one character other than a quote.');
  return text;
}

/** For one pass over an input. `onHeader` is shown each CSV header. */
export async function lineOptionsOf(
  given: FormatOptions,
  warn: Warn,
  onHeader: (text: Buffer, names: readonly (string | undefined)[]) => void = () => undefined,
): Promise<LineInputOptions> {
  // With a stream for odd lines, the store alone judges their fields and sizes.
  const takesOdd = given.oddStream !== undefined;
  const options = takesOdd ? { ...given, keyField: undefined, timestampField: undefined } : given;
  const { jsonPath, keyField, timestampField, timestampUnit, dateOrder, header, crlf, raw } = options;
  const { streamField, prefix = '' } = options;
  // Only this loads the parser.
  const csv = options.csv && (await import('../lines/csv-table.ts'));
  return {
    format: formatOf(given),
    isFormatAssumed: options.format === undefined,
    jsonPath,
    keyField,
    timestampField,
    timestampUnit,
    dateOrder,
    naming: streamField === undefined || takesOdd ? undefined : { streamField, prefix, checkName: checkStreamName },
    headers: header,
    crlf: crlf === true,
    raw: raw === true,
    maxLineBytes: LINE_BYTES_DEFAULT,
    maxRecordBytes: takesOdd ? LINE_BYTES_DEFAULT : RECORD_BYTES_DEFAULT,
    names: NAMES,
    pace: (taken) => taken,
    warn,
    table:
      csv && new csv.CsvTable({ ...options, maxRowBytes: RECORD_BYTES_DEFAULT, optionNames: NAMES, warn, onHeader }),
  };
}
