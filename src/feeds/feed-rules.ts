/** Checks the name and the prefix of a feed, and the limits on the number of feeds. */
import { invalid, shown } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { FEEDS_MAX, FEEDS_PER_STREAM_MAX, STREAM_NAME_BYTES_MAX } from '../limits/limits.ts';
import { type FeedDescription, INDEX_NAME_PREFIX } from '../record/feed-definition.ts';
import { checkName } from '../stream/name.ts';

/** What `store.feed` declares a feed with. */
export interface FeedOptions {
  /** The feed has the streams whose names start with this text; with `''`, all streams. It is not a pattern. */
  readonly prefix?: string | undefined;
}

const NAMES: ReadonlySet<string> = new Set(['prefix']);

export function checkFeedName(name: unknown): asserts name is string {
  checkName(name, 'feed name', STREAM_NAME_BYTES_MAX - INDEX_NAME_PREFIX.length);
}

/** Whether `name` has the form `feed/<name>`, by which events name a feed. The feed need not exist. */
export function namesFeed(name: unknown): boolean {
  if (typeof name !== 'string' || !name.startsWith(INDEX_NAME_PREFIX)) return false;
  try {
    checkFeedName(name.slice(INDEX_NAME_PREFIX.length));
    return true;
  } catch {
    return false;
  }
}

/** Throws for a prefix that no stream name can start with. */
export function prefixOf(options: FeedOptions): string | undefined {
  checkOptionNames(options, NAMES, 'store.feed');
  const { prefix } = options;
  if (prefix === undefined) return undefined;
  if (typeof prefix !== 'string') throw invalid(`option prefix must be a string, not ${shown(prefix)}`);
  if (!['', '.', '..'].includes(prefix)) checkName(prefix, 'the prefix of a feed', STREAM_NAME_BYTES_MAX);
  return prefix;
}

/**
 * Refuses a prefix that ends in `*`, because it is probably meant as a pattern, and would match no stream. Only new
 * feeds are checked.
 */
export function refusePattern(prefix: string): void {
  if (!prefix.endsWith('*')) return;
  const [given, meant] = [prefix, prefix.replace(/\*+$/, '')].map((text) => JSON.stringify(text));
  throw invalid(`the prefix of a feed is not a pattern, so it must not end in *: write ${meant} in place of ${given}`);
}

export function checkSamePrefix(feed: FeedDescription, prefix: string = feed.prefix): void {
  if (prefix === feed.prefix) return;
  const [name, actual, given] = [feed.name, feed.prefix, prefix].map((text) => JSON.stringify(text));
  throw invalid(`feed ${name} has the prefix ${actual}, not ${given}: choose another name, or delete the feed first`);
}

/**
 * Throws if the new feed would exceed the limit for the store or for one stream. A stream can be in at most seven
 * feeds, because the largest record leaves room for only seven pages in its slot of the ring.
 */
export function checkRoomForFeed(
  existing: readonly Pick<FeedDescription, 'prefix'>[],
  { name, prefix }: FeedDescription,
): void {
  const refuse = (limit: number, problem: string): never => {
    const message = `feed ${JSON.stringify(name)} cannot be declared: ${problem}. Consumers can share a feed`;
    throw new MillraceError('ERR_MILLRACE_TOO_MANY_STREAMS', message, { details: { feed: name, limit } });
  };
  if (existing.length >= FEEDS_MAX) refuse(FEEDS_MAX, `a store can have at most ${FEEDS_MAX} feeds`);
  const prefixes = [prefix, ...existing.map((feed) => feed.prefix)];
  for (const longer of prefixes.filter((other) => other.startsWith(prefix))) {
    if (prefixes.filter((other) => longer.startsWith(other)).length <= FEEDS_PER_STREAM_MAX) continue;
    const streams = `streams that start with ${JSON.stringify(longer)}`;
    refuse(FEEDS_PER_STREAM_MAX, `${streams} are already in the maximum of ${FEEDS_PER_STREAM_MAX} feeds`);
  }
}
