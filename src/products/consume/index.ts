/** `millrace/consume`: handles the records of a stream or a feed concurrently, in order by key, with retries. */
import type { Feed, FeedRecord, JsonFeed, JsonFeedRecord, JsonRecord } from '../../index.ts';
import type { JsonStream, Stream, StreamRecord } from '../../index.ts';
import { ConsumerSource } from '../../internal.ts';
import { type ConsumeOptions, type ConsumeOptionsFor, type Handler, settingsOf } from './options.ts';
import { runConsumer } from './run.ts';

export type { Attempt, ConsumeOptions, ConsumeOptionsFor, Failure, Handler } from './options.ts';

/** What a read of the source returns. */
export type RecordOf<Source> =
  Source extends JsonStream<infer T>
    ? JsonRecord<T>
    : Source extends JsonFeed<infer T>
      ? JsonFeedRecord<T>
      : Source extends Feed
        ? FeedRecord
        : StreamRecord;

/**
 * Calls `handler` for each record of `source`, until the call succeeds or the record becomes a dead letter. Records of
 * one key, or in a feed of one stream, run one at a time and in order. `reference` names the consumer, which goes on
 * where it was. Resolves once `signal` or `untilIdle` has stopped it and its progress is durable.
 * `ERR_MILLRACE_LOCKED`: the consumer is already running.
 */
export async function consume<Source extends Stream | JsonStream<unknown> | Feed | JsonFeed<unknown>>(
  source: Source,
  reference: string,
  handler: Handler<RecordOf<Source>>,
  options: ConsumeOptionsFor<RecordOf<Source>> = {},
): Promise<void> {
  const consumed = new ConsumerSource(source);
  await runConsumer(consumed, settingsOf(consumed, reference, handler, options as ConsumeOptions));
}
