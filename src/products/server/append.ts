/** Appends over HTTP. They are answered when all of it is durable. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { AppendCondition, AppendOptions, Stream } from '../../index.ts';
import { offsetConflict } from '../../internal.ts';
import { LARGE_BODY_BYTES, MIB } from '../../limits/limits.ts';
import { BoundedAppender } from '../lines/bounded-appender.ts';
import { TIMESTAMP_UNITS } from '../../text/event-time.ts';
import { expiredWarning } from '../../errors/expired-warning.ts';
import { checkLimits, LINE_FORMATS } from '../../text/line-reader.ts';
import { headersOfText, type LineRecord } from '../../text/record-line.ts';
import { DATE_ORDERS } from '../../units/calendar-day.ts';
import { readTime } from '../../units/place.ts';
import { commitBatchBody } from '../lines/batch-body.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { AppendTally, type PublisherPosition } from './append-tally.ts';
import { appendChunks, appendWhole, type BodyLineOptions } from './body-lines.ts';
import { atomicBytesMax, checkIsJson, mediaTypeOf, withBody } from './body.ts';
import { findNamed, streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { isConditional, passes, putConditionally } from './preconditions.ts';
import { badRequest, PROBLEM_MEDIA_TYPE, problemOf } from './problem.ts';
import type { PublisherTurn } from './publisher-order.ts';
import { placeOf } from './query-time.ts';
import { decoded } from './router.ts';
import { checkJsonBody } from './single-body.ts';

const LINES: ReadonlySet<string> = new Set(['application/x-ndjson', 'application/jsonl', 'application/ndjson']);
const SINGLE: ReadonlySet<string> = new Set(['application/octet-stream', 'text/plain', 'application/json']);
/** What one request has on the way into the ring: many may do the same. */
const IN_FLIGHT_BYTES_MAX: number = 4 * MIB;
const FIELD_QUERY: readonly string[] = ['keyField', 'timestampField', 'timestampUnit', 'dateOrder'];
const WHOLE = /^\d{1,16}$/;

const PUBLISHER_HEADER = 'millrace-publisher';
const PUBLISHING_ID_HEADER = 'millrace-publishing-id';
export const PUBLISHER_HEADERS: readonly string[] = [PUBLISHER_HEADER, PUBLISHING_ID_HEADER];

/** A request of a publisher whose turn has come. */
interface Publishing extends PublisherPosition {
  readonly turn: PublisherTurn;
}

type LineQuery = Omit<BodyLineOptions, 'maxRecordBytes' | 'warn'> & AppendCondition;
type AppendBody = (stream: Stream, position?: Publishing) => Promise<void>;

/** `POST /v1/streams/{stream}/records`: many records as lines, or one as it is. */
export async function append(exchange: Exchange): Promise<void> {
  const headers = publisherOf(exchange);
  if (headers === undefined) return appenderOf(exchange)(await targetOf(exchange));
  const { reference, firstPublishingId } = headers;
  const turn = exchange.context.publisherOrder.enter(
    exchange.parameter('stream'),
    reference,
    firstPublishingId,
    idsMax(exchange),
  );
  try {
    const appendBody = appenderOf(exchange);
    const stream = await targetOf(exchange);
    const publisher = stream.publisher(reference);
    await exchange.patiently(turn.wait(publisher, exchange.withdrawal));
    await appendBody(stream, { publisher, firstPublishingId, turn });
  } catch (error) {
    turn.failed(error);
    throw error;
  } finally {
    turn.end();
  }
}

/**
 * How many ids a request may span. The records of a body that was not read to its end cannot be counted, but each takes
 * a byte once it is decoded. Record lines may name any id.
 */
function idsMax(exchange: Exchange): number {
  if (isOfLines(exchange) && (exchange.query('format') ?? 'records') === 'records') return Infinity;
  const { headers } = exchange.request;
  const isPlain = headers['content-encoding'] === undefined && exchange.query('raw') === 'true';
  const bytes = isPlain || !isOfLines(exchange) ? headers['content-length'] : undefined;
  return Math.max(1, Number(bytes ?? exchange.context.settings.maxBodyBytes));
}

/** Whoever says how lines are to be read sends lines, whatever a client such as curl calls them. */
function isOfLines(exchange: Exchange): boolean {
  return (
    LINES.has(mediaTypeOf(exchange)) ||
    ['format', 'jsonPath', ...FIELD_QUERY].some((name) => exchange.query(name) !== undefined)
  );
}

