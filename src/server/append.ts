/** `POST /v1/streams/{stream}/records`: many records as lines, or one as it is. Answered when all of it is durable. */
import { MillraceError, isMillraceError } from '../errors/millrace-error.ts';
import { MIB } from '../limits/limits.ts';
import { BoundedAppender } from '../lines/bounded-appender.ts';
import { LineAppender } from '../lines/line-appender.ts';
import { type LineReader, lineReader } from '../lines/line-reader.ts';
import type { AppendOptions } from '../record/record-input.ts';
import type { Stream } from '../stream/stream.ts';
import { AppendTally, type PublisherPosition } from './append-tally.ts';
import { bytesOf, chunksOf, mediaTypeOf } from './body.ts';
import { streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { badRequest, PROBLEM_MEDIA_TYPE, problemOf } from './problem.ts';
import type { PublisherTurn } from './publisher-order.ts';
import { decoded } from './router.ts';

const LINES: ReadonlySet<string> = new Set(['application/x-ndjson', 'application/jsonl', 'application/ndjson']);
const SINGLE: ReadonlySet<string> = new Set(['application/octet-stream', 'text/plain', 'application/json']);
/** What one request has on the way into the ring: many may do the same. */
const IN_FLIGHT_BYTES_MAX: number = 4 * MIB;
const WHOLE = /^\d{1,16}$/;

const PUBLISHER_HEADER = 'millrace-publisher';
const PUBLISHING_ID_HEADER = 'millrace-publishing-id';

/** A request of a publisher whose turn has come. */
interface Publishing extends PublisherPosition {
  readonly turn: PublisherTurn;
}

type AppendBody = (stream: Stream, position?: Publishing) => Promise<void>;

export async function append(exchange: Exchange): Promise<void> {
  const headers = publisherOf(exchange);
  if (headers === undefined) return appenderOf(exchange)(await targetOf(exchange));
  const { reference, firstPublishingId } = headers;
  const turn = exchange.context.publisherOrder.enter(
    exchange.parameter('stream'),
    reference,
    firstPublishingId,
    recordsMax(exchange),
  );
  try {
    const appendBody = appenderOf(exchange);
    const stream = await targetOf(exchange);
    const publisher = stream.publisher(reference);
    await exchange.patiently(turn.wait(publisher));
    await appendBody(stream, { publisher, firstPublishingId, turn });
  } catch (error) {
    turn.failed(error);
    throw error;
  } finally {
    turn.end();
  }
}

/** The records of a body that was not read to its end cannot be counted, but each takes a byte. */
function recordsMax({ request, context }: Exchange): number {
  return Math.max(1, Number(request.headers['content-length'] ?? context.settings.maxBodyBytes));
}

/** Checks the media type and the query, before a stream is created. */
function appenderOf(exchange: Exchange): AppendBody {
  const mediaType = mediaTypeOf(exchange);
  // Whoever says how lines are to be read sends lines, whatever a client such as curl calls them.
  const isOfLines = ['format', 'keyField'].some((name) => exchange.query(name) !== undefined);
  if (LINES.has(mediaType) || isOfLines) return appendLines.bind(undefined, exchange, readerOf(exchange));
  if (SINGLE.has(mediaType)) return appendOne.bind(undefined, exchange, optionsOf(exchange));
  const known = 'application/x-ndjson for many records, application/octet-stream for one';
  throw badRequest(415, `unsupported content type ${mediaType || '(none)'}: send ${known}`);
}

async function targetOf(exchange: Exchange): Promise<Stream> {
  const { store } = exchange.context;
  const name = exchange.parameter('stream');
  return exchange.queryFlag('create') ? store.stream(name) : streamOf(store, name);
}

async function appendOne(
  exchange: Exchange,
  options: AppendOptions,
  stream: Stream,
  position?: Publishing,
): Promise<void> {
  // The store says what it takes; lines that carry a record take more bytes than it has.
  const value = await bytesOf(exchange, exchange.context.settings.maxLineBytes);
  const answer =
    position?.publisher.append(position.firstPublishingId, value, options) ??
    stream.append(value, options).then((offset) => ({ offset, duplicate: false }));
  // The publisher's next request may share this one's commit.
  position?.turn.end();
  exchange.json(await exchange.patiently(answer));
}

function optionsOf(exchange: Exchange): AppendOptions {
  const key = exchange.query('key');
  const timestamp = exchange.query('timestamp');
  return {
    ...(key === undefined ? {} : { key }),
    ...(timestamp === undefined ? {} : { timestamp: exchange.queryNumber('timestamp', 0, 0, Number.MAX_SAFE_INTEGER) }),
  };
}

function readerOf(exchange: Exchange): LineReader | undefined {
  for (const name of ['key', 'timestamp']) {
    if (exchange.query(name) !== undefined) {
      throw badRequest(400, `query parameter ${name} is only allowed when appending a single record`);
    }
  }
  const keyField = exchange.query('keyField');
  const format = exchange.queryChoice('format', 'records', ['records', 'lines']);
  if (keyField !== undefined && format !== 'lines')
    throw badRequest(400, 'query parameter keyField requires format=lines');
  return lineReader(format, keyField);
}

async function appendLines(
  exchange: Exchange,
  reader: LineReader | undefined,
  stream: Stream,
  position?: Publishing,
): Promise<void> {
  const tally = new AppendTally(stream, position);
  // Were later ids taken while earlier ones are refused, sending those again would find them below the last one.
  const inFlightBytes = position === undefined ? IN_FLIGHT_BYTES_MAX : 0;
  const appender = new BoundedAppender(tally, inFlightBytes);
  const { lineMemory, settings } = exchange.context;
  const { maxLineBytes } = settings;
  try {
    await appendChunks(exchange, new LineAppender(lineMemory, appender, { maxLineBytes, reader }));
    await exchange.patiently(appender.finish());
  } catch (error) {
    // What is on its way may become durable, and is counted then.
    await exchange.patiently(appender.settled());
    if (!isMillraceError(error)) throw error;
    position?.turn.failed(error);
    const { problem, headers } = problemOf(error);
    for (const [name, value] of Object.entries(headers)) exchange.response.setHeader(name, value);
    exchange.json({ ...problem, kept: tally.summary() }, problem.status, PROBLEM_MEDIA_TYPE);
    return;
  }
  exchange.json(tally.summary());
}

/** Appends chunk by chunk; the lines in front of one that is refused are appended. */
async function appendChunks(exchange: Exchange, lines: LineAppender): Promise<void> {
  const { settings, bodyMemory } = exchange.context;
  const room = bodyMemory.claim();
  try {
    for await (const chunk of chunksOf(exchange, settings.maxBodyBytes)) {
      await exchange.patiently(lines.push(chunk));
      await exchange.patiently(room.hold(lines.pendingBytes, exchange.gone));
    }
    await exchange.patiently(lines.end());
  } finally {
    room.release();
  }
}

/** Both headers, or none. */
function publisherOf({ request }: Exchange): { reference: string; firstPublishingId: number } | undefined {
  const reference = request.headers[PUBLISHER_HEADER];
  const id = request.headers[PUBLISHING_ID_HEADER];
  if (reference === undefined && id === undefined) return undefined;
  if (typeof reference !== 'string' || typeof id !== 'string' || !WHOLE.test(id)) {
    throw new MillraceError(
      'ERR_MILLRACE_INVALID_ARGUMENT',
      'Millrace-Publisher and Millrace-Publishing-Id must be sent together, and the id must be a non-negative integer',
    );
  }
  return { reference: decoded(reference), firstPublishingId: Number(id) };
}
