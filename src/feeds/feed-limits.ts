/** How many feeds a store may have. */
import { MillraceError } from '../errors/millrace-error.ts';
import { FEEDS_MAX, FEEDS_PER_STREAM_MAX } from '../limits/limits.ts';
import type { FeedDescription } from '../record/feed-definition.ts';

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
