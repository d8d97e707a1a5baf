/** `millrace read`: records on standard output. */
import { type Command, Option } from 'commander';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Place } from '../../units/place.ts';
import { systemClock } from '../../base/clock.ts';
import { usageError } from '../command/usage.ts';
import { parseFrom, parseLimit, parseStreamName, parseTo } from './arguments.ts';
import { printRaw, warn } from './output.ts';
import {
  existingFeed,
  existingStream,
  type LinesRequest,
  type StoreOptions,
  type StreamAccess,
} from './store-access.ts';
import { interruptible } from './interruption.ts';
import { accessStore, storeCommand, type StoreLocation } from './store-command.ts';
import { type FilterFlags, filterOptionsOf, withFilterOptions } from './filter-options.ts';

interface ReadFlags extends StoreOptions, FilterFlags {
  readonly limit?: number;
  readonly last?: number;
  readonly feed?: true;
  readonly follow?: true;
}

/** A feed can have a gap behind every record. */
const WARNING_INTERVAL = 60_000;
const KEEP_ALIVE_INTERVAL = 60_000;

export function readCommand(): Command {
  const command = storeCommand('read')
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
        .conflicts(['from', 'to', 'reverse', 'feed']),
    )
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
      'millrace read ./data --feed orders --json',
      'millrace read http://127.0.0.1:6455 events --from next --follow',
    )
    .action((store: StoreLocation, stream: string, options: ReadFlags) => {
      const read = options.feed === true ? readFeed : readStream;
      return options.follow === true
        ? follow((until) => read(store, stream, options, until))
        : read(store, stream, options);
    });
}

async function follow(read: (until: AbortSignal) => Promise<void>): Promise<void> {
  // Timers are what keeps a process alive that waits for another one's records.
  using _keepAlive = setInterval(() => undefined, KEEP_ALIVE_INTERVAL);
  await interruptible((until) =>
    read(until).catch((error: unknown) => {
      // Ctrl-C is how following ends.
      if (!until.aborted || !isMillraceError(error, 'ERR_MILLRACE_ABORTED')) throw error;
    }),
  );
}

async function readStream(
  location: StoreLocation,
  name: string,
  options: ReadFlags,
  until?: AbortSignal,
): Promise<void> {
  const { reverse = false, last } = options;
  await using store = await accessStore(location, 'read', options);
  const stream = await existingStream(store, name, until);
  const usual = options.from?.from ?? (reverse ? 'last' : 'first');
  const from = last === undefined ? usual : await startOfLast(stream, last, options);
  const limit = last === undefined || until !== undefined ? options.limit : Math.min(last, options.limit ?? last);
  const request = { ...requestOf(options, until), from, reverse, ...(limit !== undefined && { limit }) };
  for await (const text of stream.lines(request)) await printRaw(text);
}

async function readFeed(location: StoreLocation, name: string, options: ReadFlags, until?: AbortSignal): Promise<void> {
  const { limit = Number.MAX_SAFE_INTEGER, json = false } = options;
  const from = options.from?.from ?? 'first';
  if (from === 'last' || typeof from === 'object')
    throw usageError('--from of a feed must be first, next or a position');
  let warnedAt = -Infinity;
  let firstMissed: number | undefined;
  const skipped = (position: number): void => {
    firstMissed ??= position;
    // A follower may never end, so it cannot leave the gap to the error below.
    if (until === undefined || systemClock.monotonic() - warnedAt < WARNING_INTERVAL) return;
    warnedAt = systemClock.monotonic();
    warn(`skipping ${removedRecords(position)}`, json);
  };
  await using store = await accessStore(location, 'read', options);
  const feed = await existingFeed(store, name, until);
  for await (const text of feed.lines({ ...requestOf(options, until), from, limit, skipped })) await printRaw(text);
  if (firstMissed === undefined) return;
  throw new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `the output lacks ${removedRecords(firstMissed)}; all other records were printed`,
    { details: { feed: name, position: firstMissed } },
  );
}

function removedRecords(position: number): string {
  return `records that retention, a trim or a deletion has removed, the first at position ${position}`;
}

function requestOf(options: ReadFlags, followUntil: AbortSignal | undefined): Omit<LinesRequest, 'from'> {
  const { json = false, to } = options;
  return { json, ...(to && { to: to.to }), ...filterOptionsOf(options), ...(followUntil && { followUntil }) };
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
