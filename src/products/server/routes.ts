/**
 * Every operation of the HTTP interface. The server routes requests and checks their query parameters by this list, and
 * `openapi/document.ts` generates `/openapi.json` from it.
 */
import { append, commitBatch, PUBLISHER_HEADERS } from './append.ts';
import { getOpenApi, getPage, getPageFile } from './assets.ts';
import {
  deleteConsumer,
  getConsumer,
  getPublisher,
  listAllConsumers,
  listConsumers,
  patchConsumers,
  putConsumer,
} from './consumers.ts';
import { followFeed } from './feed-follow.ts';
import { readFeedRange } from './feed-read.ts';
import { deleteFeed, getFeed, listFeeds, putFeed } from './feeds.ts';
import { follow } from './follow.ts';
import { HISTORY_HEADER } from './history.ts';
import { anyObject, arrayOf, between, closedObject, flag, object, ref, string, whole } from './openapi/json-schema.ts';
import { bodyOf, json, jsonBody, response } from './openapi/messages.ts';
import * as messages from './openapi/messages.ts';
import * as takes from './openapi/parameters.ts';
import { FEED_PREFIX } from './openapi/schemas.ts';
import { getFeedOverview, getOverview, getStreamOverview } from './overview.ts';
import { readOne, readRange } from './read.ts';
import { appendRoutedLines } from './routed-lines.ts';
import type { Route } from './router.ts';
import { searchRecords } from './search.ts';
import { getDisk, getHealth, getMetrics, getReadiness, getStats } from './status.ts';
import { deleteStream, getStream, listStreams, patchStream, putStream, trimStream } from './streams.ts';

const STREAM = '/v1/streams/{stream}';
const CONSUMER = `${STREAM}/consumers/{consumer}`;
const FEED = '/v1/feeds/{feed}';
const FEED_CONSUMER = `${FEED}/consumers/{consumer}`;
/** A client may send these with every read, and those of its publisher with every write that needs no deduplication. */
const READ_HEADERS = [HISTORY_HEADER, ...PUBLISHER_HEADERS];

type Details = Partial<Omit<Route, 'operation' | 'method' | 'path' | 'handle' | 'query'>>;

function route(
  operation: string,
  method: Route['method'],
  path: string,
  handle: Route['handle'],
  details: Details,
): Route {
  const query = Object.keys(details.parameters ?? {}).filter((name) => !takes.isHeader(name));
  const headers = method === 'GET' ? READ_HEADERS : PUBLISHER_HEADERS;
  return { operation, method, path, handle, query, headers, ...details };
}

