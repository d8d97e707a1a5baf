/** Metadata, which also creates topics on first use. */
import { inSlices, mapped } from '../../../base/slices.ts';
import { type Api, defineApi, NODE_ID } from '../api.ts';
import { CODES, KafkaError } from '../errors.ts';
import {
  array,
  between,
  bool,
  type Draft,
  int16,
  int32,
  since,
  string,
  struct,
  uuid,
  type ValueOf,
} from '../wire/schema.ts';
import { authorizedOperations, clusterIdOf } from './cluster.ts';
import { checkTopicName } from './layout.ts';
import { answerEach, PartitionBudget, type TopicParts } from './requests.ts';
import type { Topic } from './topic.ts';

const request = struct({
  topics: array(struct({ topicId: since(10, uuid), name: string.orNull })).orNull,
  allowAutoTopicCreation: since(4, bool, true),
  includeClusterAuthorizedOperations: between(8, 10, bool),
  includeTopicAuthorizedOperations: since(8, bool),
});

const topicAnswer = struct({
  errorCode: int16,
  name: string.orNull,
  topicId: since(10, uuid),
  isInternal: since(1, bool),
  partitions: array(
    struct({
      errorCode: int16,
      partitionIndex: int32,
      leaderId: int32,
      leaderEpoch: since(7, int32),
      replicaNodes: array(int32),
      isrNodes: array(int32),
      offlineReplicas: since(5, array(int32)),
    }),
  ),
  topicAuthorizedOperations: since(8, int32, authorizedOperations('topic', false)),
});

type TopicAnswer = Draft<ValueOf<typeof topicAnswer>>;

const REPLICAS = [NODE_ID];
/** Tools read Kafka's own state from these. An empty topic would tell them that there is none. */
const INTERNAL_TOPICS: readonly string[] = ['__consumer_offsets', '__transaction_state', '__share_group_state'];

export const METADATA: Api<TopicParts> = defineApi({
  key: 3,
  name: 'Metadata',
  versions: [0, 12],
  flexibleFrom: 9,
  request,
  response: struct({
    throttleTimeMs: since(3, int32),
    brokers: array(struct({ nodeId: int32, host: string, port: int32, rack: since(1, string.orNull) })),
    clusterId: since(2, string.orNull),
    controllerId: since(1, int32, -1),
    topics: array(topicAnswer),
    clusterAuthorizedOperations: between(8, 10, int32),
  }),
  handle: async (asked, { version, peer }, parts: TopicParts) => ({
    brokers: [{ nodeId: NODE_ID, ...peer.advertised }],
    clusterId: clusterIdOf(parts.context),
    controllerId: NODE_ID,
    topics: (await topicsOf(asked, version, parts)).map(retriableInOutage),
    clusterAuthorizedOperations: authorizedOperations('cluster', asked.includeClusterAuthorizedOperations),
  }),
});

/** With these codes on a topic, librdkafka 2.0 fails every record that it has queued. */
function retriableInOutage(answer: TopicAnswer): TopicAnswer {
  const isOutage = answer.errorCode === CODES.KAFKA_STORAGE_ERROR || answer.errorCode === CODES.NOT_LEADER_OR_FOLLOWER;
  return isOutage ? { ...answer, errorCode: CODES.LEADER_NOT_AVAILABLE } : answer;
}

async function topicsOf(asked: ValueOf<typeof request>, version: number, parts: TopicParts): Promise<TopicAnswer[]> {
  const { context, topics } = parts;
  const operations = authorizedOperations('topic', asked.includeTopicAuthorizedOperations);
  const answer = (topic: Topic): TopicAnswer => describe(topic, operations);
  if (asked.topics === null || (version === 0 && asked.topics.length === 0)) {
    return inSlices(mapped(await topics.list(), ({ partitionCount }) => partitionCount, answer));
  }
  const ids = asked.topics.filter(({ name, topicId }) => name === null || topicId !== uuid.fallback);
  if (ids.length > 0 && version < 12) {
    return asked.topics.map(({ name, topicId }) => ({ name: name ?? '', topicId, errorCode: CODES.INVALID_REQUEST }));
  }
  // As in Kafka, a request with any id is answered for its ids alone.
  if (ids.length > 0) {
    const byId = async (topicId: string): Promise<TopicAnswer> => {
      const topic = await topics.findById(topicId);
      return topic === undefined ? { topicId, errorCode: CODES.UNKNOWN_TOPIC_ID } : answer(topic);
    };
    return answerEach(context, [...new Set(ids.map(({ topicId }) => topicId))], byId, (topicId) => ({ topicId }));
  }
  const budget = asked.allowAutoTopicCreation && context.settings.autoCreateTopics ? new PartitionBudget() : undefined;
  const byName = async (name: string): Promise<TopicAnswer> => {
    checkTopicName(name);
    const topic = (await topics.current(name)) ?? (budget && (await autoCreate(name, budget, parts)));
    return topic === undefined ? { name, errorCode: CODES.UNKNOWN_TOPIC_OR_PARTITION } : answer(topic);
  };
  return answerEach(context, [...new Set(asked.topics.map(({ name }) => name ?? ''))], byName, (name) => ({ name }));
}

async function autoCreate(
  name: string,
  budget: PartitionBudget,
  { context, topics }: TopicParts,
): Promise<Topic | undefined> {
  if (INTERNAL_TOPICS.includes(name)) return undefined;
  // Clients ask again after this error, and their next request creates more.
  budget.spend(context.settings.defaultPartitions, 'LEADER_NOT_AVAILABLE');
  try {
    return await topics.create(name, context.settings.defaultPartitions);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    if (error.code === CODES.TOPIC_ALREADY_EXISTS) return topics.current(name);
    // The response has no room for the message, which names the stream that is in the way.
    if (error.code === CODES.POLICY_VIOLATION) context.settings.onError(error);
    throw error;
  }
}

function describe({ name, id, partitionCount }: Topic, topicAuthorizedOperations: number): TopicAnswer {
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => ({
    partitionIndex,
    leaderId: NODE_ID,
    replicaNodes: REPLICAS,
    isrNodes: REPLICAS,
  }));
  return { name, topicId: id, partitions, topicAuthorizedOperations };
}
