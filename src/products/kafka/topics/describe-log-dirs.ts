/** DescribeLogDirs: the store as one log directory, with the size of each partition. It opens no stream. */
import { LoopShare, READ_COST } from '../../../base/loop-share.ts';
import { volumeOf } from '../../../base/node-file-system.ts';
import type { StreamDescription } from '../../../index.ts';
import { streamPages } from '../../../internal.ts';
import { type Api, defineApi } from '../api.ts';
import { failureOf } from '../errors.ts';
import { array, bool, int16, int32, int64, since, string, struct } from '../wire/schema.ts';
import { partitionName } from './layout.ts';
import { distinctPartitions, type TopicParts } from './requests.ts';
import type { Topic } from './topic.ts';

interface TopicSizes {
  readonly name: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly partitionSize: number }[];
}

const partition = struct({ partitionIndex: int32, partitionSize: int64, offsetLag: int64, isFutureKey: bool });

export const DESCRIBE_LOG_DIRS: Api<TopicParts> = defineApi({
  key: 35,
  name: 'DescribeLogDirs',
  versions: [0, 4],
  flexibleFrom: 2,
  request: struct({ topics: array(struct({ name: string, partitionIndexes: array(int32) })).orNull }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: since(3, int16),
    results: array(
      struct({
        errorCode: int16,
        logDir: string,
        topics: array(struct({ name: string, partitions: array(partition) })),
        totalBytes: since(4, int64, -1),
        usableBytes: since(4, int64, -1),
      }),
    ),
  }),
  async handle({ topics: asked }, _, parts: TopicParts) {
    const { directory, id } = parts.context.store;
    const logDir = directory ?? `/millrace/${id}`;
    try {
      const topics = await (asked === null ? allSizes(parts) : askedSizes(distinctPartitions(asked), parts));
      return { results: [{ logDir, topics, ...(directory === undefined ? {} : volumeOf(directory)) }] };
    } catch (error) {
      return { results: [{ logDir, errorCode: failureOf(error, parts.context).errorCode }] };
    }
  },
});

async function allSizes({ context: { store }, topics }: TopicParts): Promise<TopicSizes[]> {
  const sizes = new Map<string, number>();
  for await (const page of streamPages(store, {})) {
    for (const [name, bytes] of await store.catalogue.sizes(page)) sizes.set(name, bytes);
  }
  return (await topics.list()).map((topic) => describe(topic, [...Array(topic.partitionCount).keys()], sizes));
}

/** As in Kafka, partitions that do not exist are left out. */
async function askedSizes(
  asked: ReadonlyMap<string, ReadonlySet<number>>,
  { context: { store }, topics }: TopicParts,
): Promise<TopicSizes[]> {
  const answers: TopicSizes[] = [];
  const loopShare = new LoopShare();
  for (const [name, wanted] of asked) {
    await loopShare.pause(READ_COST);
    const topic = await topics.find(name);
    const indexes = [...wanted].filter((index) => index >= 0 && index < (topic?.partitionCount ?? 0));
    if (topic === undefined || indexes.length === 0) continue;
    const names = new Set(indexes.map((index) => partitionName(name, index)));
    const streams: StreamDescription[] = [topic.head];
    if (topic.partitionCount > 1) {
      for await (const page of streamPages(store, { prefix: `${name}@` })) {
        streams.push(...page.filter((stream) => names.has(stream.name)));
      }
    }
    answers.push(describe(topic, indexes, await store.catalogue.sizes(streams)));
  }
  return answers;
}

/** A partition whose stream was deleted is empty. */
function describe({ name }: Topic, indexes: readonly number[], sizes: ReadonlyMap<string, number>): TopicSizes {
  const sizeOf = (index: number): number => sizes.get(partitionName(name, index)) ?? 0;
  return { name, partitions: indexes.map((index) => ({ partitionIndex: index, partitionSize: sizeOf(index) })) };
}
