/** A feed whose values are JSON. */
import type { MillraceError } from '../errors/millrace-error.ts';
import { refuseOptions } from '../errors/option-names.ts';
import type { FeedInfo } from '../record/feed-definition.ts';
import { type JsonRecord, type OptionRules, parsed, readJson, readJsonBatches } from '../stream/json-reader.ts';
import type { Stream } from '../stream/stream.ts';
import { FeedBatch } from './feed-batch.ts';
import { checkFeedReadOptions, FEED_READ_OPTIONS, type FeedReadOptions, type FeedRecord } from './read-options.ts';

const READER: OptionRules<FeedReadOptions> = { names: FEED_READ_OPTIONS, check: checkFeedReadOptions };

/** A record of a feed whose value was parsed. */
export interface JsonFeedRecord<T> extends JsonRecord<T>, Pick<FeedRecord, 'position' | 'stream'> {}

/** How the JSON view of a feed is read. */
export interface JsonFeedReadOptions extends FeedReadOptions {
  /**
   * At a record whose value is not JSON or whose key is not UTF-8, `error` (default) ends the reading with
   * `ERR_MILLRACE_INVALID_ARGUMENT`, and `skip` goes on. A function is called with the unparsed record and awaited, and
   * the reading goes on unless it throws.
   */
  readonly onInvalid?: 'error' | 'skip' | ((record: FeedRecord, error: MillraceError) => unknown);
}

type ReadBatches = (options: FeedReadOptions | undefined, wanted: () => number) => AsyncIterableIterator<FeedBatch>;

/** The members of `Feed` that `JsonFeed` uses. */
interface JsonSource {
  readonly target: Stream;
  read(options?: FeedReadOptions): AsyncIterableIterator<FeedRecord>;
  storeOffset(reference: string, position: number, options?: { readonly durable?: boolean }): Promise<void>;
  queryOffset(reference: string): Promise<number | undefined>;
  info(): Promise<FeedInfo>;
}

/**
 * The JSON view of a feed, by `feed.json<Order>()`. Values are parsed, not checked against the type. Unless `onInvalid`
 * says otherwise, reading a record that is not JSON throws `ERR_MILLRACE_INVALID_ARGUMENT` with its position, stream
 * and offset.
 */
export class JsonFeed<T> {
  readonly #feed: JsonSource;
  readonly #readBatches: ReadBatches;

  /** @internal */
  constructor(feed: JsonSource, readBatches: ReadBatches) {
    this.#feed = feed;
    this.#readBatches = readBatches;
  }

  /** @internal The hidden stream that holds the feed's index and the positions of its consumers. */
  get target(): Stream {
    return this.#feed.target;
  }

  /** Reads record by record, as `Feed.read` does, and parses each value. */
  read(options?: JsonFeedReadOptions): AsyncGenerator<JsonFeedRecord<T>, undefined> {
    return readJson(READER, options, (plain) => this.#feed.read(plain), parsedOfFeed<T>);
  }

  /** Reads as `read` does, in batches of a limited size, like `Feed.readBatches`. */
  readBatches(options?: JsonFeedReadOptions): AsyncGenerator<FeedBatch<JsonFeedRecord<T>>, undefined> {
    return readJsonBatches(
      READER,
      options,
      this.#readBatches,
      parsedOfFeed<T>,
      (records, caughtUp) => new FeedBatch(records, caughtUp),
    );
  }

  /** Stores the position of the last record that a consumer is done with, as `Feed.storeOffset` does. */
  storeOffset(reference: string, position: number, options?: { readonly durable?: boolean }): Promise<void> {
    return this.#feed.storeOffset(reference, position, options);
  }

  /** The position stored for a consumer; `undefined` when there is none. */
  async queryOffset(reference: string): Promise<number | undefined> {
    refuseOptions('queryOffset', arguments[1]);
    return this.#feed.queryOffset(reference);
  }

  /** Returns the feed's definition, its next position and the size of its index. */
  async info(): Promise<FeedInfo> {
    refuseOptions('info', arguments[0]);
    return this.#feed.info();
  }
}

function parsedOfFeed<T>(record: FeedRecord): JsonFeedRecord<T> {
  const { offset, timestamp, key, value, headers, epoch } = parsed<T>(record);
  return { position: record.position, stream: record.stream, offset, timestamp, key, value, headers, epoch };
}
