/** How a topic is kept in streams: their names, and the label in their metadata. */
import type { StreamConfig, StreamDescription } from '../../../index.ts';
import { TOPIC_LABEL_FORMAT, TOPIC_LABEL_KEY } from '../../../internal.ts';
import { KafkaError } from '../errors.ts';
import { type Configs, SETTINGS } from './stream-settings.ts';

/** Of one topic, and of all that one request creates. */
export const PARTITIONS_MAX = 10_000;

const LEGAL_NAME = /^(?!\.\.?$)[\w.-]{1,249}$/;

/** What the partitions take from partition 0. Only the application can set a deletion deadline. */
export const TOPIC_SETTINGS: readonly (keyof StreamConfig)[] = [...SETTINGS, 'deletionDeadline'];

/** Partition 0's label decides. The others have copies, which stand in where a release up to 0.2.0 dropped it. */
export interface TopicLabel {
  /** The topic's name, so that metadata copied to another stream means nothing there. */
  readonly topic: string;
  readonly partitions: number;
  readonly configs: Configs;
  /** In partition 0, while the others may be missing or out of date: the settings that they must take from it. */
  readonly unsettled?: readonly (keyof StreamConfig)[];
  /** In the others: the stream id of partition 0. */
  readonly head?: number;
  /** In the others: a client has asked to delete the topic. */
  readonly deleting?: true;
}

export function isTopicName(name: string): boolean {
  return LEGAL_NAME.test(name);
}

export function checkTopicName(name: string): void {
  if (isTopicName(name)) return;
  const rule = 'must be 1 to 249 ASCII letters, digits, dots, underscores or hyphens, and not "." or ".."';
  throw new KafkaError('INVALID_TOPIC_EXCEPTION', `a topic name ${rule}`);
}

export function partitionName(topic: string, index: number): string {
  return index === 0 ? topic : `${topic}@${index}`;
}

/** Of a stream that has a label. */
export function partitionIndexOf(name: string): number {
  return Number(name.split('@')[1] ?? 0);
}

/** `undefined` also for anything under the label's key that the listener cannot have written. */
export function labelOf({ name, config }: Pick<StreamDescription, 'name' | 'config'>): TopicLabel | undefined {
  const label = config.metadata?.[TOPIC_LABEL_KEY] as Partial<TopicLabel> | null | undefined;
  if (label?.topic !== name.replace(/@[1-9]\d*$/, '')) return undefined;
  const { partitions = 0, configs, unsettled = [], head } = label;
  if (!Number.isInteger(partitions) || partitions < 1 || partitions > PARTITIONS_MAX) return undefined;
  if (!configs || Object.values(configs).some((value) => typeof value !== 'string')) return undefined;
  if (name === label.topic ? head !== undefined : !Number.isSafeInteger(head)) return undefined;
  const isSound =
    Array.isArray(unsettled) && unsettled.every((setting: keyof StreamConfig) => TOPIC_SETTINGS.includes(setting));
  return isSound ? (label as TopicLabel) : undefined;
}

/** The stream's metadata with this label. A topic that an ordinary stream can stand for needs none. */
export function labelled({ metadata }: Pick<StreamConfig, 'metadata'>, label: TopicLabel): object | null {
  const entries = Object.entries(metadata ?? {}).filter(([key]) => key !== TOPIC_LABEL_KEY);
  const isPlain = label.head === undefined && label.partitions === 1 && Object.keys(label.configs).length === 0;
  if (!isPlain) entries.push([TOPIC_LABEL_KEY, { format: TOPIC_LABEL_FORMAT, ...label }]);
  return entries.length === 0 ? null : Object.fromEntries(entries);
}
