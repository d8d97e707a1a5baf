/** Ties the streams of `millrace/consume` to their sources, whether or not the consumer runs. */
import { createHash } from 'node:crypto';
import { sideBySide } from '../base/side-by-side.ts';
import { unlessCoded } from '../coordinator/complete/expiry-markers.ts';
import { pagesOfStreams, selectStreams } from '../coordinator/select-streams.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { CONSUMER_NAME_PREFIX, type ConsumerPart, consumerPrefixOf } from '../record/consumer-state.ts';
import { type ConsumerSummary, isConsumerName, parseSummary, sourceIdOf } from '../record/consumer-state.ts';
import { definitionOf, INDEX_NAME_PREFIX, isInFeed } from '../record/feed-definition.ts';
import { STREAM_CONFIG_DEFAULT, type StreamConfig, type StreamDescription } from '../record/stream-config.ts';
import type { ConsumerTies } from '../stream/context.ts';
import { rangeOf } from '../stream/stream-range.ts';
import type { Stream } from '../stream/stream.ts';
import type { ConsumerOffset } from '../tracking/consumers.ts';
import type { OpenStreams } from './open-streams.ts';
import type { StoreParts } from './parts.ts';

/** A tombstone only has to outlast one reading of the state. */
const CONFIG: StreamConfig = {
  ...STREAM_CONFIG_DEFAULT,
  cleanup: 'compact',
  keyCompaction: { tombstoneRetention: 600_000 },
};

type Parts = Pick<StoreParts, 'coordinator' | 'shared'>;

export class ConsumerStates implements ConsumerTies {
  areKnown = false;
  readonly sourceIds: Set<number> = new Set();
  readonly shortening: Map<number, Promise<unknown>> = new Map();
  readonly #parts: Parts;
  readonly #streams: () => OpenStreams;
  /** A crash, or a release without these streams, may have deleted only their source, or given only it a deadline. */
  #mayHaveOrphans = false;

  constructor(parts: Parts, streams: () => OpenStreams) {
    this.#parts = parts;
    this.#streams = streams;
  }

