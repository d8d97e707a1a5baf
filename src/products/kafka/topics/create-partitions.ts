/** CreatePartitions. */
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { array, bool, int16, int32, string, struct } from '../wire/schema.ts';
import { answerDistinct, checkReplicas, PartitionBudget, type TopicParts } from './requests.ts';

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
