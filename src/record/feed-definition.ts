/** A feed keeps its index in a stream of its own, whose name no user can give and whose metadata defines the feed. */
import { INDEX_NAME_PREFIX } from '../errors/feed-names.ts';
import { HIDDEN_STREAM_CONFIG, type StreamConfig, type StreamDescription } from './stream-config.ts';
import { isConsumerName } from './consumer-state.ts';

export { INDEX_NAME_PREFIX };

/** A feed as `store.feeds` lists it. */
export interface FeedDescription {
  /** Unique among the store's feeds. A stream may have the same name. */
  readonly name: string;
  /** The feed has the records of the streams whose names start with this text. */
  readonly prefix: string;
}

/** A feed and where it ends. */
export interface FeedInfo extends FeedDescription {
  /** One past the position of the newest durable record, even if that was removed. */
  readonly nextPosition: number;
  /** Bytes that the feed's index takes in segments. */
  readonly storedBytes: number;
}

export interface FeedDefinition extends FeedDescription {
  /** Of its index. */
  readonly streamId: number;
  /** Its index may still lack records that existed before it. Such a feed does not exist for users. */
  readonly isUnfinished: boolean;
}

export function isIndexName(streamName: string): boolean {
  return streamName.startsWith(INDEX_NAME_PREFIX);
}

/** Whether the store keeps the stream for itself: it is in no listing and no feed. */
export function isHiddenName(streamName: string): boolean {
  return isIndexName(streamName) || isConsumerName(streamName);
}

export function indexNameOf(feedName: string): string {
  return INDEX_NAME_PREFIX + feedName;
}

export function indexConfig(prefix: string, isUnfinished: boolean = false): StreamConfig {
  return { ...HIDDEN_STREAM_CONFIG, metadata: isUnfinished ? { prefix, unfinished: true } : { prefix } };
}

/** `index` has a name for which `isIndexName` holds. */
export function definitionOf({ streamId, name, config }: StreamDescription): FeedDefinition {
  const { prefix, unfinished } = config.metadata as { readonly prefix: string; readonly unfinished?: true };
  return { streamId, name: name.slice(INDEX_NAME_PREFIX.length), prefix, isUnfinished: unfinished === true };
}

export function isInFeed(streamName: string, prefix: string): boolean {
  return streamName.startsWith(prefix) && !isHiddenName(streamName);
}
