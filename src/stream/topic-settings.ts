/**
 * Partition 0 of a Kafka topic has the topic's name, and the broker reports its settings for the whole topic. So a
 * change of them goes to the other partitions too, whether or not a broker is running.
 */
import { sideBySide } from '../base/side-by-side.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import { type StreamConfig, type StreamDescription, TOPIC_LABEL_KEY } from '../record/stream-config.ts';
import type { StreamContext } from './context.ts';
import { configOf, type StreamChanges } from './stream-options.ts';

/** Changes that run together share a sync. */
const PARTITIONS_AT_ONCE = 64;

type Named = Pick<StreamDescription, 'name' | 'config'>;

/** What matters here of the label that the listener keeps in the metadata of each partition. */
interface TopicLabel {
  readonly topic?: unknown;
  readonly partitions?: unknown;
  readonly configs?: unknown;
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

/**
 * Calls `configure`, which makes `changes` to `head`, and `configureOther` for each other partition, without
 * `metadata`. The head comes last, so after a crash the broker reports no new limit that a partition lacks, and `ifNew`
 * applies again.
 */
export async function configureTopic(
  context: StreamContext,
  head: Named,
  changes: StreamChanges,
  configure: () => Promise<void>,
  configureOther: (name: string, settings: StreamChanges) => Promise<void>,
): Promise<void> {
  const settings = Object.fromEntries(Object.entries(changes).filter(([name]) => name !== 'metadata'));
  if (Object.keys(settings).length === 0) return configure();
  const passOn = async (): Promise<void> => {
    const others = await otherPartitions(context, head);
    // If one partition refuses the settings, none is changed.
    configOf(changes, head.config);
    for (const { config } of others) configOf(settings, config);
    await sideBySide(others, ({ name }) => unlessGone(configureOther(name, settings), undefined), PARTITIONS_AT_ONCE);
  };
  const known = partitionCountOf(head);
  if (known > 1) await passOn();
  await configure();
  // Another process may have added partitions that this one had not heard of.
  if (partitionCountOf(head) > known) await passOn();
}

async function otherPartitions({ coordinator }: StreamContext, head: Named): Promise<StreamDescription[]> {
  const count = partitionCountOf(head);
  const streams = count > 1 ? await coordinator.streams({ prefix: `${head.name}@` }) : [];
  return streams.filter(({ name }) => Number(/^@([1-9]\d*)$/.exec(name.slice(head.name.length))?.[1]) < count);
}
