/** The options that say how an input becomes records, for `ingest` and for the payload file of `load`. */
import { Option } from 'commander';
import { parseSeparator } from '../command/format-options.ts';
import { TIMESTAMP_UNITS } from '../../text/event-time.ts';
import { LINE_FORMATS } from '../../text/line-reader.ts';
import { QUOTINGS } from '../../text/table-shape.ts';
import { DATE_ORDERS } from '../../units/calendar-day.ts';
import { parseHeader, parseLine } from './arguments.ts';
import type { Subcommand } from './subcommand.ts';

export function withFormatOptions(command: Subcommand): Subcommand {
  const format = new Option(
    '--format <format>',
    'lines: each line is a value, as by default, but without refusing a JSON document; json: each element of an ' +
      'array, or each value of a sequence, also as jq --seq writes it; ' +
      'records: lines as read --json prints them, with all their fields',
  );
  return command
    .addOption(format.choices(LINE_FORMATS))
    .option('--json-path <name>', 'read the elements of this array inside JSON, such as Records or hits.hits')
    .option('--csv', 'read CSV, and store each row as a JSON object of strings, named by the header')
    .option('--separator <character>', 'separator of CSV cells (default: a comma, semicolon, tab or |)', parseSeparator)
    .addOption(
      new Option(
        '--quote <quoting>',
        'none: CSV has one row on each line, and a quote is a character like any other (default: double)',
      ).choices(QUOTINGS),
    )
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
        'nginx or Go, or a number since 1970; Date,Time joins two fields',
    )
    .addOption(new Option('--timestamp-unit <unit>', 'unit of numbers in the timestamp field').choices(TIMESTAMP_UNITS))
    .addOption(
      new Option(
        '--date-order <order>',
        'whether 01/02/2016 in the timestamp field has the day or the month first; ymd reads 201602011200',
      ).choices(DATE_ORDERS),
    )
    .option(
      '--header <name=value>',
      'add a header to every record, after those it has; can be repeated; a name alone has the value null',
      parseHeader,
    )
    .option('--crlf', 'strip CRLF as well as LF line endings; otherwise the CR stays in the record')
    .option('--raw', 'split any bytes at LF only: decode no gzip, zstd, byte order mark or CR line ending');
}
