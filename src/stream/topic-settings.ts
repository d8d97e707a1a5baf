/**
 * Partition 0 of a Kafka topic has the topic's name, and the broker reports its settings for the whole topic. So a
 * change of them goes to the other partitions too, whether or not a broker is running.
 */
import { isDeepStrictEqual } from 'node:util';
import { sideBySide } from '../base/side-by-side.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import { metadataTextOf, type StreamConfig, type StreamDescription, TOPIC_LABEL_KEY } from '../record/stream-config.ts';
import type { StreamContext } from './context.ts';
import { configOf, type StreamChanges, type StreamOptions } from './stream-options.ts';

const SETTINGS = ['compression', 'cleanup', 'retention', 'keyCompaction', 'deletionDeadline'] as const;
type Setting = (typeof SETTINGS)[number];

/** Changes that run together share a sync. */
const PARTITIONS_AT_ONCE = 64;

type Named = Pick<StreamDescription, 'name' | 'config'>;

/** What matters here of the label that the listener keeps in the metadata of each partition. */
interface TopicLabel {
  readonly topic?: unknown;
  readonly partitions?: unknown;
  readonly configs?: unknown;
  /** The settings that the other partitions have yet to take from partition 0. */
  readonly unsettled?: unknown;
}

function labelOf(config: StreamConfig): TopicLabel {
  return config.metadata?.[TOPIC_LABEL_KEY] ?? {};
}

/** The number of partitions of the topic whose partition 0 this is, and 1 for any other stream. */
function partitionCountOf({ name, config }: Named): number {
  const { topic, partitions } = labelOf(config);
  return topic === name && typeof partitions === 'number' ? partitions : 1;
}

/** Whether the metadata only says that the stream is part of a topic which was created without configs. */
export function hasOnlyPlainLabel(config: StreamConfig): boolean {
  return Object.keys(config.metadata ?? {}).length === 1 && JSON.stringify(labelOf(config).configs) === '{}';
}

/** Whether none of the other partitions has ever had a record. */
export async function areOthersUnwritten(context: StreamContext, head: Named): Promise<boolean> {
  for (const { name } of await otherPartitions(context, head)) {
    const stream = await context.findStream(name);
    const info = stream && (await unlessGone(stream.info(), undefined));
    if (info !== undefined && info.nextOffset + info.epoch > 0) return false;
  }
  return true;
}

/** Whether a change of this partition 0 may not have reached the others. Cheap enough for every opening. */
export function isUnsettled(head: Named): boolean {
  const mayBe = metadataTextOf(head.config)?.includes('"unsettled":["') === true;
  return mayBe && partitionCountOf(head) > 1 && unsettledOf(head.config).length > 0;
}

/** Throws if another partition would refuse what `change` makes of the head, so that none is changed. */
export async function checkTopic(
  context: StreamContext,
  head: Named,
  changes: StreamChanges,
  change: (config: StreamConfig) => StreamConfig,
): Promise<void> {
  if (partitionCountOf(head) <= 1) return;
  const wanted = announced(head, changes, change(head.config));
  const values = valuesOf(wanted, unsettledOf(wanted));
  for (const { config } of await otherPartitions(context, head)) configOf({ ...config, ...values });
}

/** The head's new config, whose label lists what `changes` name or alter as unsettled. Other streams get `wanted`. */
export function announced({ name, config }: Named, changes: StreamChanges, wanted: StreamConfig): StreamConfig {
  if (partitionCountOf({ name, config: wanted }) <= 1) return wanted;
  const named = SETTINGS.filter((setting) => changes[setting] !== undefined);
  const unsettled = new Set([...unsettledOf(config), ...named, ...differences(config, wanted)]);
  return unsettled.size === 0 ? wanted : configOf({ metadata: metadataWith(wanted, [...unsettled]) }, wanted);
}

/**
 * Copies the head's unsettled settings to the other partitions, takes the list out of its label, and returns the head.
 * If the head has changed meanwhile, this may have overwritten newer values with older ones, so it copies again.
 * `prepare` runs before each pass.
 */
export async function settleTopic(
  context: StreamContext,
  head: StreamDescription,
  prepare?: (head: StreamDescription) => Promise<void>,
): Promise<StreamDescription> {
  const copied = unsettledOf(head.config);
  await prepare?.(head);
  const values = valuesOf(head.config, copied);
  const others = copied.length === 0 ? [] : await otherPartitions(context, head);
  await sideBySide(others, (other) => unlessGone(copyTo(context, other, values), undefined), PARTITIONS_AT_ONCE);
  const latest = await context.changeStream(head, (config) => {
    if (partitionCountOf({ name: head.name, config }) <= 1) return {};
    const added = unsettledOf(config).filter((setting) => !copied.includes(setting));
    const news = [...added, ...differences(head.config, config)];
    const isDone = news.length === 0 && labelOf(config).partitions === labelOf(head.config).partitions;
    return { metadata: metadataWith(config, isDone ? undefined : [...new Set([...copied, ...news])]) };
  });
  return isUnsettled(latest) ? settleTopic(context, latest, prepare) : latest;
}

async function copyTo(context: StreamContext, other: StreamDescription, values: StreamOptions): Promise<void> {
  const wanted = configOf({ ...other.config, ...values });
  if (differences(other.config, wanted).length === 0) return;
  const deadline = wanted.deletionDeadline ?? Infinity;
  if (deadline < (other.config.deletionDeadline ?? Infinity)) {
    // This erases the copies that consumers keep. Deleting the stream waits for it, and would block `changeStream`.
    await context.consumers.shortenDeadline(other, deadline, async () => {
      await context.coordinator.configureStream(other.streamId, (config) => configOf({ ...config, ...values }));
    });
  }
  await context.changeStream(other, () => values);
}

function unsettledOf(config: StreamConfig): Setting[] {
  const { unsettled } = labelOf(config);
  return Array.isArray(unsettled) ? SETTINGS.filter((setting) => unsettled.includes(setting)) : [];
}

function metadataWith(config: StreamConfig, unsettled: readonly Setting[] | undefined): object {
  const { unsettled: _, ...label } = labelOf(config);
  return { ...config.metadata, [TOPIC_LABEL_KEY]: { ...label, ...(unsettled && { unsettled }) } };
}

function valuesOf(config: StreamConfig, settings: readonly Setting[]): StreamOptions {
  return Object.fromEntries(settings.map((setting) => [setting, config[setting] ?? null]));
}

function differences(before: StreamConfig, after: StreamConfig): Setting[] {
  return SETTINGS.filter((setting) => !isDeepStrictEqual(before[setting], after[setting]));
}

async function otherPartitions({ coordinator }: StreamContext, head: Named): Promise<StreamDescription[]> {
  const count = partitionCountOf(head);
  const streams = count > 1 ? await coordinator.streams({ prefix: `${head.name}@` }) : [];
  return streams.filter(({ name }) => Number(/^@([1-9]\d*)$/.exec(name.slice(head.name.length))?.[1]) < count);
}
