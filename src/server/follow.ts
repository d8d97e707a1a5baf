/** `GET /v1/streams/{stream}/follow`: records as server-sent events, each with its offset as the event's id. */
import { finishesWithin } from '../base/bounded-wait.ts';
import { clearInterval, setInterval } from '../base/event-loop.ts';
import { systemTimers } from '../base/timers.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { jsonRecordOf } from '../lines/record-lines.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { ReadOptions } from '../read/read-options.ts';
import type { Stream } from '../stream/stream.ts';
import { streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { FollowPosition } from './follow-position.ts';
import { checkedHistory, NO_HISTORY, tokenOf } from './history.ts';
import { partsOf } from './page.ts';
import { HttpError, problemOf } from './problem.ts';
import { readOptionsOf } from './read.ts';

const EVENTS_MEDIA_TYPE = 'text/event-stream';
const HEARTBEAT = ': heartbeat\n\n';
/** How long the start may take to be found, before the answer begins without it. */
const START_WAIT = 1_000;
/** How long a failure to read the first records may then take to get a status of its own. */
const READ_WAIT = 20;
const CHANGES: ReadonlySet<string> = new Set(['ERR_MILLRACE_STREAM_TRUNCATED', 'ERR_MILLRACE_STREAM_NOT_FOUND']);

export async function follow(exchange: Exchange): Promise<void> {
  const { headers } = exchange.request;
  const { metrics, settings, stopping } = exchange.context;
  const isEventSource = headers.accept?.includes(EVENTS_MEDIA_TYPE) === true;
  if (!stopping.aborted && metrics.followers >= settings.maxFollowers) {
    throw new HttpError(
      429,
      'ERR_MILLRACE_TOO_MANY_REQUESTS',
      `too many followers: the limit of ${settings.maxFollowers} concurrent follow requests is reached`,
    );
  }
  const asked = readOptionsOf(exchange, 'next');
  const limit = exchange.queryNumber('limit', Number.MAX_SAFE_INTEGER, 0, Number.MAX_SAFE_INTEGER);
  const token = tokenOf(exchange) ?? (exchange.queryFlag('history') ? NO_HISTORY : undefined);
  const lastId = String(headers['last-event-id'] ?? '');
  const position = new FollowPosition(asked.from ?? 'next', lastId, isEventSource, token);
  try {
    if (stopping.aborted) {
      if (isEventSource) await findStart(exchange, position);
      throw new MillraceError('ERR_MILLRACE_ABORTED', 'the server is stopping: connect again');
    }
    await admit(exchange, { ...asked, limit }, position);
  } catch (error) {
    // An `EventSource` gives up for good at any status but 200: it is told by an event what passes, and comes again.
    // It cannot see a status either, so a change of history is an event too.
    const { problem } = problemOf(error);
    const isChange = position.token !== undefined && CHANGES.has(problem.code);
    const isEvent = isEventSource && (problem.retryable || problem.status === 503 || isChange);
    if (!isEvent || exchange.response.headersSent) throw error;
    exchange.send(200, EVENTS_MEDIA_TYPE, position.tell() + event('problem', problem));
    // The headers are sent: only the request metrics see this, and they count the refusal.
    exchange.response.statusCode = problem.status;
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
    await batches.return(undefined);
  }
}

async function followedStream(exchange: Exchange, position: FollowPosition): Promise<Stream> {
  const stream = await streamOf(exchange.context.store, exchange.parameter('stream'));
  const { token, next } = position;
  if (token !== undefined) position.history = await checkedHistory(exchange, stream, token, next);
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
    await send(exchange, stream, { ...options, from: position.from }, position, skips).catch(async (error: unknown) => {
      // A chosen start that the stream no longer has is chosen anew, as it would be without an id.
      if (!position.resumesStart || !isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
      await send(exchange, stream, options, position, false);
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
  position: FollowPosition,
  skips: boolean,
): Promise<void> {
  const { response, context } = exchange;
  const tell = (): void => {
    if (response.headersSent && !response.writableEnded) response.write(position.tell());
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
  const { batches, first, started } = startReading(stream, reading, position, tell);
  // What cannot be begun is refused with a status; what waits for its first record has begun.
  await within(START_WAIT, started);
  await within(READ_WAIT, first);
  if (!exchange.begin(EVENTS_MEDIA_TYPE, { 'x-accel-buffering': 'no' })) {
    await batches.return(undefined);
    return;
  }
  const heartbeat = setInterval(() => {
    if (!response.writableNeedDrain) response.write(HEARTBEAT);
  }, context.settings.heartbeatInterval);
  try {
    await exchange.write(position.tell());
    for (let next = await first; next.done !== true; next = await batches.next()) {
      position.delivered();
      for (const part of partsOf(next.value)) await exchange.write(eventsOf(part, position));
    }
    await exchange.write(event('end', {}));
  } catch (error) {
    // A server that stops ends the answer, and the client connects again.
    if (!isMillraceError(error)) throw error;
    if (error.code !== 'ERR_MILLRACE_ABORTED') await exchange.write(event('problem', problemOf(error).problem));
  } finally {
    clearInterval(heartbeat);
    await batches.return(undefined);
  }
  // A connection that is kept would hold up the stop, and lead the client back to this server.
  const { socket } = exchange.request;
  response.end(() => {
    if (context.stopping.aborted) socket.destroySoon();
  });
}

interface Reading {
  readonly batches: AsyncGenerator<RecordBatch, undefined>;
  readonly first: Promise<IteratorResult<RecordBatch, undefined>>;
  /** Settles once the start and its evidence are known, or the reading has ended without them. */
  readonly started: Promise<void>;
}

function startReading(stream: Stream, options: ReadOptions, position: FollowPosition, onStart?: () => void): Reading {
  let resolve: (completed?: Promise<void>) => void;
  const started = new Promise<void>((settle) => (resolve = settle));
  const batches = stream.readWatched(options, {
    begunAt: position.begunAt,
    started: (start) => {
      position.history?.checkStart(start);
      position.start(start);
      onStart?.();
      resolve(position.completeToken().then(onStart));
    },
  });
  const first = batches.next();
  const read = first.then(() => resolve()).then(() => started);
  return { batches, first, started: Promise.race([started, read]) };
}

/** Waits for it, but no longer than this. */
async function within(milliseconds: number, awaited: Promise<unknown>): Promise<void> {
  await finishesWithin(awaited, milliseconds, systemTimers, { keepAlive: true });
}

function eventsOf(batch: RecordBatch, position: FollowPosition): string {
  let events = '';
  for (let index = 0; index < batch.length; index += 1) {
    const line = jsonRecordOf(batch, index);
    events += `id: ${position.idOf(batch, index, line)}\ndata: ${line}\n\n`;
  }
  return events;
}

function event(name: string, data: object): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
}
