/** A feed as users hold it. */
import { inspect } from 'node:util';
import { namingFeed } from '../errors/feed-names.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { checkOffset } from '../errors/offset-checks.ts';
import { refuseOptions } from '../errors/option-names.ts';
import { RecordIterator } from '../read/record-iterator.ts';
import type { FeedDescription, FeedInfo } from '../record/feed-definition.ts';
import type { ConsumerOffset } from '../stream/stream-offsets.ts';
import type { StreamContext } from '../stream/context.ts';
import type { Stream } from '../stream/stream.ts';
import { type FeedBatch, FeedBatches } from './feed-batch.ts';
import type { FeedIndex } from './index/feed-index.ts';
import { type ReadFeed, readFeed } from './reading/feed-reader.ts';
import { JsonFeed } from './json-feed.ts';
import { checkFeedReadOptions, type FeedReadOptions, type FeedRecord } from './read-options.ts';
import type { Spill } from './spill/spill.ts';

type ServerRead = Pick<ReadFeed, 'givesUp' | 'reading'>;

/**
 * The records of all streams whose names start with a prefix, in commit order; by `store.feed(name)`. Its methods
 * reject with `ERR_MILLRACE_CLOSED` once the store is closed, and with `ERR_MILLRACE_STREAM_NOT_FOUND` once the feed is
 * deleted.
 */
export class Feed {
  /** Unique among the store's feeds. */
  readonly name: string;
  /** The feed has the records of the streams whose names start with this text. */
  readonly prefix: string;
  readonly #target: Stream;
  readonly #index: FeedIndex;
  readonly #context: StreamContext;
  readonly #spill: Spill;

  /** @internal */
  constructor(
    { name, prefix }: FeedDescription,
    target: Stream,
    index: FeedIndex,
    context: StreamContext,
    spill: Spill,
  ) {
    this.name = name;
    this.prefix = prefix;
    this.#target = target;
    this.#index = index;
    this.#context = context;
    this.#spill = spill;
  }

  /** @internal The stream of its index, which also tracks its consumers. */
  get target(): Stream {
    return this.#target;
  }

  /** @internal For `console.log`. */
  [inspect.custom](): string {
    return `Feed { name: ${inspect(this.name)}, prefix: ${inspect(this.prefix)} }`;
  }

