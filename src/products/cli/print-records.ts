/** What `read` and `tail` do: they print or count the records of a stream, of a feed or of the streams of a prefix. */
import { systemClock } from '../../base/clock.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { hasFilter } from '../../internal.ts';
import { usageError } from '../command/usage.ts';
import { type FilterFlags, filterOptionsOf } from './filter-options.ts';
import { interruptible } from './interruption.ts';
import { lastOfFeed, lastOfSearch, lastOfStream } from './last-records.ts';
import { print, printJson, printRaw, warn } from './output.ts';
import {
  existingFeed,
  existingStream,
  type LinesRequest,
  type RecordSource,
  type StoreAccess,
  type StoreOptions,
} from './store-access.ts';
import { accessStore, type StoreLocation } from './store-command.ts';

export interface ReadFlags extends StoreOptions, FilterFlags {
  readonly limit?: number;
  readonly last?: number;
  readonly feed?: true;
  readonly follow?: true;
  readonly count?: true;
}

/** A feed can have a gap behind every record. */
const WARNING_INTERVAL = 60_000;
const KEEP_ALIVE_INTERVAL = 60_000;

/** `name` is that of the stream or the feed, and is missing with `--prefix`. */
export async function printRecords(location: StoreLocation, name: string | undefined, flags: ReadFlags): Promise<void> {
  const { prefix = '' } = flags;
  if (name === undefined && flags.prefix === undefined)
    throw usageError("missing required argument 'stream': name a stream, or specify --prefix");
  if (name !== undefined && flags.prefix !== undefined) throw usageError('specify either a stream or --prefix');
  // A wrong start is refused before the store is opened.
  if (flags.feed === true) feedStartOf(flags);
  const read = async (until?: AbortSignal): Promise<void> => {
    await using store = await accessStore(location, 'read', flags);
    if (name !== undefined) await (flags.feed === true ? readFeed : readStream)(store, name, flags, until);
    else if (until === undefined) await search(store, prefix, flags);
    else await readFeed(store, await feedWith(store, prefix, until), flags, until);
  };
  return flags.follow === true ? follow(read) : read();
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

async function readStream(store: StoreAccess, name: string, flags: ReadFlags, until?: AbortSignal): Promise<void> {
  const { reverse = false, last } = flags;
  const stream = await existingStream(store, name, until);
  const filter = filterOptionsOf(flags);
  const isWhole = !hasFilter(filter) && (flags.from ?? flags.to) === undefined;
  if (flags.count === true && isWhole) return printCount((await stream.info()).records, flags);
  const usual = flags.from?.from ?? (reverse ? 'last' : 'first');
  const from = last === undefined ? usual : await lastOfStream(stream, last, filter, until);
  return printFrom(stream, { ...requestOf(flags, until), from, reverse }, flags);
}

async function readFeed(store: StoreAccess, name: string, flags: ReadFlags, until?: AbortSignal): Promise<void> {
  const { last, json = false } = flags;
  const feed = await existingFeed(store, name, until);
  const start = last === undefined ? undefined : await lastOfFeed(feed, last, filterOptionsOf(flags), until);
  let warnedAt = -Infinity;
  let firstMissed: number | undefined;
  const skipped = (position: number, to: number): void => {
    // The last records are the last that still exist, so a gap between them is no loss.
    if (start !== undefined && to <= start.end) return;
    firstMissed ??= position;
    // A follower may never end, so it cannot leave the gap to the error below.
    if (until === undefined || systemClock.monotonic() - warnedAt < WARNING_INTERVAL) return;
    warnedAt = systemClock.monotonic();
    warn(`skipping ${removedRecords(position)}`, json);
  };
  await printFrom(feed, { ...requestOf(flags, until), from: start?.from ?? feedStartOf(flags), skipped }, flags);
  if (firstMissed === undefined) return;
  throw new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `the output lacks ${removedRecords(firstMissed)}; all other records were ${flags.count ? 'counted' : 'printed'}`,
    { details: { feed: name, position: firstMissed } },
  );
}

function feedStartOf(flags: ReadFlags): 'first' | 'next' | number {
  const from = flags.from?.from ?? 'first';
  if (from !== 'last' && typeof from !== 'object') return from;
  throw usageError('--from of a feed must be first, next or a position');
}

function removedRecords(position: number): string {
  return `records that retention, a trim or a deletion has removed, the first at position ${position}`;
}

/**
 * Returns the name of a feed with this prefix. Only a feed has one position for many streams, from which a follower can
 * go on, and learns of new records and streams without asking each stream. A search would miss the records that arrive
 * with a timestamp that it has passed.
 */
async function feedWith(store: StoreAccess, prefix: string, signal: AbortSignal): Promise<string> {
  const feed = (await store.feeds(signal)).find((found) => found.prefix === prefix);
  if (feed !== undefined) return feed.name;
  const option = `--prefix '${prefix.replaceAll("'", String.raw`'\''`)}'`;
  throw new MillraceError(
    'ERR_MILLRACE_STREAM_NOT_FOUND',
    `following a prefix needs a feed, and none has the prefix ${JSON.stringify(prefix)}: declare one with ` +
      `"millrace feeds <store> <name> ${option}" or with store.feed(name, { prefix }) in the program that writes, ` +
      `or print the last records once with "millrace read <store> ${option} --last 10"`,
    { details: { prefix } },
  );
}

async function search(store: StoreAccess, prefix: string, flags: ReadFlags): Promise<void> {
  const { reverse = false, last, json = false } = flags;
  const request = { prefix, ...filterOptionsOf(flags), limit: limitOf(flags) };
  let hasFound = false;
  if (flags.count === true) {
    const count = await store.countMatches(request);
    hasFound = count > 0;
    await printCount(count, flags);
  } else {
    const after = last === undefined ? undefined : await lastOfSearch(store, { ...request, limit: last });
    for await (const { text } of after === null ? [] : store.search({ ...request, reverse, after, json })) {
      hasFound = true;
      await printRaw(text);
    }
  }
  if (hasFound || (await Array.fromAsync(store.list({ prefix, limit: 1 }))).flat().length > 0) return;
  warn(`no stream's name starts with ${JSON.stringify(prefix)}`, json);
}

async function printFrom<Request>(source: RecordSource<Request>, request: Request, flags: ReadFlags): Promise<void> {
  if (flags.count !== true) {
    for await (const text of source.lines(request)) await printRaw(text);
    return;
  }
  let count = 0;
  for await (const { length } of source.places(request)) count += length;
  await printCount(count, flags);
}

function printCount(found: number, flags: ReadFlags): Promise<void> {
  const count = Math.min(found, limitOf(flags));
  return flags.json === true ? printJson({ count }) : print(`${count}\n`);
}

function requestOf(flags: ReadFlags, followUntil: AbortSignal | undefined): Omit<LinesRequest, 'from'> {
  const { json = false, to } = flags;
  const range = { ...(to && { to: to.to }), ...filterOptionsOf(flags), limit: limitOf(flags) };
  return { json, ...range, ...(followUntil && { followUntil }) };
}

/** Without `--follow`, `--last` is a limit too, because records may be appended once the start has been found. */
function limitOf({ limit = Number.MAX_SAFE_INTEGER, last, follow: follows }: ReadFlags): number {
  return last === undefined || follows === true ? limit : Math.min(last, limit);
}
