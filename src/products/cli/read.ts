/** `millrace read`: records on standard output. */
import { type Command, Option } from 'commander';
import { parseFrom, parseLimit, parseStreamName, parseTo } from './arguments.ts';
import { withFilterOptions } from './filter-options.ts';
import { printRecords } from './print-records.ts';
import { storeCommand } from './store-command.ts';

export function readCommand(): Command {
  const command = storeCommand('read')
    .summary('print, search or count the records of streams or a feed')
    .description(
      "Prints the values of a stream's records as raw bytes, one per line. Use --json to see keys and headers, " +
        'or if values may contain newlines. Works while another process has the store open.',
    )
    .argument('[stream]', 'name of the stream, or with --feed of the feed; omit it with --prefix', parseStreamName)
    .addOption(
      new Option(
        '--prefix <text>',
        'search every stream whose name starts with this text, in the order of timestamps; --json adds stream; ' +
          '--follow needs a feed with this prefix, and reads that',
      ).conflicts(['feed', 'from', 'to']),
    )
    .addOption(
      new Option(
        '--feed',
        'read a feed: --from takes first, next or a position, --to a position, and --json adds position and stream',
      ).conflicts('reverse'),
    )
    .option('--from <place>', 'first (default), last, next, an offset, or @time: milliseconds or a date', parseFrom)
    .option('--to <offset>', 'stop before this offset; to stop at a time, use --until', parseTo);
  return withFilterOptions(command)
    .addOption(
      new Option(
        '--reverse',
        'read newest first, from the last record or from --from, inclusive; @time starts at or before that time',
      ).conflicts('follow'),
    )
    .option('--limit <count>', 'stop after this many records', parseLimit)
    .addOption(
      new Option('--last <count>', 'start this many records before the end, and print the oldest first, as tail does')
        .argParser(parseLimit)
        .conflicts(['from', 'to', 'reverse']),
    )
    .addOption(new Option('--count', 'print only the number of records').conflicts('follow'))
    .option(
      '--follow',
      'wait for new records until Ctrl-C, also across server restarts; they appear at once with the URL of the ' +
        "writer's server; otherwise within 250 ms",
    )
    .option(
      '--json',
      'print one JSON object per line: offset, timestamp, key, value (text, or {"base64"}) and, if the record has ' +
        'any, headers (pairs of name and value)',
    )
    .examples(
      'millrace read ./data access --limit 10',
      'millrace read ./data access --last 20 --follow',
      'millrace read ./data events --since 1h --where user.id=7 --json',
      'millrace read ./data events --since 2026-01-31 --until 2026-02-01',
      "millrace read ./data --prefix logs. --since 1h --where 'level>=50' --reverse --limit 100",
      'millrace read ./data --prefix logs. --contains timeout --count',
      'millrace read ./data --feed orders --json',
      'millrace read http://127.0.0.1:6455 events --from next --follow',
    )
    .action(printRecords);
}
