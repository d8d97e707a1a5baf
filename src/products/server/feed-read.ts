/** `GET /v1/feeds/{feed}/records`: a range of a feed as lines. */
import { quote } from '../../errors/quote.ts';
import type { Feed, FeedReadFrom } from '../../index.ts';
import { MIB } from '../../limits/limits.ts';
import { feedLinesOf, groupsOf } from '../lines/feed-lines.ts';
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
  readonly onTrimmed: 'error' | 'skip';
}

/** Positions that a reader has missed; `to` is exclusive. */
export interface Gap {
  readonly from: number;
  readonly to: number;
}

export async function readFeedRange(exchange: Exchange): Promise<void> {
  const feed = await feedOf(exchange.context.store, exchange.parameter('feed'));
  const range = feedRangeOf(exchange, 'first');
  await checkedFeedToken(exchange, feed, tokenOf(exchange), range.from);
  const source = new FeedSource(exchange, feed, range);
  await sendPage(exchange, new Page(source, pageLimitOf(exchange)), () => source.headers());
}

/** What the query says of the range: `from` or `consumer`, `to` and `onTrimmed`. */
export function feedRangeOf(exchange: Exchange, fallback: 'first' | 'next'): FeedRange {
  const to = exchange.queryNumber('to', Infinity, 0, Number.MAX_SAFE_INTEGER);
  const onTrimmed = exchange.queryChoice('onTrimmed', 'skip', ['error', 'skip']);
  const from = consumerOf(exchange) ?? exchange.query('from') ?? fallback;
  if (typeof from === 'object' || from === 'first' || from === 'next') return { from, to, onTrimmed };
  if (!/^\d/.test(from)) throw badRequest(400, `from of a feed must be first, next or a position, got ${quote(from)}`);
  return { from: exchange.queryNumber('from', 0, 0, Number.MAX_SAFE_INTEGER), to, onTrimmed };
}

class FeedSource implements PageSource {
  /** More than of a stream, because gaps lie anywhere in a page, and a header names them. */
  readonly aheadBytes: number = 8 * MIB;
  readonly #exchange: Exchange;
  readonly #feed: Feed;
  readonly #range: FeedRange;
  /** Whether the page ends before a gap that its header has not named. Other clients count on a full page. */
  readonly #endsEarly: boolean;
  /** From the first to the last position that the page has skipped. */
  #skipped: Gap | undefined;

  constructor(exchange: Exchange, feed: Feed, range: FeedRange) {
    this.#exchange = exchange;
    this.#feed = feed;
    this.#range = range;
    this.#endsEarly = exchange.query('onTrimmed') === 'skip';
  }

  async *read(limit: number): ReturnType<PageSource['read']> {
    const { gone: signal, response } = this.#exchange;
    const gaps: Gap[] = [];
    const skipped = (from: number, to: number): void => void gaps.push({ from, to });
    // One record beyond the page is read too. The gap in front of it belongs to the next page.
    let left = pageLimitOf(this.#exchange);
    for await (const group of groupsOf(this.#feed.readBatches({ ...this.#range, limit, skipped, signal }))) {
      const passed = takeGaps(gaps, group[Math.min(left, group.length) - 1]?.position ?? 0);
      if (passed.length > 0 && this.#endsEarly && response.headersSent) return;
      this.#note(passed);
      left -= group.length;
      const texts = (count: number): string[] => [feedLinesOf(group.slice(0, count))];
      yield { first: group[0]?.position ?? 0, length: group.length, texts };
    }
    if (left >= 0) this.#note(gaps);
  }

  async span(first: number): Promise<number> {
    return this.#endsEarly ? Infinity : Math.min((await this.#feed.info()).nextPosition, this.#range.to) - first;
  }

  headers(): Record<string, string> | undefined {
    return this.#skipped && { 'millrace-skipped': `from=${this.#skipped.from}, to=${this.#skipped.to}` };
  }

  #note(gaps: readonly Gap[]): void {
    for (const { from, to } of gaps) this.#skipped = { from: this.#skipped?.from ?? from, to };
    const { response } = this.#exchange;
    if (gaps.length > 0 && response.headersSent && !this.#endsEarly) response.addTrailers({ ...this.headers() });
  }
}

/** Takes those below `position` out of the ascending `gaps`. */
export function takeGaps(gaps: Gap[], position: number): Gap[] {
  const count = gaps.findIndex(({ to }) => to > position);
  return gaps.splice(0, count < 0 ? gaps.length : count);
}
