/** `millrace ingest --stream-field`: each line goes to the stream that its field names. */
import { type Argument, InvalidArgumentError } from 'commander';
import { required } from '../../base/assert.ts';
import { quote } from '../../errors/quote.ts';
import { silence } from '../../errors/warnings.ts';
import type { AppendLinesOptions } from '../../index.ts';
import { ValueRanges } from '../../internal.ts';
import { STREAMS_MAX } from '../../limits/limits.ts';
import { withUnits } from '../../units/seconds.ts';
import { usageError } from '../command/usage.ts';
import type { AppendTarget, Kept, Records } from '../lines/bounded-appender.ts';
import { valueLinesOf } from '../lines/record-lines.ts';
import { parseStreamName } from './arguments.ts';
import type { InputOptions } from './ingest-input.ts';
import { note } from './output.ts';
import type { StoreAccess } from './store-access.ts';
import { streamOptionsOf, type StreamSettings } from './stream-settings.ts';
import type { Subcommand } from './subcommand.ts';

const NEWLINE = 10;

/** Each of these options takes the place of the argument `<stream>`. */
export function withRoutingOptions(command: Subcommand): Subcommand {
  // Commander assigns the arguments by position once it has read the options.
  const omitStream = (): void => {
    const others: Argument[] = command.registeredArguments.filter((argument) => argument.name() !== 'stream');
    Object.assign(command, { registeredArguments: others });
  };
  return command
    .option(
      '--stream-field <name>',
      'parse lines as JSON objects and append each to the stream that --prefix and this field name, which is ' +
        'created with the settings given if it does not exist',
    )
    .option('--prefix <text>', 'with --stream-field: what the name of each stream begins with', parsePrefix)
    .option(
      '--odd-stream <stream>',
      'with --stream-field: append the lines whose fields are missing or invalid to this stream, and go on',
      parseStreamName,
    )
    .on('option:stream-field', omitStream)
    .on('option:prefix', omitStream)
    .hook('preAction', () => checkRouting(command.opts<InputOptions>()));
}

function parsePrefix(text: string): string {
  if (text.endsWith('*')) throw new InvalidArgumentError('A prefix is not a pattern: leave out the *.');
  return ['', '.', '..'].includes(text) ? text : parseStreamName(text);
}

function checkRouting({ streamField, prefix, oddStream, expectedOffset, header, format }: InputOptions): void {
  if (streamField === undefined) {
    if ((prefix ?? oddStream) === undefined) return;
    throw usageError(`${prefix === undefined ? '--odd-stream' : '--prefix'} requires --stream-field`);
  }
  if (prefix === undefined)
    throw usageError('--stream-field requires --prefix in place of a stream, as in --prefix logs.');
  const refuse = (option: string): Error => usageError(`--stream-field must not be combined with ${option}`);
  if (expectedOffset !== undefined) throw refuse('--expected-offset');
  if (header !== undefined) throw refuse('--header');
  if (format === 'records') throw refuse('--format records');
}

/** Hands the lines of all inputs to `store.appendLines`, and counts the records that they become. */
export class LineRoute {
  records: number = 0;
  oddRecords: number = 0;
  readonly #options: AppendLinesOptions;

  constructor(options: InputOptions & StreamSettings) {
    const { streamField, prefix, oddStream, keyField, timestampField, timestampUnit, dateOrder } = options;
    this.#options = {
      streamField: required(streamField, 'lines are routed by a field'),
      prefix: required(prefix, 'the field comes with a prefix'),
      oddStream,
      keyField,
      timestampField,
      timestampUnit,
      dateOrder,
      ifNew: withUnits(streamOptionsOf(options)),
      // Only the sizes of reads decide which lines share a call.
      maxNewStreams: STREAMS_MAX,
    };
    silence('MILLRACE_ODD_LINE', (message) => note(message, options.json === true));
  }

  /** For the summary, behind the number of records. */
  get place(): string {
    const { prefix, oddStream } = this.#options;
    const streams = `in the streams that begin with ${quote(prefix)}`;
    if (this.oddRecords === 0) return ` ${streams}`;
    const routed = (this.records - this.oddRecords).toLocaleString('en');
    return `: ${routed} ${streams}, and ${this.oddRecords.toLocaleString('en')} in ${oddStream}`;
  }

  targetIn(store: StoreAccess): AppendTarget & { readonly kept: Kept | undefined } {
    const target = store.lineTarget(this.#options, ({ records, oddRecords }) => {
      this.records += records;
      this.oddRecords += oddRecords;
    });
    let last = Promise.resolve(0);
    return {
      get kept() {
        return target.kept;
      },
      // A batch counts as kept only behind all earlier ones, because an import resumes after the kept lines.
      appendOrThrow: (records) => (last = Promise.all([last, target.appendOrThrow(linesOf(records))]).then(() => 0)),
    };
  }
}

/** The values alone. The store reads their keys and timestamps again. */
function linesOf(records: Records): ValueRanges {
  if (records instanceof ValueRanges) return records;
  const text = valueLinesOf(records.toBatch());
  const ranges = new Uint32Array(2 * records.length);
  for (let at = 0, start = 0; at < ranges.length; at += 2) {
    const end = text.indexOf(NEWLINE, start);
    ranges[at] = start;
    ranges[at + 1] = end;
    start = end + 1;
  }
  return new ValueRanges(text, ranges);
}
