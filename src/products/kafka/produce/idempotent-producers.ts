/**
 * Stores each batch of an idempotent producer once and in order. The truth is the last id of the producer's publisher.
 * What is kept here only improves the answers to retries and to consoles, and may be lost at any time.
 */
import { lru } from '../../../base/lru.ts';
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Publisher, Stream } from '../../../index.ts';
import { type StagedRecords, TRANSIENT_PUBLISHER_PREFIX } from '../../../internal.ts';
import { KafkaError } from '../errors.ts';
import type { ProducerStamp } from '../records/batch-reader.ts';
import { type Appended, baseOffsetOf, type Queued } from './appended.ts';
import { beganMidway, epochOf, firstIdOf, outOfOrder, sequenceOf } from './publishing-ids.ts';
import { checkOriginal, type Retry } from './stored-original.ts';

/** As many as a client may have in flight. */
const BATCHES_KEPT = 5;
/** Pairs of a producer and a partition. */
const HISTORIES_MAX = 16_384;
const STORED_BEFORE: Appended = { baseOffset: undefined, logAppendTime: -1 };

export interface StampedBatch {
  /** Names the topic and the index. */
  readonly partition: string;
  readonly stamp: ProducerStamp;
  readonly records: StagedRecords;
  readonly logAppendTime: number;
}

/** A producer's last stored record in a stream. */
export interface ProducerState {
  readonly streamId: number;
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly lastSequence: number;
  readonly lastTimestamp: number;
}

interface RecentBatch extends Queued {
  readonly firstId: number;
  readonly lastId: number;
}

export class IdempotentProducers {
  readonly #histories = lru<string, RecentBatches>(HISTORIES_MAX);
  readonly #shared: boolean;

  constructor(shared: boolean) {
    this.#shared = shared;
  }

  async append(stream: Stream, batch: StampedBatch): Promise<Queued> {
    const publisher = stream.publisher(`${TRANSIENT_PUBLISHER_PREFIX}${batch.stamp.id}`);
    const append = (last: number | undefined): Queued =>
      this.#historyOf(batch.partition, batch.stamp).append(stream, publisher, batch, last);
    try {
      return await publisher.withLastId(append);
    } catch (error) {
      if (!this.#shared || !(error instanceof KafkaError)) throw error;
      // What looks like a gap may have been stored through another listener.
      await publisher.reload();
      return publisher.withLastId(append);
    }
  }

  /** A batch failed before it reached its publisher. If it is the producer's first, the next must not pass it. */
  expectRetry(partition: string, stamp: ProducerStamp): void {
    if (stamp.sequence === 0) this.#historyOf(partition, stamp).openingId = firstIdOf(stamp, 1, undefined);
  }

  byStream(): Map<number, ProducerState[]> {
    const states = this.#histories.values().flatMap(({ state }) => (state === undefined ? [] : [state]));
    return Map.groupBy(states, ({ streamId }) => streamId);
  }

  #historyOf(partition: string, { id }: ProducerStamp): RecentBatches {
    const key = `${partition} ${id}`;
    const history = this.#histories.get(key) ?? new RecentBatches();
    this.#histories.set(key, history);
    return history;
  }
}

/** Of one producer on one partition. */
class RecentBatches {
  #recent: RecentBatch[] = [];
  /** The id that an unknown producer began with, until a batch is stored. Later ones must not pass it. */
  openingId: number | undefined;
  state: ProducerState | undefined;

