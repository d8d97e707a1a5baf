/** Reads of a stream's records: a range as lines, and one as it is. */
import { isUtf8 } from 'node:buffer';
import { messageOf } from '../../base/any-error.ts';
import { systemClock } from '../../base/clock.ts';
import { quote } from '../../errors/quote.ts';
import type { ReadFrom, ReadOptions, RecordBatch, Where } from '../../index.ts';
import { type FilterOptions, hasFilter, type ReadStart } from '../../internal.ts';
import type { LineHeaders } from '../../text/json-content.ts';
import { readWhere } from '../../text/where-text.ts';
import { jsonHeadersOf, jsonLinesOf } from '../lines/record-lines.ts';
import { exactTime } from '../../units/seconds.ts';
import { areSwapped, readBound, readEnd, readPlace } from '../../units/place.ts';
import { streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { FilteredPage } from './filtered-page.ts';
import { checkedHistory, tokenOf } from './history.ts';
import { LINES_MEDIA_TYPE, Page, streamSource } from './page.ts';
import { passes } from './preconditions.ts';
import { previewLinesOf, previewOf } from './preview-lines.ts';
import { badRequest, HttpError } from './problem.ts';
import { placeOf } from './query-time.ts';

/** Records of an answer unless the request says otherwise. */
const LIMIT_DEFAULT = 1_000;

/** Clients refuse headers that are much longer: such a key is told of by its length. */
const HEADER_KEY_BYTES_MAX = 2_048;
/** Likewise of the record's headers, encoded. */
const ENCODED_HEADERS_LENGTH_MAX = 4_096;

const WHOLE = /^\d{1,16}$/;

/** `GET /v1/streams/{stream}/records`. The first batch is read before the answer begins: so errors have a status. */
export async function readRange(exchange: Exchange): Promise<void> {
  const stream = await streamOf(exchange.context.store, exchange.parameter('stream'));
  const limit = pageLimitOf(exchange);
  const now = nowOf(exchange);
  const options = { limit, ...rangeOptionsOf(exchange, now), signal: exchange.gone };
  const token = tokenOf(exchange);
  const history = token === undefined ? undefined : await checkedHistory(exchange, stream, token, boundaryOf(options));
  const preview = previewOf(exchange);
  const linesOf = preview === 0 ? jsonLinesOf : (batch: RecordBatch) => previewLinesOf(batch, preview);
  const started = (start: ReadStart): void => history?.checkStart(start);
  let gap: readonly [from: number, to: number] | undefined;
  const headers = (): Record<string, string> | undefined => gap && skippedHeader(gap);
  if (hasFilter(options)) {
    const filtered = new FilteredPage(options, now);
    // The header spans every gap, because the next page begins behind them all.
    const addGap = (from: number, to: number): void => void (gap = [gap?.[0] ?? from, to]);
    const source = streamSource(stream, { ...options, skipped: addGap }, { started, placeWatch: filtered }, linesOf);
    return filtered.send(exchange, source, limit, headers);
  }
  const isConsumer = exchange.query('consumer') !== undefined;
  const skipped = (from: number, to: number): void => {
    if (!page.hasRecords) gap = [gap?.[0] ?? from, to];
    // A client may ask for the next page by offset, and would then not hear of tombstones that expired in this one.
    else if (!isConsumer) return;
    else if (exchange.response.headersSent) exchange.response.addTrailers(skippedHeader(gap ?? [from, to]));
    else gap ??= [from, to];
  };
  const page: Page = new Page(streamSource(stream, { ...options, skipped }, { started }, linesOf), limit);
  return sendPage(exchange, page, headers);
}

function skippedHeader([from, to]: readonly [number, number]): Record<string, string> {
  return { 'millrace-skipped': `from=${from}, to=${to}` };
}

export function pageLimitOf(exchange: Exchange): number {
  return exchange.queryNumber('limit', LIMIT_DEFAULT, 0, Number.MAX_SAFE_INTEGER);
}

/** `headers` is called once the beginning of the page has been read. */
export async function sendPage(
  exchange: Exchange,
  page: Page,
  headers?: () => Record<string, string> | undefined,
): Promise<void> {
  try {
    const hasMore = await page.readAhead();
    if (!exchange.begin(LINES_MEDIA_TYPE, { 'millrace-more': String(hasMore), ...headers?.() })) return;
    await page.writeTo((text) => exchange.write(text));
  } finally {
    await page.close();
  }
  exchange.response.end();
}

/** The records below this offset lie behind a reader that goes on, or ahead of one that goes back. */
function boundaryOf({ from, reverse }: ReadOptions): number | undefined {
  return typeof from === 'number' ? from + (reverse === true ? 1 : 0) : undefined;
}

/** `before` pages backwards: unlike a `from` one less, it is valid also for the offset of the oldest record. */
function rangeOptionsOf(exchange: Exchange, now: number | undefined): ReadOptions {
  const reverse = exchange.queryFlag('reverse');
  // A backward read that a trim overtakes fails only on request.
  const isLenient = reverse && exchange.query('onTrimmed') === undefined;
  const trimmed: ReadOptions = isLenient ? { onTrimmed: 'skip' } : {};
  const options = { ...readOptionsOf(exchange, reverse ? 'last' : 'first', now), ...trimmed, reverse };
  if (exchange.query('before') === undefined) return options;
  if (!reverse || exchange.query('from') !== undefined || exchange.query('consumer') !== undefined) {
    throw badRequest(400, 'query parameter before requires reverse=true, and must not be used with from or consumer');
  }
  const before = exchange.queryNumber('before', 0, 0, Number.MAX_SAFE_INTEGER);
  return { ...options, from: before - 1 };
}

/** What the query says of the range: `from`, or `consumer` for behind the offset that it has stored, and so on. */
export function readOptionsOf(exchange: Exchange, fallback: ReadFrom, now: number | undefined): ReadOptions {
  const consumer = consumerOf(exchange);
  const onTrimmed = exchange.queryChoice('onTrimmed', 'error', ['error', 'skip']);
  const start = consumer ?? placeOf(exchange, 'from', readPlace)?.from;
  const end = placeOf(exchange, 'to', readEnd);
  const filter = filterOf(exchange, now);
  return { from: start ?? usualStart(filter, fallback), ...(end && { to: end.to }), ...filter, onTrimmed };
}

/** Whoever follows with a time filter wants the stored records of that time too. */
export function usualStart<From>({ since, until }: FilterOptions, fallback: From): From | 'first' {
  return fallback === 'next' && (since ?? until) !== undefined ? 'first' : fallback;
}

/**
 * The time from which the durations in `since` and `until` count back, or `undefined` if neither is one. A client that
 * goes on with a read brings that of its first request, as the parameter `now` or as the time of an event id.
 */
export function nowOf(exchange: Exchange, timeOfId?: number): number | undefined {
  const now = exchange.queryNumber('now', systemClock.now(), 0, Number.MAX_SAFE_INTEGER);
  const hasDuration = ['since', 'until'].some((name) => placeOf(exchange, name, readBound)?.isRelative);
  return hasDuration ? (timeOfId ?? now) : undefined;
}

/** What the query says of the records to select. `now` is from `nowOf`. */
export function filterOf(exchange: Exchange, now: number | undefined): FilterOptions {
  const since = placeOf(exchange, 'since', (text, mended) => readBound(text, mended, now));
  const until = placeOf(exchange, 'until', (text, mended) => readBound(text, mended, now));
  if (areSwapped(since, until)) throw badRequest(400, 'since must not be after until: swap them');
  const times = {
    ...(since && { since: exactTime(since.timestamp) }),
    ...(until && { until: exactTime(until.timestamp) }),
  };
  const where = exchange.queryAll('where').reduce(withCondition, undefined);
  const contains = exchange.queryAll('contains');
  const content = { key: exchange.query('key'), where, ...(contains.length > 0 && { contains }) };
  // This is the rule of the library's `checkFilteredConsumer`, in the terms of a request.
  if (hasFilter(content) && exchange.query('consumer') !== undefined && exchange.query('onTrimmed') === undefined) {
    throw badRequest(
      400,
      'a consumer with key, where or contains must set onTrimmed, because the records behind its last match may be ' +
        'removed: pass onTrimmed=skip to go on at the oldest record, or onTrimmed=error and store how far it has ' +
        'looked, which is the offset before Millrace-Next or the one in the last event id',
    );
  }
  return { ...times, ...content };
}

function withCondition(before: Where | undefined, text: string): Where | undefined {
  try {
    return readWhere(text, before);
  } catch (error) {
    throw badRequest(400, `where cannot be ${quote(text)}: ${messageOf(error)}`);
  }
}

/** The start that the query gives by `consumer`. */
export function consumerOf(exchange: Exchange): { readonly reference: string } | undefined {
  const from = exchange.query('from');
  const consumer = exchange.query('consumer');
  if (from !== undefined && consumer !== undefined) {
    throw badRequest(400, 'query parameters from and consumer must not be used together');
  }
  return consumer === undefined ? undefined : { reference: consumer };
}

/** `GET /v1/streams/{stream}/records/{offset}`: the bytes of the value, and the rest in headers. */
export async function readOne(exchange: Exchange): Promise<void> {
  const stream = await streamOf(exchange.context.store, exchange.parameter('stream'));
  const text = exchange.parameter('offset');
  if (!WHOLE.test(text)) throw badRequest(400, `offset must be a non-negative integer, got ${JSON.stringify(text)}`);
  const record = await stream.get(Number(text));
  if (record === undefined) {
    throw new HttpError(404, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE', `${stream.name} has no record at offset ${text}`);
  }
  if (!passes(exchange)) return;
  const headers = {
    'millrace-offset': String(record.offset),
    'millrace-timestamp': String(record.timestamp),
    ...(record.key === null ? {} : keyHeader(record.key)),
    ...(record.headers.length === 0 ? {} : recordHeaders(record.headers)),
    ...(record.value === null ? { 'millrace-tombstone': 'true' } : {}),
    // Whatever a record holds, no browser shows it as a page.
    'content-disposition': 'attachment',
  };
  exchange.send(200, 'application/octet-stream', record.value ?? Buffer.alloc(0), headers);
}

/** In one field: those of HTTP keep neither the case of names, nor the order, nor a `null`. */
function recordHeaders(headers: LineHeaders): Record<string, string> {
  const encoded = encodeURIComponent(jsonHeadersOf(headers));
  const count = { 'millrace-header-count': String(headers.length) };
  return encoded.length > ENCODED_HEADERS_LENGTH_MAX ? count : { ...count, 'millrace-headers': encoded };
}

/** Headers hold no bytes of all kinds: text is percent-encoded, anything else is in base64. */
function keyHeader(key: Buffer): Record<string, string> {
  if (key.length > HEADER_KEY_BYTES_MAX) return { 'millrace-key-bytes': String(key.length) };
  if (isUtf8(key)) return { 'millrace-key': encodeURIComponent(key.toString()) };
  return { 'millrace-key-base64': key.toString('base64') };
}