  /** Other coordinators would have to list all streams to find these. */
  get isSupported(): boolean {
    return this.#parts.coordinator.supports('feeds');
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

  async findSources(): Promise<void> {
    for (const { name } of await this.#list(CONSUMER_NAME_PREFIX)) this.sourceIds.add(sourceIdOf(name));
  }

  async withWaiting(
    sourceId: number,
    stored: ConsumerOffset[],
    wholeLag: () => Promise<number>,
  ): Promise<ConsumerOffset[]> {
    const states = await this.#list(consumerPrefixOf(sourceId), 'state');
    if (states.length === 0) return stored;
    this.sourceIds.add(sourceId);
    const all = new Map(stored.map((consumer) => [consumer.reference, consumer]));
    for (const { name } of states) {
      const summary = await unlessGone(this.#summary(name), undefined);
      if (summary === undefined) continue;
      const { reference, waiting, deadLetters } = summary;
      const { offset, lag } = all.get(reference) ?? { offset: summary.offset, lag: await wholeLag() };
      all.set(reference, { reference, offset, lag: lag + waiting, waiting, deadLetters });
    }
    return [...all.values()].sort((left, right) => (left.reference < right.reference ? -1 : 1));
  }

  async has(sourceId: number, reference: string): Promise<boolean> {
    return (await this.#list(prefixOf(sourceId, reference))).length > 0;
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
    const ids = new Set(sources.flatMap(({ streamId, name }) => (isConsumerName(name) ? [] : streamId)));
    const [first] = ids;
    if (first === undefined) return;
    for (const id of ids) this.sourceIds.delete(id);
    try {
      const streams = await this.#list(ids.size === 1 ? consumerPrefixOf(first) : CONSUMER_NAME_PREFIX);
      await this.#delete(streams.filter(({ name }) => ids.has(sourceIdOf(name))));
    } catch (error) {
      unlessCoded(error);
      this.#mayHaveOrphans = true;
    }
  }

  /** Also erases copies that a deadline forbids. Unless it is to look `always`, it rests after its first success. */
  async deleteOrphans(always: boolean): Promise<void> {
    if (!(always && this.areKnown) && !this.#mayHaveOrphans) return;
    const streams = await this.#list(CONSUMER_NAME_PREFIX);
    const streamIds = [...new Set(streams.map(({ name }) => sourceIdOf(name)))];
    const sources = streamIds.length === 0 ? [] : await selectStreams(this.#parts.coordinator, { streamIds });
    const byId = new Map(sources.map((source) => [source.streamId, source]));
    await this.#delete(streams.filter(({ name }) => !byId.has(sourceIdOf(name))));
    for (const { name } of streams) {
      const source = name.endsWith('copies') ? byId.get(sourceIdOf(name)) : undefined;
      if (source !== undefined) await unlessGone(this.#eraseForbidden(name, source), undefined);
    }
    this.#mayHaveOrphans = false;
  }

  async #eraseForbidden(name: string, source: StreamDescription): Promise<void> {
    const { coordinator } = this.#parts;
    const isFeed = source.name.startsWith(INDEX_NAME_PREFIX);
    if (!isFeed && source.config.deletionDeadline === undefined) return;
    const copies = (await this.#streams().findIndex(name))?.handle;
    if (copies === undefined) return;
    const { firstOffset, nextOffset } = await rangeOf(copies);
    if (firstOffset === nextOffset || (isFeed && (await coordinator.shortestDeadline()) === Infinity)) return;
    let deadline = Infinity;
    // After the range: once somebody has cleared the deadline, later copies are needed.
    for await (const page of pagesOfStreams(
      coordinator,
      isFeed ? await originsOf(copies, nextOffset) : [source.streamId],
    ))
      for (const { config } of page) deadline = Math.min(deadline, config.deletionDeadline ?? Infinity);
    if (deadline === Infinity) return;
    await shorten(copies, deadline);
    await copies.trim(nextOffset);
  }

  /** Retention must not delete a stream together with its waiting records. */
  async withoutWaiting(streams: readonly StreamDescription[]): Promise<StreamDescription[]> {
    const free = new Map(streams.map((stream) => [stream.streamId, stream]));
    for (const { name } of await this.#list(CONSUMER_NAME_PREFIX, 'state')) {
      const summary = free.has(sourceIdOf(name)) ? await unlessGone(this.#summary(name), undefined) : undefined;
      if (summary !== undefined && summary.waiting > 0) free.delete(sourceIdOf(name));
    }
    return [...free.values()];
  }

  /** Erases twice: a crash must not leave copies under the deadline, and a consumer may write some in between. */
  async shortenDeadline(before: StreamDescription, deadline: number, configure: () => Promise<void>): Promise<void> {
    // In a shared store, only the coordinator knows whether another process has started a consumer.
    if (this.areKnown || (this.#parts.shared && this.isSupported)) {
      const configured = this.#eraseCopies(before, deadline).then(configure);
      this.shortening.set(before.streamId, Promise.allSettled([configured]));
      await configured.finally(() => this.shortening.delete(before.streamId));
    } else await configure();
    await this.#eraseCopies(before, deadline).catch((error: unknown) => {
      if (this.areKnown || !isMillraceError(error, 'ERR_MILLRACE_CLOSED')) throw error;
    });
  }

  async #eraseCopies({ streamId, name, config }: StreamDescription, deadline: number): Promise<void> {
    if (isConsumerName(name)) return;
    const all = await this.#list(CONSUMER_NAME_PREFIX, 'copies');
    if (all.length === 0) return;
    const feeds = (await selectStreams(this.#parts.coordinator, { prefix: INDEX_NAME_PREFIX })).map(definitionOf);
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
    for await (const { value } of state?.read({ from: 'last', reverse: true, limit: 1 }) ?? [])
      return parseSummary(value);
    return undefined;
  }

  async #list(prefix: string, part: ConsumerPart | '' = ''): Promise<StreamDescription[]> {
    if (!this.isSupported) return [];
    const streams = await selectStreams(this.#parts.coordinator, { prefix });
    if (!this.areKnown && streams.length > 0) this.areKnown = this.#mayHaveOrphans = true;
    return streams.filter(({ name }) => name.endsWith(part));
  }

  /** The states go first, because they point at the copies. */
  async #delete(streams: readonly StreamDescription[]): Promise<void> {
    for (const part of ['state', 'copies']) {
      const some = streams.filter(({ name }) => name.endsWith(part));
      await sideBySide(some, async ({ name, streamId }) => {
        await this.#streams().delete(name, streamId);
      });
    }
  }
}

/** Removes all records of a stream, and has them erased within `deadline`. */
export async function eraseAll(stream: Stream, deadline: number): Promise<void> {
  await shorten(stream, deadline);
  await stream.trim((await rangeOf(stream)).nextOffset);
}

/** The ids of the streams that the copies before `to` were made of. */
async function originsOf(copies: Stream, to: number): Promise<number[]> {
  const ids = new Set<number>();
  for await (const batch of copies.readBatches({ to, onTrimmed: 'skip' }))
    for (const { headers } of batch) for (const [, id] of headers) ids.add(Number(String(id)));
  return [...ids];
}

async function shorten(stream: Stream, deletionDeadline: number): Promise<void> {
  if (deletionDeadline < (stream.config.deletionDeadline ?? Infinity)) await stream.configure({ deletionDeadline });
}

/** A reference may be as long as a whole stream name. */
function prefixOf(sourceId: number, reference: string): string {
  return `${consumerPrefixOf(sourceId)}${createHash('sha256').update(reference).digest('hex').slice(0, 32)}/`;
}