export const ROUTES: readonly Route[] = [
  route('getHealth', 'GET', '/healthz', getHealth, {
    summary: 'Liveness check',
    responses: {
      200: json('The process is responding.'),
      503: json('The store has stopped, for another reason than a full disk. Restart the server.'),
    },
    isOpen: true,
  }),
  route('getReadiness', 'GET', '/readyz', getReadiness, {
    summary: 'Readiness check',
    responses: {
      200: json('The server is ready for requests.'),
      503: json(
        'The server is shutting down, the store has failed and rejects appends, or a read-only store cannot read ' +
          'its WAL.',
      ),
    },
    isOpen: true,
  }),
  route('getOpenApi', 'GET', '/openapi.json', (exchange) => getOpenApi(exchange, ROUTES), {
    summary: 'Get this OpenAPI document',
    responses: {
      200: json('The OpenAPI document.'),
      304: { description: "Not modified: the client's cached copy is current." },
    },
    isOpen: true,
    checksPreconditions: true,
  }),
  route('getPage', 'GET', '/', getPage, { isOpen: true, checksPreconditions: true }),
  route('getPageFile', 'GET', '/assets/{file}', getPageFile, { isOpen: true, checksPreconditions: true }),
  route('getMetrics', 'GET', '/metrics', getMetrics, {
    summary: 'Get store and server metrics in the Prometheus text format',
    responses: { 200: response('The metrics.', 'text/plain', string()) },
  }),
  route('getStats', 'GET', '/v1/stats', getStats, {
    summary: "Get the store's counters and gauges as JSON",
    responses: { 200: json('The result of `store.stats()`.') },
  }),
  route('getDisk', 'GET', '/v1/disk', getDisk, {
    summary: 'Get what takes the disk',
    responses: { 200: messages.DISK_USAGE },
  }),
  route('getOverview', 'GET', '/v1/overview', getOverview, {
    summary: 'Get the dashboard data: statistics, segments by generation, and samples from the last five minutes',
    parameters: { since: whole('Return only samples after this sequence number.') },
    responses: {
      200: json('The overview. Its fields may change with the dashboard.', object({ samples: arrayOf(ref('Sample')) })),
    },
  }),
  route('getStreamOverview', 'GET', '/v1/overview/streams', getStreamOverview, {
    summary: 'Get the busiest and the largest streams',
    responses: {
      200: json('The two lists. Its fields may change with the dashboard.', object({ busiest: arrayOf(anyObject()) })),
    },
  }),
  route('getFeedOverview', 'GET', '/v1/overview/feeds', getFeedOverview, {
    summary: 'Get the dashboard data of ten feeds',
    parameters: {
      page: between(1, Number.MAX_SAFE_INTEGER, 'The number of the page. One beyond the last gives the last.'),
    },
    responses: {
      200: json('A page of feeds. Its fields may change with the dashboard.', object({ feeds: arrayOf(anyObject()) })),
    },
  }),
  route('listStreams', 'GET', '/v1/streams', listStreams, {
    summary: 'List streams, sorted by name',
    parameters: takes.STREAM_LIST,
    responses: { 200: json('One page of streams.', ref('StreamList')) },
  }),
  route('getStream', 'GET', STREAM, getStream, {
    summary: "Get a stream's counts, settings and consumers",
    parameters: { ...takes.CONDITIONS, ...takes.STREAM_HISTORY },
    responses: { 200: json('The stream.', ref('StreamInfo'), messages.STREAM_TOKEN) },
  }),
  route('putStream', 'PUT', STREAM, putStream, {
    summary: 'Create a stream unless it exists',
    description:
      '`retention`, `keyCompaction`, `deletionDeadline` and `cleanup` apply only to a stream that is new, or has ' +
      'no setting and has never had a record. PATCH changes them. `compression` and `metadata` always apply. The ' +
      'response has the settings in force.',
    body: { content: { 'application/json': { schema: ref('StreamOptions') } } },
    responses: {
      200: json('The stream already existed.', ref('Stream')),
      201: json('The stream was created.', ref('Stream')),
    },
    problems: [409, 501],
    checksPreconditions: true,
  }),
  route('patchStream', 'PATCH', STREAM, patchStream, {
    summary: "Update a stream's options",
    body: bodyOf({ 'application/json': ref('StreamOptions'), 'application/merge-patch+json': ref('StreamOptions') }),
    responses: { 200: json('The stream.', ref('Stream')) },
    problems: [501],
  }),
  route('deleteStream', 'DELETE', STREAM, deleteStream, {
    summary: 'Delete a stream and its records',
    responses: { 204: { description: 'The stream was deleted.' } },
  }),
  route('trimStream', 'POST', `${STREAM}/trim`, trimStream, {
    summary: 'Trim a stream: remove the records before an offset',
    body: messages.TRIM_BODY,
    responses: {
      200: json(
        "The stream's first and next offsets after the trim.",
        object({ firstOffset: whole(), nextOffset: whole() }),
      ),
    },
    problems: [416],
    checksPreconditions: true,
  }),
  route('appendRecords', 'POST', `${STREAM}/records`, append, {
    summary: 'Append records and respond once all are durable',
    description:
      'Lines are appended as they arrive, unless `expectedOffset` makes the request atomic. Unless `raw` is set, ' +
      'gzip, zstd and byte order marks (UTF-8, UTF-16) are recognised and decoded, as by `millrace ingest`. CR ' +
      'alone ends lines only in a body that could not be stored as one line. If the request fails midway, `kept` ' +
      'in the error response reports what was stored. With a media type that is not line-delimited, the raw body ' +
      'becomes one record.',
    parameters: { ...takes.CONDITIONS, ...takes.APPEND, ...takes.ENCODING },
    body: messages.APPEND_BODY,
    responses: {
      200: json(
        'All records are durable. The body is `Appended` for line-delimited input, or `AppendedOne` for a single ' +
          'record.',
        { oneOf: [ref('Appended'), ref('AppendedOne')] },
      ),
    },
    problems: [409, 501, 507],
    checksPreconditions: true,
    checksBacklog: true,
  }),
  route('appendLines', 'POST', '/v1/lines', appendRoutedLines, {
    summary: 'Append JSON lines to the streams that a field of each names, and respond once all are durable',
    description:
      'As `store.appendLines`. Missing streams are created. Blank lines are skipped, and gzip, zstd and byte order ' +
      'marks are recognised and decoded. A refused request stores nothing. Without `oddStream`, it is a 400 with ' +
      '`details.line` for an invalid line, and a 409 with `ERR_MILLRACE_TOO_MANY_STREAMS` beyond `maxNewStreams`. ' +
      'It is a 413 beyond `maxBodyBytes`, `maxLineBytes` (100 MiB) or 500,000 lines. After a lost connection or a ' +
      '5xx, some of the lines may be stored.',
    parameters: { ...takes.ROUTED_LINES, ...takes.ENCODING },
    body: bodyOf({ 'application/x-ndjson': anyObject() }),
    responses: {
      200: json(
        'All lines are durable.',
        object({ records: whole('In all streams.'), oddRecords: whole('Those that went to `oddStream` as odd.') }),
      ),
    },
    problems: [409, 507],
    headers: [],
  }),
  route('commitBatch', 'POST', '/v1/batch', commitBatch, {
    summary: 'Append to several streams and store consumer offsets, all or nothing',
    description:
      'Everything becomes durable and visible together. A refused batch stores nothing: 404 if a stream does not ' +
      'exist, 409 with `ERR_MILLRACE_OFFSET_CONFLICT` if an `expectedOffset` does not hold or ' +
      '`ERR_MILLRACE_STREAM_HELD` if another thread holds a stream, 416 for a consumer offset beyond its stream, ' +
      'and 501 if the coordinator does not support batches. It is a 413 with `ERR_MILLRACE_BAD_REQUEST` if the ' +
      'body exceeds `maxBodyBytes` or `maxLineBytes` (100 MiB), and with `ERR_MILLRACE_BATCH_TOO_LARGE` beyond the ' +
      "store's batch size (`details.maxBatchBytes`), 10,000 appends and offsets, or 500,000 records and headers " +
      '(`details.maxCount`). After a lost connection or another 5xx the outcome is unknown: an `expectedOffset` ' +
      'makes it safe to resend.',
    parameters: takes.ENCODING,
    body: jsonBody(ref('Batch')),
    responses: { 200: json('The batch is durable.', ref('Committed')) },
    problems: [404, 409, 416, 501, 507],
    headers: [],
  }),
  route('readRecords', 'GET', `${STREAM}/records`, readRange, {
    summary: 'Read a range of records, one JSON object per line',
    parameters: {
      ...takes.CONDITIONS,
      ...takes.STREAM_RANGE,
      ...takes.REVERSE,
      ...takes.PREVIEW,
      ...takes.STREAM_HISTORY,
    },
    responses: { 200: messages.STREAM_RECORDS },
    problems: [409, 416],
  }),
  route('readRecord', 'GET', `${STREAM}/records/{offset}`, readOne, {
    summary: 'Get one record, with its value as the body and its metadata in headers',
    responses: { 200: messages.RECORD_VALUE },
    problems: [416],
    checksPreconditions: true,
  }),
  route('followStream', 'GET', `${STREAM}/follow`, follow, {
    summary: 'Follow a stream: receive records as server-sent events once they are durable',
    parameters: { ...takes.STREAM_RANGE, ...takes.STREAM_FOLLOW, ...takes.PREVIEW, ...takes.STREAM_HISTORY },
    responses: { 200: messages.STREAM_EVENTS },
    problems: [409, 416, 429],
  }),
  route('searchRecords', 'GET', '/v1/search', searchRecords, {
    summary: 'Search all streams of a prefix, and get a page of the matching records, one JSON object per line',
    description:
      'As `store.search`. The order is by timestamp, then stream name and offset. A page ends at `limit`, at about ' +
      '8 MiB of lines, or after it has examined about 64 MiB, so it can be empty although more follow. The pages ' +
      'have each record once that existed throughout. They have a record that is appended meanwhile if the search ' +
      'has not passed its place yet.',
    parameters: { ...takes.SEARCH, ...takes.PREVIEW },
    responses: { 200: messages.SEARCH_RECORDS },
    problems: [507],
  }),
  route('listAllConsumers', 'GET', '/v1/consumers', listAllConsumers, {
    summary: 'List the consumers of all streams and feeds that lag most, largest lag first',
    parameters: {
      all: flag(false, 'List every consumer, by name, from a new survey. The response then has only `consumers`.'),
    },
    responses: { 200: messages.ALL_CONSUMERS },
  }),
  route('listConsumers', 'GET', `${STREAM}/consumers`, listConsumers, {
    summary: 'List consumers with their offsets and lag',
    responses: { 200: messages.CONSUMERS },
  }),
  route('patchConsumers', 'PATCH', `${STREAM}/consumers`, patchConsumers, {
    summary: 'Set and delete the offsets of several consumers',
    description:
      'Checks every name and offset before it applies any, and answers once the changes are durable. A consumer in ' +
      'both `set` and `delete` is deleted. Deleting an unknown consumer is a 400. An offset is a 416 if its next ' +
      'record was removed.',
    body: messages.OFFSET_CHANGES_BODY,
    responses: { 200: messages.CONSUMERS },
    problems: [409, 416],
  }),
  route('getConsumer', 'GET', CONSUMER, getConsumer, {
    summary: "Get a consumer's stored offset",
    responses: { 200: json('The consumer, without lag.', ref('Consumer')) },
    checksPreconditions: true,
  }),
  route('putConsumer', 'PUT', CONSUMER, putConsumer, {
    summary: "Store a consumer's offset",
    description: "An offset below the consumer's stored one is a 416 if its next record was removed.",
    parameters: { ...takes.CONDITIONS, ...takes.DURABLE },
    body: messages.OFFSET_BODY,
    responses: { 200: json('The consumer, without lag.', ref('Consumer')) },
    problems: [409, 416],
    checksPreconditions: true,
  }),
  route('deleteConsumer', 'DELETE', CONSUMER, deleteConsumer, {
    summary: "Delete a consumer's stored offset",
    parameters: { ...takes.CONDITIONS, ...takes.DURABLE },
    responses: { 204: { description: 'The offset was deleted.' } },
    checksPreconditions: true,
  }),
  route('getPublisher', 'GET', `${STREAM}/publishers/{publisher}`, getPublisher, {
    summary: "Get a publisher's last publishing id",
    responses: {
      200: json(
        'The last publishing id, or null if the publisher has published nothing. Resume with the next id.',
        object({ reference: string(), lastPublishingId: { type: ['integer', 'null'] } }),
      ),
    },
  }),
  route('listFeeds', 'GET', '/v1/feeds', listFeeds, {
    summary: 'List all feeds by name',
    responses: { 200: json('The feeds.', object({ feeds: arrayOf(ref('Feed')) })) },
  }),
  route('getFeed', 'GET', FEED, getFeed, {
    summary: "Get a feed's prefix, end and consumers",
    parameters: { ...takes.CONDITIONS, ...takes.FEED_HISTORY },
    responses: { 200: json('The feed.', ref('FeedInfo'), messages.FEED_TOKEN) },
  }),
  route('putFeed', 'PUT', FEED, putFeed, {
    summary: 'Declare a feed, unless it exists with that prefix',
    body: jsonBody(closedObject({ prefix: FEED_PREFIX })),
    responses: { 200: json('The feed already existed.', ref('Feed')), 201: json('The feed was created.', ref('Feed')) },
    problems: [409, 501],
    checksPreconditions: true,
  }),
  route('deleteFeed', 'DELETE', FEED, deleteFeed, {
    summary: "Delete a feed and its consumers' positions, but no records",
    responses: { 204: { description: 'The feed was deleted.' } },
  }),
  route('readFeedRecords', 'GET', `${FEED}/records`, readFeedRange, {
    summary: 'Read a range of a feed, one JSON object per line',
    parameters: { ...takes.FEED_RANGE, ...takes.FEED_HISTORY },
    responses: { 200: messages.FEED_RECORDS },
    problems: [409, 416],
  }),
  route('followFeed', 'GET', `${FEED}/follow`, followFeed, {
    summary: 'Follow a feed: receive records as server-sent events once they are durable',
    parameters: { ...takes.FEED_RANGE, ...takes.FEED_FOLLOW, ...takes.FEED_HISTORY },
    responses: { 200: messages.FEED_EVENTS },
    problems: [409, 416, 429],
  }),
  route('listFeedConsumers', 'GET', `${FEED}/consumers`, listConsumers, {
    summary: "List a feed's consumers with their positions and lag",
    responses: { 200: messages.FEED_CONSUMERS },
  }),
  route('patchFeedConsumers', 'PATCH', `${FEED}/consumers`, patchConsumers, {
    summary: 'Set and delete the positions of several consumers',
    description:
      'Checks every name and offset before it applies any, and answers once the changes are durable. A consumer in ' +
      'both `set` and `delete` is deleted. Deleting an unknown consumer is a 400.',
    body: messages.OFFSET_CHANGES_BODY,
    responses: { 200: messages.FEED_CONSUMERS },
    problems: [409, 416],
  }),
  route('getFeedConsumer', 'GET', FEED_CONSUMER, getConsumer, {
    summary: "Get a consumer's position in a feed",
    responses: { 200: json('The consumer, without lag.', ref('FeedConsumer')) },
    checksPreconditions: true,
  }),
  route('putFeedConsumer', 'PUT', FEED_CONSUMER, putConsumer, {
    summary: "Store a consumer's position in a feed",
    parameters: { ...takes.CONDITIONS, ...takes.DURABLE },
    body: messages.OFFSET_BODY,
    responses: { 200: json('The consumer, without lag.', ref('FeedConsumer')) },
    problems: [409, 416],
    checksPreconditions: true,
  }),
  route('deleteFeedConsumer', 'DELETE', FEED_CONSUMER, deleteConsumer, {
    summary: "Delete a consumer's position in a feed",
    parameters: { ...takes.CONDITIONS, ...takes.DURABLE },
    responses: { 204: { description: 'The offset was deleted.' } },
    checksPreconditions: true,
  }),
];
