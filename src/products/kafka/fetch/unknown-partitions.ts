/** Takes the partitions that do not exist out of a large fetch, before each costs a watch and a place in a session. */
import { unlessAborted } from '../../../errors/aborted.ts';
import { CODES } from '../errors.ts';
import { answerAll } from '../lists.ts';
import type { TopicLookup } from '../topics/topic.ts';
import type { Interests } from './interests.ts';
import { type FetchedPartition, type FetchRequest, NO_RECORDS, type WantedPartition } from './messages.ts';

/** By the name or id of their topic. */
export type Answers = Map<string, FetchedPartition[]>;

export interface Sifting {
  readonly byId: boolean;
  readonly lookup: TopicLookup;
  readonly interests: Interests;
  /** Gives up on the lookups that are left. */
  readonly signal: AbortSignal;
  /** For a topic whose lookup fails. */
  readonly codeOf: (error: unknown) => number;
}

/** Returns the rest of the request, and adds to `refused`. What the connection keeps already stays in it. */
export async function withoutUnknown(request: FetchRequest, sifting: Sifting, refused: Answers): Promise<FetchRequest> {
  const { byId, lookup, interests, signal, codeOf } = sifting;
  const topics = await answerAll(request.topics, async (asked) => {
    const name = byId ? asked.topicId : asked.topic;
    let errorCode: number = CODES.UNKNOWN_TOPIC_OR_PARTITION;
    let count = 0;
    try {
      count =
        (await unlessAborted(signal, () => (byId ? lookup.findById(name) : lookup.find(name))))?.partitionCount ?? 0;
      if (byId && count === 0) errorCode = CODES.UNKNOWN_TOPIC_ID;
    } catch (error) {
      errorCode = signal.aborted ? CODES.NOT_LEADER_OR_FOLLOWER : codeOf(error);
    }
    const partitions: WantedPartition[] = [];
    for (const wanted of asked.partitions) {
      const partitionIndex = wanted.partition;
      if ((partitionIndex >= 0 && partitionIndex < count) || interests.has(name, partitionIndex))
        partitions.push(wanted);
      else
        refused.getOrInsert(name, []).push({
          partitionIndex,
          errorCode,
          highWatermark: -1,
          logStartOffset: -1,
          records: NO_RECORDS,
        });
    }
    return partitions.length === 0 ? [] : [{ ...asked, partitions }];
  });
  // An error is answered at once.
  return refused.size === 0 ? request : { ...request, topics: topics.flat(), maxWaitMs: 0 };
}