  append(stream: Stream, publisher: Publisher, batch: StampedBatch, last: number | undefined): Queued {
    const { stamp, records } = batch;
    const firstId = firstIdOf(stamp, records.length, last);
    const lastId = firstId + records.length - 1;
    const retry = { stream, reference: publisher.reference, firstId, records };
    if (last === undefined) this.#open(stamp, firstId);
    else if (firstId <= last) {
      const original = this.#recent.find((recent) => recent.firstId === firstId && recent.lastId === lastId);
      if (original !== undefined) {
        publisher.countDuplicates(records.length);
        return { durable: checked(retry, original.durable) };
      }
      if (!this.#mayBeRetry(firstId, lastId, last)) throw outOfOrder(stamp, last + 1);
      if (lastId <= last) return { durable: confirm(publisher, retry, lastId === last) };
      // It cannot have been stored in part, so its first sequences belong to other records.
      if (publisher.isAtomic(records)) throw outOfOrder(stamp, last + 1);
    }
    const queued = { firstId, lastId, durable: this.#publish(publisher, retry, batch) };
    // They must be consecutive, which they are not after a truncation or the term of another listener.
    if (this.#recent.at(-1)?.lastId !== firstId - 1) this.#recent = [];
    if (this.#recent.push(queued) > BATCHES_KEPT) this.#recent.shift();
    return queued;
  }

  #open(stamp: ProducerStamp, firstId: number): void {
    const openingId = this.openingId ?? firstId;
    if (firstId > openingId && epochOf(openingId) === stamp.epoch) throw outOfOrder(stamp, openingId);
    this.openingId = firstId;
    this.#recent = [];
  }

  /** Whether a batch that is none of the recent ones can be one that was stored, whole or in part, and forgotten. */
  #mayBeRetry(firstId: number, lastId: number, last: number): boolean {
    if (lastId < last && beganMidway(last)) return false;
    if (this.#recent.every((recent) => recent.lastId < firstId)) return true;
    return this.#recent.length < BATCHES_KEPT && this.#recent.every((recent) => recent.firstId > lastId);
  }

  #publish(publisher: Publisher, retry: Retry, { stamp, records, logAppendTime }: StampedBatch): Promise<Appended> {
    return publisher.appendStagedFrom(retry.firstId, records).then(
      async ({ duplicates, firstOffset, splits }) => {
        this.openingId = undefined;
        if (duplicates < records.length) {
          this.state = {
            streamId: retry.stream.streamId,
            producerId: stamp.id,
            producerEpoch: stamp.epoch,
            lastSequence: sequenceOf(retry.firstId + records.length - 1),
            lastTimestamp: records.times?.at(-1) ?? logAppendTime,
          };
        }
        if (duplicates === 0) return { baseOffset: baseOffsetOf(firstOffset, splits), logAppendTime };
        // This throws if the ids were not stored but passed, by a newer epoch on another listener.
        firstIdOf(stamp, records.length, await publisher.lastPublishingId());
        return { ...STORED_BEFORE, baseOffset: await checkOriginal(retry, undefined) };
      },
      (error: unknown) => {
        this.#recent = [];
        // Sequences keep the order. The publisher would also hold back a new epoch.
        publisher.skipRefused();
        return rethrow(error);
      },
    );
  }
}

/** Waits until the original is durable. Its last offset gives its first only if it cannot have been stored in parts. */
async function confirm(publisher: Publisher, retry: Retry, isLatest: boolean): Promise<Appended> {
  const { firstId, records } = retry;
  const isWhole = publisher.isAtomic(records);
  const { lastOffset = NaN } = await publisher.appendStagedFrom(firstId, records).catch(rethrow);
  const first = lastOffset - records.length + 1;
  const baseOffset = await checkOriginal(retry, isLatest && isWhole && first >= 0 ? first : undefined);
  if (isLatest || baseOffset !== undefined) return { ...STORED_BEFORE, baseOffset };
  // A success for clients with several batches in flight. kafkajs, for which it is a failure, retries only its latest.
  throw new KafkaError('DUPLICATE_SEQUENCE_NUMBER', 'the batch is stored, and its offsets are not known');
}

function rethrow(error: unknown): never {
  if (!isMillraceError(error) || error.details.skippedPublishingId === undefined) throw error;
  const rest = error.details.storedRecords === undefined ? '' : ', but the records with later sequences are stored';
  throw new KafkaError(
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    `the producer has passed these sequences with other records${rest}`,
  );
}

async function checked(retry: Retry, durable: Promise<Appended>): Promise<Appended> {
  const appended = await durable;
  return { ...appended, baseOffset: await checkOriginal(retry, appended.baseOffset) };
}
