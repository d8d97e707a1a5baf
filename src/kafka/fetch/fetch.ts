/** Fetch, from the first version whose clients read message format 2. */
import { required } from '../../base/assert.ts';
import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { BATCH_HEADER_BYTES } from '../records/batch-format.ts';
import type { TopicLookup } from '../topics/topic.ts';
import {
  array,
  between,
  chunks,
  type Draft,
  int8,
  int16,
  int32,
  int64,
  since,
  string,
  struct,
  uuid,
  type ValueOf,
} from '../wire/schema.ts';
import { totalBytes } from '../wire/writer.ts';
import type { Fetcher } from './fetcher.ts';
import { NO_EPOCH, partitionsOf } from './leader.ts';
import type { WantedPartition } from './partition-fetch.ts';

const TOPIC_IDS_FROM = 13;
const STORAGE_ERROR_FROM = 6;
/** kafka-python 2.0, which fetches with version 4, crashes when a partition has batches but no record. */
const LONE_GAP_FROM = 5;
const READ_COMMITTED = 1;

const TOPIC = { topic: between(0, TOPIC_IDS_FROM - 1, string), topicId: since(TOPIC_IDS_FROM, uuid) };

const WANTED = struct({
  partition: int32,
  currentLeaderEpoch: since(9, int32, NO_EPOCH),
  fetchOffset: int64,
  lastFetchedEpoch: since(12, int32, NO_EPOCH),
  logStartOffset: since(5, int64, -1),
  partitionMaxBytes: int32,
});

const REQUEST = struct({
  replicaId: since(0, int32, -1),
  maxWaitMs: int32,
  minBytes: int32,
  maxBytes: since(3, int32, 2 ** 31 - 1),
  isolationLevel: int8,
  sessionId: since(7, int32),
  sessionEpoch: since(7, int32, -1),
  topics: array(struct({ ...TOPIC, partitions: array(WANTED) })),
  forgottenTopicsData: since(7, array(struct({ ...TOPIC, partitions: array(int32) })).orNull, []),
  rackId: since(11, string.orNull, ''),
});

const FETCHED = struct({
  partitionIndex: int32,
  errorCode: int16,
  highWatermark: int64,
  lastStableOffset: since(4, int64, -1),
  logStartOffset: since(5, int64, -1),
  abortedTransactions: array(struct({ producerId: int64, firstOffset: int64 })).orNull,
  preferredReadReplica: since(11, int32, -1),
  records: chunks,
});

const RESPONSE = struct({
  throttleTimeMs: int32,
  errorCode: since(7, int16),
  sessionId: since(7, int32),
  responses: array(struct({ ...TOPIC, partitions: array(FETCHED) })),
});

export const FETCH: Api<{ readonly topics: TopicLookup; readonly fetcher: Fetcher }> = defineApi({
  key: 1,
  name: 'Fetch',
  versions: [4, 13],
  flexibleFrom: 12,
  request: REQUEST,
  response: RESPONSE,
  async handle(request, call, { topics, fetcher }) {
    // Epoch 0 asks for a session, which the response's id 0 declines. Any other but -1 continues one.
    if (request.sessionEpoch > 0 || request.sessionEpoch < -1) return { errorCode: CODES.FETCH_SESSION_ID_NOT_FOUND };
    const byId = call.version >= TOPIC_IDS_FROM;
    const wanted = wantedOf(request, topics, byId);
    const outcomes = await fetcher.fetch(
      [...wanted.values()].flatMap((topic) => [...topic.values()]),
      request,
      call,
    );
    const abortedTransactions = request.isolationLevel === READ_COMMITTED ? [] : null;
    const answer = ([partitionIndex, { key }]: [number, WantedPartition]): Draft<ValueOf<typeof FETCHED>> => {
      const outcome = required(outcomes.get(key), 'every partition has an outcome');
      if ('records' in outcome) {
        const { highWatermark, logStartOffset } = outcome;
        const isWithheld = call.version < LONE_GAP_FROM && totalBytes(outcome.records) === BATCH_HEADER_BYTES;
        const records = isWithheld ? [] : outcome.records;
        return {
          partitionIndex,
          highWatermark,
          lastStableOffset: highWatermark,
          logStartOffset,
          abortedTransactions,
          records,
        };
      }
      const code = fetcher.codeOf(outcome.error);
      const isTooNew = code === CODES.KAFKA_STORAGE_ERROR && call.version < STORAGE_ERROR_FROM;
      return { partitionIndex, errorCode: isTooNew ? CODES.NOT_LEADER_OR_FOLLOWER : code, highWatermark: -1 };
    };
    const responses = [...wanted].map(([name, partitions]) => ({
      ...(byId ? { topicId: name } : { topic: name }),
      partitions: [...partitions].map(answer),
    }));
    return { responses };
  },
});

/** By topic and index. Of a partition that is named twice, the last entry counts. */
function wantedOf(
  request: ValueOf<typeof REQUEST>,
  topics: TopicLookup,
  byId: boolean,
): Map<string, Map<number, WantedPartition>> {
  const wanted = new Map<string, Map<number, WantedPartition>>();
  for (const { topic, topicId, partitions } of request.topics) {
    const name = byId ? topicId : topic;
    const open = partitionsOf(topics, name, byId);
    const ofTopic = wanted.get(name) ?? new Map<number, WantedPartition>();
    if (partitions.length > 0) wanted.set(name, ofTopic);
    // A longer name is illegal, and a copy of it for each partition would take gigabytes.
    const prefix = name.slice(0, 256);
    for (const { partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes } of partitions) {
      ofTopic.set(partition, {
        key: `${prefix}@${partition}`,
        offset: fetchOffset,
        maxBytes: partitionMaxBytes,
        open: () => open(partition, currentLeaderEpoch),
      });
    }
  }
  return wanted;
}
