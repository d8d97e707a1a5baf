/**
 * Declares, finds and deletes the feeds of a store. With a WAL, it also tells the lane's tap which feeds to write pages
 * for, and a feed is *unfinished* until the records that existed at its declaration are indexed. Users never see such a
 * feed.
 */
import type { WritableStreamState } from '../append/frame-appender.ts';
import { required } from '../base/assert.ts';
import type { SpillPlace } from '../base/nameless-file.ts';
import { freeBytes } from '../base/node-file-system.ts';
import { Turns } from '../base/turns.ts';
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { definitionOf, type FeedDefinition, type FeedDescription } from '../record/feed-definition.ts';
import { INDEX_NAME_PREFIX, indexConfig, indexNameOf, isInFeed } from '../record/feed-definition.ts';
import type { StreamContext } from '../stream/context.ts';
import { type FeedIndex, PagesAhead, storedIndex } from './index/feed-index.ts';
import { Feed } from './feed.ts';
import { JournaledIndex } from './index/journaled-index.ts';
import { checkStreamName } from '../stream/name.ts';
import type { StoreStreams } from '../stream/store-streams.ts';
import type { OpenStreamOptions } from '../stream/stream-options.ts';
import type { Stream } from '../stream/stream.ts';
import { backfill, type FeedWriter } from './index/feed-backfill.ts';
import { checkFeedName, checkRoomForFeed, checkSamePrefix, prefixOf, refusePattern } from './feed-rules.ts';
import type { FeedOptions } from './feed-rules.ts';
import { Spill } from './spill/spill.ts';

export class OpenFeeds {
  readonly #context: StreamContext;
  readonly #streams: StoreStreams;
  readonly #wal: FeedWriter | undefined;
  readonly #spill: Spill;
  readonly #pagesAhead = new PagesAhead();
  readonly #handles = new WeakMap<Stream, Feed>();
  readonly #changes = new Turns();
  /** For each feed name, the promise of the latest `open` or `delete` that is still running. */
  readonly #changing = new Map<string, Promise<unknown>>();

  constructor(context: StreamContext, streams: StoreStreams, wal: FeedWriter | undefined, spillPlace: SpillPlace) {
    this.#context = context;
    this.#streams = streams;
    this.#wal = wal;
    const { clock, timers, closing } = context;
    this.#spill = new Spill({ ...spillPlace, clock, timers, closing, freeBytes });
  }

