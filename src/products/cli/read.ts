/** `millrace read`: records on standard output. */
import { type Command, Option } from 'commander';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { End, Place } from '../../units/place.ts';
import { parseFrom, parseLimit, parseStreamName, parseTo } from './arguments.ts';
import { examples } from './help.ts';
import { interruptible } from './interruption.ts';
import { printRaw } from './output.ts';
import { objectsOption } from './place.ts';
import { checkRange } from './range-checks.ts';
import { readFeed } from './read-feed.ts';
import { existingStream, type StreamAccess } from './store-access.ts';
import type { StoreOptions } from './store-command.ts';
import { accessStore, storeCommand, type StoreLocation } from './store-location.ts';
import {
  type FilterFlags,
  filterOptionsOf,
  keyOption,
  sinceOption,
  untilOption,
  whereOption,
} from './filter-options.ts';

interface ReadCommandOptions extends StoreOptions, FilterFlags {
  readonly from?: Place;
  readonly to?: End;
  readonly reverse?: true;
  readonly limit?: number;
  readonly last?: number;
  readonly feed?: true;
  readonly follow?: true;
}

export function readCommand(): Command {
  return storeCommand('read')
    .summary('print the records of a stream or a feed')
    .description(
      "Prints the values of a stream's records as raw bytes, one per line. Use --json to see keys and headers, " +
        'or if values may contain newlines. Works while another process has the store open.',
    )
    .argument('<stream>', 'name of the stream, or with --feed of the feed', parseStreamName)
    .addOption(
      new Option(
        '--feed',
        'read a feed: --from takes first, next or a position, --to a position, and --json adds position and stream',
      ).conflicts('reverse'),
    )
    .option('--from <place>', 'first (default), last, next, an offset, or @time: milliseconds or a date', parseFrom)
    .option('--to <offset>', 'stop before this offset; to stop at a time, use --until', parseTo)
    .addOption(sinceOption())
    .addOption(untilOption())
    .addOption(keyOption())
    .addOption(whereOption())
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
        .conflicts(['from', 'to', 'reverse', 'feed']),
    )
    .option(
      '--follow',
      'wait for new records until Ctrl-C, also across server restarts; they appear at once with the URL of the ' +
        "writer's server; otherwise within 250 ms",
    )
    .addOption(objectsOption())
    .option(
      '--json',
      'print one JSON object per line: offset, timestamp, key, value (text, or {"base64"}) and, if the record has ' +
        'any, headers (pairs of name and value)',
    )
    .addHelpText(
      'after',
      examples(
        'millrace read ./data access --limit 10',
        'millrace read ./data access --last 20 --follow',
        'millrace read ./data events --since 1h --where user.id=7 --json',
        'millrace read ./data events --since 2026-01-31 --until 2026-02-01',
        'millrace read ./data --feed orders --json',
        'millrace read http://127.0.0.1:6455 events --from next --follow',
      ),
    )
    .action((store: StoreLocation, stream: string, options: ReadCommandOptions) => {
      const run = (until?: AbortSignal): Promise<void> =>
        (options.feed === true ? readFeed : read)(store, stream, options, until);
      return options.follow === true ? interruptible(run) : run();
    });
}

async function read(
  location: StoreLocation,
  name: string,
  options: ReadCommandOptions,
  until?: AbortSignal,
): Promise<void> {
  const { reverse = false, last, to: end } = options;
  const limit = last === undefined || until !== undefined ? options.limit : Math.min(last, options.limit ?? last);
  const json = options.json === true;
  checkRange(options);
  const store = await accessStore(location, 'read', options);
  try {
    const stream = await existingStream(store, name, until);
    const usual = options.from?.from ?? (reverse ? 'last' : 'first');
    const from = last === undefined ? usual : await startOfLast(stream, last, options);
    const request = {
      from,
      reverse,
      json,
      ...(end && { to: end.to }),
      ...filterOptionsOf(options),
      ...(limit !== undefined && { limit }),
      ...(until && { followUntil: until }),
    };
    for await (const { text } of stream.lines(request)) await printRaw(text);
  } catch (error) {
    // Ctrl-C is how following ends.
    if (until?.aborted !== true || !isMillraceError(error, 'ERR_MILLRACE_ABORTED')) throw error;
  } finally {
    await store.close();
  }
}

/** Counts records, because key compaction and filters leave gaps in the offsets. */
async function startOfLast(stream: StreamAccess, limit: number, flags: FilterFlags): Promise<Place['from']> {
  if (limit === 0) return 'next';
  let found = 0;
  for await (const { offset } of stream.read({ from: 'last', reverse: true, limit, ...filterOptionsOf(flags) })) {
    found += 1;
    if (found === limit) return offset;
  }
  return 'first';
}
