/** Questions about feeds. */
import type { Sliced } from '../../base/slices.ts';
import type { FeedPage } from '../../record/feed-page.ts';
import type { FeedJournal, JournalSize } from '../feeds.ts';
import { pagesBelow } from '../state/feed-rows.ts';
import { logStartOf } from '../state/pending-trims.ts';
import type { StreamRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';

export function feedJournal({ feeds }: State, index: StreamRow, fromPosition: number, maxBytes: number): FeedJournal {
  const range = { firstPosition: index.nextOffset, nextPosition: feeds.endOf(index) };
  const feed = feeds.get(index.streamId);
  if (feed === undefined || fromPosition < range.firstPosition) return { ...range, pages: [] };
  const from = pagesBelow(feed, fromPosition);
  let to = from;
  for (let bytes = 0; bytes < maxBytes && to < feed.pages.length; to += 1) {
    bytes += (feed.pages[to] as FeedPage).bytes.length;
  }
  return { ...range, pages: feed.pages.slice(from, to) };
}

export function journalSizes({ feeds }: State): JournalSize[] {
  return [...feeds.values()].flatMap(({ streamId, pages, bytes }) =>
    pages.length === 0 ? [] : { streamId, pages: pages.length, bytes },
  );
}

export function* logStarts({ streams }: State, prefix: string, limit: number): Sliced<Map<number, number>> {
  const starts = new Map<number, number>();
  for (const stream of streams.values()) {
    if (starts.size === limit) break;
    if (stream.name.startsWith(prefix)) starts.set(stream.streamId, logStartOf(stream));
    yield 0.5;
  }
  return starts;
}