  /**
   * If this process writes a WAL, adds the stored feeds to the tap, and deletes unfinished ones. The store must await
   * this before its first append. It reads no segment, so that an unreadable segment cannot prevent appends.
   */
  async start(failed: (error: unknown) => void): Promise<void> {
    const lane = this.#wal?.lane;
    if (lane === undefined || lane.failure !== undefined) return;
    for (const feed of await this.#definitions()) {
      const { streamId } = feed;
      // Find where the index ends. Ask the memtable first: pages that a flush has taken from it are then in the
      // coordinator's answer.
      const nextOffset =
        lane.memtable.durableNextOffset(streamId, Infinity) ??
        (await this.#context.coordinator.findRuns(streamId, 0, ONE_RUN)).nextOffset;
      const index = this.#streams.stateOf(streamId) ?? { streamId, nextOffset, epoch: 0, userBytes: 0 };
      // If the deletion fails, as on a full disk, the next opening of the store or declaration of the feed retries it.
      if (feed.isUnfinished) await this.#remove(feed.name).catch(failed);
      else lane.feeds.add(feed, index, false);
    }
  }

  async open(name: string, options: FeedOptions): Promise<Feed> {
    checkFeedName(name);
    const prefix = prefixOf(options);
    const declare = async (given: string): Promise<Feed | undefined> => {
      const existing = await this.#find(name);
      if (existing === undefined) await this.#changes.take(() => this.#declare({ name, prefix: given }));
      return existing ?? this.#find(name);
    };
    const feed = await this.#inTurn(name, () => (prefix === undefined ? this.#find(name) : declare(prefix)));
    if (feed === undefined) {
      const message = `there is no feed ${JSON.stringify(name)}: declare it with a prefix first`;
      throw new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { feed: name } });
    }
    checkSamePrefix(feed, prefix);
    return feed;
  }

  async list(): Promise<FeedDescription[]> {
    return (await this.#definitions()).flatMap(({ name, prefix, isUnfinished }) =>
      isUnfinished ? [] : { name, prefix },
    );
  }

  delete(name: string): Promise<boolean> {
    checkFeedName(name);
    return this.#inTurn(name, () => this.#remove(name));
  }

  /**
   * Opens a stream and passes it to `take`, which hands it to a producer. It refuses a stream that is in a feed,
   * because a producer has its own lane, and the appends of two lanes have no common order.
   */
  async hand<Taken>(
    name: string,
    options: OpenStreamOptions,
    take: (state: WritableStreamState) => Taken,
  ): Promise<Taken> {
    this.#context.check();
    checkStreamName(name);
    this.#checkOutside(name);
    return this.#streams.hand(name, options, (state) => {
      this.#checkOutside(name);
      return take(state);
    });
  }

  #checkOutside(streamName: string): void {
    const [feed] = this.#wal?.lane.feeds.feedsNaming(streamName) ?? [];
    if (feed === undefined) return;
    const { name } = feed;
    throw new MillraceError(
      'ERR_MILLRACE_UNSUPPORTED',
      `${streamName} is in feed ${JSON.stringify(name)}, so a producer cannot take it: append in the store's thread`,
      { details: { stream: streamName, feed: name } },
    );
  }

  /** Runs `work` after the earlier calls for the same feed, so that they take effect in the order of the calls. */
  #inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    const result = this.#changing.get(name)?.then(work, work) ?? work();
    this.#changing.set(name, result);
    return result.finally(() => this.#changing.get(name) === result && this.#changing.delete(name));
  }

  async #definitions(): Promise<FeedDefinition[]> {
    return (await this.#context.coordinator.streams({ prefix: INDEX_NAME_PREFIX })).map(definitionOf);
  }

  async #find(name: string): Promise<Feed | undefined> {
    this.#context.check();
    const index = (await this.#streams.findIndex(indexNameOf(name)))?.handle;
    const definition = index && definitionOf(index);
    if (index === undefined || definition?.isUnfinished !== false) return undefined;
    return this.#handles.getOrInsertComputed(
      index,
      () => new Feed(definition, index, this.#pagesOf(index), this.#context, this.#spill),
    );
  }

  #pagesOf(index: Stream): FeedIndex {
    const stored = storedIndex(index, this.#pagesAhead);
    // A store with a WAL has no journals, whether this process writes that WAL or only reads it.
    if (this.#wal !== undefined || this.#context.tail.unflushedTracking !== undefined) return stored;
    return new JournaledIndex(index, stored, this.#context.coordinator);
  }

  async #declare(feed: FeedDescription): Promise<void> {
    this.#context.check();
    const { failure } = this.#context.writer();
    if (failure !== undefined) throw failure;
    refusePattern(feed.prefix);
    checkRoomForFeed(
      (await this.list()).filter(({ name }) => name !== feed.name),
      feed,
    );
    if (this.#wal !== undefined) return this.#declareInLog(this.#wal, feed);
    await this.#context.coordinator.declareFeed(feed.name, feed.prefix);
  }

  async #declareInLog(wal: FeedWriter, { name, prefix }: FeedDescription): Promise<void> {
    const refuseHeld = (): void => wal.producers.refuseHeldNames((held) => isInFeed(held, prefix));
    refuseHeld();
    await this.#remove(name);
    await this.#context.coordinator.createStream(indexNameOf(name), indexConfig(prefix, true));
    try {
      const index = required(await this.#streams.findIndex(indexNameOf(name)), 'the index was just created');
      this.#context.check();
      refuseHeld();
      await backfill(this.#context, wal, wal.lane.feeds.add({ name, prefix }, index, true));
      await index.handle.configure(indexConfig(prefix));
    } catch (error) {
      await this.#remove(name).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Deletes a feed, and returns whether a finished one existed. A finished feed stays in the tap until its deletion is
   * durable, so that its index is complete if the deletion fails. An unfinished feed has no readers, so it leaves the
   * tap at once.
   */
  async #remove(name: string): Promise<boolean> {
    const index = await this.#streams.describe(indexNameOf(name));
    if (index === undefined) return false;
    const { streamId, isUnfinished } = definitionOf(index);
    if (isUnfinished) this.#wal?.lane.feeds.remove(streamId);
    const deleted = await this.#streams.deleteExactly(index);
    this.#wal?.lane.feeds.remove(streamId);
    return deleted && !isUnfinished;
  }
}
