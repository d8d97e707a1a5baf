/** CreateTopics and CreatePartitions. They are answered when the partitions are durable, whatever their timeout. */
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { array, bool, int16, int32, int8, since, string, struct, uuid, type ValueOf } from '../wire/schema.ts';
import { checkTopicName } from './layout.ts';
import { answerDistinct, checkReplicas, invalidRequest, PartitionBudget, type TopicParts } from './requests.ts';
import { checkPartitionCount, topicExists } from './topics.ts';

const newTopic = struct({
  name: string,
  numPartitions: int32,
  replicationFactor: int16,
  assignments: array(struct({ partitionIndex: int32, brokerIds: array(int32) })),
  configs: array(struct({ name: string, value: string.orNull })),
});

const config = struct({ name: string, value: string.orNull, readOnly: bool, configSource: int8, isSensitive: bool });

export const CREATE_TOPICS: Api<TopicParts> = defineApi({
  key: 19,
  name: 'CreateTopics',
  versions: [0, 7],
  flexibleFrom: 5,
  request: struct({ topics: array(newTopic), timeoutMs: int32, validateOnly: since(1, bool) }),
  response: struct({
    throttleTimeMs: since(2, int32),
    topics: array(
      struct({
        name: string,
        topicId: since(7, uuid),
        errorCode: int16,
        errorMessage: since(1, string.orNull),
        numPartitions: since(5, int32, -1),
        replicationFactor: since(5, int16, -1),
        configs: since(5, array(config).orNull, []),
      }),
    ),
  }),
  async handle(request, _, { context, topics }: TopicParts) {
    const budget = new PartitionBudget();
    const answers = await answerDistinct(
      context,
      request.topics,
      ({ name }) => `topic ${name}`,
      async (asked) => {
        const { name } = asked;
        checkTopicName(name);
        if ((await topics.current(name)) !== undefined) throw topicExists(name);
        const given = topics.configTable.checked(new Map(asked.configs.map((entry) => [entry.name, entry.value])));
        const numPartitions = partitionCountOf(asked) ?? context.settings.defaultPartitions;
        checkPartitionCount(numPartitions);
        budget.spend(numPartitions);
        const topic = await topics.create(name, numPartitions, given, request.validateOnly);
        const configs = topics.configTable.describe(given);
        return { name, topicId: topic?.id, numPartitions, replicationFactor: 1, configs };
      },
      ({ name }) => ({ name }),
    );
    return { topics: answers };
  },
});

/** `undefined` asks for the default. */
function partitionCountOf({
  numPartitions,
  replicationFactor,
  assignments,
}: ValueOf<typeof newTopic>): number | undefined {
  if (assignments.length === 0) {
    if (Math.abs(replicationFactor) === 1) return numPartitions === -1 ? undefined : numPartitions;
    const message = `the replication factor must be 1, not ${replicationFactor}, because there is one broker`;
    throw new KafkaError('INVALID_REPLICATION_FACTOR', message);
  }
  if (numPartitions !== -1 || replicationFactor !== -1) {
    throw invalidRequest('with replica assignments, the partition count and the replication factor must be -1');
  }
  checkReplicas(assignments);
  const indexes = new Set(assignments.map(({ partitionIndex }) => partitionIndex));
  if (assignments.every((_, index) => indexes.has(index))) return assignments.length;
  throw new KafkaError('INVALID_REPLICA_ASSIGNMENT', 'assignments must name each partition once, counting from 0');
}

export const CREATE_PARTITIONS: Api<TopicParts> = defineApi({
  key: 37,
  name: 'CreatePartitions',
  versions: [0, 3],
  flexibleFrom: 2,
  request: struct({
    topics: array(
      struct({ name: string, count: int32, assignments: array(struct({ brokerIds: array(int32) })).orNull }),
    ),
    timeoutMs: int32,
    validateOnly: bool,
  }),
  response: struct({
    throttleTimeMs: int32,
    results: array(struct({ name: string, errorCode: int16, errorMessage: string.orNull })),
  }),
  async handle(request, _, { context, topics }: TopicParts) {
    const budget = new PartitionBudget();
    const results = await answerDistinct(
      context,
      request.topics,
      ({ name }) => `topic ${name}`,
      async ({ name, count, assignments }) => {
        await topics.grow(name, count, request.validateOnly, (added) => {
          if (assignments !== null && assignments.length !== added) {
            throw new KafkaError(
              'INVALID_REPLICA_ASSIGNMENT',
              `each of the ${added} new partitions must have one assignment`,
            );
          }
          checkReplicas(assignments ?? []);
          budget.spend(added);
        });
        return { name };
      },
      ({ name }) => ({ name }),
    );
    return { results };
  },
});
