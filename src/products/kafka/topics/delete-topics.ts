/** DeleteTopics, by name or by id, and DeleteRecords, which trims streams. */
import { rangeOf } from '../../../internal.ts';
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { array, between, int16, int32, int64, since, string, struct, uuid } from '../wire/schema.ts';
import { answerDistinct, answerEach, invalidRequest, type TopicParts } from './requests.ts';
import { policiesOf } from './stream-settings.ts';
import type { Topic } from './topic.ts';
import type { Topics } from './topics.ts';

const HIGH_WATERMARK = -1;

export const DELETE_TOPICS: Api<TopicParts> = defineApi({
  key: 20,
  name: 'DeleteTopics',
  versions: [0, 6],
  flexibleFrom: 4,
  request: struct({
    topics: since(6, array(struct({ name: string.orNull, topicId: uuid }))),
    topicNames: between(0, 5, array(string)),
    timeoutMs: int32,
  }),
  response: struct({
    throttleTimeMs: since(1, int32),
    responses: array(
      struct({ name: string.orNull, topicId: since(6, uuid), errorCode: int16, errorMessage: since(5, string.orNull) }),
    ),
  }),
  async handle(request, _, { context, topics }: TopicParts) {
    const asked = [...request.topics, ...request.topicNames.map((name) => ({ name, topicId: uuid.fallback }))];
    const names = new Set(asked.map(({ name }) => name));
    const ids = new Set(asked.map(({ topicId }) => topicId));
    const find = async (name: string | null, id: string): Promise<Topic> => {
      if ((name === null) === (id === uuid.fallback)) throw invalidRequest('a topic must have either a name or an id');
      const topic = await (name === null ? topics.findById(id) : topics.require(name));
      if (topic === undefined) throw new KafkaError('UNKNOWN_TOPIC_ID', 'there is no topic with this id');
      if (!names.has(topic.name) || !ids.has(topic.id)) return topic;
      throw invalidRequest(`the request must not have both the name and the id of topic ${topic.name}`);
    };
    const responses = await answerDistinct(
      context,
      asked,
      ({ name, topicId }) => (name === null ? `the topic id ${topicId}` : `topic ${name}`),
      async ({ name, topicId }) => {
        const topic = await find(name, topicId);
        await topics.delete(topic);
        return { name: topic.name, topicId: topic.id };
      },
      (topic) => topic,
    );
    return { responses };
  },
});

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
