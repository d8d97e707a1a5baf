/** OffsetFetch. What a request names twice is answered once, so a response is no larger than request and table. */
import { Slicer } from '../../../base/slices.ts';
import { type Api, defineApi } from '../api.ts';
import { CODES, failureOf } from '../errors.ts';
import { headIdOf } from '../topics/directory.ts';
import type { Topic } from '../topics/topic.ts';
import { array, between, bigInt64, bool, int16, int32, since, string, struct, type ValueOf } from '../wire/schema.ts';
import type { OffsetParts } from './commits.ts';
import type { Commit } from './format.ts';
import { ENTRY_WORK } from './recovery.ts';
import { findTopics, isTopicOf } from './requested-topics.ts';

/** Null for all that the group has committed. */
const WANTED = array(struct({ name: string, partitionIndexes: array(int32) })).orNull;

const REQUEST = struct({
  groupId: between(0, 7, string),
  topics: between(0, 7, WANTED),
  groups: since(8, array(struct({ groupId: string, topics: WANTED }))),
  // Without transactions, every commit is stable.
  requireStable: since(7, bool),
});

const PARTITION = struct({
  partitionIndex: int32,
  committedOffset: bigInt64,
  committedLeaderEpoch: since(5, int32, -1),
  metadata: string.orNull,
  errorCode: int16,
});
const TOPICS = array(struct({ name: string, partitions: array(PARTITION) }));
const GROUP = struct({ groupId: string, topics: TOPICS, errorCode: int16 });

const RESPONSE = struct({
  throttleTimeMs: since(3, int32),
  topics: between(0, 7, TOPICS),
  errorCode: between(2, 7, int16),
  groups: since(8, array(GROUP)),
});

type Wanted = ValueOf<typeof WANTED>;
/** The groups of one request share their lookups. */
type Found = Map<string, Topic | undefined>;
type Partition = ValueOf<typeof PARTITION>;

export const OFFSET_FETCH: Api<OffsetParts> = defineApi({
  key: 9,
  name: 'OffsetFetch',
  versions: [1, 8],
  flexibleFrom: 6,
  request: REQUEST,
  response: RESPONSE,
  async handle(request, { version }, parts: OffsetParts) {
    if (version >= 8) return { groups: await answerGroups(parts, request.groups) };
    const answer = await answerGroup(parts, request.groupId, [request.topics], new Map());
    const { errorCode } = answer;
    if (version >= 2 || errorCode === CODES.NONE) return answer;
    const topics = request.topics?.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => ({ ...partitionOf(index, undefined), errorCode })),
    }));
    return { topics };
  },
});

async function answerGroups(
  parts: OffsetParts,
  groups: ValueOf<typeof REQUEST>['groups'],
): Promise<ValueOf<typeof GROUP>[]> {
  const lists = new Map<string, Set<Wanted>>();
  for (const { groupId, topics } of groups) lists.set(groupId, (lists.get(groupId) ?? new Set<Wanted>()).add(topics));
  const answers: ValueOf<typeof GROUP>[] = [];
  const found: Found = new Map();
  const slicer = new Slicer();
  for (const [groupId, wanted] of lists) {
    await slicer.spend(ENTRY_WORK);
    answers.push(await answerGroup(parts, groupId, [...wanted], found));
  }
  return answers;
}

async function answerGroup(
  parts: OffsetParts,
  groupId: string,
  lists: readonly Wanted[],
  found: Found,
): Promise<ValueOf<typeof GROUP>> {
  try {
    return { groupId, topics: await topicsOf(parts, groupId, lists, found), errorCode: CODES.NONE };
  } catch (error) {
    return { groupId, topics: [], errorCode: failureOf(error, parts.context).errorCode };
  }
}

async function topicsOf(
  parts: OffsetParts,
  group: string,
  lists: readonly Wanted[],
  found: Found,
): Promise<ValueOf<typeof TOPICS>> {
  const table = parts.commits.table();
  const all = lists.includes(null) ? [...table.commits(group)] : [];
  const named = lists.flatMap((list) => list ?? []);
  await findTopics(parts, [...all.map(({ topic }) => topic), ...named.map(({ name }) => name)], found);
  const topics = new Map<string, Map<number, Partition>>();
  const add = (name: string, index: number, commit: Commit | undefined): void => {
    topics.set(name, (topics.get(name) ?? new Map<number, Partition>()).set(index, partitionOf(index, commit)));
  };
  for (const commit of all) if (isTopicOf(found.get(commit.topic), commit)) add(commit.topic, commit.partition, commit);
  for (const { name, partitionIndexes } of named) {
    const topic = found.get(name);
    for (const partition of partitionIndexes)
      add(name, partition, topic && table.get({ group, head: headIdOf(topic.id), partition }));
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions: [...partitions.values()] }));
}

function partitionOf(partitionIndex: number, commit: Commit | undefined): Partition {
  const { offset = '-1', leaderEpoch = -1, metadata = '' } = commit ?? {};
  return {
    partitionIndex,
    committedOffset: BigInt(offset),
    committedLeaderEpoch: leaderEpoch,
    metadata,
    errorCode: CODES.NONE,
  };
}
