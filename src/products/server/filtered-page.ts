/**
 * One response of a filtered range read. Its header `Millrace-Next` tells how far it has looked, so the whole page is
 * read before the response begins. It ends early rather than take too much memory or time.
 */
import { textBytes } from '../../base/write-text.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { ReadOptions } from '../../index.ts';
import { MIB } from '../../limits/limits.ts';
import { boundOf, timeText } from '../../units/place.ts';
import type { Exchange } from './exchange.ts';
import { LINES_MEDIA_TYPE, type PageSource, type Text } from './page.ts';
import type { ReadPlace } from './place-events.ts';

/** The page ends once it has this many bytes of lines, or has spent this much on records that do not match. */
const PAGE_BYTES_MAX: number = 8 * MIB;
const PASSED_BYTES_MAX: number = 64 * MIB;

type Range = Pick<ReadOptions, 'from' | 'reverse'>;

export class FilteredPage {
  readonly #range: Range;
  readonly #now: number | undefined;
  readonly #texts: Text[] = [];
  #bytes = 0;
  /** Where the next page goes on, as in `ReadPlace`. It is unknown until a start by time has been found. */
  #next: number | undefined;
  #hasMore = false;

  /** `now` is the time from which the query's durations count back, if it has any. */
  constructor(range: Range, now: number | undefined) {
    this.#range = range;
    this.#now = now;
  }

  /** For the source's read. Returns whether that is to leave the rest to the next page. */
  readonly looked = ({ next, passedBytes }: ReadPlace): boolean => {
    this.#next = next;
    this.#hasMore = passedBytes >= PASSED_BYTES_MAX;
    return this.#hasMore;
  };

  /** `headers` is called once the page has been read. */
  async send(exchange: Exchange, source: PageSource, limit: number, headers: () => object | undefined): Promise<void> {
    await this.#read(source, limit).catch((error: unknown) => {
      if (this.#texts.length === 0 || !this.#comesAgain(error)) throw error;
      this.#hasMore = true;
    });
    const own = { 'millrace-more': String(this.#hasMore), 'millrace-next': this.#nextQuery() };
    // By the length, a client knows that it has every record before the place, also behind a proxy.
    if (!exchange.begin(LINES_MEDIA_TYPE, { ...own, 'content-length': String(this.#bytes), ...headers() })) return;
    for (let text = this.#texts.shift(); text !== undefined; text = this.#texts.shift()) await exchange.write(text);
    exchange.response.end();
  }

  /**
   * Whether the error may be left to the next page, which then gets it as its status. That page would not notice a
   * truncation of this one's records, nor a trim if it reads backwards.
   */
  #comesAgain(error: unknown): boolean {
    if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_STREAM_TRUNCATED') return false;
    return this.#range.reverse !== true || error.code !== 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE';
  }

  /** One record beyond the limit is read too, to learn whether more follow. */
  async #read(source: PageSource, limit: number): Promise<void> {
    let left = limit;
    for await (const piece of source.read(Math.min(limit + 1, Number.MAX_SAFE_INTEGER))) {
      const count = Math.min(left, piece.length);
      for (const text of count > 0 ? piece.texts(count) : []) {
        this.#texts.push(text);
        this.#bytes += typeof text === 'string' ? textBytes(text) : text.length;
      }
      if (count > 0) this.#next = piece.placeOf(count - 1) + (this.#range.reverse === true ? 0 : 1);
      left -= count;
      this.#hasMore = count < piece.length || this.#bytes >= PAGE_BYTES_MAX;
      if (this.#hasMore) return;
    }
  }

  #nextQuery(): string {
    const { from, reverse } = this.#range;
    const sought = typeof from === 'object' && 'timestamp' in from ? timeText(boundOf(from.timestamp)) : undefined;
    const place = `${reverse === true ? 'before' : 'from'}=${this.#next ?? sought}`;
    return this.#now === undefined ? place : `${place}&now=${this.#now}`;
  }
}