  /** Reads record by record, and leaves out those that were removed from their streams. Errors end the iteration. */
  read(options: FeedReadOptions = {}): AsyncIterableIterator<FeedRecord> & AsyncDisposable {
    return new RecordIterator<FeedRecord>(this.#iterate(options), options.signal);
  }

  /** Reads as `read` does, in batches of the records at hand. A batch is never empty. */
  readBatches(options: FeedReadOptions = {}): AsyncGenerator<FeedBatch, undefined> {
    return new FeedBatches(this.#iterate(options));
  }

  /** The same feed with values parsed as JSON. */
  json<T = unknown>(): JsonFeed<T> {
    refuseOptions('json', arguments[0]);
    return new JsonFeed<T>(this, (options = {}, wanted) => new FeedBatches(this.#iterate(options), wanted));
  }

  /** @internal As `readBatches`, for a reader that brings its own position, or a filter that may give up. */
  readBatchesFor(
    consumer: string | undefined,
    options: FeedReadOptions,
    server?: ServerRead,
  ): AsyncGenerator<FeedBatch, undefined> {
    return new FeedBatches(this.#iterate(options, consumer, server));
  }

  #iterate(options: FeedReadOptions, consumer?: string, server?: ServerRead): ReturnType<typeof readFeed> {
    checkFeedReadOptions(options);
    const feed = {
      consumer,
      givesUp: server?.givesUp,
      reading: server?.reading,
      name: this.name,
      prefix: this.prefix,
      index: this.#index,
      spill: this.#spill,
      indexId: this.#target.streamId,
      check: (): void => void this.#target.readParts(),
      fail: this.#fail,
      storedPosition: (reference: string) => this.queryOffset(reference),
      // Storing the position of a record that was read then takes no lookup.
      reached: (nextPosition: number): void => {
        const { state } = this.#target.readParts();
        state.committedEnd = Math.max(state.committedEnd, nextPosition);
      },
    };
    return readFeed(this.#context, feed, options);
  }

  /** Stores the position of the last record that a consumer is done with, as `Stream.storeOffset` does. */
  async storeOffset(reference: string, position: number, options: { readonly durable?: boolean } = {}): Promise<void> {
    checkOffset(position, 'position');
    return this.#target.storeOffset(reference, position, options).catch(this.#fail);
  }

  /** The position stored for a consumer; `undefined` when there is none. It outlasts the removal of any records. */
  async queryOffset(reference: string): Promise<number | undefined> {
    refuseOptions('queryOffset', arguments[1]);
    return this.#target.queryOffset(reference).catch(this.#fail);
  }

  /** Forgets a consumer, always durably. Returns false when there is none of that name. */
  deleteOffset(reference: string, options: { readonly durable?: boolean } = {}): Promise<boolean> {
    return this.#target.deleteOffset(reference, options).catch(this.#fail);
  }

  /**
   * All consumers by reference, each with its position as `offset`. `lag` counts the positions from the consumer's next
   * record to the end of the feed, and is 0 when it has nothing left to read.
   */
  async offsets(): Promise<ConsumerOffset[]> {
    refuseOptions('offsets', arguments[0]);
    const { context, state } = this.#target.readParts();
    const { consumers } = await context.offsets.stored(state).catch(this.#fail);
    const end = await this.#index.end().catch(this.#fail);
    const lags = new Map<number, number>();
    const overtaken = new Map<number, boolean>();
    let next = -1;
    let removedTo = 0;
    // Consumers in the same gap share one read of it.
    for (const position of Float64Array.from(consumers, ({ offset }) => offset).sort()) {
      if (next <= position) next = await this.#firstRecord(position + 1, end, (_from, to) => void (removedTo = to));
      lags.set(position, end - next);
      overtaken.set(position, position + 1 < removedTo);
    }
    const stored = consumers.map(({ reference, offset }) => ({ reference, offset, lag: lags.get(offset) as number }));
    const all = await context.consumers.withWaiting(
      state.streamId,
      stored,
      async () => end - (await this.#firstRecord(0, end)),
      end,
    );
    const marked: ConsumerOffset[] = [];
    for (const one of all) {
      // A consumer without an offset has missed nothing. One of `consume` may have its offset only in its state.
      const isOvertaken = one.offset >= 0 && (overtaken.get(one.offset) ?? (await this.wasRemoved(one.offset + 1)));
      marked.push(isOvertaken ? { ...one, overtaken: true } : one);
    }
    return marked;
  }

  /** @internal Only a read tells the gaps that a consumer has missed from those of key compaction and truncation. */
  async wasRemoved(position: number): Promise<boolean> {
    const reading = Array.fromAsync(this.read({ from: position, limit: 1, onTrimmed: 'error' }));
    return isMillraceError(await reading.catch((error: unknown) => error), 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE');
  }

  /** Its definition, its end and the size of its index. */
  async info(): Promise<FeedInfo> {
    refuseOptions('info', arguments[0]);
    const nextPosition = await this.#index.end().catch(this.#fail);
    const { storedBytes } = await this.#context.coordinator.streamTotals(this.#target.streamId).catch(this.#fail);
    return { name: this.name, prefix: this.prefix, nextPosition, storedBytes };
  }

  readonly #fail = (error: unknown): never => {
    throw namingFeed(error, [this.#target]);
  };

  /** The first position from `from` on that has a record, or else `to`. A record that cannot be read counts as one. */
  async #firstRecord(from: number, to: number, skipped?: FeedReadOptions['skipped']): Promise<number> {
    const options = { from, to, limit: 1, ...(skipped && { skipped }) };
    try {
      if (from < to) for await (const { position } of this.read(options)) return position;
      return to;
    } catch (error) {
      if (isMillraceError(error)) return from;
      throw error;
    }
  }
}
