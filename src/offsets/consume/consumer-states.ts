/** Ties the streams of `millrace/consume` to their sources, whether or not the consumer runs. */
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

/** Milliseconds between two looks for the answer of an instance elsewhere, and after which it counts as crashed. */
const ANSWER_INTERVAL = 250;
const ANSWER_PATIENCE = 5_000;
/** A tombstone only has to outlast one reading of the state. */
const CONFIG: StreamConfig = {
  ...HIDDEN_STREAM_CONFIG,
  cleanup: 'compact',
  keyCompaction: { tombstoneRetention: 600_000 },
};

/** When the streams of consumers are repaired. */
export type Occasion = 'opening' | 'round' | 'request';
type Edit = () => Promise<void>;

export interface RepairHost {
  /** Makes the change now, or has it made later. */
  edit(change: Edit): Promise<void>;
  /** For what concerns one consumer, and so must not stop the repair of the others. */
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
  /** The ids of the streams that the program has opened, if their names could be default ones for dead letters. */
  readonly #opened = new Set<number>();
  /** A crash, or a release without these streams, may have deleted only their source, or given only it a deadline. */
  #mayHaveOrphans = false;

  constructor(parts: Parts, streams: () => StoreStreams) {
    this.#parts = parts;
    this.#streams = streams;
    this.moves = new ConsumerMoves(parts);
  }

  /** Creates the stream if there is none. */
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

  /** Unlike an opening by the program, this does not keep the stream from being deleted with its source. */
  async openDeadLetters(name: string, options: OpenStreamOptions): Promise<Stream> {
    return this.#streams().open(name, options);
  }

  /** For each opening by the program. */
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
      const { reference, deadLetters, deadLetter, nextRetryAt, lastError } = summary;
      const { offset, lag } = all.get(reference) ?? { offset: summary.offset, lag: await wholeLag() };
      // The next start drops the waiting records after an offset that was moved back, and all if it was moved forward.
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
        ...(waiting > 0 && nextRetryAt !== undefined && { nextRetryAt }),
        ...(lastError !== undefined && { lastError: await this.#withText(prefixOf(sourceId, reference), lastError) }),
      });
    }
    return [...all.values()].sort((left, right) => (left.reference < right.reference ? -1 : 1));
  }

  /** The records beyond the summary's offset that have yet to run. `lag` counts all beyond the stored `offset`. */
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
    // Some of the finished records may have been removed since.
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
    // If this fails, the consumer finds its offset gone when it starts.
    const streams = (await this.#list(prefixOf(sourceId, reference)).catch(unlessCoded)) ?? [];
    if (streams.length === 0) return false;
    // An offset without its state would pass over the waiting records. A running consumer may store one in between.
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

  /** Only a stream of the default name goes, and only if nobody has opened, written, configured or consumed it. */
  async #deleteUnusedDeadLetters(stateName: string, sourceName: string): Promise<void> {
    const streams = this.#streams();
    const summary = await this.#summary(stateName);
    if (summary === undefined) return;
    const source = sourceName.startsWith(INDEX_NAME_PREFIX) ? sourceName.slice(INDEX_NAME_PREFIX.length) : sourceName;
    const name = deadLetterNameOf(source, summary.reference);
    if (name !== (summary.deadLetter ?? name)) return;
    // A stream and a feed of one name share it.
    const [dead, ...namesakes] = await Promise.all(
      [name, source, INDEX_NAME_PREFIX + source].map((each) => this.#parts.coordinator.findStream(each)),
    );
    if (dead === undefined || namesakes.some((found) => found !== undefined)) return;
    if (Object.keys({ ...dead.config.retention, ...dead.config.metadata }).length > 0) return;
    if ((await this.#list(consumerPrefixOf(dead.streamId))).length > 0) return;
    // One that is older than its source was not created by the consumer.
    if (this.#opened.has(dead.streamId) || dead.streamId < sourceIdOf(stateName)) return;
    await streams.deleteEmptied([dead], 'unwritten');
  }

  /** Deletes orphans and erases forbidden copies. Rounds rest after their first success. */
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

  /** A feed's copies have to be read. Opening waits for that only if a deadline is known to have reached them. */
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

  /** Retention must not delete a stream together with records that a consumer has begun or put aside. */
  async withoutWaiting(streams: readonly StreamDescription[]): Promise<StreamDescription[]> {
    const free = new Map(streams.map((stream) => [stream.streamId, stream]));
    for (const { name } of await this.#list(CONSUMER_NAME_PREFIX, 'state')) {
      const summary = free.has(sourceIdOf(name)) ? await unlessGone(this.#summary(name), undefined) : undefined;
      if (summary !== undefined && summary.waiting + (summary.finished?.unfinished ?? 0) > 0)
        free.delete(sourceIdOf(name));
    }
    return [...free.values()];
  }

  /** Erases twice: a crash must not leave copies under the deadline, and a consumer may write some in between. */
  async shortenDeadline(before: StreamDescription, deadline: number, configure: () => Promise<void>): Promise<void> {
    // In a shared store, only the coordinator knows whether another process has started a consumer.
    if (this.areKnown || this.#parts.shared) {
      const configured = this.#eraseCopies(before, deadline).then(configure);
      this.shortening.set(before.streamId, Promise.allSettled([configured]));
      await configured.finally(() => this.shortening.delete(before.streamId));
    } else await configure();
    await this.#eraseCopies(before, deadline).catch((error: unknown) => {
      // The deadline is set, and the next writer repairs the rest.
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
      // A stream that had a deadline has no live copies.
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

  /** The states go first, because they point at the copies. */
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
 * Asks whether a process of a shared store runs a consumer, as a newcomer does (products/consume/instances.ts). A
 * running instance clears the metadata of its state, the stream with this id.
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
