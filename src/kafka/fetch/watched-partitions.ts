/** The partitions that consumers fetch. Each has one watch, however many consumers and requests name it. */
import type { Clock } from '../../base/clock.ts';
import { RangeWatch, type StreamRange } from '../../stream/stream-range.ts';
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
}

interface Lookup {
  readonly position: number;
  readonly begunAt: number;
  readonly found: Promise<FoundPartition>;
}

export class WatchedPartition {
  readonly key: string;
  readonly subscribers: Set<Subscriber> = new Set();
  /** Absent from a change until the next lookup has answered. */
  known: Pick<StreamRange, 'firstOffset' | 'durableOffset' | 'epoch'> | undefined;
  readonly #open: () => Promise<LedPartition>;
  readonly #clock: Clock;
  #watch: RangeWatch | undefined;
  #changes = 0;
  /** Under way, and begun after the last change. */
  #lookup: Lookup | undefined;

  constructor(key: string, open: () => Promise<LedPartition>, clock: Clock) {
    this.key = key;
    this.#open = open;
    this.#clock = clock;
  }

  get removals(): number {
    return this.#watch?.removals ?? 0;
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

  async #find(position: number): Promise<FoundPartition> {
    try {
      const { topic, stream } = await this.#open();
      if (this.#watch !== undefined && this.#watch.streamId !== stream.streamId) {
        this.close();
        this.#changed();
      }
      const watch = (this.#watch ??= new RangeWatch(stream, () => this.#changed()));
      const { removals } = watch;
      const changes = this.#changes;
      const range = await watch.range(position);
      this.#learn(range, changes === this.#changes);
      return { topic, stream, range, removals };
    } finally {
      this.#lookup = undefined;
      if (this.subscribers.size === 0) this.close();
    }
  }

  #learn({ firstOffset, durableOffset, epoch }: StreamRange, isCurrent: boolean): void {
    const range = { firstOffset, durableOffset, epoch };
    const known = this.known ?? range;
    // The watch does not report what a lookup has seen first, such as a commit of another process.
    if (known.firstOffset !== firstOffset || known.durableOffset !== durableOffset || known.epoch !== epoch) {
      this.#changed();
    } else if (isCurrent) this.known = range;
  }

  #changed(): void {
    this.#changes += 1;
    this.known = undefined;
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
    const topicKey = `${isId ? 'topic id' : 'topic name'} ${nameOrId}`;
    const key = `${index} of ${topicKey}`;
    let partition = this.#partitions.get(key);
    if (partition === undefined) {
      partition = new WatchedPartition(key, () => this.#opener(topicKey, nameOrId, isId)(index, NO_EPOCH), this.#clock);
      this.#partitions.set(key, partition);
    }
    partition.subscribers.add(subscriber);
    return partition;
  }

  unsubscribe(partition: WatchedPartition, subscriber: Subscriber): void {
    partition.subscribers.delete(subscriber);
    if (partition.subscribers.size > 0) return;
    this.#partitions.delete(partition.key);
    partition.close();
  }

  #opener(topicKey: string, nameOrId: string, isId: boolean): OpenPartition {
    if (this.#opening.size === 0) void Promise.resolve().then(() => this.#opening.clear());
    const open = this.#opening.get(topicKey) ?? partitionsOf(this.#topics, nameOrId, isId);
    this.#opening.set(topicKey, open);
    return open;
  }
}
