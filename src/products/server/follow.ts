/** `GET /v1/streams/{stream}/follow`: records as server-sent events, with the ids of `event-id.ts`. */
import { flat } from '../../base/write-text.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { ReadOptions, RecordBatch, Stream } from '../../index.ts';
import { hasFilter, rangeOf } from '../../internal.ts';
import { jsonRecordOf } from '../lines/record-lines.ts';
import { streamOf } from './context.ts';
import { lastEventIdOf } from './event-id.ts';
import {
  Begun,
  checkRoomToFollow,
  event,
  isEventSource,
  refuse,
  sendEvents,
  serverStopping,
  within,
} from './events.ts';
import type { Exchange } from './exchange.ts';
import { FollowPosition } from './follow-position.ts';
import { checkedHistory, NO_HISTORY, tokenOf } from './history.ts';
import { partsOf } from './page.ts';
import { PlaceEvents } from './place-events.ts';
import { previewLinesOf, previewOf } from './preview-lines.ts';
import { nowOf, readOptionsOf } from './read.ts';

/** How long the start may take to be found, before the answer begins without it. */
const START_WAIT = 1_000;

export async function follow(exchange: Exchange): Promise<void> {
  const { stopping } = exchange.context;
  checkRoomToFollow(exchange);
  const lastId = lastEventIdOf(exchange, 'a record offset');
  const now = nowOf(exchange, lastId.time);
  const asked = readOptionsOf(exchange, 'next', now);
  const limit = exchange.queryNumber('limit', Number.MAX_SAFE_INTEGER, 0, Number.MAX_SAFE_INTEGER);
  const hasTokens = exchange.queryChoice('history', 'true', ['true', 'false']) === 'true';
  const token = tokenOf(exchange) ?? (hasTokens ? NO_HISTORY : undefined);
  const takesTime = isEventSource(exchange);
  const position = new FollowPosition({ asked: asked.from ?? 'next', lastId, token, takesTime, now });
  const { since: _since, ...withoutSince } = asked;
  if (hasFilter(withoutSince)) position.passesLaterRecords();
  try {
    if (stopping.aborted) {
      if (takesTime) await findStart(exchange, position);
      throw serverStopping();
    }
    await admit(exchange, { ...asked, limit }, position);
  } catch (error) {
    refuse(exchange, error, () => position.tell());
  }
}

/** Before a refusal: the client takes a 200 for being subscribed, and must get what is appended meanwhile. */
async function findStart(exchange: Exchange, position: FollowPosition): Promise<void> {
  if (position.next !== undefined) return;
  const stream = await followedStream(exchange, position);
  const { batches, started } = startReading(stream, { from: position.from, follow: true }, position);
  try {
    await within(START_WAIT, started);
  } finally {
    await batches.end();
  }
}

async function followedStream(exchange: Exchange, position: FollowPosition): Promise<Stream> {
  const stream = await streamOf(exchange.context.store, exchange.parameter('stream'));
  const check = async (): Promise<void> => {
    const { token, next } = position;
    if (token !== undefined) position.history = await checkedHistory(exchange, stream, token, next);
  };
  await check().catch(async (error: unknown) => {
    if (position.sentEnd === undefined || !isMillraceError(error, 'ERR_MILLRACE_STREAM_TRUNCATED')) throw error;
    position.goBack((await rangeOf(stream)).firstOffset);
    await check();
  });
  return stream;
}

async function admit(exchange: Exchange, asked: ReadOptions, position: FollowPosition): Promise<void> {
  const { metrics } = exchange.context;
  metrics.followers += 1;
  try {
    const stream = await followedStream(exchange, position);
    const options = { ...asked, follow: true, signal: exchange.leaving };
    // These two cannot be found again: what was removed behind them is skipped, and the client hears of it.
    const skips = position.resumesStart && (asked.from === 'next' || asked.from === 'last');
    const follower = { position, places: new PlaceEvents(exchange, position) };
    await send(exchange, stream, { ...options, from: position.from }, follower, skips).catch(async (error: unknown) => {
      // A chosen start that the stream no longer has is chosen anew, as it would be without an id.
      if (!position.resumesStart || !isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
      await send(exchange, stream, options, follower, false);
    });
  } finally {
    metrics.followers -= 1;
  }
}

/** `skips`: whether removed records are skipped until the first is sent, whatever `onTrimmed` says. */
async function send(
  exchange: Exchange,
  stream: Stream,
  options: ReadOptions,
  { position, places }: { readonly position: FollowPosition; readonly places: PlaceEvents },
  skips: boolean,
): Promise<void> {
  const { response } = exchange;
  const preview = previewOf(exchange);
  const tell = (): void => {
    if (response.headersSent && !response.writableEnded) response.write(flat(position.tell()));
  };
  const skipped = (from: number, to: number): void => {
    position.skipped(from, event('skipped', { from, to }));
    tell();
  };
  const reading = {
    ...options,
    skipped,
    get onTrimmed() {
      return skips && position.isChosen ? 'skip' : options.onTrimmed;
    },
  } as ReadOptions;
  const { batches, started } = startReading(stream, reading, position, tell, places);
  // What cannot be begun is refused with a status; what waits for its first record has begun.
  await within(START_WAIT, started);
  const events = function* (batch: RecordBatch): Generator<string> {
    position.delivered();
    places.told(batch.offset(batch.length - 1) + 1);
    for (const part of partsOf(batch)) yield eventsOf(part, position, preview);
  };
  await sendEvents(exchange, batches, () => position.tell(), events);
}

interface Reading {
  readonly batches: Begun<RecordBatch>;
  /** Settles once the start and its evidence are known, or the reading has ended without them. */
  readonly started: Promise<void>;
}

function startReading(
  stream: Stream,
  options: ReadOptions,
  position: FollowPosition,
  onStart?: () => void,
  places?: PlaceEvents,
): Reading {
  let resolve: (completed?: Promise<void>) => void;
  const started = new Promise<void>((settle) => (resolve = settle));
  const batches = stream.readWatched(options, {
    begunAt: position.begunAt,
    consumer: position.consumer,
    placeWatch: places && { looked: places.looked, returnedEnd: position.sentEnd },
    started: (start) => {
      position.history?.checkStart(start);
      position.start(start);
      places?.told(position.next);
      onStart?.();
      resolve(position.completeToken().then(() => onStart?.()));
    },
  });
  const begun = new Begun(batches);
  const read = begun.hasFirst.then(() => resolve()).then(() => started);
  return { batches: begun, started: Promise.race([started, read]) };
}

/** An id is that of the whole record, also with a `preview`. */
function eventsOf(batch: RecordBatch, position: FollowPosition, preview: number): string {
  const previews = preview === 0 ? undefined : previewLinesOf(batch, preview).split('\n');
  let events = '';
  for (let index = 0; index < batch.length; index += 1) {
    const line = jsonRecordOf(batch, index);
    events += `id: ${position.idOf(batch, index, line)}\ndata: ${previews?.[index] ?? line}\n\n`;
  }
  return events;
}
