/** What all requests of a server share. */
import type { Semaphore } from '../../base/semaphore.ts';
import type { LineMemory } from '../../codec/line-memory.ts';
import type { Feed, Store, Stream } from '../../index.ts';
import { checkStreamName, unlessGone } from '../../internal.ts';
import type { BodyMemory } from './body-memory.ts';
import type { Connections } from './connections.ts';
import type { FeedReadings } from './feed-readings.ts';
import type { Layout } from './layout.ts';
import type { ServerSettings } from './options.ts';
import { HttpError } from './problem.ts';
import type { PublisherOrder } from './publisher-order.ts';
import type { RequestMetrics } from './request-metrics.ts';
import type { Sampler } from './sampler.ts';

export interface ServerContext {
  readonly store: Store;
  readonly settings: ServerSettings;
  readonly metrics: RequestMetrics;
  readonly sampler: Sampler;
  readonly layout: Layout;
  readonly connections: Connections;
  readonly bodyMemory: BodyMemory;
  readonly publisherOrder: PublisherOrder;
  readonly feedReadings: FeedReadings;
  /** The turn of a write that must be the one to create its target. */
  readonly creations: Semaphore;
  /** The turns of the pages of searches. */
  readonly searches: Semaphore;
  /** Where all of them split lines, by turns: nobody keeps anything there while it waits. */
  readonly lineMemory: LineMemory;
  /** Aborted when the server is about to close. */
  readonly stopping: AbortSignal;
}

/** As `findStream`, but `feed/<name>` is an invalid name in a request. */
export async function findNamed(store: Store, name: string): Promise<Stream | undefined> {
  const stream = await store.findStream(name);
  if (stream === undefined) checkStreamName(name);
  return stream;
}

/** The stream of that name. Throws `ERR_MILLRACE_STREAM_NOT_FOUND` instead of making one. */
export async function streamOf(store: Store, name: string): Promise<Stream> {
  const stream = await findNamed(store, name);
  if (stream !== undefined) return stream;
  throw new HttpError(
    404,
    'ERR_MILLRACE_STREAM_NOT_FOUND',
    `stream ${JSON.stringify(name)} does not exist: create it with PUT /v1/streams/{stream}`,
  );
}

export function findFeed(store: Store, name: string): Promise<Feed | undefined> {
  return unlessGone(store.feed(name), undefined);
}

/** The feed of that name. Throws `ERR_MILLRACE_STREAM_NOT_FOUND` if there is none. */
export async function feedOf(store: Store, name: string): Promise<Feed> {
  const feed = await findFeed(store, name);
  if (feed === undefined) throw noFeed(name);
  return feed;
}

export function noFeed(name: string): HttpError {
  const message = `feed ${JSON.stringify(name)} does not exist: GET /v1/feeds lists the feeds`;
  return new HttpError(404, 'ERR_MILLRACE_STREAM_NOT_FOUND', message);
}
