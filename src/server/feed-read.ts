/** `GET /v1/feeds/{feed}/records`: a range of a feed as lines. */
import { quote } from '../errors/quote.ts';
import { feedLinesOf, groupsOf } from '../lines/feed-lines.ts';
import type { Feed } from '../stream/feed/feed.ts';
import type { FeedReadFrom } from '../stream/feed/read-options.ts';
import { feedOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { checkedFeedToken } from './feed-history.ts';
import { tokenOf } from './history.ts';
import { Page, type PageSource } from './page.ts';
import { badRequest } from './problem.ts';
import { consumerOf, pageLimitOf, sendPage } from './read.ts';

export interface FeedRange {
  readonly from: FeedReadFrom;
  readonly to: number;
}

export async function readFeedRange(exchange: Exchange): Promise<void> {
  const feed = await feedOf(exchange.context.store, exchange.parameter('feed'));
  const range = feedRangeOf(exchange, 'first');
  await checkedFeedToken(exchange, feed, tokenOf(exchange), range.from);
  await sendPage(exchange, new Page(feedSource(feed, range, exchange.gone), pageLimitOf(exchange)));
}

/** What the query says of the range: `from` or `consumer`, and `to`. */
export function feedRangeOf(exchange: Exchange, fallback: 'first' | 'next'): FeedRange {
  const to = exchange.queryNumber('to', Infinity, 0, Number.MAX_SAFE_INTEGER);
  const from = consumerOf(exchange) ?? exchange.query('from') ?? fallback;
  if (typeof from === 'object' || from === 'first' || from === 'next') return { from, to };
  if (!/^\d/.test(from)) throw badRequest(400, `from of a feed must be first, next or a position, got ${quote(from)}`);
  return { from: exchange.queryNumber('from', 0, 0, Number.MAX_SAFE_INTEGER), to };
}

function feedSource(feed: Feed, range: FeedRange, signal: AbortSignal): PageSource {
  return {
    async *read(limit) {
      for await (const group of groupsOf(feed.read({ ...range, limit, signal }))) {
        const texts = (count: number): string[] => [feedLinesOf(group.slice(0, count))];
        yield { first: group[0]?.position ?? 0, length: group.length, texts };
      }
    },
    span: async (first) => Math.min((await feed.info()).nextPosition, range.to) - first,
  };
}
