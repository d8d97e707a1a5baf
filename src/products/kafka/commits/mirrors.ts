/** Shows a commit as the consumer offset of the group's name. One that cannot be stored fails no commit. */
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Stream } from '../../../index.ts';
import { rangeOf } from '../../../internal.ts';
import { KafkaError } from '../errors.ts';
import type { TopicLookup } from '../topics/topic.ts';
import type { Commit, Mirror } from './format.ts';
import type { Write } from './log.ts';
import { isTopicOf } from './requested-topics.ts';

export const NO_MIRROR: Mirror = { streamId: null, mirror: null, shared: false };

export async function withMirror(topics: TopicLookup, given: Commit, previous: Mirror = NO_MIRROR): Promise<Write> {
  let commit: Commit = { ...given, streamId: previous.streamId, mirror: previous.mirror, shared: previous.shared };
  try {
    const stream = await partitionOf(topics, commit);
    commit = { ...commit, streamId: stream.streamId };
    if (await isApplications(stream, commit)) commit = { ...commit, shared: true };
    const mirror = Math.min(Number(commit.offset), (await rangeOf(stream)).durableOffset) - 1;
    if (mirror < 0) return commit.shared ? commit : { ...commit, mirror: null };
    return { commit, stream, mirror };
  } catch {
    return commit;
  }
}

/** Leaves an offset that the application uses too. Rejects in an outage, so that the removal is tried again. */
export async function removeMirror(topics: TopicLookup, commit: Commit): Promise<void> {
  if (commit.mirror === null) return;
  try {
    const stream = await partitionOf(topics, commit);
    if (!(await isApplications(stream, commit))) await stream.deleteOffset(commit.group, { durable: true });
  } catch (error) {
    // Otherwise the partition is gone or corrupt, which those who use it are told.
    if (isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
  }
}

async function isApplications(stream: Stream, { group, mirror, shared }: Commit): Promise<boolean> {
  if (shared) return true;
  if (mirror === null) return stream.hasOffset(group);
  return ((await stream.queryOffset(group)) ?? mirror) !== mirror;
}

async function partitionOf(topics: TopicLookup, commit: Commit): Promise<Stream> {
  const topic = await topics.find(commit.topic);
  if (!isTopicOf(topic, commit)) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION');
  return topics.partition(topic, commit.partition);
}
