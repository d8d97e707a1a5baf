/** `GET /v1/feeds/{feed}/records`: a range of a feed as lines. */
import { quote } from '../../errors/quote.ts';
import type { Feed, FeedReadFrom } from '../../index.ts';
import { type FilterOptions, hasFilter } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';
import { feedLinesOf, groupsOf } from '../lines/record-lines.ts';
import { feedOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { checkedFeedToken } from './feed-history.ts';
import { FilteredPage } from './filtered-page.ts';
import { tokenOf } from './history.ts';
import { Page, type PageSource } from './page.ts';
import { badRequest } from './problem.ts';
import { consumerOf, filterOf, nowOf, pageLimitOf, sendPage, usualStart } from './read.ts';
import type { ReadPlace } from './place-events.ts';

export interface FeedRange extends FilterOptions {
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
  const now = nowOf(exchange);
  const range = feedRangeOf(exchange, 'first', now);
  await checkedFeedToken(exchange, feed, tokenOf(exchange), range.from);
  const limit = pageLimitOf(exchange);
  const filtered = hasFilter(range) ? new FilteredPage(range, now) : undefined;
  const source = new FeedSource(exchange, feed, range, filtered);
  const headers = (): Record<string, string> | undefined => source.headers();
  await (filtered?.send(exchange, source, limit, headers) ?? sendPage(exchange, new Page(source, limit), headers));
}

/** What the query says of the range: `from` or `consumer`, `to`, `onTrimmed` and the filter. */
export function feedRangeOf(exchange: Exchange, fallback: 'first' | 'next', now: number | undefined): FeedRange {
  const to = exchange.queryNumber('to', Infinity, 0, Number.MAX_SAFE_INTEGER);
  const onTrimmed = exchange.queryChoice('onTrimmed', 'skip', ['error', 'skip']);
  const range = { ...filterOf(exchange, now), to, onTrimmed };
  const from = consumerOf(exchange) ?? exchange.query('from') ?? usualStart(range, fallback);
  if (typeof from === 'object' || from === 'first' || from === 'next') return { ...range, from };
  if (!/^\d/.test(from)) throw badRequest(400, `from of a feed must be first, next or a position, got ${quote(from)}`);
  return { ...range, from: exchange.queryNumber('from', 0, 0, Number.MAX_SAFE_INTEGER) };
}

class FeedSource implements PageSource {
  /** More than of a stream, because gaps lie anywhere in a page, and a header names them. */
  readonly aheadBytes: number = 8 * MIB;
  readonly #exchange: Exchange;
  readonly #feed: Feed;
  readonly #range: FeedRange;
  readonly #filtered: FilteredPage | undefined;
  /** Whether the page ends before a gap that its header has not named. Other clients count on a full page. */
  readonly #endsEarly: boolean;
  /** From the first to the last position that the page has skipped. */
  #skipped: Gap | undefined;

  constructor(exchange: Exchange, feed: Feed, range: FeedRange, filtered: FilteredPage | undefined) {
    this.#filtered = filtered;
    this.#exchange = exchange;
    this.#feed = feed;
    this.#range = range;
    this.#endsEarly = exchange.query('onTrimmed') === 'skip';
  }

  async *read(limit: number): ReturnType<PageSource['read']> {
    const { gone: signal, response, context } = this.#exchange;
    const gaps: Gap[] = [];
    const skipped = (from: number, to: number): void => void gaps.push({ from, to });
    // One record beyond the page is read too. The gap in front of it belongs to the next page.
    let left = pageLimitOf(this.#exchange);
    const reading = context.feedReadings.of(this.#feed, this.#exchange.query('reading'), response);
    const looked = (place: ReadPlace): boolean | undefined => {
      this.#note(takeGaps(gaps, place.next));
      return this.#filtered?.looked(place);
    };
    const batches = this.#feed.readBatchesFor(
      undefined,
      { ...this.#range, limit, skipped, signal },
      { looked, reading },
    );
    for await (const group of groupsOf(batches)) {
      const passed = takeGaps(gaps, group[Math.min(left, group.length) - 1]?.position ?? 0);
      if (passed.length > 0 && this.#endsEarly && response.headersSent) return;
      this.#note(passed);
      left -= group.length;
      const texts = (count: number): string[] => [feedLinesOf(group.slice(0, count))];
      yield { length: group.length, placeOf: (index) => group[index]?.position ?? 0, texts };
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
