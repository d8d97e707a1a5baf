/**
 * Finds where the last matching records begin. One forward read then prints them and follows, so it can neither miss
 * nor repeat a record. Records are counted, because key compaction and filters leave gaps in offsets and positions.
 */
import type { SearchPosition } from '../../index.ts';
import { positionBefore } from '../lines/search-position.ts';
import type { FeedAccess, Filter, SearchRequest, StoreAccess, StreamAccess } from './store-access.ts';

/** A feed is searched in ranges of positions. The first has at least so many, and each is larger by this factor. */
const FIRST_RANGE_MIN = 256;
const RANGE_GROWTH = 4;

export async function lastOfStream(
  stream: StreamAccess,
  limit: number,
  filter: Filter,
  signal: AbortSignal | undefined,
): Promise<number> {
  const request = { from: 'last', reverse: true, limit, ...filter, json: false, ...(signal && { signal }) } as const;
  // If nothing matches, the forward read begins where the stream ended before this one, and repeats none of its work.
  let from = (await stream.info({ signal })).durableOffset;
  for await (const offsets of stream.places(request)) from = offsets.at(-1) ?? from;
  return from;
}

/** A feed cannot be read backwards, so this reads ranges that lie further and further from its `end`. */
export async function lastOfFeed(
  feed: FeedAccess,
  limit: number,
  filter: Filter,
  signal: AbortSignal | undefined,
): Promise<{ readonly from: number; readonly end: number }> {
  const end = (await feed.info({ signal })).nextPosition;
  let from = end;
  let wanted = limit;
  for (let to = end, size = Math.max(limit, FIRST_RANGE_MIN); to > 0 && wanted > 0; size *= RANGE_GROWTH) {
    const range = { from: Math.max(0, to - size), to, ...filter, json: false, ...(signal && { signal }) };
    let found: number[] = [];
    for await (const positions of feed.places(range)) {
      for (const position of positions) found.push(position);
      if (found.length > 2 * wanted) found = found.slice(-wanted);
    }
    from = found.at(-wanted) ?? found[0] ?? from;
    wanted -= found.length;
    to = range.from;
  }
  return { from, end };
}

/** Returns the option `after` for the forward search, or `null` if nothing matches. */
export async function lastOfSearch(store: StoreAccess, request: SearchRequest): Promise<SearchPosition | null> {
  let after = null;
  for await (const { last } of store.search({ ...request, reverse: true })) after = positionBefore(last, false);
  return after;
}
