/** `millrace export`: records as a file for analysis tools. */
import { existsSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { bytes, counted } from '../command/text.ts';
import { usageError } from '../command/usage.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { printable } from '../../errors/quote.ts';
import { parseFrom, parsePath, parseStreamName, parseTo } from './arguments.ts';
import { copyRecords, type Exported, type Selection } from './export/copy.ts';
import { NdjsonEncoder } from './export/ndjson.ts';
import { type Write, writeOutput } from './export/output-file.ts';
import { parquetEncoder } from './export/parquet.ts';
import { print, printJson, printRaw, warn } from './output.ts';
import type { StoreOptions } from './store-access.ts';
import { accessStore, storeCommand, type StoreLocation } from './store-command.ts';
import { type FilterFlags, filterOptionsOf, withFilterOptions } from './filter-options.ts';

interface ExportOptions extends StoreOptions, FilterFlags {
  readonly format?: 'ndjson' | 'parquet';
  readonly output?: string;
}

const HOLES_NAMED_MAX = 10;
const OTHER_EXTENSIONS =
  /\.([ct]sv|xlsx?|xml|ya?ml|parq|pq|avro|orc|arrow|feather|sql|sqlite|(duck)?db|t?gz|zstd?|bz2|xz|lz4|br|zip|tar)$/i;

export function exportCommand(): Command {
  const formats = 'default: parquet if --output ends in .parquet, otherwise ndjson; parquet needs hyparquet-writer';
  const command = storeCommand('export')
    .summary('write records as NDJSON or Parquet, for analysis tools')
    .description(
      'Writes one row per record: its stream, offset, time, key, value and headers. JSON values stay JSON, so ' +
        'that tools such as DuckDB can query their fields; text and binary values have columns of their own. ' +
        'It takes each stream as it is when its turn comes. If records are then removed before the export reaches ' +
        'them, it writes the rest and exits with 1.',
    )
    .argument('[stream]', 'name of the stream; omit it with --prefix', parseStreamName)
    .option('--prefix <text>', 'every stream whose name starts with this text, sorted by name')
    .addOption(new Option('--format <format>', formats).choices(['ndjson', 'parquet']))
    .option(
      '-o, --output <file>',
      'create or replace this file once the export has ended; default: standard output',
      parsePath,
    )
    .option('--from <place>', 'first (default), last, an offset, or @time: milliseconds or a date', parseFrom)
    .option('--to <offset>', 'end before this offset', parseTo);
  return withFilterOptions(command)
    .option('--json', 'print notes, errors and the summary of --output as JSON')
    .examples(
      'millrace export ./data orders --format parquet --output orders.parquet',
      'millrace export ./data --prefix order- > orders.ndjson',
      'millrace export ./data events --since 2026-01-01 --until 2026-02-01',
      'millrace export http://127.0.0.1:6455 events -o events.parquet',
    )
    .action((store: StoreLocation, stream: string | undefined, options: ExportOptions) =>
      exportRecords(store, selectionOf(stream, options), options),
    );
}

function selectionOf(stream: string | undefined, options: ExportOptions): Selection {
  const { prefix, from, to } = options;
  const name = stream ?? prefix;
  if (name === undefined || (stream !== undefined && prefix !== undefined)) {
    throw usageError('specify either a stream or --prefix');
  }
  const range = { from: from?.from ?? 'first', ...(to && { to: to.to }), ...filterOptionsOf(options) };
  return { name, isPrefix: stream === undefined, range };
}

async function exportRecords(location: StoreLocation, selection: Selection, options: ExportOptions): Promise<void> {
  const { output = '-', format = /\.parquet$/i.test(output) ? 'parquet' : 'ndjson', json = false } = options;
  const isTerminal = output === '-' && process.stdout.isTTY;
  if (isTerminal && format === 'parquet') throw usageError('Parquet is binary: specify --output, or redirect it');

  if (options.format === undefined && format === 'ndjson') checkExtension(output);
  const encoder = format === 'parquet' ? await parquetEncoder() : new NdjsonEncoder();
  await using store = await accessStore(location, 'read', options);
  const copy = (write: Write): Promise<Exported> => copyRecords(store, selection, { encoder, write, isTerminal });
  const directories = [location ?? '', parsePath(options.objects ?? '')].filter((path) => existsSync(path));
  const { holes, ...exported } = await (output === '-' ? copy(printRaw) : writeOutput(output, directories, copy));
  if (output !== '-') await (json ? printJson({ output, format, ...exported }) : print(summary(output, exported)));
  checkWhole(holes);
  if (exported.streams === 0) warn(`no stream's name starts with ${JSON.stringify(selection.name)}`, json);
}

/** The error has the code and the details of the first hole. */
function checkWhole(holes: readonly MillraceError[]): void {
  const [first] = holes;
  if (first === undefined) return;
  const named = holes.slice(0, HOLES_NAMED_MAX).map(({ message }) => message);
  if (holes.length > named.length) named.push(`it has ${counted(holes.length - named.length, 'more hole')}`);
  throw new MillraceError(first.code, `the export is incomplete: ${named.join('; ')}; all other records were written`, {
    details: { ...first.details, holes: holes.length },
  });
}

function checkExtension(output: string): void {
  const [extension] = OTHER_EXTENSIONS.exec(output) ?? [];
  if (extension === undefined) return;
  throw usageError(
    `--output ends in ${extension}, but the file would hold uncompressed NDJSON: ` +
      'end its name in .ndjson or .parquet, or specify --format',
  );
}

function summary(output: string, exported: Omit<Exported, 'holes'>): string {
  const what = `${counted(exported.records, 'record')} of ${counted(exported.streams, 'stream')}`;
  return `exported ${what} to ${printable(output)} (${bytes(exported.bytes)})\n`;
}
