/** DeleteTopics, by name or by id. */
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { array, between, int16, int32, since, string, struct, uuid } from '../wire/schema.ts';
import { answerDistinct, invalidRequest, type TopicParts } from './requests.ts';
import type { Topic } from './topic.ts';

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
