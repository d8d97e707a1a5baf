/** Runs the fetches of all connections. */
import { messageOf } from '../../../base/any-error.ts';
import { lru } from '../../../base/lru.ts';
import { Semaphore } from '../../../base/semaphore.ts';
import { type Api, type BrokerContext, type Call, defineApi, type Peer } from '../api.ts';
import { CODES, failureOf } from '../errors.ts';
import { ITEMS_AT_ONCE } from '../lists.ts';
import type { KafkaSettings } from '../options.ts';
import { BATCH_HEADER_BYTES } from '../records/batch-format.ts';
import type { TopicLookup } from '../topics/topic.ts';
import { totalBytes } from '../wire/writer.ts';
import type { Interest } from './interests.ts';
import { LongPoll } from './long-poll.ts';
import { FetchMemory } from './memory.ts';
import { type FetchRequest, type FetchResponse, NO_RECORDS, REQUEST, RESPONSE, TOPIC_IDS_FROM } from './messages.ts';
import { type PartitionOutcome, STALLED_AFTER } from './partition-fetch.ts';
import { ResponseBuffer } from './response-buffer.ts';
import { Session } from './session.ts';
import { type Answers, withoutUnknown } from './unknown-partitions.ts';
import { WatchedPartitions } from './watched-partitions.ts';

/** Milliseconds for which the same error does not go to `onError` again: clients retry many times a second. */
const REPORT_INTERVAL = 60_000;
const REPORTS_REMEMBERED = 1_024;
const STORAGE_ERROR_FROM = 6;
/** kafka-python 2.0, which fetches with version 4, crashes when a partition has batches but no record. */
const LONE_GAP_FROM = 5;
const READ_COMMITTED = 1;

export class Fetcher {
  readonly memory: FetchMemory;
  readonly #context: BrokerContext;
  readonly #topics: TopicLookup;
  readonly #partitions: WatchedPartitions;
  readonly #sessions = new WeakMap<Peer, Session>();
  readonly #reportedAt = lru<string, number>(REPORTS_REMEMBERED);
  readonly #reporting: KafkaSettings;

  constructor(context: BrokerContext, topics: TopicLookup) {
    this.#partitions = new WatchedPartitions(topics, context.clock);
    this.#context = context;
    this.#topics = topics;
    this.memory = new FetchMemory(context.settings.maxBufferedFetchBytes, context.timers);
    this.#reporting = { ...context.settings, onError: (error) => this.#report(error) };
  }

  async fetch(request: FetchRequest, call: Pick<Call, 'version' | 'peer' | 'whenSent'>): Promise<FetchResponse> {
    const { clock, timers } = this.#context;
    const { version, peer } = call;
    const session = this.#sessionOf(peer);
    const byId = version >= TOPIC_IDS_FROM;
    const isReadCommitted = request.isolationLevel === READ_COMMITTED;
    const refused: Answers = new Map();
    if (session.interests.hasMoreNew(request, byId, ITEMS_AT_ONCE)) {
      const patience = new AbortController();
      const cancel = timers.after(STALLED_AFTER, () => patience.abort());
      const codeOf = (error: unknown): number => this.#codeIn(version, error);
      const sifting = { byId, lookup: this.#topics, interests: session.interests, signal: patience.signal, codeOf };
      request = await withoutUnknown(request, sifting, refused).finally(cancel);
    }
    const refusal = session.refusalOf(request, byId);
    if (refusal !== undefined) return { errorCode: CODES[refusal], sessionId: 0, isReadCommitted, topics: new Map() };
    const all = session.begin(request, byId);
    const topics: Answers = all ?? new Map<string, Interest[]>();
    const { id, interests, cursors } = session;
    // Clients expect an incremental response to keep the id. If the session ends, their next request learns that.
    const keepsId = all === undefined && interests.size > 0;
    const response = new ResponseBuffer(this.memory, request.minBytes, request.maxBytes);
    const poll = new LongPoll(interests, {
      clock,
      timers,
      response,
      memory: this.memory,
      cursors,
      lookups: new Semaphore(ITEMS_AT_ONCE),
      ending: peer.ending,
    });
    try {
      await poll.run(request.maxWaitMs, session.unserved);
      session.unserved = undefined;
      for (const [interest, partition] of poll.partitions) {
        if (partition.isUnserved) session.unserved ??= interest.watched.key;
        const isNews = this.#answer(interest, partition.outcome(), version);
        if (isNews && all === undefined) topics.getOrInsert(interest.topic, []).push(interest);
      }
    } finally {
      for (const partition of poll.partitions.values()) partition.close();
      session.end(refused.size === 0);
      call.whenSent(() => {
        for (const interest of poll.partitions.keys()) interest.records = NO_RECORDS;
        response.release();
      });
    }
    for (const [topic, partitions] of refused) topics.set(topic, topics.get(topic)?.concat(partitions) ?? partitions);
    return { errorCode: CODES.NONE, sessionId: keepsId ? id : session.id, isReadCommitted, topics };
  }

  /** As `failureOf`, without repeating itself to `onError`. */
  codeOf(error: unknown): number {
    return failureOf(error, { settings: this.#reporting }).errorCode;
  }

  #codeIn(version: number, error: unknown): number {
    const code = this.codeOf(error);
    return code === CODES.KAFKA_STORAGE_ERROR && version < STORAGE_ERROR_FROM ? CODES.NOT_LEADER_OR_FOLLOWER : code;
  }

  /** Returns whether an incremental response must list the partition. */
  #answer(interest: Interest, outcome: PartitionOutcome, version: number): boolean {
    if ('error' in outcome) {
      interest.errorCode = this.#codeIn(version, outcome.error);
      interest.highWatermark = interest.logStartOffset = -1;
      return true;
    }
    const { highWatermark, logStartOffset, records } = outcome;
    const hasMoved = highWatermark !== interest.highWatermark || logStartOffset !== interest.logStartOffset;
    interest.errorCode = CODES.NONE;
    interest.highWatermark = highWatermark;
    interest.logStartOffset = logStartOffset;
    interest.records = version < LONE_GAP_FROM && totalBytes(records) === BATCH_HEADER_BYTES ? NO_RECORDS : records;
    return hasMoved || records.length > 0;
  }

  #report(error: unknown): void {
    const { clock, settings } = this.#context;
    const message = messageOf(error);
    if (clock.monotonic() < (this.#reportedAt.get(message) ?? -Infinity) + REPORT_INTERVAL) return;
    this.#reportedAt.set(message, clock.monotonic());
    settings.onError(error);
  }

  #sessionOf(peer: Peer): Session {
    const begin = (): Session => new Session(this.#context, this.memory, this.#partitions, peer.ending);
    return this.#sessions.getOrInsertComputed(peer, begin);
  }
}

/** Fetch, from the first version whose clients read message format 2. */
export const FETCH: Api<{ readonly fetcher: Fetcher }> = defineApi({
  key: 1,
  name: 'Fetch',
  versions: [4, 13],
  flexibleFrom: 12,
  request: REQUEST,
  response: RESPONSE,
  handle: (request, call, { fetcher }) => fetcher.fetch(request, call),
});
