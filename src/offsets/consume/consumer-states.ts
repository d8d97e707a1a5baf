/**
 * Keeps the hidden streams of the consumers of `millrace/consume` consistent with their sources, whether or not a
 * consumer is running. It deletes them with their source, erases their copies when the source gets a deletion deadline,
 * and adds their waiting records to lags. An *orphan* is a hidden stream whose source has been deleted.
 *
 * A stream's *deletion deadline* is the time within which its removed records must leave the disk. Copies would outlive
 * that, so the records of such a stream must have none.
 */
import { systemRandom } from '../../base/random.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { unlessCoded } from '../../coordinator/expiry-markers.ts';
import { ONE_RUN } from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { StoredRange } from '../../read/stream-info.ts';
import {
  CONSUMER_NAME_PREFIX,
  type ConsumerPart,
  consumerPrefixOf,
  type ConsumerSummary,
  DEAD_LETTER_PREFIX,
  deadLetterNameOf,
  isConsumerName,
  isMoved,
  parseSummary,
  prefixOf,
  sourceIdOf,
} from '../../record/consumer-state.ts';
import { definitionOf, INDEX_NAME_PREFIX, isIndexName, isInFeed } from '../../record/feed-definition.ts';
import { HIDDEN_STREAM_CONFIG, type StreamConfig, type StreamDescription } from '../../record/stream-config.ts';
import type { ConsumerTies, StreamContext } from '../../stream/context.ts';
import { configOf, type OpenStreamOptions } from '../../stream/stream-options.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';
import type { ConsumerError, ConsumerOffset } from '../../stream/stream-offsets.ts';
import { OffsetGuards } from './offset-guards.ts';
import { eraseAll, findErasure, shorten } from './consumer-copies.ts';
import { ConsumerMoves } from './consumer-moves.ts';
import type { StoreStreams } from '../../stream/store-streams.ts';

/** `answersQuestion` checks for an answer at this interval, in milliseconds. */
const ANSWER_INTERVAL = 250;
/** A consumer that has not answered within this many milliseconds counts as crashed. */
const ANSWER_PATIENCE = 5_000;
/**
 * The settings of both hidden streams. Tombstones are kept for only ten minutes, because they only have to last while a
 * starting consumer reads its state stream, so that it cannot read a record and miss the tombstone that follows.
 */
const CONFIG: StreamConfig = {
  ...HIDDEN_STREAM_CONFIG,
  cleanup: 'compact',
  keyCompaction: { tombstoneRetention: 600_000 },
};

/**
 * Why `repair` runs: the store is opening, background retention is making a round, or the user has called
 * `store.compact()`. Retention is the task that removes records that are too old or exceed a stream's size.
 */
export type Occasion = 'opening' | 'round' | 'request';
type Edit = () => Promise<void>;

export interface RepairHost {
  /** Runs a function that changes the store. The host may postpone it. */
  edit(change: Edit): Promise<void>;
  /** Reports an error that concerns only one consumer, and so must not stop the repair of the others. */
  failed(error: unknown): void;
}

type Parts = Pick<StreamContext, 'coordinator' | 'shared'>;
export class ConsumerStates implements ConsumerTies {
  areKnown = false;
  readonly sourceIds: Set<number> = new Set();
  readonly shortening: Map<number, Promise<unknown>> = new Map();
  readonly guards: OffsetGuards = new OffsetGuards();
  readonly moves: ConsumerMoves;
  readonly #parts: Parts;
  readonly #streams: () => StoreStreams;
  /**
   * The ids of the streams that the program has opened, if their names begin with `DEAD_LETTER_PREFIX`, as the default
   * names of streams for dead letters do.
   */
  readonly #opened = new Set<number>();
  /**
   * Whether `repair` may have work. A crash, or an older release of millrace that does not know the hidden streams, may
   * have deleted a source and left its hidden streams, or given it a deletion deadline and left its copies.
   */
  #mayHaveOrphans = false;

  constructor(parts: Parts, streams: () => StoreStreams) {
    this.#parts = parts;
    this.#streams = streams;
    this.moves = new ConsumerMoves(parts);
  }

