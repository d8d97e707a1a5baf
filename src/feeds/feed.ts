/**
 * A feed shows the records of many streams in commit order, although segments group records by stream.
 *
 * The feed's *index* is a hidden stream whose offsets are the positions, so recovery, flushes, merges, backups and
 * consumer offsets need no code for feeds. Each record of the index is a *page* of *entries*, stored at the page's last
 * position. An entry maps consecutive positions to consecutive offsets of one stream, or marks a *gap* without records.
 * Copying the records would make reads sequential, but would double the bytes written, and every removal would have to
 * find the copy.
 *
 * Writing (`index/`): with a WAL, the lane's *tap* notes entries for the appends to a feed's streams, and writes the
 * pages into the same *block* (unit of the WAL) as their records. Only while a feed is being declared are its pages
 * written apart from the records. A background indexer would lag, and would need the commit order after flushes have
 * discarded it. Without a WAL, offsets are unknown until the commit, so the coordinator adds the pages to the feed's
 * *journal*, a list that it stores itself. From there they later *move* into segments of the index.
 *
 * A reader handles a *window* of many entries at once, to avoid a lookup and a request for each record:
 * 1. It plans the window (`reading/`). The window's positions outside gaps are numbered from 0 as *slots*, which are
 *    unrelated to the ring's slots. Entries with ascending offsets of one stream and epoch form a *strand*.
 * 2. It loads each strand from the *memtable* (the unflushed records) and then from runs. Both hold *frames*, which are
 *    groups of one stream's records. A *span* is one or more adjacent chunks of a run. Records that are fetched too
 *    early wait in the *spill*, a temporary file (`spill/`).
 * 3. It hands out the records by position, in *batches* (the records that the caller gets without another wait), and
 *    skips those that were removed (`skip-removed/`). With `since` or `until`, it then may *seek* past positions whose
 *    records lie outside these times.
 *
 * A position is *lost* if retention, a trim or the deletion of its stream has removed its record, and a reader that
 * passes it has *missed* the record, unless the reader began at the oldest record after that removal. Consumers and
 * readers that ask for it are told of missed records. The gaps of key compaction and truncation are *quiet*: readers
 * are not told of them. The exception is a tombstone that has *expired*, which means that key compaction has dropped it
 * for its age. An *expiry marker* in the coordinator keeps its offset, so that consumers learn that they have missed a
 * deletion. Later, `pruning/` turns *dead* entries, which have no record left, into gaps.
 *
 * Invariants: positions never change, readers see only durable positions, and an entry matches a record only if the
 * record's epoch is not higher than the entry's, because offsets are used again after a truncation.
 *
 * A *standby* is a PostgreSQL server that replays the primary and may lag. An *outage* is a temporary failure to reach
 * the coordinator or the objects. Long loops count their *work*, and pause to let the event loop run.
 */
import { inspect } from 'node:util';
import { namingFeed } from '../errors/feed-names.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { checkOffset } from '../errors/offset-checks.ts';
import { refuseOptions } from '../errors/option-names.ts';
import { RecordIterator } from '../read/reading.ts';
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

type ReadHooks = Pick<ReadFeed, 'looked' | 'reading'>;

