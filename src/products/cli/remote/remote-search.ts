/** Searches over HTTP, a page at a time. A page is received whole, so a slow reader of the output breaks none off. */
import type { SearchPosition } from '../../../index.ts';
import { timeText } from '../../../units/place.ts';
import { type Call, type Client, objectIn } from '../../client/client.ts';
import { notMillrace } from '../../client/failures.ts';
import { linesOf, type WireRecord } from '../../client/wire-records.ts';
import { positionText } from '../../lines/search-position.ts';
import type { FoundLines, SearchRequest } from '../store-access.ts';
import { filterQuery } from './filter-query.ts';

/** The server answers only when it has read the whole page, and other searches may have their turn first. */
const SILENCE_MAX = 300_000;

export class RemoteSearch {
  readonly #client: Client;
  readonly #request: SearchRequest;
  /** That of the next page. */
  #query: NonNullable<Call['query']>;
  /** The headers of the last page. */
  #headers: NodeJS.Dict<string[]> = {};

  constructor(client: Client, request: SearchRequest) {
    const { prefix, reverse = false, after } = request;
    this.#client = client;
    this.#request = request;
    this.#query = { prefix, ...filterQuery(request), reverse: String(reverse), after: after && positionText(after) };
  }

  async *lines(): AsyncGenerator<FoundLines> {
    const { json = false, reverse = false } = this.#request;
    if (!reverse) await this.#fixEnd();
    for (let left = this.#request.limit; left > 0;) {
      const records = await this.#records({ limit: left });
      const last = records.at(-1)?.fields as SearchPosition | undefined;
      if (last !== undefined) yield { text: linesOf(records, json), last };
      left -= records.length;
      // A proxy may pass on a page that broke off as if it were whole, unless the page names its length.
      if (last !== undefined && !('content-length' in this.#headers))
        this.#query = { ...this.#query, after: positionText(last) };
      else if (!this.#turnPage()) return;
    }
  }

  /** It counts backwards, so that writers cannot keep it going. It may count beyond the limit. */
  async count(): Promise<number> {
    let count = 0;
    do {
      const call = this.#call({ count: 'true', reverse: 'true' });
      count += (await this.#client.json<{ count: number }>(call, 'count')).count;
    } while (count < this.#request.limit && this.#turnPage());
    return count;
  }

  /**
   * Each page sees the records that were appended since the last, so a reader that is slower than the writers would
   * never finish. This ends the search behind the latest timestamp that there is now.
   */
  async #fixEnd(): Promise<void> {
    await this.#records({ reverse: 'true', limit: 0, after: undefined, key: undefined, where: [], contains: [] });
    const [latest] = this.#headers['millrace-reached'] ?? [];
    if (latest !== undefined) this.#query = { ...this.#query, until: timeText(Number(latest) + 1) };
  }

  async #records(query: Call['query']): Promise<WireRecord[]> {
    const lines = await Array.fromAsync(this.#client.lines(this.#call(query), 'application/x-ndjson'));
    return lines.flat().map((line) => {
      const fields = objectIn(line) as WireRecord['fields'];
      if (!Number.isSafeInteger(fields.offset)) throw notMillrace(this.#client.url, 'expected a record');
      return { line, fields };
    });
  }

  #call(query: Call['query']): Call {
    return {
      path: '/v1/search',
      query: { ...this.#query, ...query },
      silenceMax: SILENCE_MAX,
      answered: (headers) => (this.#headers = headers),
    };
  }

  /** Returns whether there is another page. */
  #turnPage(): boolean {
    if (this.#headers['millrace-more']?.[0] === 'false') return false;
    const [next] = this.#headers['millrace-next'] ?? [];
    if (next === undefined) throw notMillrace(this.#client.url, 'expected the headers Millrace-More and Millrace-Next');
    this.#query = { ...this.#query, ...Object.fromEntries(new URLSearchParams(next)) };
    return true;
  }
}