  /** Opens a consumer's state stream or copies stream, and creates it if it is missing. */
  async open(sourceId: number, reference: string, part: ConsumerPart): Promise<Stream> {
    const name = prefixOf(sourceId, reference) + part;
    this.areKnown = true;
    this.sourceIds.add(sourceId);
    for (;;) {
      const found = await this.#streams().findIndex(name);
      if (found !== undefined) return found.handle;
      await this.#parts.coordinator.createStream(name, CONFIG);
      this.#mayHaveOrphans = true;
    }
  }

  /**
   * Opens a consumer's stream for dead letters. Unlike `store.stream()`, this does not count as a use by the program,
   * so the stream can still be deleted with the consumer's source if it stays empty.
   */
  async openDeadLetters(name: string, options: OpenStreamOptions): Promise<Stream> {
    return this.#streams().open(name, options);
  }

  /**
   * Called whenever the program opens a stream, so that a stream for dead letters that it uses is not deleted along
   * with the consumer's source.
   */
  noteOpening<Opened extends Stream | undefined>(name: string, opening: Promise<Opened>): Promise<Opened> {
    if (!name.startsWith(DEAD_LETTER_PREFIX)) return opening;
    return opening.then((stream) => {
      if (stream !== undefined) this.#opened.add(stream.streamId);
      return stream;
    });
  }

  async findSources(): Promise<void> {
    for (const { name } of await this.#list(CONSUMER_NAME_PREFIX)) {
      this.sourceIds.add(sourceIdOf(name));
      if (name.endsWith('copies')) this.moves.watch(name);
    }
  }

