/**
 * The partitions that one connection fetches, kept between its requests. A client with a fetch session sends the
 * changes to them. For any other, the changes are found by comparing its request with them.
 */
import { STREAM_NAME_BYTES_MAX } from '../../../limits/limits.ts';
import { NO_EPOCH } from './leader.ts';
import { type FetchedPartition, type FetchRequest, NO_RECORDS, type WantedPartition } from './messages.ts';
import type { FoundPartition, Subscriber, WatchedPartition, WatchedPartitions } from './watched-partitions.ts';

const UNKNOWN = -1;

/** What a consumer wants of one partition, and the answer that it got last. */
export class Interest implements Subscriber, FetchedPartition {
  /** The name or the id. */
  readonly topic: string;
  readonly partitionIndex: number;
  readonly watched: WatchedPartition;
  offset: number = UNKNOWN;
  maxBytes: number = 0;
  leaderEpoch: number = NO_EPOCH;
  /** The number of the last request that named it. */
  namedIn: number = 0;
  errorCode: number = 0;
  highWatermark: number = UNKNOWN;
  logStartOffset: number = UNKNOWN;
  /** Only until the response is sent. */
  records: readonly Uint8Array[] = NO_RECORDS;
  /** There was no record from `offset` to the end. Some clients stay there, and ask for the gap in every fetch. */
  finalGap: { readonly offset: number; readonly found: FoundPartition } | undefined;
  readonly #owner: Interests;

  constructor(topic: string, index: number, owner: Interests, partitions: WatchedPartitions) {
    this.topic = topic;
    this.partitionIndex = index;
    this.#owner = owner;
    // A longer name is illegal, and a copy of it for each partition would take gigabytes.
    this.watched = partitions.subscribe(topic.slice(0, STREAM_NAME_BYTES_MAX + 1), owner.byId, index, this);
  }

  /** Whether the consumer is at the end, and its last answer still holds. */
  get isQuiet(): boolean {
    const { known } = this.watched;
    const { offset } = this;
    return (
      known?.durableOffset === offset && this.highWatermark === offset && this.logStartOffset === known.firstOffset
    );
  }

  changed(): void {
    this.#owner.active.add(this);
    this.#owner.onChanged?.(this);
  }
}

/** By topic. */
export type Listed = Map<string, Interest[]>;

export class Interests {
  /** All that are not quiet are in here, in the order in which they are served. */
  readonly active: Set<Interest> = new Set();
  onChanged: ((interest: Interest) => void) | undefined;
  byId: boolean = false;
  size: number = 0;
  /** Then their number says nothing of their memory. */
  hasLongName: boolean = false;
  readonly #partitions: WatchedPartitions;
  readonly #topics = new Map<string, Map<number, Interest>>();
  #requests = 0;

  constructor(partitions: WatchedPartitions) {
    this.#partitions = partitions;
  }

  has(topic: string, index: number): boolean {
    return this.#topics.get(topic)?.has(index) === true;
  }

  /** Whether more than `limit` of the partitions that a request names are new, counting those kept with an error. */
  hasMoreNew({ topics }: FetchRequest, byId: boolean, limit: number): boolean {
    let count = 0;
    for (const { topic, topicId, partitions } of topics) {
      const kept = this.#topics.get(byId ? topicId : topic);
      for (const { partition } of partitions) if (kept?.has(partition) !== true) count += 1;
    }
    if (count > 0) for (const { errorCode } of this.active) if (errorCode !== 0) count += 1;
    return count > limit;
  }

  /** Applies a full request, and returns its partitions. */
  replace(request: FetchRequest, byId: boolean): Listed {
    if (byId !== this.byId) this.clear();
    this.byId = byId;
    const listed = this.#add(request);
    let count = 0;
    for (const interests of listed.values()) count += interests.length;
    if (count < this.size) this.#removeUnnamed();
    return listed;
  }

  /** Applies an incremental request. */
  update(request: FetchRequest): void {
    this.#add(request);
    for (const { topic, topicId, partitions } of request.forgottenTopicsData ?? []) {
      for (const index of partitions) this.#remove(this.byId ? topicId : topic, index);
    }
  }

  clear(): void {
    this.#requests += 1;
    this.#removeUnnamed();
    this.hasLongName = false;
  }

  /**
   * Those that a fetch has to look at, from the one with the key `first` on. The new order stays: served partitions go
   * to the back, so one that remained in front of `first` would never get its turn.
   */
  unsettled(first: string | undefined): Iterable<Interest> {
    for (const interest of this.active) if (interest.isQuiet) this.active.delete(interest);
    const interests = [...this.active];
    const start = interests.findIndex(({ watched }) => watched.key === first);
    for (const interest of interests.slice(0, Math.max(0, start))) this.#moveToBack(interest);
    return this.active;
  }

  /** Of a partition that is named twice, the last entry counts. */
  #add({ topics }: FetchRequest): Listed {
    const listed: Listed = new Map();
    this.#requests += 1;
    for (const { topic, topicId, partitions } of topics) {
      if (partitions.length === 0) continue;
      const name = this.byId ? topicId : topic;
      const kept = this.#topics.getOrInsertComputed(name, () => new Map());
      const named = listed.getOrInsert(name, []);
      for (const wanted of partitions) {
        const interest = kept.get(wanted.partition) ?? this.#create(kept, name, wanted.partition);
        if (interest.namedIn !== this.#requests) named.push(interest);
        this.#want(interest, wanted);
      }
    }
    return listed;
  }

  #create(kept: Map<number, Interest>, topic: string, index: number): Interest {
    const interest = new Interest(topic, index, this, this.#partitions);
    kept.set(index, interest);
    this.size += 1;
    this.hasLongName ||= topic.length > STREAM_NAME_BYTES_MAX;
    this.active.add(interest);
    return interest;
  }

  #want(interest: Interest, { fetchOffset, partitionMaxBytes, currentLeaderEpoch }: WantedPartition): void {
    interest.namedIn = this.#requests;
    interest.maxBytes = partitionMaxBytes;
    if (interest.leaderEpoch !== currentLeaderEpoch) interest.highWatermark = UNKNOWN;
    else if (interest.offset === fetchOffset) return;
    interest.offset = fetchOffset;
    interest.leaderEpoch = currentLeaderEpoch;
    // As in Kafka, a partition that was served goes to the back.
    this.#moveToBack(interest);
  }

  #moveToBack(interest: Interest): void {
    this.active.delete(interest);
    this.active.add(interest);
  }

  #removeUnnamed(): void {
    for (const [topic, kept] of this.#topics) {
      for (const { namedIn, partitionIndex } of kept.values()) {
        if (namedIn !== this.#requests) this.#remove(topic, partitionIndex);
      }
    }
  }

  #remove(topic: string, index: number): void {
    const kept = this.#topics.get(topic);
    const interest = kept?.get(index);
    if (kept === undefined || interest === undefined) return;
    kept.delete(index);
    if (kept.size === 0) this.#topics.delete(topic);
    this.size -= 1;
    this.active.delete(interest);
    this.#partitions.unsubscribe(interest.watched, interest);
  }
}
