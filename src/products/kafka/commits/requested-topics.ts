/** The topics that a request about commits names. */
import { Slicer } from '../../../base/slices.ts';
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { BrokerContext } from '../api.ts';
import { failureOf, KafkaError } from '../errors.ts';
import { headIdOf } from '../topics/directory.ts';
import type { Topic, TopicLookup } from '../topics/topic.ts';
import type { CommitKey } from './format.ts';
import { ENTRY_WORK } from './recovery.ts';

/**
 * Adds those that `found` lacks, as they are now: a commit for an earlier topic of the name would skip records.
 * A failed lookup must not look like a topic without commits, and needs a code that consumers retry.
 */
export async function findTopics(
  { topics, context }: { readonly topics: TopicLookup; readonly context: BrokerContext },
  names: Iterable<string>,
  found: Map<string, Topic | undefined> = new Map(),
): Promise<ReadonlyMap<string, Topic | undefined>> {
  const slicer = new Slicer();
  try {
    for (const name of new Set(names)) {
      await slicer.spend(ENTRY_WORK);
      if (!found.has(name)) found.set(name, await topics.current(name));
    }
  } catch (error) {
    const code = isMillraceError(error, 'ERR_MILLRACE_CLOSED') ? 'NOT_COORDINATOR' : 'COORDINATOR_NOT_AVAILABLE';
    throw new KafkaError(code, failureOf(error, context).errorMessage);
  }
  return found;
}

export function hasPartition(topic: Topic | undefined, index: number): topic is Topic {
  return topic !== undefined && index >= 0 && index < topic.partitionCount;
}

/** False for a later topic of the same name. */
export function isTopicOf(topic: Topic | undefined, { head }: CommitKey): topic is Topic {
  return topic !== undefined && headIdOf(topic.id) === head;
}
