/**
 * `GET /v1/search`: one page of a search of many streams. Its headers tell how far it has looked, so the whole page is
 * read before the response begins. The next request brings that position back, and the server keeps nothing.
 */
import { required } from '../../base/assert.ts';
import { flat } from '../../base/write-text.ts';
import { quote } from '../../errors/quote.ts';
import type { Search, SearchOptions, SearchPosition, SearchRecord } from '../../index.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import { searchLineOf } from '../lines/record-lines.ts';
import { positionBefore, positionIn, positionText } from '../lines/search-position.ts';
import { ClientGone } from './connections.ts';
import type { Exchange } from './exchange.ts';
import { previewLinesOf, previewOf } from './preview-lines.ts';
import { badRequest } from './problem.ts';
import { filterOf, nowOf, pageLimitOf } from './read.ts';

/** A page ends once its lines have this many bytes, or once its search has scanned this much. */
const PAGE_BYTES_MAX: number = 8 * MIB;
const SCAN_BYTES_MAX: number = 64 * MIB;
/** Lines become bytes when they reach this length, because strings that stay make garbage collection slow. */
const PART_LENGTH: number = 32 * KIB;

interface Page {
  readonly mediaType: string;
  readonly body: string | Buffer;
  /** Where the next page goes on, or `undefined` if nothing is left. */
  readonly next: SearchPosition | undefined;
}

export async function searchRecords(exchange: Exchange): Promise<void> {
  const now = nowOf(exchange);
  const options = {
    ...filterOf(exchange, now),
    prefix: exchange.query('prefix'),
    reverse: exchange.queryFlag('reverse'),
    after: afterOf(exchange),
    signal: exchange.gone,
  };
  const reading = exchange.queryFlag('count') ? countPage(exchange, options) : linesPage(exchange, options);
  const { mediaType, body, next } = await exchange.patiently(reading);
  const query = new URLSearchParams(next && { after: positionText(next) });
  if (now !== undefined) query.set('now', String(now));
  const rest = next && { 'millrace-next': query.toString(), 'millrace-reached': String(next.timestamp) };
  exchange.send(200, mediaType, body, { 'millrace-more': String(next !== undefined), ...rest });
}

function afterOf(exchange: Exchange): SearchPosition | undefined {
  const text = exchange.query('after');
  if (text === undefined) return undefined;
  const position = positionIn(text);
  if (position !== undefined) return position;
  const advice = 'take it from Millrace-Next, or write timestamp:offset:stream; to start at a time, use since or until';
  throw badRequest(400, `after cannot be ${quote(text)}: ${advice}`);
}

/** One record beyond the page is read too, to learn whether more follow. */
function linesPage(exchange: Exchange, options: SearchOptions): Promise<Page> {
  const preview = previewOf(exchange);
  const lineOf = (record: SearchRecord): string =>
    preview === 0 ? `${searchLineOf(record)}\n` : previewLinesOf([record], preview);
  let left = pageLimitOf(exchange);
  const limit = Math.min(left + 1, Number.MAX_SAFE_INTEGER);
  const search = exchange.context.store.search({ ...options, limit, maxScanBytes: SCAN_BYTES_MAX });
  return inTurn(exchange, async () => {
    const parts: Buffer[] = [];
    let bytes = 0;
    let text = '';
    let next: SearchPosition | undefined;
    for await (const record of search) {
      if (left === 0 || bytes >= PAGE_BYTES_MAX) {
        next = positionBefore(record, options.reverse === true);
        break;
      }
      text += lineOf(record);
      left -= 1;
      if (text.length < PART_LENGTH) continue;
      const part = Buffer.from(flat(text));
      parts.push(part);
      bytes += part.length;
      text = '';
    }
    const body = Buffer.concat([...parts, Buffer.from(flat(text))]);
    return { mediaType: 'application/x-ndjson', body, next: next ?? restOf(search) };
  });
}

/** A search that looks only at times counts whole runs unread, unless it must keep a position for the next page. */
function countPage(exchange: Exchange, options: SearchOptions): Promise<Page> {
  if ((exchange.query('limit') ?? exchange.query('preview')) !== undefined)
    throw badRequest(400, 'query parameter count must not be used with limit or preview');
  const isByContent = (options.key ?? options.where ?? options.contains) !== undefined;
  const search = exchange.context.store.search({ ...options, maxScanBytes: isByContent ? SCAN_BYTES_MAX : undefined });
  return inTurn(exchange, async () => {
    const count = await search.count();
    return { mediaType: 'application/json', body: `${JSON.stringify({ count })}\n`, next: restOf(search) };
  });
}

function restOf({ isComplete, position }: Search): SearchPosition | undefined {
  return isComplete ? undefined : required(position, 'a search that ends early has moved its position');
}

/** The turn ends before the response begins, so a client that reads slowly keeps no other search waiting. */
async function inTurn(exchange: Exchange, read: () => Promise<Page>): Promise<Page> {
  const { searches } = exchange.context;
  if (!(await searches.acquire(1, exchange.gone))) throw new ClientGone();
  try {
    return await read();
  } finally {
    searches.release();
  }
}
