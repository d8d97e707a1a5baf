/** DescribeProducers: the idempotent producers that this listener remembers for each partition. */
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { checkTopicName } from '../topics/layout.ts';
import { answerEach, distinctPartitions, type TopicParts } from '../topics/requests.ts';
import { array, bigInt64, int16, int32, int64, since, string, struct } from '../wire/schema.ts';
import type { BatchAppender } from './batch-appender.ts';
import type { ProducerState } from './idempotent-producers.ts';

type Parts = TopicParts & { readonly appender: BatchAppender };

const partition = struct({
  partitionIndex: int32,
  errorCode: int16,
  errorMessage: string.orNull,
  activeProducers: array(
    struct({
      producerId: bigInt64,
      producerEpoch: int32,
      lastSequence: int32,
      lastTimestamp: int64,
      coordinatorEpoch: since(0, int32, -1),
      currentTxnStartOffset: since(0, int64, -1),
    }),
  ),
});

export const DESCRIBE_PRODUCERS: Api<Parts> = defineApi({
  key: 61,
  name: 'DescribeProducers',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({ topics: array(struct({ name: string, partitionIndexes: array(int32) })) }),
  response: struct({ throttleTimeMs: int32, topics: array(struct({ name: string, partitions: array(partition) })) }),
  async handle(request, _, { context, topics, appender }: Parts) {
    const byStream = appender.producersByStream();
    const producersOf = async (name: string, index: number): Promise<ProducerState[]> => {
      checkTopicName(name);
      const topic = await topics.find(name);
      if (topic === undefined) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`);
      return byStream.get((await topics.partition(topic, index)).streamId) ?? [];
    };
    const answers = await answerEach(
      context,
      [...distinctPartitions(request.topics)],
      async ([name, indexes]) => ({
        name,
        partitions: await answerEach(
          context,
          [...indexes],
          async (partitionIndex) => ({ partitionIndex, activeProducers: await producersOf(name, partitionIndex) }),
          (partitionIndex) => ({ partitionIndex }),
        ),
      }),
      ([name]) => ({ name }),
    );
    return { topics: answers };
  },
});
