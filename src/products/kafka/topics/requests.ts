/** What the handlers of administrative requests share. */
import { type BrokerContext, NODE_ID } from '../api.ts';
import { type Failure, failureOf, KafkaError } from '../errors.ts';
import { answerAll } from '../lists.ts';
import { checkTopicName, PARTITIONS_MAX } from './layout.ts';
import type { Topics } from './topics.ts';

export interface TopicParts {
  readonly context: BrokerContext;
  readonly topics: Topics;
}

const STEP_ITEMS = 32;
const RESOURCE_TYPES = { topic: 2, broker: 4 } as const;

/** Answers each item of a request, a few at a time. An item that fails does so alone. */
export function answerEach<Item, Answer, Refusal>(
  context: BrokerContext,
  items: readonly Item[],
  answer: (item: Item) => Promise<Answer>,
  refusal: (item: Item) => Refusal,
): Promise<(Answer | (Refusal & Failure))[]> {
  return answerAll(
    items,
    (item) => answer(item).catch((error: unknown) => ({ ...refusal(item), ...failureOf(error, context) })),
    STEP_ITEMS,
  );
}

/** As `answerEach`. Items with the same subject are refused, in one answer. */
export function answerDistinct<Item, Answer, Refusal>(
  context: BrokerContext,
  items: readonly Item[],
  subjectOf: (item: Item) => string,
  answer: (item: Item) => Promise<Answer>,
  refusal: (item: Item) => Refusal,
): Promise<(Answer | (Refusal & Failure))[]> {
  const distinct = new Map<string, Item>();
  const repeated = new Set<Item>();
  for (const item of items) {
    if (distinct.has(subjectOf(item))) repeated.add(item);
    distinct.set(subjectOf(item), item);
  }
  const answerOnce = async (item: Item): Promise<Answer> => {
    if (repeated.has(item)) throw invalidRequest(`the request must name ${subjectOf(item)} only once`);
    return answer(item);
  };
  return answerEach(context, [...distinct.values()], answerOnce, refusal);
}

/** By topic. Repeating a partition must not multiply the work or the response. */
export function distinctPartitions(
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
): Map<string, Set<number>> {
  const distinct = new Map<string, Set<number>>();
  for (const { name, partitionIndexes } of topics) {
    const indexes = distinct.getOrInsertComputed(name, () => new Set());
    for (const index of partitionIndexes) indexes.add(index);
  }
  return distinct;
}

/** Counts the partitions that one request creates. */
export class PartitionBudget {
  #left: number = PARTITIONS_MAX;

  spend(count: number, refusal: 'POLICY_VIOLATION' | 'LEADER_NOT_AVAILABLE' = 'POLICY_VIOLATION'): void {
    if (count > this.#left) throw new KafkaError(refusal, `a request must create at most ${PARTITIONS_MAX} partitions`);
    this.#left -= count;
  }
}

export function checkReplicas(assignments: readonly { readonly brokerIds: readonly number[] }[]): void {
  if (assignments.every(({ brokerIds }) => brokerIds.length === 1 && brokerIds[0] === NODE_ID)) return;
  throw new KafkaError('INVALID_REPLICA_ASSIGNMENT', `each partition must have one replica, on broker ${NODE_ID}`);
}

export function invalidRequest(message: string): KafkaError {
  return new KafkaError('INVALID_REQUEST', message);
}

/** What has configs. */
export interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

export function kindOf({ resourceType, resourceName }: Resource): 'topic' | 'broker' {
  if (resourceType === RESOURCE_TYPES.broker) return 'broker';
  if (resourceType !== RESOURCE_TYPES.topic) {
    throw invalidRequest(`only topics and the broker have configs, not resources of type ${resourceType}`);
  }
  checkTopicName(resourceName);
  return 'topic';
}
