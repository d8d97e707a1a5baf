/**
 * The messages of Fetch. Without a session, each lists all of a consumer's partitions, so the broker reads requests and
 * writes responses with straight code. A test holds that code against the descriptions.
 */
import { ProtocolViolation, type WireReader } from '../wire/reader.ts';
import {
  array,
  between,
  chunks,
  int8,
  int16,
  int32,
  int64,
  since,
  string,
  struct,
  type Type,
  uuid,
} from '../wire/schema.ts';
import type { WireWriter } from '../wire/writer.ts';
import { NO_EPOCH } from './leader.ts';

export const TOPIC_IDS_FROM = 13;
export const NO_RECORDS: readonly Uint8Array[] = [];

export interface WantedPartition {
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: number;
  readonly partitionMaxBytes: number;
}

interface OfTopic<Partition> {
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: readonly Partition[];
}

export interface FetchRequest {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly isolationLevel: number;
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly topics: readonly OfTopic<WantedPartition>[];
  readonly forgottenTopicsData: readonly OfTopic<number>[] | null;
}

export interface FetchedPartition {
  readonly partitionIndex: number;
  readonly errorCode: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly records: readonly Uint8Array[];
}

export interface FetchResponse {
  readonly errorCode: number;
  readonly sessionId: number;
  readonly isReadCommitted: boolean;
  /** By name or id. */
  readonly topics: ReadonlyMap<string, readonly FetchedPartition[]>;
}

const TOPIC = { topic: between(0, TOPIC_IDS_FROM - 1, string), topicId: since(TOPIC_IDS_FROM, uuid) };

const WANTED = struct({
  partition: int32,
  currentLeaderEpoch: since(9, int32, NO_EPOCH),
  fetchOffset: int64,
  lastFetchedEpoch: since(12, int32, NO_EPOCH),
  logStartOffset: since(5, int64, -1),
  partitionMaxBytes: int32,
});

const WANTED_TOPIC: Type<OfTopic<WantedPartition>> = struct({ ...TOPIC, partitions: array(WANTED) });

export const REQUEST: Type<FetchRequest> = struct({
  replicaId: since(0, int32, -1),
  maxWaitMs: int32,
  minBytes: int32,
  maxBytes: since(3, int32, 2 ** 31 - 1),
  isolationLevel: int8,
  sessionId: since(7, int32),
  sessionEpoch: since(7, int32, -1),
  topics: array({ ...WANTED_TOPIC, read: readTopic }),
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

/** Writes a `FetchResponse`, and reads the protocol's fields. */
export const RESPONSE: Type<unknown> = {
  ...struct({
    throttleTimeMs: int32,
    errorCode: since(7, int16),
    sessionId: since(7, int32),
    responses: array(struct({ ...TOPIC, partitions: array(FETCHED) })),
  }),
  write: writeResponse,
};

function readTopic(reader: WireReader): OfTopic<WantedPartition> {
  const { version } = reader;
  const topic = version < TOPIC_IDS_FROM ? string.read(reader) : string.fallback;
  const topicId = version < TOPIC_IDS_FROM ? uuid.fallback : uuid.read(reader);
  const count = reader.length(4);
  if (count < 0) throw new ProtocolViolation('the partitions of a topic are not nullable');
  reader.countElements(count);
  const partitions = new Array<WantedPartition>(count);
  for (let index = 0; index < count; index += 1) {
    const partition = reader.int32();
    const currentLeaderEpoch = version >= 9 ? reader.int32() : NO_EPOCH;
    const fetchOffset = reader.int64();
    // Only replicas use the next two fields.
    if (version >= 12) reader.take(4);
    if (version >= 5) reader.take(8);
    partitions[index] = { partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: reader.int32() };
    reader.skipTags();
  }
  reader.skipTags();
  return { topic, topicId, partitions };
}

function writeResponse(writer: WireWriter, { errorCode, sessionId, isReadCommitted, topics }: FetchResponse): void {
  writer.integer(0, 4);
  if (writer.version >= 7) {
    writer.integer(errorCode, 2);
    writer.integer(sessionId, 4);
  }
  writer.length(topics.size, 4);
  for (const [topic, partitions] of topics) {
    (writer.version < TOPIC_IDS_FROM ? string : uuid).write(writer, topic);
    writer.length(partitions.length, 4);
    for (const partition of partitions) writePartition(writer, partition, isReadCommitted);
    writer.noTags();
  }
  writer.noTags();
}

function writePartition(writer: WireWriter, partition: FetchedPartition, isReadCommitted: boolean): void {
  const { version, flexible } = writer;
  const abortedAt = version >= 5 ? 30 : 22;
  const replicaAt = abortedAt + (flexible ? 1 : 4);
  const at = writer.reserve(version >= 11 ? replicaAt + 4 : replicaAt);
  const { view } = writer;
  view.setInt32(at, partition.partitionIndex);
  view.setInt16(at + 4, partition.errorCode);
  setOffset(view, at + 6, partition.highWatermark);
  setOffset(view, at + 14, partition.highWatermark);
  if (version >= 5) setOffset(view, at + 22, partition.logStartOffset);
  // The list of aborted transactions is empty or null.
  const aborted = isReadCommitted && partition.errorCode === 0 ? 0 : -1;
  if (flexible) view.setInt8(at + abortedAt, aborted + 1);
  else view.setInt32(at + abortedAt, aborted);
  if (version >= 11) view.setInt32(at + replicaAt, -1);
  if (partition.records.length === 0) writer.length(0, 4);
  else chunks.write(writer, partition.records);
  writer.noTags();
}

function setOffset(view: DataView, at: number, offset: number): void {
  view.setInt32(at, Math.floor(offset / 2 ** 32));
  view.setInt32(at + 4, offset);
}
