/** ListOffsets. Version 0 belongs to clients that cannot read message format 2. */
import { onAbort } from '../../../base/abort-listeners.ts';
import { unlessAborted } from '../../../errors/aborted.ts';
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Stream } from '../../../index.ts';
import { newestTimestampOf, rangeOf } from '../../../internal.ts';
import { exactTime } from '../../../units/seconds.ts';
import { type Api, type BrokerContext, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import type { TopicLookup } from '../topics/topic.ts';
import { array, type Draft, int8, int16, int32, int64, since, string, struct, type ValueOf } from '../wire/schema.ts';
import type { Fetcher } from './fetcher.ts';
import { answerPartitions, LEADER_EPOCH, NO_EPOCH, type OpenPartition } from './leader.ts';

const LATEST = -1;
const EARLIEST = -2;
const MAX_TIMESTAMP = -3;
const MAX_TIMESTAMP_FROM = 7;
/** Searches of one request that read at the same time. */
const SEARCHES_MAX = 8;
/** Milliseconds until the partitions that are left get a retriable error. Clients give up a request after 30 s. */
export const SEARCH_TIMEOUT = 20_000;

const ASKED = struct({ partitionIndex: int32, currentLeaderEpoch: since(4, int32, NO_EPOCH), timestamp: int64 });

const FOUND = struct({
  partitionIndex: int32,
  errorCode: int16,
  timestamp: since(1, int64, -1),
  offset: since(1, int64, -1),
  leaderEpoch: since(4, int32, NO_EPOCH),
});

const REQUEST = struct({
  replicaId: int32,
  isolationLevel: since(2, int8),
  topics: array(struct({ name: string, partitions: array(ASKED) })),
});

const RESPONSE = struct({
  throttleTimeMs: since(2, int32),
  topics: array(struct({ name: string, partitions: array(FOUND) })),
});

/** `undefined` for a partition that is named twice. */
type Asked = ValueOf<typeof ASKED> | undefined;

export const LIST_OFFSETS: Api<{
  readonly context: BrokerContext;
  readonly topics: TopicLookup;
  readonly fetcher: Fetcher;
}> = defineApi({
  key: 2,
  name: 'ListOffsets',
  versions: [1, 7],
  flexibleFrom: 6,
  request: REQUEST,
  response: RESPONSE,
  async handle(request, { version, peer }, { context, topics, fetcher }) {
    const patience = new AbortController();
    const { signal } = patience;
    const cancel = context.timers.after(SEARCH_TIMEOUT, () => patience.abort());
    const forget = onAbort(peer.ending, () => patience.abort());
    const find = finder(signal);
    const least = version >= MAX_TIMESTAMP_FROM ? MAX_TIMESTAMP : EARLIEST;
    const answer = async (
      open: OpenPartition,
      partitionIndex: number,
      asked: Asked,
    ): Promise<Draft<ValueOf<typeof FOUND>>> => {
      if (asked === undefined) return { partitionIndex, errorCode: CODES.INVALID_REQUEST };
      if (asked.timestamp < least) return { partitionIndex, errorCode: CODES.UNSUPPORTED_VERSION };
      try {
        const found = await unlessAborted(signal, async () => {
          const { stream } = await open(partitionIndex, asked.currentLeaderEpoch);
          return find(stream, asked.timestamp);
        });
        return { partitionIndex, ...found, leaderEpoch: found && LEADER_EPOCH };
      } catch (error) {
        return { partitionIndex, errorCode: signal.aborted ? CODES.KAFKA_STORAGE_ERROR : fetcher.codeOf(error) };
      }
    };
    const asked = Array.from(askedOf(request), ([name, partitions]) => [name, [...partitions]] as const);
    const answers = await answerPartitions(topics, asked, (open, entry) => answer(open, ...entry))
      .finally(cancel)
      .finally(forget);
    return { topics: answers.map(([name, partitions]) => ({ name, partitions })) };
  },
});

function askedOf({ topics }: ValueOf<typeof REQUEST>): Map<string, Map<number, Asked>> {
  const all = new Map<string, Map<number, Asked>>();
  for (const { name, partitions } of topics) {
    const ofTopic = all.getOrInsertComputed(name, () => new Map());
    for (const asked of partitions)
      ofTopic.set(asked.partitionIndex, ofTopic.has(asked.partitionIndex) ? undefined : asked);
  }
  return all;
}

function finder(signal: AbortSignal): (stream: Stream, timestamp: number) => Promise<TimedOffset | undefined> {
  const waiting: (() => void)[] = [];
  let searches = 0;
  return async (stream, timestamp) => {
    if (timestamp === EARLIEST || timestamp === LATEST) {
      const { firstOffset, durableOffset } = await rangeOf(stream);
      return { offset: timestamp === EARLIEST ? firstOffset : durableOffset, timestamp: -1 };
    }
    if (++searches > SEARCHES_MAX) await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await (timestamp === MAX_TIMESTAMP
        ? firstWithMaxTimestamp(stream, signal)
        : firstSince(stream, timestamp, signal));
    } finally {
      searches -= 1;
      waiting.pop()?.();
    }
  };
}

interface TimedOffset {
  readonly offset: number;
  readonly timestamp: number;
}

/** The first record, in offset order, with this timestamp or a later one. Timestamps may come in any order. */
async function firstSince(stream: Stream, timestamp: number, signal: AbortSignal): Promise<TimedOffset | undefined> {
  for await (const batch of stream.readBatches({ from: { timestamp: exactTime(timestamp) }, limit: 1, signal })) {
    return { offset: batch.offset(0), timestamp: batch.timestamp(0) };
  }
  return undefined;
}

/** The first record with the largest timestamp. Starts again when records are removed meanwhile. */
async function firstWithMaxTimestamp(stream: Stream, signal: AbortSignal): Promise<TimedOffset | undefined> {
  for (;;) {
    try {
      const timestamp = await newestTimestampOf(stream, signal);
      if (timestamp === -Infinity) return undefined;
      const found = await firstSince(stream, timestamp, signal);
      if (found !== undefined) return found;
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
    }
  }
}