/** Checks the media type and the query, before a stream is created. */
function appenderOf(exchange: Exchange): AppendBody {
  const mediaType = mediaTypeOf(exchange);
  if (mediaType.startsWith('multipart/')) {
    throw badRequest(415, 'a form is not taken: send the file as the body, as with curl --data-binary @file');
  }
  if (isOfLines(exchange)) return appendMany.bind(undefined, exchange, lineQueryOf(exchange));
  if (SINGLE.has(mediaType)) return appendOne.bind(undefined, exchange, optionsOf(exchange), exchange.queryFlag('raw'));
  const known =
    'add format=lines for a record per line or format=json for one per JSON value, ' +
    'or send application/x-ndjson for lines that describe records or application/octet-stream for one record';
  throw badRequest(415, `unsupported content type ${mediaType === '' ? '(none)' : quote(mediaType)}: ${known}`);
}

async function targetOf(exchange: Exchange): Promise<Stream> {
  const { store, connections } = exchange.context;
  connections.checkBacklog();
  const name = exchange.parameter('stream');
  if (!exchange.queryFlag('create')) {
    const stream = await streamOf(store, name);
    passes(exchange);
    return stream;
  }
  const { expectedOffset = 0 } = conditionOf(exchange);
  // A new stream could only lose, and would be left behind. `If-Match` creates none, and its refusal comes first.
  const wouldLose = expectedOffset > 0 && exchange.request.headers['if-match'] === undefined;
  if (wouldLose && (await findNamed(store, name)) === undefined) throw offsetConflict(name, expectedOffset, 0);
  return isConditional(exchange) ? (await putConditionally(exchange)).stream : store.stream(name);
}

function conditionOf(exchange: Exchange): AppendCondition {
  if (exchange.query('expectedOffset') === undefined) return {};
  if (exchange.request.headers[PUBLISHER_HEADER] !== undefined) {
    throw badRequest(400, 'query parameter expectedOffset must not be used with Millrace-Publisher');
  }
  return { expectedOffset: exchange.queryNumber('expectedOffset', 0, 0, Number.MAX_SAFE_INTEGER) };
}

function headersOf(exchange: Exchange): Pick<LineRecord, 'headers'> {
  const text = exchange.query('headers');
  if (text === undefined) return {};
  const where = 'query parameter headers';
  const headers = headersOfText(text, where);
  checkLimits({ value: null, headers }, where, Infinity);
  return { headers };
}

async function appendOne(
  exchange: Exchange,
  options: AppendOptions & AppendCondition,
  isRaw: boolean,
  stream: Stream,
  position?: Publishing,
): Promise<void> {
  const { maxBodyBytes, maxLineBytes } = exchange.context.settings;
  // The store says what it takes; lines that carry a record take more bytes than it has.
  const maxBytes = Math.min(maxBodyBytes, maxLineBytes, Math.max(LARGE_BODY_BYTES, stream.maxRecordBytes));
  // An append copies its value. The answer is wrapped, so that the body is freed without waiting for it.
  const { answer } = await withBody(exchange, maxBytes, (value) => {
    if (!isRaw && mediaTypeOf(exchange) === 'application/json') checkJsonBody(value);
    const signal = exchange.withdrawal;
    return {
      answer:
        position?.publisher.appendUntil(signal, position.firstPublishingId, value, options) ??
        stream.append(value, { ...options, signal }).then((offset) => ({ offset, duplicate: false })),
    };
  });
  // The publisher's next request may share this one's commit.
  position?.turn.end();
  const warning = expiredWarning(options.timestamp, stream.config.retention.maxAge);
  exchange.json({ ...(await exchange.patiently(answer)), ...(warning === undefined ? {} : { warnings: [warning] }) });
}

function optionsOf(exchange: Exchange): AppendOptions & AppendCondition {
  if (exchange.queryFlag('crlf')) throw badRequest(400, 'query parameter crlf is only allowed when appending lines');
  const key = exchange.query('key');
  const timestamp = /^\d+$/.test(exchange.query('timestamp') ?? '')
    ? exchange.queryNumber('timestamp', 0, 0, Number.MAX_SAFE_INTEGER)
    : placeOf(exchange, 'timestamp', readTime)?.timestamp;
  return {
    ...(key === undefined ? {} : { key }),
    ...(timestamp === undefined ? {} : { timestamp }),
    ...headersOf(exchange),
    ...conditionOf(exchange),
  };
}

