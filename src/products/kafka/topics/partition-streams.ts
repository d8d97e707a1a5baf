/** Brings the streams of a topic's other partitions into line with partition 0. Every step can be repeated. */
import type { Store, StreamDescription, StreamOptions } from '../../../index.ts';
import { configOf } from '../../../internal.ts';
import { KafkaError } from '../errors.ts';
import type { StoredTopic } from './directory.ts';
import { type TopicLabel, labelled, labelOf, partitionName } from './layout.ts';

/** Commands that run together share a sync. */
const STEP_PARTITIONS = 64;

export class PartitionStreams {
  readonly #store: Store;
  #stopped = false;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Work under way fails before its next step. The next listener finishes it. */
  stop(): void {
    this.#stopped = true;
  }

  checkRunning(): void {
    if (this.#stopped) throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the listener has stopped serving');
  }

  /** Frees the names of partitions `from` to `to - 1`, or throws if a stream that may be wanted has one of them. */
  makeRoom(topic: string, from: number, to: number, validateOnly: boolean): Promise<void> {
    return this.#each(topic, from, to, async (name, stream) => {
      if (stream === undefined) return;
      const label = labelOf(stream);
      if (label === undefined || !((await this.#isDeleted(label)) || (await this.#isUnused(name)))) {
        const message = `a partition needs the name of the stream ${name}, which is not part of the topic`;
        throw new KafkaError('POLICY_VIOLATION', `${message}: delete that stream, or choose another topic name`);
      }
      if (!validateOnly) await this.#store.catalogue.deleteExactly(stream);
    });
  }

  /** Throws if a partition would refuse the settings, beside those that the application has given it. */
  check(topic: StoredTopic, settings: StreamOptions): Promise<void> {
    return this.#each(topic.name, 0, topic.partitionCount, (_, stream) => configOf({ ...stream?.config, ...settings }));
  }

  /** Makes the partitions `from` to `to - 1` exist, with the topic's label. */
  provide(topic: StoredTopic, from: number, to: number): Promise<void> {
    const { catalogue } = this.#store;
    return this.#each(topic.name, from, to, (name, stream) =>
      stream === undefined
        ? catalogue.create(name, { ...topic.head.config, metadata: labelled({}, copyOf(topic)) })
        : this.#setLabel(stream, copyOf(topic)),
    );
  }

  /** Completes what partition 0's label announces. */
  async settle(topic: StoredTopic): Promise<void> {
    if (topic.label.unsettled === undefined || topic.partitionCount === 1) return;
    await this.#store.catalogue.settleTopic(topic.head, (head) => {
      const label = labelOf(head) ?? topic.label;
      return this.provide({ ...topic, head, label }, 1, label.partitions);
    });
  }

  /** Deletes those of the partitions `from` to `to - 1` that were made for the topic and have never had a record. */
  discardUnused(topic: StoredTopic, from: number, to: number): Promise<void> {
    return this.#each(topic.name, from, to, async (name, stream) => {
      if (stream === undefined || (labelOf(stream)?.head ?? stream.streamId) !== topic.head.streamId) return;
      if (await this.#isUnused(name)) await this.#store.catalogue.deleteExactly(stream);
    });
  }

  /** The labels tell what a crash leaves of this from what the application leaves when it deletes only partition 0. */
  async delete(topic: StoredTopic): Promise<void> {
    const { catalogue } = this.#store;
    const others = (action: (stream: StreamDescription) => Promise<unknown>): Promise<void> =>
      this.#each(topic.name, 1, topic.partitionCount, async (_, stream) => stream && action(stream));
    try {
      await others((stream) => this.#setLabel(stream, { ...copyOf(topic), deleting: true }));
      await catalogue.deleteExactly(topic.head);
    } finally {
      await others((stream) => this.concludeDeletion(stream));
    }
  }

  /** A deletion has happened if partition 0 is gone. Otherwise it is called off. */
  async concludeDeletion(stream: StreamDescription): Promise<void> {
    const label = labelOf(stream);
    if (label === undefined) return;
    const { deleting, ...kept } = label;
    if (await this.#isDeleted(label)) await this.#store.catalogue.deleteExactly(stream);
    else if (deleting) await this.#setLabel(stream, kept);
  }

  async #isDeleted({ deleting, topic, head }: TopicLabel): Promise<boolean> {
    return deleting === true && (await this.#store.catalogue.describe(topic))?.streamId !== head;
  }

  async #isUnused(name: string): Promise<boolean> {
    const stream = await this.#store.findStream(name);
    return stream === undefined || (await stream.info()).nextOffset === 0;
  }

  #setLabel(stream: StreamDescription, label: TopicLabel): Promise<unknown> {
    return this.#store.catalogue.change(stream, (config) => ({ metadata: labelled(config, label) }));
  }

  /** Nothing is still running when it rejects. */
  async #each(
    topic: string,
    from: number,
    to: number,
    action: (name: string, stream: StreamDescription | undefined) => unknown,
  ): Promise<void> {
    for (let first = from; first < to; first += STEP_PARTITIONS) {
      this.checkRunning();
      const step = Array.from({ length: Math.min(STEP_PARTITIONS, to - first) }, async (_, index) => {
        const name = partitionName(topic, first + index);
        return action(name, await this.#store.catalogue.describe(name));
      });
      await Promise.allSettled(step);
      await Promise.all(step);
    }
  }
}

function copyOf({ name, label, head }: StoredTopic): TopicLabel {
  return { topic: name, partitions: label.partitions, configs: label.configs, head: head.streamId };
}
