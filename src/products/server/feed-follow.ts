/** `GET /v1/feeds/{feed}/follow`: records as server-sent events, with the ids of `event-id.ts`. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Feed, FeedReadFrom, FeedReadOptions, FeedRecord } from '../../index.ts';
import { feedLineOf, groupsOf } from '../lines/record-lines.ts';
import { feedOf } from './context.ts';
import { endOfId, type EventId, lastEventIdOf, type LastSent, withEvidence } from './event-id.ts';
import { Begun, checkRoomToFollow, event, refuse, RETRY, sendEvents, serverStopping } from './events.ts';
import { fingerprintOf } from './evidence.ts';
import type { Exchange } from './exchange.ts';
import { checkedFeedToken, feedEvidenceBelow, type FeedToken } from './feed-history.ts';
import { feedRangeOf, type Gap, takeGaps } from './feed-read.ts';
import { tokenOf } from './history.ts';
import { PlaceEvents } from './place-events.ts';
import { nowOf } from './read.ts';

/** What the ids of one response are made of, besides their places. */
interface Ids {
  /** The history token without evidence. */
  readonly token: string;
  readonly now: number | undefined;
  lastSent: LastSent;
}

interface Follower {
  /** The position at which it starts. */
  readonly from: number;
  readonly ids: Ids;
  readonly opening: string;
  readonly consumer: string | undefined;
}

export async function followFeed(exchange: Exchange): Promise<void> {
  const { store, metrics, stopping } = exchange.context;
  checkRoomToFollow(exchange);
  const lastId = lastEventIdOf(exchange, 'a position');
  const now = nowOf(exchange, lastId.time);
  const range = feedRangeOf(exchange, 'next', now);
  const limit = exchange.queryNumber('limit', Infinity, 0, Number.MAX_SAFE_INTEGER);
  let opening = openingOf(lastId, now);
  let hasPlace = lastId.place !== undefined;
  metrics.followers += 1;
  try {
    const feed = await feedOf(store, exchange.parameter('feed'));
    const { asked, lastSent, plain, evidence } = await checkedStart(exchange, feed, lastId, range.from);
    const from = await startOf(feed, asked);
    opening = openingOf({ place: String(from - 1), token: plain + evidence, lastSent }, now);
    hasPlace = true;
    if (stopping.aborted) throw serverStopping();
    // The reader has to know a consumer, and that one who begins at the oldest record has missed nothing.
    const isStillAtOldest = asked === 0 && range.from !== 'next' && typeof range.from !== 'number';
    const start = asked === 'next' ? from : isStillAtOldest ? 'first' : asked;
    const consumer = typeof range.from === 'object' ? range.from.reference : undefined;
    const ids = { token: plain, now, lastSent: lastSent ?? { place: from - 1, evidence } };
    await send(exchange, feed, { ...range, from: start, limit }, { from, ids, opening, consumer });
  } catch (error) {
    // The client would take a 200 for being subscribed, and miss what is appended until it comes again.
    if (!hasPlace && range.from === 'next') throw error;
    refuse(exchange, error, () => opening);
  } finally {
    metrics.followers -= 1;
  }
}

function openingOf({ place = '', token, lastSent }: Omit<EventId, 'time'>, now: number | undefined): string {
  const id = `${place}${token === undefined ? '' : `:${token}`}${endOfId(lastSent, now)}`;
  return id === '' ? `${RETRY}\n` : `${RETRY}id: ${id}\n\n`;
}

/** Checks the token at the id's place. If only records behind the last one sent were rolled back, it goes back. */
async function checkedStart(
  exchange: Exchange,
  feed: Feed,
  { place, token = tokenOf(exchange), lastSent }: Partial<EventId>,
  usual: FeedReadFrom,
): Promise<FeedToken & { readonly asked: FeedReadFrom; readonly lastSent: LastSent | undefined }> {
  const asked = place === undefined ? usual : Number(place) + 1;
  try {
    return { ...(await checkedFeedToken(exchange, feed, token, asked)), asked, lastSent };
  } catch (error) {
    if (lastSent === undefined || !isMillraceError(error, 'ERR_MILLRACE_STREAM_TRUNCATED')) throw error;
    const earlier = { place: String(lastSent.place), token: token && withEvidence(token, lastSent.evidence) };
    return checkedStart(exchange, feed, earlier, usual);
  }
}

/** A gap is sent in front of the next id, or else when the reader is at its end. */
async function send(exchange: Exchange, feed: Feed, range: FeedReadOptions, follower: Follower): Promise<void> {
  const { ids, opening, consumer } = follower;
  const reading = exchange.context.feedReadings.of(feed, exchange.query('reading'), exchange.response);
  const gaps: Gap[] = [];
  const skipped = (from: number, to: number): void => void gaps.push({ from, to });
  const places = new PlaceEvents(exchange, {
    evidenceBelow: (next) => feedEvidenceBelow(exchange, feed, next),
    eventsAt: ({ next }, evidence) =>
      `${gapEvents(gaps, next)}id: ${next - 1}:${ids.token}${evidence}${endOfId(ids.lastSent, ids.now)}\n\n`,
  });
  places.told(follower.from);
  // Gaps that the reader has caught up with before the answer began.
  let early = '';
  const onCaughtUp = async (): Promise<void> => {
    const events = gapEvents(gaps, Infinity);
    if (!exchange.response.headersSent) early += events;
    else await exchange.write(events);
  };
  const texts = async function* (): AsyncGenerator<string, undefined> {
    const options = { ...range, skipped, onCaughtUp, follow: true, signal: exchange.leaving };
    const batches = feed.readBatchesFor(consumer, options, { reading, looked: places.looked });
    for await (const group of groupsOf(batches)) {
      const events = eventsOf(group, gaps, ids);
      places.told(ids.lastSent.place + 1);
      yield events;
    }
    if (gaps.length > 0) yield gapEvents(gaps, Infinity);
  };
  await sendEvents(
    exchange,
    new Begun(texts()),
    () => opening + early,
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

function eventsOf(records: readonly FeedRecord[], gaps: Gap[], ids: Ids): string {
  const end = endOfId(undefined, ids.now);
  const last = records.at(-1);
  let events = '';
  for (const record of records) {
    if (gaps.length > 0) events += gapEvents(gaps, record.position);
    const line = feedLineOf(record);
    const evidence = `.${fingerprintOf(record.timestamp, line)}`;
    events += `id: ${record.position}:${ids.token}${evidence}${end}\ndata: ${line}\n\n`;
    if (record === last) ids.lastSent = { place: record.position, evidence };
  }
  return events;
}
