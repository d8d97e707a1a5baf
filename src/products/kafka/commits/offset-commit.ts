/** OffsetCommit. Version 0 stored offsets in ZooKeeper, and version 9 adds only what KIP-848 needs. */
import { type Api, defineApi } from '../api.ts';
import { CODES, failureOf } from '../errors.ts';
import { headIdOf } from '../topics/directory.ts';
import { array, between, bigInt64, int16, int32, int64, since, string, struct, type ValueOf } from '../wire/schema.ts';
import type { OffsetParts } from './commits.ts';
import type { Commit } from './format.ts';
import { NO_MIRROR } from './mirrors.ts';
import { findTopics, hasPartition } from './requested-topics.ts';

/** UTF-16 code units, which is what Kafka counts for `offset.metadata.max.bytes`. */
const METADATA_LENGTH_MAX = 4_096;

const PARTITION = struct({
  partitionIndex: int32,
  committedOffset: bigInt64,
  committedLeaderEpoch: since(6, int32, -1),
  commitTimestamp: between(1, 1, int64, -1),
  committedMetadata: string.orNull,
});

const REQUEST = struct({
  groupId: string,
  generationIdOrMemberEpoch: since(1, int32, -1),
  memberId: string,
  groupInstanceId: since(7, string.orNull),
  retentionTimeMs: between(2, 4, int64, -1),
  topics: array(struct({ name: string, partitions: array(PARTITION) })),
});

const RESPONSE = struct({
  throttleTimeMs: since(3, int32),
  topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
});

type Partition = ValueOf<typeof PARTITION>;

export const OFFSET_COMMIT: Api<OffsetParts> = defineApi({
  key: 8,
  name: 'OffsetCommit',
  versions: [1, 8],
  flexibleFrom: 8,
  request: REQUEST,
  response: RESPONSE,
  async handle(request, call, parts: OffsetParts) {
    const { groupId, generationIdOrMemberEpoch, memberId, groupInstanceId } = request;
    const codes = new Map<Partition, number>();
    let otherCode: number = CODES.NONE;
    try {
      const commits = await commitsOf(request, parts, codes);
      parts.commits.check();
      parts.groups.checkCommit(groupId, generationIdOrMemberEpoch, memberId, groupInstanceId);
      for (const [partition, { metadata }] of commits) {
        if (metadata.length <= METADATA_LENGTH_MAX) continue;
        codes.set(partition, CODES.OFFSET_METADATA_TOO_LARGE);
        commits.delete(partition);
      }
      const writing = parts.commits.commit([...commits.values()]);
      call.admitNext();
      const refused = await writing;
      for (const [partition, commit] of commits) {
        if (refused.has(commit)) codes.set(partition, CODES.INVALID_COMMIT_OFFSET_SIZE);
      }
    } catch (error) {
      otherCode = failureOf(error, parts.context).errorCode;
    }
    const topics = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((each) => ({
        partitionIndex: each.partitionIndex,
        errorCode: codes.get(each) ?? otherCode,
      })),
    }));
    return { topics };
  },
});

/** Partitions that do not exist go into `codes` instead. */
async function commitsOf(
  { groupId, retentionTimeMs, topics }: ValueOf<typeof REQUEST>,
  parts: OffsetParts,
  codes: Map<Partition, number>,
): Promise<Map<Partition, Commit>> {
  const found = await findTopics(
    parts,
    topics.map(({ name }) => name),
  );
  const now = parts.context.clock.now();
  const commits = new Map<Partition, Commit>();
  for (const { name, partitions } of topics) {
    const topic = found.get(name);
    for (const partition of partitions) {
      if (!hasPartition(topic, partition.partitionIndex)) {
        codes.set(partition, CODES.UNKNOWN_TOPIC_OR_PARTITION);
        continue;
      }
      commits.set(partition, {
        type: 'commit',
        group: groupId,
        head: headIdOf(topic.id),
        partition: partition.partitionIndex,
        topic: name,
        offset: String(partition.committedOffset),
        leaderEpoch: partition.committedLeaderEpoch,
        metadata: partition.committedMetadata ?? '',
        time: partition.commitTimestamp === -1 ? now : partition.commitTimestamp,
        retention: retentionTimeMs === -1 ? null : retentionTimeMs,
        ...NO_MIRROR,
      });
    }
  }
  return commits;
}
