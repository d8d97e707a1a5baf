/** What every request to a partition's leader checks first. */
import type { Stream } from '../../../index.ts';
import { KafkaError } from '../errors.ts';
import { answerAll } from '../lists.ts';
import type { Topic, TopicLookup } from '../topics/topic.ts';

/** Leadership never changes. */
export const LEADER_EPOCH = 0;
export const NO_EPOCH = -1;

export interface LedPartition {
  readonly topic: Topic;
  readonly stream: Stream;
}

export type OpenPartition = (index: number, currentLeaderEpoch: number) => Promise<LedPartition>;

export function checkLeaderEpoch(epoch: number): void {
  if (epoch > LEADER_EPOCH) throw new KafkaError('UNKNOWN_LEADER_EPOCH');
  if (epoch < NO_EPOCH) throw new KafkaError('FENCED_LEADER_EPOCH');
}

/** Looks the topic up once, when its first partition is asked for. */
export function partitionsOf(topics: TopicLookup, nameOrId: string, isId: boolean = false): OpenPartition {
  let found: Promise<Topic | undefined> | undefined;
  return async (index, epoch) => {
    const topic = await (found ??= isId ? topics.findById(nameOrId) : topics.find(nameOrId));
    if (topic === undefined) throw new KafkaError(isId ? 'UNKNOWN_TOPIC_ID' : 'UNKNOWN_TOPIC_OR_PARTITION');
    const stream = await topics.partition(topic, index);
    checkLeaderEpoch(epoch);
    return { topic, stream };
  };
}

/** Answers the partitions of all topics under one bound, and returns the answers by topic. */
export async function answerPartitions<Asked, Answer>(
  topics: TopicLookup,
  asked: readonly (readonly [name: string, partitions: readonly Asked[]])[],
  answer: (open: OpenPartition, partition: Asked) => Promise<Answer>,
): Promise<[name: string, partitions: Answer[]][]> {
  const items = asked.flatMap(([name, partitions]) => {
    const open = partitionsOf(topics, name);
    return partitions.map((partition) => ({ open, partition }));
  });
  const answers = await answerAll(items, ({ open, partition }) => answer(open, partition));
  let end = 0;
  return asked.map(([name, { length }]) => [name, answers.slice(end, (end += length))]);
}
