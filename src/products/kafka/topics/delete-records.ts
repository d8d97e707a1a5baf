/** DeleteRecords, which trims streams. */
import { rangeOf } from '../../../internal.ts';
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { array, int16, int32, int64, string, struct } from '../wire/schema.ts';
import { answerEach, type TopicParts } from './requests.ts';
import { policiesOf } from './stream-settings.ts';
import type { Topics } from './topics.ts';

const HIGH_WATERMARK = -1;

export const DELETE_RECORDS: Api<TopicParts> = defineApi({
  key: 21,
  name: 'DeleteRecords',
  versions: [0, 2],
  flexibleFrom: 2,
  request: struct({
    topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32, offset: int64 })) })),
    timeoutMs: int32,
  }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(
      struct({
        name: string,
        partitions: array(struct({ partitionIndex: int32, lowWatermark: int64, errorCode: int16 })),
      }),
    ),
  }),
  async handle(request, _, { context, topics }: TopicParts) {
    // As in Kafka, the last offset counts for a partition that is named twice.
    const asked = new Map<string, Map<number, number>>();
    for (const { name, partitions } of request.topics) {
      const offsets = asked.getOrInsertComputed(name, () => new Map());
      for (const { partitionIndex, offset } of partitions) offsets.set(partitionIndex, offset);
    }
    const answers = await answerEach(
      context,
      [...asked],
      async ([name, offsets]) => ({
        name,
        partitions: await answerEach(
          context,
          [...offsets],
          async ([index, offset]) => ({ partitionIndex: index, lowWatermark: await trim(topics, name, index, offset) }),
          ([partitionIndex]) => ({ partitionIndex, lowWatermark: -1 }),
        ),
      }),
      ([name]) => ({ name }),
    );
    return { topics: answers };
  },
});

/** Returns the partition's first offset. */
async function trim(topics: Topics, name: string, index: number, offset: number): Promise<number> {
  const topic = await topics.require(name);
  const stream = await topics.partition(topic, index);
  if (!policiesOf(topic.configs).includes('delete')) throw new KafkaError('POLICY_VIOLATION');
  const { firstOffset, durableOffset } = await rangeOf(stream);
  const before = offset === HIGH_WATERMARK ? durableOffset : offset;
  if (before < 0 || before > durableOffset) throw new KafkaError('OFFSET_OUT_OF_RANGE');
  await stream.trim(before);
  return Math.max(firstOffset, before);
}
