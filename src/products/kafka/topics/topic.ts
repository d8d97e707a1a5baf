/** Topics, as the handlers of records and groups see them. */
import type { Stream } from '../../../index.ts';

export interface Topic {
  readonly name: string;
  /** 32 hexadecimal digits. A topic that is deleted and created again gets another. */
  readonly id: string;
  readonly partitionCount: number;
  /** `max.message.bytes`, or the listener's default. */
  readonly maxMessageBytes: number;
  /** Whether `message.timestamp.type` is `LogAppendTime`. */
  readonly logAppendTime: boolean;
}

/** Cheap enough for every request. Sees streams that the application creates, configures and deletes. */
export interface TopicLookup {
  /** Never creates one. `undefined` also for an illegal name. */
  find(name: string): Promise<Topic | undefined>;
  /** As `find`, but never from a cache. */
  current(name: string): Promise<Topic | undefined>;
  findById(id: string): Promise<Topic | undefined>;
  /** Rejects with `UNKNOWN_TOPIC_OR_PARTITION`. */
  partition(topic: Topic, index: number): Promise<Stream>;
}