function lineQueryOf(exchange: Exchange): LineQuery {
  for (const name of ['key', 'timestamp']) {
    if (exchange.query(name) !== undefined) {
      throw badRequest(400, `query parameter ${name} is only allowed when appending a single record`);
    }
  }
  const [keyField, timestampField, unit, order] = FIELD_QUERY.map((name) => exchange.query(name));
  const jsonPath = exchange.query('jsonPath');
  const format = exchange.queryChoice('format', jsonPath === undefined ? 'records' : 'json', LINE_FORMATS);
  if (jsonPath !== undefined && format !== 'json')
    throw badRequest(400, 'query parameter jsonPath requires format=json');
  if (order === 'ymd' && unit !== undefined) {
    throw badRequest(400, 'query parameter dateOrder=ymd must not be used with timestampUnit');
  }
  if ((unit ?? order) !== undefined && timestampField === undefined) {
    throw badRequest(
      400,
      `query parameter ${unit === undefined ? 'dateOrder' : 'timestampUnit'} requires timestampField`,
    );
  }
  const field = FIELD_QUERY.find((name) => exchange.query(name) !== undefined);
  if (field !== undefined && format === 'records')
    throw badRequest(400, `query parameter ${field} requires format=lines or format=json`);
  const timestampUnit = unit === undefined ? undefined : exchange.queryChoice('timestampUnit', 'ms', TIMESTAMP_UNITS);
  const flags = { raw: exchange.queryFlag('raw'), crlf: exchange.queryFlag('crlf') };
  return {
    format,
    jsonPath,
    keyField,
    timestampField,
    timestampUnit,
    dateOrder: order === undefined ? undefined : exchange.queryChoice('dateOrder', 'dmy', DATE_ORDERS),
    ...flags,
    ...headersOf(exchange),
    ...conditionOf(exchange),
  };
}

async function appendMany(exchange: Exchange, query: LineQuery, stream: Stream, position?: Publishing): Promise<void> {
  const tally = new AppendTally(stream, exchange.withdrawal, position);
  // Were later ids taken while earlier ones are refused, sending those again would find them below the last one.
  const inFlightBytes = position === undefined ? IN_FLIGHT_BYTES_MAX : 0;
  const appender = new BoundedAppender(tally, inFlightBytes);
  const warned: { warnings?: string[] } = {};
  const warn = (warning: string): void => void (warned.warnings ??= []).push(warning);
  const { expectedOffset } = query;
  const { maxAge } = stream.config.retention;
  const options = {
    ...query,
    firstPublishingId: position?.firstPublishingId,
    maxRecordBytes: stream.maxRecordBytes,
    maxAge,
    warn,
  };
  try {
    if (expectedOffset === undefined) await appendChunks(exchange, appender, options);
    else await appendWhole(exchange, (records) => tally.appendAt(expectedOffset, records), options);
    await exchange.patiently(appender.finish());
  } catch (error) {
    // What is on its way may become durable, and is counted then.
    await exchange.patiently(appender.settled());
    if (!isMillraceError(error)) throw error;
    position?.turn.failed(error);
    const { problem, headers } = problemOf(error);
    for (const [name, value] of Object.entries(headers)) exchange.response.setHeader(name, value);
    exchange.json({ ...problem, kept: tally.summary(), ...warned }, problem.status, PROBLEM_MEDIA_TYPE);
    return;
  }
  exchange.json({ ...tally.summary(), ...warned });
}

/** Both headers, or none. */
function publisherOf({ request }: Exchange): { reference: string; firstPublishingId: number } | undefined {
  const reference = request.headers[PUBLISHER_HEADER];
  const id = request.headers[PUBLISHING_ID_HEADER];
  if (reference === undefined && id === undefined) return undefined;
  if (typeof reference !== 'string' || typeof id !== 'string' || !WHOLE.test(id)) {
    throw invalid(
      'Millrace-Publisher and Millrace-Publishing-Id must be sent together, and the id must be a non-negative integer',
    );
  }
  return { reference: decoded(reference), firstPublishingId: Number(id) };
}

/** `POST /v1/batch`: appends and consumer offsets that become durable together, or not at all. */
export async function commitBatch(exchange: Exchange): Promise<void> {
  const { store, connections } = exchange.context;
  const { request } = exchange;
  const { appends } = connections.of(request.socket);
  checkIsJson(exchange);
  const commit = (body: Buffer): Promise<object> =>
    exchange.patiently(
      commitBatchBody(store, body, exchange.withdrawal, (streams) => appends.parsed(request, streams)),
    );
  exchange.json(await withBody(exchange, atomicBytesMax(exchange), commit));
}
