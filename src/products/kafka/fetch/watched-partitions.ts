/** The partitions that consumers fetch. Each has one watch, however many consumers and requests name it. */
import type { Clock } from '../../../base/clock.ts';
import type { Stream } from '../../../index.ts';
import { isReadable, RangeWatch, type StreamRange } from '../../../internal.ts';
import type { TopicLookup } from '../topics/topic.ts';
import { type LedPartition, NO_EPOCH, type OpenPartition, partitionsOf } from './leader.ts';

/** Milliseconds for which others join a lookup. One that hangs must not hold up every later fetch. */
const JOINABLE_FOR = 500;

export interface Subscriber {
  /** Runs in the middle of the engine's work, so it must only take note. */
  changed(): void;
}

export interface FoundPartition extends LedPartition {
  readonly range: StreamRange;
  /** `WatchedPartition.removals` before the range was asked for. */
  readonly removals: number;
  /** How often the partition had changed before the lookup. */
  readonly changes: number;
}

interface Lookup {
  readonly position: number;
  readonly begunAt: number;
  readonly found: Promise<FoundPartition>;
}

type KnownRange = Pick<StreamRange, 'firstOffset' | 'durableOffset' | 'epoch'>;

/** Calls `lost` instead of `changed` when the stream may be deleted or out of reach. */
class PartitionWatch extends RangeWatch {
  readonly #lost: () => void;

  constructor(stream: Stream, changed: () => void, lost: () => void) {
    super(stream, () => (isReadable(stream) ? changed() : lost()));
    this.#lost = lost;
  }

  override doubt(): void {
    this.#lost();
  }

  interrupt(): void {
    this.#lost();
  }
}

export class WatchedPartition {
  readonly key: string;
  readonly subscribers: Set<Subscriber> = new Set();
  /** Partition 0, unless this is it. The topic ends with that stream, so it is watched even if nobody fetches it. */
  readonly head: WatchedPartition | undefined;
  /** Those whose `head` this is. */
  readonly dependents: Set<WatchedPartition> = new Set();
  /** As the last lookup found it. Absent once the watch has lost its stream. */
  #topicId: string | undefined;
  /** Absent from a change until the next lookup has answered. */
  #known: KnownRange | undefined;
  readonly #open: () => Promise<LedPartition>;
  readonly #clock: Clock;
  #watch: RangeWatch | undefined;
  #changes = 0;
  /** Under way, and begun after the last change. */
  #lookup: Lookup | undefined;

  constructor(key: string, head: WatchedPartition | undefined, open: () => Promise<LedPartition>, clock: Clock) {
    this.head = head;
    this.key = key;
    this.#open = open;
    this.#clock = clock;
  }

  /** The range, if it holds until the subscribers are told otherwise. */
  get known(): KnownRange | undefined {
    return this.#isTopicWatched ? this.#known : undefined;
  }

  get isUsed(): boolean {
    return this.subscribers.size + this.dependents.size > 0;
  }

  get removals(): number {
    return this.#watch?.removals ?? 0;
  }

  isUnchangedSince({ changes }: FoundPartition): boolean {
    return this.known !== undefined && changes === this.#changes;
  }

  /** Consumers that one record wakes at the same position get the same answer. */
  find(position: number): Promise<FoundPartition> {
    const now = this.#clock.monotonic();
    if (this.#lookup?.position !== position || now >= this.#lookup.begunAt + JOINABLE_FOR) {
      this.#lookup = { position, begunAt: now, found: this.#find(position) };
    }
    return this.#lookup.found;
  }

  close(): void {
    this.#watch?.close();
    this.#watch = undefined;
  }

  get #isTopicWatched(): boolean {
    return this.head === undefined || this.head.#topicId === this.#topicId;
  }

  async #find(position: number): Promise<FoundPartition> {
    const changes = this.#changes;
    try {
      const { topic, stream } = await this.#open();
      // Not by id: after a deletion that failed, the same stream has a new handle, and the old one stays unusable.
      if (this.#watch !== undefined && this.#watch.stream !== stream) {
        this.close();
        this.#lost();
      }
      const watch = (this.#watch ??= new PartitionWatch(
        stream,
        () => this.#changed(),
        () => this.#lost(),
      ));
      const { removals } = watch;
      const range = await watch.range(position);
      this.#learn(range, changes === this.#changes);
      this.#topicId = topic.id;
      // Trouble with partition 0 must not hold up this one. Until it is watched, every fetch looks again.
      if (!this.#isTopicWatched) this.head?.find(0).catch(() => undefined);
      return { topic, stream, range, removals, changes };
    } finally {
      this.#lookup = undefined;
      if (!this.isUsed) this.close();
    }
  }

  #learn({ firstOffset, durableOffset, epoch }: StreamRange, isCurrent: boolean): void {
    const range = { firstOffset, durableOffset, epoch };
    const known = this.#known ?? range;
    // The watch does not report what a lookup has seen first, such as a commit of another process.
    if (known.firstOffset !== firstOffset || known.durableOffset !== durableOffset || known.epoch !== epoch) {
      this.#changed();
    } else if (isCurrent) this.#known = range;
  }

  #lost(): void {
    this.#topicId = undefined;
    this.#changed();
    for (const dependent of this.dependents) dependent.#changed();
  }

  #changed(): void {
    this.#changes += 1;
    this.#known = undefined;
    this.#lookup = undefined;
    for (const subscriber of this.subscribers) subscriber.changed();
  }
}

export class WatchedPartitions {
  readonly #topics: TopicLookup;
  readonly #clock: Clock;
  readonly #partitions = new Map<string, WatchedPartition>();
  /** Lets the lookups that start together find their topic once. */
  readonly #opening = new Map<string, OpenPartition>();

  constructor(topics: TopicLookup, clock: Clock) {
    this.#topics = topics;
    this.#clock = clock;
  }

  subscribe(nameOrId: string, isId: boolean, index: number, subscriber: Subscriber): WatchedPartition {
    const partition = this.#partition(nameOrId, isId, index);
    partition.subscribers.add(subscriber);
    return partition;
  }

  unsubscribe(partition: WatchedPartition, subscriber: Subscriber): void {
    partition.subscribers.delete(subscriber);
    this.#release(partition);
  }

  #partition(nameOrId: string, isId: boolean, index: number): WatchedPartition {
    const topicKey = `${isId ? 'topic id' : 'topic name'} ${nameOrId}`;
    const key = `${index} of ${topicKey}`;
    let partition = this.#partitions.get(key);
    if (partition === undefined) {
      const head = index === 0 ? undefined : this.#partition(nameOrId, isId, 0);
      const open = (): Promise<LedPartition> => this.#opener(topicKey, nameOrId, isId)(index, NO_EPOCH);
      partition = new WatchedPartition(key, head, open, this.#clock);
      head?.dependents.add(partition);
      this.#partitions.set(key, partition);
    }
    return partition;
  }

  #release(partition: WatchedPartition): void {
    if (partition.isUsed) return;
    this.#partitions.delete(partition.key);
    partition.close();
    if (partition.head === undefined) return;
    partition.head.dependents.delete(partition);
    this.#release(partition.head);
  }

  #opener(topicKey: string, nameOrId: string, isId: boolean): OpenPartition {
    if (this.#opening.size === 0) void Promise.resolve().then(() => this.#opening.clear());
    return this.#opening.getOrInsertComputed(topicKey, () => partitionsOf(this.#topics, nameOrId, isId));
  }
}
