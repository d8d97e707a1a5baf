/** The options that say how an input becomes records, for `ingest` and for the payload file of `load`. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { quote } from '../errors/quote.ts';
import { LINE_BYTES_DEFAULT, RECORD_BYTES_DEFAULT } from '../limits/limits.ts';
import { TIMESTAMP_UNITS, type TimestampUnit } from '../lines/event-time.ts';
import type { OptionNames, Warn } from '../lines/input-forms.ts';
import type { LineHeaders } from '../lines/json-content.ts';
import type { LineInputOptions } from '../lines/line-input.ts';
import { LINE_FORMATS, type LineFormat } from '../lines/line-reader.ts';
import { DATE_ORDERS, type DateOrder } from '../units/calendar-day.ts';
import { parseHeader } from './arguments.ts';
import { usageError } from './failure.ts';

export interface FormatOptions {
  readonly format: LineFormat;
  readonly keyField?: string;
  readonly timestampField?: string;
  readonly timestampUnit?: TimestampUnit;
  readonly dateOrder?: DateOrder;
  readonly header?: LineHeaders;
  readonly csv?: true;
  readonly separator?: string;
  readonly headerLine?: number;
  readonly columns?: readonly string[];
  readonly singleHeader?: true;
  readonly crlf?: true;
  readonly raw?: true;
}

const NAMES: OptionNames = {
  raw: '--raw',
  lines: '--format lines',
  records: '--format records',
  unit: '--timestamp-unit',
  order: '--date-order',
  csv: '--csv',
};

export function withFormatOptions(command: Command): Command {
  const format = new Option(
    '--format <format>',
    'lines: each line is a value; records: lines as read --json prints them, with keys, timestamps and headers',
  );
  return command
    .addOption(format.choices(LINE_FORMATS).default('lines'))
    .option('--csv', 'read CSV, and store each row as a JSON object of strings, named by the header')
    .option('--separator <character>', 'separator of CSV cells (default: a comma, semicolon, tab or |)', parseSeparator)
    .option('--header-line <number>', 'line of the CSV header; a title above it is skipped', parseLine)
    .option(
      '--columns <a,b,c>',
      'names for CSV without a header; with --header-line, they replace the header',
      (text) => text.split(','),
    )
    .option('--single-header', 'store CSV rows that hold the names of the columns, instead of taking them for headers')
    .option('--key-field <name>', 'parse lines as JSON objects and take the key from this field, such as id or user.id')
    .option(
      '--timestamp-field <name>',
      'parse lines as JSON objects and take the timestamp from this field: a date as in ISO 8601, RFC 2822, ' +
        'nginx or Go, or a number since 1970',
    )
    .addOption(new Option('--timestamp-unit <unit>', 'unit of numbers in the timestamp field').choices(TIMESTAMP_UNITS))
    .addOption(
      new Option(
        '--date-order <order>',
        'whether 01/02/2016 in the timestamp field has the day or the month first',
      ).choices(DATE_ORDERS),
    )
    .option(
      '--header <name=value>',
      'add a header to every record, after those it has; can be repeated; a name alone has the value null',
      parseHeader,
    )
    .option('--crlf', 'strip CRLF as well as LF line endings; otherwise the CR stays in the record')
    .option('--raw', 'split at LF only, and do not decode gzip, byte order marks (UTF-8, UTF-16) or CR line endings');
}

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
  if (given.csv && given.raw) throw usageError('--csv reads text, and must not be combined with --raw');
  if (given.format === 'lines') return given;
  if (given.csv) throw usageError('--csv must not be combined with --format records');
  if (given.keyField !== undefined)
    throw usageError('--key-field requires --format lines: records have their own keys');
  if (given.timestampField === undefined) return given;
  throw usageError('--timestamp-field requires --format lines: records have their own timestamps');
}

function checkColumns(columns: readonly string[], { csv, keyField, timestampField }: FormatOptions): void {
  if (csv === undefined) throw usageError('--columns requires --csv');
  const names = columns.map((name) => name.trim()).filter((name) => name !== '');
  if (names.length === 0) throw usageError('--columns must name a column, as in --columns time,item,count');
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined) throw usageError(`--columns has ${quote(repeated)} twice: rename one`);
  const missing = [keyField, timestampField].find((field) => field !== undefined && !names.includes(field));
  if (missing === undefined) return;
  throw usageError(`--columns has no column ${quote(missing)}: match its spelling, and separate the names by commas`);
}

export function parseLine(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new InvalidArgumentError('Use the number of a line, counted from 1.');
  return Number(text);
}

export function parseSeparator(text: string): string {
  if (text === 'tab' || text === String.raw`\t`) return '\t';
  if (!/^[^"\r\n]$/u.test(text)) throw new InvalidArgumentError('Use tab, or one character other than a quote.');
  return text;
}

/** For one pass over an input. `onHeader` is shown each CSV header. */
export async function lineOptionsOf(
  options: FormatOptions,
  warn: Warn,
  onHeader: (text: Buffer, names: readonly (string | undefined)[]) => void = () => undefined,
): Promise<LineInputOptions> {
  const { format, keyField, timestampField, timestampUnit, dateOrder, header, crlf, raw } = options;
  // Only this loads the parser.
  const csv = options.csv && (await import('../lines/csv-table.ts'));
  return {
    format,
    keyField,
    timestampField,
    timestampUnit,
    dateOrder,
    headers: header,
    crlf: crlf === true,
    raw: raw === true,
    maxLineBytes: LINE_BYTES_DEFAULT,
    maxRecordBytes: RECORD_BYTES_DEFAULT,
    names: NAMES,
    pace: (taken) => taken,
    warn,
    table: csv && new csv.CsvTable({ ...options, maxRowBytes: RECORD_BYTES_DEFAULT, warn, onHeader }),
  };
}
