/** `millrace tail`: the last records, and then the new ones. */
import { type Command, Option } from 'commander';
import { parseLimit, parseStreamName } from './arguments.ts';
import { withFilterOptions } from './filter-options.ts';
import { printRecords, type ReadFlags } from './print-records.ts';
import { storeCommand, type StoreLocation } from './store-command.ts';

const LAST_DEFAULT = 10;

export function tailCommand(): Command {
  const command = storeCommand('tail')
    .summary('print the last records, and follow new ones')
    .description(
      'Prints the last matching records of a stream or a feed, and then new ones until Ctrl-C, as read --last ' +
        '--follow does. Works while another process has the store open.',
    )
    .argument('[stream]', 'name of the stream, or with --feed of the feed; omit it with --prefix', parseStreamName)
    .option('--feed', 'follow a feed; --json adds position and stream')
    .addOption(
      new Option(
        '--prefix <text>',
        'follow every stream whose name starts with this text, also later ones, through the feed with this prefix',
      ).conflicts('feed'),
    )
    .option('-n, --last <count>', 'how many of the existing records to print', parseLimit, LAST_DEFAULT)
    .option('-f, --follow', 'changes nothing: tail always follows');
  return withFilterOptions(command)
    .option('--limit <count>', 'stop after this many records, old and new together', parseLimit)
    .option('--json', 'print one JSON object per line, as read does')
    .examples(
      'millrace tail ./data access',
      "millrace tail ./data logs.acme -n 100 --where 'level>=50'",
      'millrace tail http://127.0.0.1:6455 --prefix logs. --contains timeout --json',
    )
    .action((store: StoreLocation, name: string | undefined, flags: ReadFlags) =>
      printRecords(store, name, { ...flags, follow: true }),
    );
}
