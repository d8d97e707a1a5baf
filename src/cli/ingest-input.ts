/** The input side of `millrace ingest`: its options, and standard input on the way to an appender. */
import { type BigIntStats, fstatSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { type LineMemory, lineMemory } from '../codec/line-memory.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { KIB, LINE_BYTES_DEFAULT, RECORD_BYTES_DEFAULT } from '../limits/limits.ts';
import type { BoundedAppender } from '../lines/bounded-appender.ts';
import { TIMESTAMP_UNITS, type TimestampUnit } from '../lines/event-time.ts';
import type { OptionNames, Warn } from '../lines/input-forms.ts';
import type { LineHeaders } from '../lines/json-content.ts';
import type { Table } from '../lines/line-appender.ts';
import { appendLines } from '../lines/line-input.ts';
import { LINE_FORMATS, type LineFormat } from '../lines/line-reader.ts';
import { parseHeader, parseOffset } from './arguments.ts';
import { usageError } from './failure.ts';
import { fileInput } from './file-input.ts';
import { IngestAccount } from './ingest-account.ts';
import { note } from './output.ts';
import { startProgress } from './progress.ts';
import { RejectsFile } from './rejects-file.ts';
import { counted } from './text.ts';

export interface InputOptions {
  readonly format: LineFormat;
  readonly keyField?: string;
  readonly timestampField?: string;
  readonly timestampUnit?: TimestampUnit;
  readonly header?: LineHeaders;
  readonly expectedOffset?: number;
  readonly csv?: true;
  readonly separator?: string;
  readonly headerLine?: number;
  readonly singleHeader?: true;
  readonly rejects?: string;
  readonly fromLine?: number;
  readonly crlf?: true;
  readonly raw?: true;
  readonly json?: true;
}

/** What one read of a pipe gives. */
const PIPE_BYTES: number = 64 * KIB;
const STDIN = 0;
const NAMES: OptionNames = {
  raw: '--raw',
  lines: '--format lines',
  records: '--format records',
  unit: '--timestamp-unit',
  csv: '--csv',
};

export function withInputOptions(command: Command): Command {
  const format = new Option(
    '--format <format>',
    'lines: each line is a value; records: lines as read --json prints them, with keys, timestamps and headers',
  );
  return command
    .addOption(format.choices(LINE_FORMATS).default('lines'))
    .option('--csv', 'read CSV, and store each row as a JSON object of strings, named by the header')
    .option('--separator <character>', 'separator of CSV cells (default: a comma, semicolon, tab or |)', parseSeparator)
    .option('--header-line <number>', 'line of the CSV header; a title above it is skipped', parseLine)
    .option('--single-header', 'store CSV rows that hold the names of the columns, instead of taking them for headers')
    .option('--key-field <name>', 'parse lines as JSON objects and take the key from this field, such as id or user.id')
    .option(
      '--timestamp-field <name>',
      'parse lines as JSON objects and take the timestamp from this field: a date as in ISO 8601, RFC 2822, ' +
        'nginx or Go, or a number since 1970',
    )
    .addOption(new Option('--timestamp-unit <unit>', 'unit of numbers in the timestamp field').choices(TIMESTAMP_UNITS))
    .option(
      '--header <name=value>',
      'add a header to every record, after those it has; can be repeated; a name alone has the value null',
      parseHeader,
    )
    .option(
      '--expected-offset <offset>',
      'store the whole input atomically if its first record gets this offset; otherwise store nothing and exit ' +
        'with 3; an empty input only checks; settings apply after the append',
      parseOffset,
    )
    .option('--rejects <file>', 'append rejected lines to this file and go on; otherwise the first one ends the input')
    .option('--from-line <number>', 'skip the lines before this one, to resume where an error says', parseLine)
    .option('--crlf', 'strip CRLF as well as LF line endings; otherwise the CR stays in the record')
    .option('--raw', 'split at LF only, and do not decode gzip, byte order marks (UTF-8, UTF-16) or CR line endings')
    .hook('preAction', () => {
      const given = command.opts<InputOptions>();
      if (given.timestampUnit !== undefined && given.timestampField === undefined) {
        throw usageError('--timestamp-unit requires --timestamp-field');
      }
      if (given.csv === undefined && (given.separator ?? given.headerLine) !== undefined) {
        throw usageError(`${given.separator === undefined ? '--header-line' : '--separator'} requires --csv`);
      }
      if (given.csv === undefined && given.singleHeader) throw usageError('--single-header requires --csv');
      if (given.csv && given.raw) throw usageError('--csv reads text, and must not be combined with --raw');
      if (given.format === 'lines') return;
      if (given.csv) throw usageError('--csv must not be combined with --format records');
      if (given.keyField !== undefined)
        throw usageError('--key-field requires --format lines: records have their own keys');
      if (given.timestampField === undefined) return;
      throw usageError('--timestamp-field requires --format lines: records have their own timestamps');
    });
}

function parseLine(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new InvalidArgumentError('Use the number of a line, counted from 1.');
  return Number(text);
}

function parseSeparator(text: string): string {
  if (text === 'tab' || text === String.raw`\t`) return '\t';
  if (!/^[^"\r\n]$/u.test(text)) throw new InvalidArgumentError('Use tab, or one character other than a quote.');
  return text;
}

/** Opens the file for rejects, which the caller closes. */
export function openAccount({ csv, rejects, fromLine }: InputOptions, storeDirectory?: string): IngestAccount {
  const file = rejects === undefined ? undefined : new RejectsFile(rejects, statOfInput(), storeDirectory);
  return new IngestAccount(csv ? 'row' : 'line', fromLine, file);
}

/** Only this loads the parser. */
async function csvTable(options: InputOptions, rejects: RejectsFile | undefined, warn: Warn): Promise<Table> {
  const { CsvTable } = await import('../lines/csv-table.ts');
  const onHeader = (text: Buffer): void => rejects?.useHeader(text);
  return new CsvTable({ ...options, maxRowBytes: RECORD_BYTES_DEFAULT, warn, onHeader });
}

/** `maxAge` is the retention that the records will be under. */
export async function appendInput(
  appender: BoundedAppender,
  options: InputOptions,
  signal: AbortSignal,
  maxAge: number = Infinity,
  account?: IngestAccount,
): Promise<void> {
  const { format, keyField, timestampField, timestampUnit, header, expectedOffset, crlf, raw, json } = options;
  const { memory, chunks, totalBytes } = openInput(signal);
  let progress = startProgress('ingest', totalBytes);
  const state = expectedOffset === undefined ? 'durable' : 'read';
  const warn: Warn = (warning) => {
    // The note must not land in the line of the progress.
    progress.end();
    note(warning, json === true);
    progress = startProgress('ingest', totalBytes);
  };
  if (account !== undefined) account.onReason = warn;
  async function* watched(): AsyncGenerator<Buffer> {
    let doneBytes = 0;
    for await (const chunk of chunks) {
      if (doneBytes === 0 && totalBytes === undefined) account?.rejects?.refuseAsSource(chunk);
      yield chunk;
      doneBytes += chunk.length;
      progress.update(doneBytes, `${counted(appender.kept.records, 'record')} ${state}`);
    }
    // Of a line that the user cut off, nobody knows whether it was whole.
    signal.throwIfAborted();
  }
  try {
    await appendLines(watched(), memory, appender, {
      format,
      keyField,
      timestampField,
      timestampUnit,
      maxAge,
      headers: header,
      crlf: crlf === true,
      raw: raw === true,
      maxLineBytes: LINE_BYTES_DEFAULT,
      maxRecordBytes: RECORD_BYTES_DEFAULT,
      names: NAMES,
      pace: (taken) => taken,
      warn,
      ledger: account?.ledger,
      table: options.csv && (await csvTable(options, account?.rejects, warn)),
    }).catch((error: unknown) => {
      if (!signal.aborted || error !== signal.reason) throw error;
    });
    await appender.finish();
  } finally {
    progress.end();
  }
}

interface Input {
  readonly memory: LineMemory;
  readonly chunks: AsyncIterable<Buffer>;
  /** Of a file. */
  readonly totalBytes: number | undefined;
}

/** After a plain `fstat` of a pipe, Node's module loader finds that result in its buffer and stops following links. */
function statOfInput(): BigIntStats {
  return fstatSync(STDIN, { bigint: true });
}

/** A directory reads as an input that is empty. `example` is a command line that does better. */
export function refuseDirectory(example: string): void {
  if (!statOfInput().isDirectory()) return;
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `standard input is a directory (EISDIR): use a file or a pipe, as in \`${example}\``,
  );
}

function openInput(signal: AbortSignal): Input {
  if (process.stdin.isTTY) note('reading lines from the terminal; Ctrl-D ends the input', false);
  const stat = statOfInput();
  if (stat.isFile()) return { ...fileInput(STDIN, signal), totalBytes: Number(stat.size) };
  return { memory: lineMemory(1, PIPE_BYTES), chunks: chunksOf(process.stdin, signal), totalBytes: undefined };
}

/** Ends without an error when the user asks to stop. */
async function* chunksOf(input: Readable, signal: AbortSignal): AsyncGenerator<Buffer> {
  const stop = (): void => {
    input.destroy();
  };
  signal.addEventListener('abort', stop, { once: true });
  if (signal.aborted) stop();
  try {
    yield* input as AsyncIterable<Buffer>;
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener('abort', stop);
    input.destroy();
  }
}
