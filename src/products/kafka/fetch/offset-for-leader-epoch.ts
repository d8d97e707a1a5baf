/** OffsetForLeaderEpoch, with which consumers check that the log still reaches their position. */
import { rangeOf } from '../../../internal.ts';
import { type Api, defineApi } from '../api.ts';
import type { TopicLookup } from '../topics/topic.ts';
import { array, int16, int32, int64, since, string, struct } from '../wire/schema.ts';
import type { Fetcher } from './fetcher.ts';
import { answerPartitions, LEADER_EPOCH, NO_EPOCH } from './leader.ts';

const ASKED = struct({ partition: int32, currentLeaderEpoch: since(2, int32, NO_EPOCH), leaderEpoch: int32 });
const FOUND = struct({ errorCode: int16, partition: int32, leaderEpoch: since(1, int32, NO_EPOCH), endOffset: int64 });

export const OFFSET_FOR_LEADER_EPOCH: Api<{ readonly topics: TopicLookup; readonly fetcher: Fetcher }> = defineApi({
  key: 23,
  name: 'OffsetForLeaderEpoch',
  versions: [0, 4],
  flexibleFrom: 4,
  request: struct({
    replicaId: since(3, int32, -2),
    topics: array(struct({ topic: string, partitions: array(ASKED) })),
  }),
  response: struct({
    throttleTimeMs: since(2, int32),
    topics: array(struct({ topic: string, partitions: array(FOUND) })),
  }),
  async handle(request, _call, { topics, fetcher }) {
    const asked = request.topics.map(({ topic, partitions }) => [topic, partitions] as const);
    const answers = await answerPartitions(
      topics,
      asked,
      async (open, { partition, currentLeaderEpoch, leaderEpoch }) => {
        try {
          const { stream } = await open(partition, currentLeaderEpoch);
          if (leaderEpoch !== LEADER_EPOCH) return { partition, endOffset: -1 };
          return { partition, leaderEpoch, endOffset: (await rangeOf(stream)).durableOffset };
        } catch (error) {
          return { partition, errorCode: fetcher.codeOf(error), endOffset: -1 };
        }
      },
    );
    return { topics: answers.map(([topic, partitions]) => ({ topic, partitions })) };
  },
});