  async withWaiting(
    sourceId: number,
    stored: ConsumerOffset[],
    wholeLag: () => Promise<number>,
    feedEnd?: number,
  ): Promise<ConsumerOffset[]> {
    const streams = await this.#list(consumerPrefixOf(sourceId));
    const states = streams.filter(({ name }) => name.endsWith('state'));
    if (states.length === 0) return stored;
    const moved = new Set(streams.filter(isMoved).map(({ name }) => name));
    this.sourceIds.add(sourceId);
    const all = new Map(stored.map((consumer) => [consumer.reference, consumer]));
    for (const { name } of states) {
      const summary = await unlessGone(this.#summary(name), undefined);
      if (summary === undefined) continue;
      const { reference, deadLetters, deadLetter, failures, nextRetryAt, lastError } = summary;
      const { offset, lag } = all.get(reference) ?? { offset: summary.offset, lag: await wholeLag() };
      // Predict what the consumer will do at its next start. If its offset was moved back, it drops the waiting records
      // after that offset. If the offset was moved forward, at least past the last record that it has finished, it
      // drops all of them. The summary lacks their offsets, so after a move back `waiting` is only an upper bound.
      const isForward = offset > summary.offset && offset >= (summary.finished?.end ?? 0);
      const waiting = isForward ? 0 : Math.min(summary.waiting, offset + 1);
      const isRewound = offset === summary.offset && moved.has(`${prefixOf(sourceId, reference)}copies`);
      const ahead =
        isForward || isRewound || offset < summary.offset
          ? lag
          : await this.#unfinished(sourceId, summary, { offset, lag }, feedEnd);
      all.set(reference, {
        reference,
        offset,
        lag: ahead + waiting,
        waiting,
        deadLetters,
        ...(deadLetters > 0 && deadLetter !== undefined && { deadLetterStream: deadLetter }),
        ...(failures !== undefined && { failures }),
        ...(waiting > 0 && nextRetryAt !== undefined && { nextRetryAt }),
        ...(lastError !== undefined && { lastError: await this.#withText(prefixOf(sourceId, reference), lastError) }),
      });
    }
    return [...all.values()].sort((left, right) => (left.reference < right.reference ? -1 : 1));
  }

  /**
   * Estimates the records after the summary's offset that the consumer has yet to finish. A consumer finishes records
   * out of order, so this can be less than `lag`, which counts every record after the stored `offset`. It can be more
   * if `offset` lies beyond the summary's offset, because unfinished records may then lie between the two.
   */
  async #unfinished(
    sourceId: number,
    summary: ConsumerSummary,
    { offset, lag }: Pick<ConsumerOffset, 'offset' | 'lag'>,
    feedEnd: number | undefined,
  ): Promise<number> {
    const { records = 0, end = 0, unfinished = 0, epoch } = summary.finished ?? {};
    if (offset > summary.offset) return lag + unfinished;
    if (records === 0) return lag;
    const range =
      feedEnd === undefined ? await unlessGone(this.#rangeOf(sourceId), undefined) : { nextOffset: feedEnd, epoch };
    if (range === undefined || range.epoch !== epoch) return lag;
    // Some finished records may have been removed from the source, and so from `lag`. Subtracting all finished
    // `records` would then count those twice, so the result is at least the number of records that are known to be
    // unfinished.
    return Math.min(lag, Math.max(lag - records, unfinished, 1 + Math.max(0, range.nextOffset - end)));
  }

  #rangeOf(streamId: number): Promise<StoredRange> {
    const open = this.#streams().stateOf(streamId)?.handle;
    return open === undefined ? this.#parts.coordinator.findRuns(streamId, 0, ONE_RUN) : rangeOf(open);
  }

  async #withText(
    prefix: string,
    { text, ...facts }: NonNullable<ConsumerSummary['lastError']>,
  ): Promise<ConsumerError> {
    if (text === undefined) return facts;
    const copies = this.#streams().findIndex(`${prefix}copies`);
    const record = await copies.then((found) => found?.handle.get(text)).catch(unlessCoded);
    return record === undefined ? facts : { ...facts, message: String(record.value) };
  }

  async has(sourceId: number, reference: string): Promise<boolean> {
    return (await this.#list(prefixOf(sourceId, reference))).length > 0;
  }

  async findAll(sourceId: number): Promise<(reference: string) => boolean> {
    const names = new Set((await this.#list(consumerPrefixOf(sourceId), 'state')).map(({ name }) => name));
    return (reference) => names.size > 0 && names.has(`${prefixOf(sourceId, reference)}state`);
  }

  async runsElsewhere(context: StreamContext, sourceId: number, reference: string): Promise<boolean> {
    const name = `${prefixOf(sourceId, reference)}state`;
    const summary: (ConsumerSummary & { phase?: string }) | undefined = await unlessGone(
      this.#summary(name),
      undefined,
    );
    if (summary === undefined || summary.phase === 'stopped') return false;
    const state = await this.#parts.coordinator.findStream(name);
    return state !== undefined && unlessGone(answersQuestion(context, state.streamId), false);
  }

  async forget(sourceId: number, reference: string, deleteOffset: () => Promise<unknown>): Promise<boolean> {
    // If the hidden streams cannot be listed, they are not deleted. The consumer then notices at its next start that
    // its offset was deleted.
    const streams = (await this.#list(prefixOf(sourceId, reference)).catch(unlessCoded)) ?? [];
    if (streams.length === 0) return false;
    // Delete the offset first: if a crash left the offset without the state, the consumer would skip its waiting
    // records. Delete it again afterwards, because a running consumer may have stored a new one in between.
    await deleteOffset();
    await this.#delete(streams);
    await deleteOffset();
    return true;
  }

  async sourcesDeleted(sources: readonly Pick<StreamDescription, 'streamId' | 'name'>[]): Promise<void> {
    const ids = new Map(sources.flatMap(({ streamId, name }) => (isConsumerName(name) ? [] : [[streamId, name]])));
    const [first] = ids.keys();
    if (first === undefined) return;
    for (const id of ids.keys()) for (const known of [this.sourceIds, this.#opened]) known.delete(id);
    try {
      const streams = await this.#list(ids.size === 1 ? consumerPrefixOf(first) : CONSUMER_NAME_PREFIX);
      const orphans = streams.filter(({ name }) => ids.has(sourceIdOf(name)));
      for (const { name } of orphans.filter((orphan) => orphan.name.endsWith('state')))
        await this.#deleteUnusedDeadLetters(name, ids.get(sourceIdOf(name)) ?? '').catch(unlessCoded);
      await this.#delete(orphans);
    } catch (error) {
      unlessCoded(error);
      this.#mayHaveOrphans = true;
    }
  }

  /**
   * Deletes the stream for dead letters of a consumer whose source is gone. It does so only if the stream has the
   * default name, which is derived from the source and the reference, this program has not opened it, nobody has
   * written or consumed it, and it has no retention limit or metadata.
   */
  async #deleteUnusedDeadLetters(stateName: string, sourceName: string): Promise<void> {
    const streams = this.#streams();
    const summary = await this.#summary(stateName);
    if (summary === undefined) return;
    const source = sourceName.startsWith(INDEX_NAME_PREFIX) ? sourceName.slice(INDEX_NAME_PREFIX.length) : sourceName;
    const name = deadLetterNameOf(source, summary.reference);
    if (name !== (summary.deadLetter ?? name)) return;
    // A stream and a feed with the same name have the same default stream for dead letters. Keep it if either exists.
    const [dead, ...namesakes] = await Promise.all(
      [name, source, INDEX_NAME_PREFIX + source].map((each) => this.#parts.coordinator.findStream(each)),
    );
    if (dead === undefined || namesakes.some((found) => found !== undefined)) return;
    if (Object.keys({ ...dead.config.retention, ...dead.config.metadata }).length > 0) return;
    if ((await this.#list(consumerPrefixOf(dead.streamId))).length > 0) return;
    // Stream ids rise, so a stream with a lower id than the source existed before it, and the consumer did not create
    // it.
    if (this.#opened.has(dead.streamId) || dead.streamId < sourceIdOf(stateName)) return;
    await streams.deleteEmptied([dead], 'unwritten');
  }

  /**
   * Deletes orphans, and erases the copies that a deletion deadline forbids. After a background round has succeeded,
   * later rounds do nothing until `#mayHaveOrphans` is set again.
   */
  async repair(occasion: Occasion, host: RepairHost): Promise<void> {
    if (!(occasion === 'request' && this.areKnown) && !this.#mayHaveOrphans) return;
    const { coordinator } = this.#parts;
    const failed = (error: unknown): void => {
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) return;
      this.#mayHaveOrphans ||= !isMillraceError(error) || error.kind !== 'corrupt';
      host.failed(error);
    };
    const streams = await this.#list(CONSUMER_NAME_PREFIX);
    const streamIds = [...new Set(streams.map(({ name }) => sourceIdOf(name)))];
    const sources = streamIds.length === 0 ? [] : await coordinator.streams({ streamIds });
    this.#mayHaveOrphans = occasion === 'opening';
    const byId = new Map(sources.map((source) => [source.streamId, source]));
    const orphans = streams.filter(({ name }) => !byId.has(sourceIdOf(name)));
    if (orphans.length > 0) await host.edit(() => this.#delete(orphans).catch(failed));
    for (const copies of streams.filter(({ name }) => name.endsWith('copies'))) {
      const source = byId.get(sourceIdOf(copies.name));
      const erase = source && (await this.#findErasure(source, copies, occasion).catch(failed));
      if (erase !== undefined) await host.edit(() => erase().catch(failed));
    }
  }

  /**
   * Returns a function that erases the copies, if a deletion deadline forbids them. For a feed, finding out means
   * reading all copies to learn which streams they came from. To keep opening the store fast, that is done at opening
   * only if the copies stream has a deadline itself, which shows that an earlier erasure has at least begun.
   */
  async #findErasure(
    source: StreamDescription,
    copies: StreamDescription,
    occasion: Occasion,
  ): Promise<Edit | undefined> {
    const { coordinator } = this.#parts;
    const isSuspect = isIndexName(source.name)
      ? copies.config.deletionDeadline !== undefined ||
        (occasion !== 'opening' && (await coordinator.streamRules()).shortestDeadline < Infinity)
      : source.config.deletionDeadline !== undefined;
    const found = isSuspect ? await this.#streams().findIndex(copies.name) : undefined;
    return found && findErasure(coordinator, source, found.handle);
  }

  /**
   * Takes streams that have no records left and are due for automatic deletion. Leaves out those of which a consumer
   * still has waiting or unfinished records, because its hidden streams would be deleted along with them.
   */
  async withoutWaiting(streams: readonly StreamDescription[]): Promise<StreamDescription[]> {
    const free = new Map(streams.map((stream) => [stream.streamId, stream]));
    for (const { name } of await this.#list(CONSUMER_NAME_PREFIX, 'state')) {
      const summary = free.has(sourceIdOf(name)) ? await unlessGone(this.#summary(name), undefined) : undefined;
      if (summary !== undefined && summary.waiting + (summary.finished?.unfinished ?? 0) > 0)
        free.delete(sourceIdOf(name));
    }
    return [...free.values()];
  }

  /**
   * Erases the copies both before and after `configure` sets the deadline. The first erasure ensures that a crash
   * cannot leave the deadline set and the copies in place. The second removes copies that a consumer wrote in between.
   */
  async shortenDeadline(before: StreamDescription, deadline: number, configure: () => Promise<void>): Promise<void> {
    // In a shared store, only the coordinator knows whether another process has started a consumer.
    if (this.areKnown || this.#parts.shared) {
      const configured = this.#eraseCopies(before, deadline).then(configure);
      this.shortening.set(before.streamId, Promise.allSettled([configured]));
      await configured.finally(() => this.shortening.delete(before.streamId));
    } else await configure();
    await this.#eraseCopies(before, deadline).catch((error: unknown) => {
      // Closing is no failure here: the deadline is set, and `repair` erases the remaining copies when the store is
      // next opened for writing.
      if (!isMillraceError(error, 'ERR_MILLRACE_CLOSED')) throw error;
    });
  }

  async #eraseCopies({ streamId, name, config }: StreamDescription, deadline: number): Promise<void> {
    if (isConsumerName(name)) return;
    const all = await this.#list(CONSUMER_NAME_PREFIX, 'copies');
    if (all.length === 0) return;
    const feeds = (await this.#parts.coordinator.streams({ prefix: INDEX_NAME_PREFIX })).map(definitionOf);
    const ids = [streamId, ...feeds.flatMap((feed) => (isInFeed(name, feed.prefix) ? feed.streamId : []))];
    const related = all.filter((copies) => ids.includes(sourceIdOf(copies.name)));
    if (related.length === 0) return;
    const source = this.#streams().stateOf(streamId)?.handle;
    const range = source && (await unlessGone(rangeOf(source), undefined));
    if (range?.nextOffset === 0 && range.epoch === 0) return;
    for (const { name: copiesName } of related) {
      const copies = (await this.#streams().findIndex(copiesName))?.handle;
      if (copies === undefined) continue;
      // If the stream already had a deadline, its copies were trimmed when that was set, and consumers have made none
      // since. Trimmed copies may still be on disk, so only the deadline of the copies stream is shortened.
      await unlessGone((config.deletionDeadline === undefined ? eraseAll : shorten)(copies, deadline), undefined);
    }
  }

  async #summary(name: string): Promise<ConsumerSummary | undefined> {
    const state = (await this.#streams().findIndex(name))?.handle;
    for await (const record of state?.read({ from: 'last', reverse: true, limit: 1 }) ?? [])
      return parseSummary(record);
    return undefined;
  }

  async #list(prefix: string, part: ConsumerPart | '' = ''): Promise<StreamDescription[]> {
    const streams = await this.#parts.coordinator.streams({ prefix });
    if (!this.areKnown && streams.length > 0) this.areKnown = this.#mayHaveOrphans = true;
    return streams.filter(({ name }) => name.endsWith(part));
  }

  /**
   * Deletes the state streams before the copies streams, so that a crash leaves no state that points at missing copies.
   */
  async #delete(streams: readonly StreamDescription[]): Promise<void> {
    for (const part of ['state', 'copies']) {
      const some = streams.filter(({ name }) => name.endsWith(part));
      await sideBySide(some, async ({ name, streamId }) => {
        await this.#streams().delete(name, streamId);
        this.moves.unwatch(name);
      });
    }
  }
}

/**
 * Finds out whether any process of a shared store is running the consumer whose state stream has this id. It writes a
 * random *question* into the metadata of that stream, and a running consumer answers by clearing it. A starting
 * consumer asks in the same way (products/consume/instances.ts).
 */
async function answersQuestion({ coordinator, timers, closing }: StreamContext, streamId: number): Promise<boolean> {
  const { config } = await coordinator.configureStream(streamId, ({ metadata, ...settings }) =>
    configOf({ metadata: metadata ?? { question: systemRandom.uint32() } }, settings),
  );
  const release = timers.hold();
  try {
    for (let waited = 0; waited < ANSWER_PATIENCE; waited += ANSWER_INTERVAL) {
      await timers.sleep(ANSWER_INTERVAL, closing);
      closing.throwIfAborted();
      const [state] = await coordinator.streams({ streamIds: [streamId] });
      if (state === undefined) return false;
      if (state.config.metadata?.['question'] !== config.metadata?.['question']) return true;
    }
    return false;
  } finally {
    release();
  }
}
