/** Consumers of a stream or a feed, and publishers, over HTTP: how far each has come. */
import type { ConsumerOffset, Feed, Stream } from '../../index.ts';
import { changeOffsets, checkRewind, LAG_SERIES_MAX, ownedOffset, rangeOf, trackingStreamOf } from '../../internal.ts';
import { invalid, isPlainObject } from '../../errors/argument-checks.ts';
import { objectOf } from './body.ts';
import { feedOf, streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { conditionally, isConditional, passes } from './preconditions.ts';
import { HttpError } from './problem.ts';

/** Shares the survey of the lag metric, which opens no stream and rests when it takes long. `all` has its own. */
export async function listAllConsumers(exchange: Exchange): Promise<void> {
  // A survey never fails: this does, once the store is closed.
  await exchange.context.store.streamCount();
  const { lagGauge } = exchange.context.store;
  if (exchange.queryFlag('all')) {
    exchange.json({ consumers: await exchange.patiently(lagGauge.list(exchange.gone)) });
    return;
  }
  await lagGauge.refresh();
  const { failingCount, surveyedAt } = lagGauge;
  const lists = { consumers: lagGauge.largest(), failing: lagGauge.failing() };
  exchange.json({ ...lists, failingCount, limit: LAG_SERIES_MAX, surveyedAt });
}

export async function listConsumers(exchange: Exchange): Promise<void> {
  const source = await sourceOf(exchange);
  exchange.json({ consumers: await consumersOf(exchange, source) });
}

/** `{"set": {consumer: offset}, "delete": [consumer]}`: several durable changes, all checked before any applies. */
export async function patchConsumers(exchange: Exchange): Promise<void> {
  const { set = {}, delete: deleted = [], ...others } = await objectOf(exchange);
  if (!isPlainObject(set) || !Array.isArray(deleted) || Object.keys(others).length > 0) {
    throw invalid('request body must be {"set": {<consumer>: <offset>}, "delete": [<consumer>]}, or one of the two');
  }
  const source = await sourceOf(exchange);
  await exchange.patiently(changeOffsets(source, { set: set as Record<string, number>, delete: deleted as string[] }));
  exchange.json({ consumers: await consumersOf(exchange, source) });
}

export async function getConsumer(exchange: Exchange): Promise<void> {
  const reference = exchange.parameter('consumer');
  const source = await sourceOf(exchange);
  const stream = trackingStreamOf(source);
  const offset = await stream.queryOffset(reference);
  if (offset === undefined) throw noConsumer(stream.name, reference);
  const overtaken =
    'wasRemoved' in source
      ? await exchange.patiently(source.wasRemoved(offset + 1))
      : offset + 1 < (await rangeOf(source)).firstOffset;
  if (passes(exchange)) exchange.json({ reference, offset, ...(overtaken && { overtaken }) });
}

/** `{"offset": n}`: the last record that the consumer is done with. */
export async function putConsumer(exchange: Exchange): Promise<void> {
  const { offset, ...others } = await objectOf(exchange);
  if (typeof offset !== 'number' || Object.keys(others).length > 0) {
    throw invalid('request body must be {"offset": <number>}');
  }
  const durable = exchange.queryChoice('durable', 'true', ['true', 'false']) === 'true';
  const reference = exchange.parameter('consumer');
  const source = await sourceOf(exchange);
  const stream = trackingStreamOf(source);
  const exists = async (): Promise<boolean> => (await stream.queryOffset(reference)) !== undefined;
  await conditionally(exchange, exists, async () => {
    // A handler's request may arrive when its consumer has stored that offset.
    if (ownedOffset(stream, reference, offset) !== undefined && (await stream.queryOffset(reference)) === offset)
      return;
    await exchange.patiently(checkRewind(source, reference, offset));
    await exchange.patiently(stream.storeOffset(reference, offset, { durable }));
  });
  exchange.json({ reference, offset });
}

export async function deleteConsumer(exchange: Exchange): Promise<void> {
  // A deletion is durable whatever this says.
  exchange.queryFlag('durable');
  const reference = exchange.parameter('consumer');
  const stream = trackingStreamOf(await sourceOf(exchange));
  const known = await exchange.patiently(stream.hasOffset(reference));
  if (known) passes(exchange);
  if (known || !isConditional(exchange)) await exchange.patiently(stream.deleteOffset(reference));
  if (!known) throw noConsumer(stream.name, reference);
  exchange.noContent();
}

/** Where a publisher goes on after it was stopped. `null`: it has published nothing. */
export async function getPublisher(exchange: Exchange): Promise<void> {
  const reference = exchange.parameter('publisher');
  const stream = await streamOf(exchange.context.store, exchange.parameter('stream'));
  const lastPublishingId = (await stream.publisher(reference).lastPublishingId({ durable: true })) ?? null;
  exchange.json({ reference, lastPublishingId });
}

function noConsumer(stream: string, reference: string): HttpError {
  return new HttpError(404, 'ERR_MILLRACE_INVALID_REFERENCE', `${stream} has no consumer ${JSON.stringify(reference)}`);
}

function sourceOf({ context: { store }, parameters: { feed, stream = '' } }: Exchange): Promise<Stream | Feed> {
  return feed === undefined ? streamOf(store, stream) : feedOf(store, feed);
}

function consumersOf(exchange: Exchange, source: Stream | Feed): Promise<ConsumerOffset[]> {
  const stream = trackingStreamOf(source);
  if (stream !== source) return exchange.patiently(source.offsets());
  return exchange.context.store.externalConsumers.listWithStored(stream);
}
