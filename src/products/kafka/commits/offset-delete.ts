/** OffsetDelete: removes a group's commits for topics that none of its members subscribes to. */
import { type Api, defineApi } from '../api.ts';
import { CODES, failureOf, KafkaError } from '../errors.ts';
import { headIdOf } from '../topics/directory.ts';
import { array, int16, int32, string, struct } from '../wire/schema.ts';
import type { OffsetParts } from './commits.ts';
import type { CommitKey } from './format.ts';
import { findTopics, hasPartition } from './requested-topics.ts';

const REQUEST = struct({
  groupId: string,
  topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32 })) })),
});

const RESPONSE = struct({
  errorCode: int16,
  throttleTimeMs: int32,
  topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
});

export const OFFSET_DELETE: Api<OffsetParts> = defineApi({
  key: 47,
  name: 'OffsetDelete',
  versions: [0, 0],
  flexibleFrom: Infinity,
  request: REQUEST,
  response: RESPONSE,
  async handle({ groupId: group, topics: wanted }, _call, parts: OffsetParts) {
    try {
      const found = await findTopics(
        parts,
        wanted.map(({ name }) => name),
      );
      checkGroup(parts, group);
      const keys: CommitKey[] = [];
      const topics = wanted.map(({ name, partitions }) => {
        const topic = found.get(name);
        const isSubscribed = topic !== undefined && parts.groups.isSubscribed(group, name);
        const answers = partitions.map(({ partitionIndex }) => {
          if (!hasPartition(topic, partitionIndex))
            return { partitionIndex, errorCode: CODES.UNKNOWN_TOPIC_OR_PARTITION };
          if (isSubscribed) return { partitionIndex, errorCode: CODES.GROUP_SUBSCRIBED_TO_TOPIC };
          keys.push({ group, head: headIdOf(topic.id), partition: partitionIndex });
          return { partitionIndex, errorCode: CODES.NONE };
        });
        return { name, partitions: answers };
      });
      await parts.commits.deleteOffsets(keys);
      return { topics };
    } catch (error) {
      return { errorCode: failureOf(error, parts.context).errorCode };
    }
  },
});

function checkGroup({ groups, commits }: OffsetParts, group: string): void {
  if (group === '') throw new KafkaError('INVALID_GROUP_ID');
  commits.check();
  const protocolType = groups.protocolType(group) ?? commits.protocolType(group);
  if (protocolType === undefined) throw new KafkaError('GROUP_ID_NOT_FOUND');
  if (groups.hasMembers(group) && protocolType !== 'consumer') throw new KafkaError('NON_EMPTY_GROUP');
}
