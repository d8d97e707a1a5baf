/** `GET /v1/feeds/{feed}/follow`: records as server-sent events, whose ids are `<position>:<history token>`. */
import { quote } from '../../errors/quote.ts';
import type { Feed, FeedReadFrom, FeedReadOptions, FeedRecord } from '../../index.ts';
import { feedLineOf, groupsOf } from '../lines/record-lines.ts';
import { feedOf } from './context.ts';
import { Begun, checkRoomToFollow, event, refuse, RETRY, sendEvents, serverStopping } from './events.ts';
import { fingerprintOf } from './evidence.ts';
import type { Exchange } from './exchange.ts';
import { checkedFeedToken } from './feed-history.ts';
import { feedRangeOf, type Gap, takeGaps } from './feed-read.ts';
import { tokenOf } from './history.ts';
import { badRequest } from './problem.ts';

const ID = /^(?<position>-1|\d{1,16})(?::(?<token>.+))?$/;

export async function followFeed(exchange: Exchange): Promise<void> {
  const { store, metrics, stopping } = exchange.context;
  checkRoomToFollow(exchange);
  const range = feedRangeOf(exchange, 'next');
  const limit = exchange.queryNumber('limit', Infinity, 0, Number.MAX_SAFE_INTEGER);
  let id = String(exchange.request.headers['last-event-id'] ?? '');
  const { position, token = tokenOf(exchange) } = ID.exec(id)?.groups ?? {};
  if (position === undefined && id !== '') {
    throw badRequest(400, `Last-Event-ID must be a position or an id sent by this route, got ${quote(id)}`);
  }
  const asked = position === undefined ? range.from : Number(position) + 1;
  const opening = (): string => (id === '' ? `${RETRY}\n` : `${RETRY}id: ${id}\n\n`);
  metrics.followers += 1;
  try {
    const feed = await feedOf(store, exchange.parameter('feed'));
    const { plain, atStart } = await checkedFeedToken(exchange, feed, token, asked);
    const from = await startOf(feed, asked);
    id = `${from - 1}:${atStart}`;
    if (stopping.aborted) throw serverStopping();
    // The reader has to know a consumer, and that one who begins at the oldest record has missed nothing.
    const isStillAtOldest = position === '-1' && range.from !== 'next' && typeof range.from !== 'number';
    const start = asked === 'next' ? from : isStillAtOldest ? 'first' : asked;
    const consumer = typeof range.from === 'object' ? range.from.reference : undefined;
    await send(exchange, feed, { ...range, from: start, limit }, opening, plain, consumer);
  } catch (error) {
    // The client would take a 200 for being subscribed, and miss what is appended until it comes again.
    if (id === '' && asked === 'next') throw error;
    refuse(exchange, error, opening);
  } finally {
    metrics.followers -= 1;
  }
}

/** A gap is sent in front of the next record, or else when the reader is at its end. */
async function send(
  exchange: Exchange,
  feed: Feed,
  range: FeedReadOptions,
  opening: () => string,
  token: string,
  consumer: string | undefined,
): Promise<void> {
  const reading = exchange.context.feedReadings.of(feed, exchange.query('reading'), exchange.response);
  const gaps: Gap[] = [];
  const skipped = (from: number, to: number): void => void gaps.push({ from, to });
  // Gaps that the reader has caught up with before the answer began.
  let early = '';
  const onCaughtUp = async (): Promise<void> => {
    const events = gapEvents(gaps, Infinity);
    if (!exchange.response.headersSent) early += events;
    else await exchange.write(events);
  };
  const texts = async function* (): AsyncGenerator<string, undefined> {
    const options = { ...range, skipped, onCaughtUp, follow: true, signal: exchange.leaving };
    const batches = feed.readBatchesFor(consumer, options, { reading });
    for await (const group of groupsOf(batches)) yield eventsOf(group, gaps, token);
    if (gaps.length > 0) yield gapEvents(gaps, Infinity);
  };
  await sendEvents(
    exchange,
    new Begun(texts()),
    () => opening() + early,
    (text) => [text],
  );
}

async function startOf(feed: Feed, from: FeedReadFrom): Promise<number> {
  if (from === 'first') return 0;
  if (typeof from === 'object') return ((await feed.queryOffset(from.reference)) ?? -1) + 1;
  const { nextPosition } = await feed.info();
  if (from === 'next') return nextPosition;
  // The reader judges a start beyond the end, so that its error gets a status however long that takes.
  if (from > nextPosition) await feed.read({ from, to: from }).next();
  return from;
}

function gapEvents(gaps: Gap[], position: number): string {
  return takeGaps(gaps, position)
    .map((gap) => event('skipped', gap))
    .join('');
}

function eventsOf(records: readonly FeedRecord[], gaps: Gap[], token: string): string {
  let events = '';
  for (const record of records) {
    if (gaps.length > 0) events += gapEvents(gaps, record.position);
    const line = feedLineOf(record);
    events += `id: ${record.position}:${token}.${fingerprintOf(record.timestamp, line)}\ndata: ${line}\n\n`;
  }
  return events;
}
