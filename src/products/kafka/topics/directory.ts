/** Finds topics in the store's catalogue, without opening a stream. It keeps no index that could go out of date. */
import { lru } from '../../../base/lru.ts';
import type { StreamDescription } from '../../../index.ts';
import { streamPages } from '../../../internal.ts';
import type { BrokerContext } from '../api.ts';
import { isTopicName, type TopicLabel, labelOf, partitionName } from './layout.ts';
import { type Configs, configsInForce } from './stream-settings.ts';
import type { Topic } from './topic.ts';

export interface StoredTopic extends Topic {
  /** Partition 0. */
  readonly head: StreamDescription;
  readonly label: TopicLabel;
  readonly configs: Configs;
}

/** A topic's id is the start of the store's id, followed by partition 0's stream id. Neither is ever reused. */
const STORE_DIGITS = 20;
const STREAM_DIGITS = 12;
/** How long an answer of a shared store's coordinator is used again. */
export const LOOKUP_LIFETIME = 1_000;
const LOOKUPS_MAX = 10_000;

interface Lookup {
  readonly at: number;
  readonly topic: Promise<StoredTopic | undefined>;
}

export function headIdOf(topicId: string): number {
  return Number.parseInt(topicId.slice(STORE_DIGITS), 16);
}

export class Directory {
  readonly #context: BrokerContext;
  readonly #idPrefix: string;
  /** By name, and by partition 0's stream id. */
  readonly #lookups = lru<string | number, Lookup>(LOOKUPS_MAX);

  constructor(context: BrokerContext) {
    this.#context = context;
    this.#idPrefix = context.store.id.slice(0, STORE_DIGITS);
  }

  async find(name: string): Promise<StoredTopic | undefined> {
    return isTopicName(name) ? this.#recent(name) : undefined;
  }

  async findById(id: string): Promise<StoredTopic | undefined> {
    return id.startsWith(this.#idPrefix) ? this.#recent(headIdOf(id)) : undefined;
  }

  /** The topic as it is now. No later lookup by name knows less. */
  current(name: string): Promise<StoredTopic | undefined> {
    this.#lookups.delete(name);
    return this.find(name);
  }

  changed(): void {
    this.#lookups.clear();
  }

  /** All topics, by name. */
  async list(): Promise<Topic[]> {
    const topics = new Map<string, Topic>();
    const add = ({ name, id, partitionCount, maxMessageBytes, logAppendTime }: Topic): void =>
      void topics.set(name, { name, id, partitionCount, maxMessageBytes, logAppendTime });
    for await (const page of streamPages(this.#context.store, {})) {
      for (const stream of page) {
        if (isTopicName(stream.name)) add(this.topicOf(stream));
        // Partition 0 came earlier, and may have lost its label.
        const copy = stream.name.endsWith('@1') ? labelOf(stream) : undefined;
        const topic = copy && topics.get(copy.topic)?.partitionCount === 1 && (await this.current(copy.topic));
        if (topic) add(topic);
      }
    }
    return [...topics.values()];
  }

  topicOf(head: StreamDescription, found: TopicLabel | undefined = labelOf(head)): StoredTopic {
    const label = found ?? { topic: head.name, partitions: 1, configs: {} };
    return {
      name: head.name,
      id: this.#idPrefix + head.streamId.toString(16).padStart(STREAM_DIGITS, '0'),
      partitionCount: label.partitions,
      maxMessageBytes: Number(label.configs['max.message.bytes'] ?? this.#context.settings.maxMessageBytes),
      logAppendTime: label.configs['message.timestamp.type'] === 'LogAppendTime',
      head,
      label,
      configs: configsInForce(label.configs, head.config, this.#context.store.catalogue.compaction.tombstoneRetention),
    };
  }

  #recent(key: string | number): Promise<StoredTopic | undefined> {
    if (!this.#context.shared) return this.#read(key);
    const at = this.#context.clock.monotonic();
    const known = this.#lookups.get(key);
    if (known !== undefined && at - known.at < LOOKUP_LIFETIME) return known.topic;
    const topic = this.#read(key);
    this.#lookups.set(key, { at, topic });
    topic.catch(() => this.#lookups.delete(key));
    return topic;
  }

  async #read(key: string | number): Promise<StoredTopic | undefined> {
    const { catalogue } = this.#context.store;
    const head = await catalogue.describe(key);
    if (head === undefined || !isTopicName(head.name)) return undefined;
    const label = labelOf(head);
    if (label !== undefined) return this.topicOf(head, label);
    const second = await catalogue.describe(partitionName(head.name, 1));
    const copy = second && labelOf(second);
    if (copy?.head !== head.streamId) return this.topicOf(head);
    return this.topicOf(head, { topic: copy.topic, partitions: copy.partitions, configs: copy.configs });
  }
}
