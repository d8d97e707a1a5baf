/** Every operation of the HTTP interface. `openapi.json` describes them; a test holds the two against each other. */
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
import { getFeedOverview, getOverview, getStreamOverview } from './overview.ts';
import { readOne, readRange } from './read.ts';
import type { Route } from './router.ts';
import { getDisk, getHealth, getMetrics, getReadiness, getStats } from './status.ts';
import { deleteStream, getStream, listStreams, patchStream, putStream, trimStream } from './streams.ts';

const STREAM = '/v1/streams/{stream}';
const CONSUMER = `${STREAM}/consumers/{consumer}`;
const FEED = '/v1/feeds/{feed}';
const FEED_CONSUMER = `${FEED}/consumers/{consumer}`;
const PLACE = ['from', 'to', 'since', 'until', 'key', 'where', 'consumer', 'onTrimmed', 'limit'];
const FEED_PLACE = [...PLACE, 'reading'];
const RANGE = [...PLACE, 'reverse', 'before', 'preview'];
const LIST = ['prefix', 'after', 'contains', 'search', 'details', 'limit'];
/** A client may send these with every read, and those of its publisher with every write that needs no deduplication. */
const READ_HEADERS = [HISTORY_HEADER, ...PUBLISHER_HEADERS];
const FIELDS = ['keyField', 'timestampField', 'timestampUnit', 'dateOrder'];
const APPEND = [
  'create',
  'format',
  'jsonPath',
  ...FIELDS,
  'raw',
  'crlf',
  'key',
  'timestamp',
  'headers',
  'expectedOffset',
];

const open = (operation: string, path: string, handle: Route['handle']): Route => ({
  method: 'GET',
  path,
  operation,
  query: [],
  headers: READ_HEADERS,
  isOpen: true,
  handle,
});

const guarded = (
  operation: string,
  method: Route['method'],
  path: string,
  handle: Route['handle'],
  query: readonly string[] = [],
): Route => ({ method, path, operation, query, headers: method === 'GET' ? READ_HEADERS : PUBLISHER_HEADERS, handle });

const checking = (route: Route): Route => ({ ...route, checksPreconditions: true });

export const ROUTES: readonly Route[] = [
  open('getHealth', '/healthz', getHealth),
  open('getReadiness', '/readyz', getReadiness),
  checking(open('getOpenApi', '/openapi.json', getOpenApi)),
  checking(open('getPage', '/', getPage)),
  checking(open('getPageFile', '/assets/{file}', getPageFile)),
  guarded('getMetrics', 'GET', '/metrics', getMetrics),
  guarded('getStats', 'GET', '/v1/stats', getStats),
  guarded('getDisk', 'GET', '/v1/disk', getDisk),
  guarded('getOverview', 'GET', '/v1/overview', getOverview, ['since']),
  guarded('getStreamOverview', 'GET', '/v1/overview/streams', getStreamOverview),
  guarded('getFeedOverview', 'GET', '/v1/overview/feeds', getFeedOverview, ['page']),
  guarded('listStreams', 'GET', '/v1/streams', listStreams, LIST),
  guarded('getStream', 'GET', STREAM, getStream),
  checking(guarded('putStream', 'PUT', STREAM, putStream)),
  guarded('patchStream', 'PATCH', STREAM, patchStream),
  guarded('deleteStream', 'DELETE', STREAM, deleteStream),
  checking(guarded('trimStream', 'POST', `${STREAM}/trim`, trimStream)),
  {
    ...checking(guarded('appendRecords', 'POST', `${STREAM}/records`, append, APPEND)),
    checksBacklog: true,
  },
  { ...guarded('commitBatch', 'POST', '/v1/batch', commitBatch), headers: [] },
  guarded('readRecords', 'GET', `${STREAM}/records`, readRange, RANGE),
  checking(guarded('readRecord', 'GET', `${STREAM}/records/{offset}`, readOne)),
  guarded('followStream', 'GET', `${STREAM}/follow`, follow, [...PLACE, 'history', 'preview']),
  guarded('listAllConsumers', 'GET', '/v1/consumers', listAllConsumers, ['all']),
  guarded('listConsumers', 'GET', `${STREAM}/consumers`, listConsumers),
  guarded('patchConsumers', 'PATCH', `${STREAM}/consumers`, patchConsumers),
  checking(guarded('getConsumer', 'GET', CONSUMER, getConsumer)),
  checking(guarded('putConsumer', 'PUT', CONSUMER, putConsumer, ['durable'])),
  checking(guarded('deleteConsumer', 'DELETE', CONSUMER, deleteConsumer, ['durable'])),
  guarded('getPublisher', 'GET', `${STREAM}/publishers/{publisher}`, getPublisher),
  guarded('listFeeds', 'GET', '/v1/feeds', listFeeds),
  guarded('getFeed', 'GET', FEED, getFeed),
  checking(guarded('putFeed', 'PUT', FEED, putFeed)),
  guarded('deleteFeed', 'DELETE', FEED, deleteFeed),
  guarded('readFeedRecords', 'GET', `${FEED}/records`, readFeedRange, FEED_PLACE),
  guarded('followFeed', 'GET', `${FEED}/follow`, followFeed, FEED_PLACE),
  guarded('listFeedConsumers', 'GET', `${FEED}/consumers`, listConsumers),
  guarded('patchFeedConsumers', 'PATCH', `${FEED}/consumers`, patchConsumers),
  checking(guarded('getFeedConsumer', 'GET', FEED_CONSUMER, getConsumer)),
  checking(guarded('putFeedConsumer', 'PUT', FEED_CONSUMER, putConsumer, ['durable'])),
  checking(guarded('deleteFeedConsumer', 'DELETE', FEED_CONSUMER, deleteConsumer, ['durable'])),
];
