/** Produce. Each partition succeeds or fails alone, and a success means that its batch is durable. */
import { finishesWithin } from '../../../base/bounded-wait.ts';
import type { Stream } from '../../../index.ts';
import { rangeOf } from '../../../internal.ts';
import { type Api, type BrokerContext, type Call, defineApi } from '../api.ts';
import { CODES, failureOf, KafkaError } from '../errors.ts';
import { KeylessRecords, RECORD_ERRORS_MAX } from '../records/record-reader.ts';
import type { TopicLookup } from '../topics/topic.ts';
import { ProtocolViolation } from '../wire/reader.ts';
import { array, bytes, type Draft, int16, int32, int64, since, string, struct, type ValueOf } from '../wire/schema.ts';
import type { Queued } from './appended.ts';
import { BATCH_COST, type BatchAppender } from './batch-appender.ts';

const request = struct({
  transactionalId: since(3, string.orNull),
  acks: int16,
  timeoutMs: int32,
  topicData: array(struct({ name: string, partitionData: array(struct({ index: int32, records: bytes.orNull })) })),
});

const partitionResponse = struct({
  index: int32,
  errorCode: int16,
  baseOffset: since(0, int64, -1),
  logAppendTimeMs: since(2, int64, -1),
  logStartOffset: since(5, int64, -1),
  recordErrors: since(8, array(struct({ batchIndex: int32, batchIndexErrorMessage: string.orNull }))),
  errorMessage: since(8, string.orNull),
});

const response = struct({
  responses: array(struct({ name: string, partitionResponses: array(partitionResponse) })),
  throttleTimeMs: since(1, int32),
});

type Outcome = Draft<ValueOf<typeof partitionResponse>>;

interface Parts {
  readonly context: BrokerContext;
  readonly topics: TopicLookup;
  readonly appender: BatchAppender;
}

const ACKS = { none: 0, leader: 1, all: -1 } as const;
/** The first version whose clients know `KAFKA_STORAGE_ERROR`. */
const STORAGE_ERROR_FROM = 4;
const RETRIED: ReadonlySet<number | undefined> = new Set([
  CODES.CORRUPT_MESSAGE,
  CODES.UNKNOWN_TOPIC_OR_PARTITION,
  CODES.NOT_LEADER_OR_FOLLOWER,
  CODES.KAFKA_STORAGE_ERROR,
]);
const TIMED_OUT: Outcome = {
  errorCode: CODES.REQUEST_TIMED_OUT,
  errorMessage: 'the batch did not become durable in time, and may still be stored',
};

/** Versions 0 to 2 are offered because librdkafka otherwise does not compress. */
export const PRODUCE: Api<Parts> = defineApi({
  key: 0,
  name: 'Produce',
  versions: [0, 11],
  flexibleFrom: 9,
  request,
  response,
  async handle({ acks, timeoutMs, topicData }, call, parts) {
    const appends = new RequestAppends(acks, call, parts);
    for (const { name, partitionData } of topicData) {
      for (const { index, records } of partitionData) await appends.queue(name, index, records ?? bytes.fallback);
    }
    // Every batch is staged or refused by now. Kept until the answer, the request would reach the old generation.
    call.releaseRequest();
    call.admitNext();
    const outcomes = await appends.outcomes(timeoutMs);
    if (acks === ACKS.none) {
      const failed = outcomes.find(({ errorCode }) => errorCode !== undefined);
      // Closing the connection is the only way to tell the client.
      if (failed !== undefined) throw new ProtocolViolation(`a Produce with acks=0 failed: ${failed.errorMessage}`);
      return undefined;
    }
    let next = 0;
    return {
      responses: topicData.map(({ name, partitionData }) => ({
        name,
        partitionResponses: partitionData.map(({ index }) => ({ index, ...outcomes[next++] })),
      })),
    };
  },
});

/** The appends of one request, in its order. */
class RequestAppends {
  readonly #acks: number;
  readonly #call: Call;
  readonly #parts: Parts;
  readonly #outcomes: Outcome[] = [];
  readonly #pending: Promise<void>[] = [];
  #recordErrorsLeft = RECORD_ERRORS_MAX;

  constructor(acks: number, call: Call, parts: Parts) {
    this.#acks = acks;
    this.#call = call;
    this.#parts = parts;
  }

  async queue(name: string, index: number, records: Buffer): Promise<void> {
    const { topics, appender } = this.#parts;
    const { version, peer } = this.#call;
    const position = this.#outcomes.push(TIMED_OUT) - 1;
    await appender.loopShare.pause(BATCH_COST + records.length);
    let stream: Stream | undefined;
    try {
      const topic = await topics.find(name);
      if (topic === undefined) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'the topic does not exist');
      stream = await topics.partition(topic, index);
      if (this.#acks < ACKS.all || this.#acks > ACKS.leader) {
        throw new KafkaError('INVALID_REQUIRED_ACKS', `acks must be 0, 1 or -1, got ${this.#acks}`);
      }
      // A client that wants no answer may leave as soon as it has sent.
      const signal = this.#acks === ACKS.none ? undefined : peer.ending;
      const queued = await appender.queue({ topic, index, stream, bytes: records, version, signal });
      this.#pending.push(this.#settle(position, stream, queued));
    } catch (error) {
      const failure = this.#failure(error);
      const isRetried = RETRIED.has(failure.errorCode);
      if (isRetried) appender.expectRetry(name, index, records);
      const logStartOffset = stream === undefined || isRetried ? -1 : await logStartOf(stream);
      this.#outcomes[position] = { ...failure, logStartOffset };
    }
  }

  /** As in Kafka, the timeout applies only to `acks=all`, begins after the appends, and does not undo them. */
  async outcomes(timeout: number): Promise<readonly Outcome[]> {
    const all = Promise.all(this.#pending);
    if (this.#acks !== ACKS.all || timeout <= 0) await all;
    else await finishesWithin(all, timeout, this.#parts.context.timers);
    return this.#outcomes;
  }

  async #settle(position: number, stream: Stream, { durable }: Queued): Promise<void> {
    try {
      const [{ baseOffset, logAppendTime }, logStartOffset] = await Promise.all([durable, logStartOf(stream)]);
      this.#outcomes[position] = { baseOffset, logAppendTimeMs: logAppendTime, logStartOffset };
    } catch (error) {
      this.#outcomes[position] = this.#failure(error);
    }
  }

  #failure(error: unknown): Outcome {
    const { errorCode, errorMessage } = failureOf(error, this.#parts.context);
    if (errorCode === CODES.KAFKA_STORAGE_ERROR && this.#call.version < STORAGE_ERROR_FROM) {
      return { errorCode: CODES.NOT_LEADER_OR_FOLLOWER, errorMessage };
    }
    const indexes = error instanceof KeylessRecords ? error.indexes.slice(0, this.#recordErrorsLeft) : [];
    this.#recordErrorsLeft -= indexes.length;
    const recordErrors = indexes.map((batchIndex) => ({ batchIndex, batchIndexErrorMessage: errorMessage }));
    return { errorCode, errorMessage, recordErrors };
  }
}

function logStartOf(stream: Stream): Promise<number> {
  return rangeOf(stream).then(
    ({ firstOffset }) => firstOffset,
    () => -1,
  );
}