/**
 * The records of all streams whose names start with a prefix, in commit order. `store.feed(name)` returns it. Its
 * methods reject with `ERR_MILLRACE_CLOSED` once the store is closed, and with `ERR_MILLRACE_STREAM_NOT_FOUND` once the
 * feed is deleted.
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

  /** @internal The hidden stream that holds the feed's index and the positions of its consumers. */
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

  /**
   * Reads as `read` does, in batches. A batch is never empty and does not wait for more records. Its size is limited,
   * to 2,048 records and to fewer if they are large, so the records that already exist may take many batches.
   */
  readBatches(options: FeedReadOptions = {}): AsyncGenerator<FeedBatch, undefined> {
    return new FeedBatches(this.#iterate(options));
  }

  /** The same feed with values parsed as JSON. */
  json<T = unknown>(): JsonFeed<T> {
    refuseOptions('json', arguments[0]);
    return new JsonFeed<T>(this, (options = {}, wanted) => new FeedBatches(this.#iterate(options), wanted));
  }

  /**
   * @internal As `readBatches`, for the HTTP server and the function `consume`.
   *
   * A read from a reference emits the store's event `overtaken` for the records that it skips as missed, and names that
   * reference. Any other read emits it only if it has both `consumer`, which the event then names, and `skipped` or
   * `onTrimmed: 'error'`. A loss that fails the read emits no event.
   *
   * `hooks.looked` is called with the position up to which a filtered read has looked, and ends the read by returning
   * true. `hooks.reading` remembers, across an HTTP client's requests, which records were lost before the client began
   * at the oldest record, so that later requests do not report them as missed.
   */
  readBatchesFor(
    consumer: string | undefined,
    options: FeedReadOptions,
    hooks?: ReadHooks,
  ): AsyncGenerator<FeedBatch, undefined> {
    return new FeedBatches(this.#iterate(options, consumer, hooks));
  }

  #iterate(options: FeedReadOptions, consumer?: string, hooks?: ReadHooks): ReturnType<typeof readFeed> {
    checkFeedReadOptions(options);
    const feed = {
      consumer,
      looked: hooks?.looked,
      reading: hooks?.reading,
      name: this.name,
      prefix: this.prefix,
      index: this.#index,
      spill: this.#spill,
      indexId: this.#target.streamId,
      check: (): void => void this.#target.readParts(),
      fail: this.#fail,
      storedPosition: (reference: string) => this.queryOffset(reference),
      // Remember that these positions exist, so that `storeOffset` can accept them without asking the coordinator.
      reached: (nextPosition: number): void => {
        const { state } = this.#target.readParts();
        state.committedEnd = Math.max(state.committedEnd, nextPosition);
      },
    };
    return readFeed(this.#context, feed, options);
  }

  /**
   * Stores the position of the last record that a consumer is done with. With `durable`, or if it is lower than the one
   * stored before, it is durable when the promise resolves. Otherwise it may become durable later.
   */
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
   * record to the end of the feed, and is 0 when it has nothing left to read. For a consumer of `millrace/consume`, it
   * also counts the waiting records, and leaves out those that were finished out of order.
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
    // Find each consumer's next record. In ascending order, consumers with the same next record share one read.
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
      // A consumer without an offset has missed nothing. `withWaiting` adds consumers that the function `consume` runs
      // and whose offsets are only in hidden streams of their own. The loop above has not checked those.
      const isOvertaken = one.offset >= 0 && (overtaken.get(one.offset) ?? (await this.wasRemoved(one.offset + 1)));
      marked.push(isOvertaken ? { ...one, overtaken: true } : one);
    }
    return marked;
  }

  /**
   * @internal Whether `position`, or any other before the next record, is lost. This takes a read, because nothing else
   * tells lost positions from quiet gaps.
   */
  async wasRemoved(position: number): Promise<boolean> {
    const reading = Array.fromAsync(this.read({ from: position, limit: 1, onTrimmed: 'error' }));
    return isMillraceError(await reading.catch((error: unknown) => error), 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE');
  }

  /** Returns the feed's definition, its next position and the size of its index. */
  async info(): Promise<FeedInfo> {
    refuseOptions('info', arguments[0]);
    const nextPosition = await this.#index.end().catch(this.#fail);
    const { storedBytes } = await this.#context.coordinator.streamTotals(this.#target.streamId).catch(this.#fail);
    return { name: this.name, prefix: this.prefix, nextPosition, storedBytes };
  }

  readonly #fail = (error: unknown): never => {
    throw namingFeed(error, [this.#target]);
  };

  /**
   * Returns the first position in [`from`, `to`) that has a record, or else `to`. If the read fails with a millrace
   * error, the result is `from`, as if an unreadable record were there.
   */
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
