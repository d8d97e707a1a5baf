/** Takes the batch of one partition from the wire into its stream. Nothing is appended unless all of it is valid. */
import { LoopShare } from '../../../base/loop-share.ts';
import { Semaphore } from '../../../base/semaphore.ts';
import type { Stream } from '../../../index.ts';
import type { GroupSplit, StagedRecords } from '../../../internal.ts';
import { KIB, MIB, STREAM_NAME_BYTES_MAX } from '../../../limits/limits.ts';
import { memoryPlan } from '../../../limits/memory-budget.ts';
import type { BrokerContext } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { noteMessageLimit } from '../notices.ts';
import { MESSAGE_BYTES_DEFAULT } from '../options.ts';
import { CODEC } from '../records/batch-format.ts';
import { readBatch, stampOf } from '../records/batch-reader.ts';
import { readRecords } from '../records/record-reader.ts';
import type { Topic } from '../topics/topic.ts';
import { baseOffsetOf, type Queued } from './appended.ts';
import { IdempotentProducers, type ProducerState } from './idempotent-producers.ts';

/** Bounds the memory of all batches from their decoding until they are durable. */
const BUDGET_BYTES: number = 128 * MIB;
/** What a batch costs however small it is: about the memory of its promises, and the time of copying so many bytes. */
export const BATCH_COST: number = 4 * KIB;

export interface SentBatch {
  readonly topic: Topic;
  readonly index: number;
  readonly stream: Stream;
  readonly bytes: Buffer;
  /** Of the request. */
  readonly version: number;
  /** Drops the batch if it still waits for room. */
  readonly signal?: AbortSignal | undefined;
}

export class BatchAppender {
  readonly loopShare: LoopShare = new LoopShare();
  readonly #context: BrokerContext;
  readonly #budget: Semaphore;
  readonly #producers: IdempotentProducers;

  constructor(context: BrokerContext, budgetBytes: number = Math.min(BUDGET_BYTES, memoryPlan().kafkaBytes)) {
    this.#context = context;
    this.#budget = new Semaphore(budgetBytes, 'overdraw');
    this.#producers = new IdempotentProducers(context.shared);
  }

  /** Waits while too many bytes are not durable yet. */
  async queue({ topic, index, stream, bytes, version, signal }: SentBatch): Promise<Queued> {
    // A limit that nobody chose is worth a word only once a producer relies on it.
    if (topic.maxMessageBytes !== MESSAGE_BYTES_DEFAULT || bytes.length > stream.maxRecordBytes) {
      noteMessageLimit(this.#context.settings, topic, stream.maxRecordBytes);
    }
    const batch = readBatch(bytes, version, topic.maxMessageBytes);
    const { maxDecompressedBytes } = this.#context.settings;
    const reserved = batch.codec === CODEC.none ? bytes.length : maxDecompressedBytes;
    if (!(await this.#budget.acquire(reserved, signal))) {
      throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the connection ended while the batch waited for room');
    }
    try {
      const rules = {
        maxDecompressedBytes,
        maxRecordBytes: stream.maxRecordBytes,
        needsKeys: stream.config.cleanup === 'compact',
        now: this.#context.clock.now(),
        logAppendTime: topic.logAppendTime,
      };
      const { records, memoryBytes } = await readRecords(batch, rules, this.loopShare);
      const logAppendTime = topic.logAppendTime ? rules.now : -1;
      const partition = `${topic.name} ${index}`;
      const queued =
        batch.producer === undefined
          ? appendPlain(stream, records, logAppendTime)
          : await this.#producers.append(stream, { partition, stamp: batch.producer, records, logAppendTime });
      this.#charge(BATCH_COST + bytes.length + memoryBytes, queued.durable);
      queued.durable.then(() => records.release()).catch(() => undefined);
      return queued;
    } finally {
      this.#budget.release(reserved);
    }
  }

  /** The batch was not queued, and got an error that clients retry. */
  expectRetry(topicName: string, index: number, bytes: Buffer): void {
    const stamp = topicName.length > STREAM_NAME_BYTES_MAX ? undefined : stampOf(bytes);
    if (stamp !== undefined) this.#producers.expectRetry(`${topicName} ${index}`, stamp);
  }

  producersByStream(): Map<number, ProducerState[]> {
    return this.#producers.byStream();
  }

  /** Counts memory against the bound until the promise settles. */
  #charge(bytes: number, until: Promise<unknown>): void {
    const release = (): void => this.#budget.release(bytes);
    this.#budget.charge(bytes);
    until.then(release, release);
  }
}

function appendPlain(stream: Stream, records: StagedRecords, logAppendTime: number): Queued {
  const splits: GroupSplit[] = [];
  const firstOffset = stream.appendOrThrow(records, splits);
  return { durable: firstOffset.then((first) => ({ baseOffset: baseOffsetOf(first, splits), logAppendTime })) };
}
