/** Appends to several streams that enter the log in one block, and so become durable together, or not at all. */
import { assert } from '../base/assert.ts';
import { alignUp } from '../base/bytes.ts';
import { ADVICE } from '../errors/advice.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_ALIGNMENT, FRAME_KIND } from '../record/frame-format.ts';
import type { RecordInput } from '../record/record-input.ts';
import { BLOCK_HEADER_BYTES } from '../ring/block-format.ts';
import { blockPayloadMax } from '../ring/geometry.ts';
import type { RingProducer } from '../ring/producer.ts';
import type { FrameAppender, WritableStreamState } from './frame-appender.ts';
import type { GroupContext } from './group-size.ts';
import { exactGroup, type PlaceableGroup } from './record-group.ts';
import type { StagedRecords } from './staged-records.ts';

export interface NamedStreamState extends WritableStreamState {
  readonly name: string;
}

export interface BatchAppend {
  readonly stream: NamedStreamState;
  /** Snapshots with bytes of their own: they may wait for room. */
  readonly records: readonly RecordInput[] | StagedRecords;
  /** The offset that the first record must get. */
  readonly expectedOffset: number | undefined;
}

/** Writes one tracking frame into the batch's block. */
export type WriteTracking = (stream: WritableStreamState, content: Uint8Array) => void;

/** Decides one batch: in its turn where the lane assigns offsets, at the commit where the coordinator does. */
export interface BatchJudge {
  /** An upper bound of the tracking frames that `placed` writes. */
  readonly trackingBytes: number;
  /** Asked in its turn, and again whenever it had to wait for room. With a refusal, nothing is written. */
  refusal(): MillraceError | undefined;
  /** Its records are in the open block, each append in frames of its own, from these offsets of the lane on. */
  placed(firstOffsets: readonly number[], writeTracking: WriteTracking): void;
  /** Called once it is durable. Returns the first offset of each append; throws if the commit refused it. */
  outcome(firstOffsets: number[]): number[] | Promise<number[]>;
  /** Called last on the judge of a batch with consumer offsets, whatever became of it. */
  ended?(): void;
}

export class AtomicBatch {
  /** An upper bound of what it takes in the ring. */
  readonly bytes: number;
  readonly appends: readonly {
    readonly stream: WritableStreamState;
    readonly group: PlaceableGroup;
    readonly oldest: number | undefined;
  }[];
  readonly #judge: BatchJudge;
  readonly #producer: RingProducer;
  readonly #firstOffsets: number[] = [];
  #refusal: MillraceError | undefined;

  /** Throws when a record cannot be taken, or the batch fits no block. */
  constructor(appends: readonly BatchAppend[], judge: BatchJudge, producer: RingProducer, context: GroupContext) {
    let bytes = judge.trackingBytes;
    this.appends = appends.map(({ stream, records }) => {
      const exact = exactGroup(records, context);
      bytes += exact.bytes;
      return { stream, group: exact.group, oldest: exact.oldest };
    });
    this.bytes = alignUp(bytes, FRAME_ALIGNMENT);
    const maxBatchBytes = blockPayloadMax(producer.geometry, BLOCK_HEADER_BYTES);
    if (this.bytes > maxBatchBytes) throw batchTooLarge(this.bytes, maxBatchBytes);
    this.#judge = judge;
    this.#producer = producer;
  }

  /** Whether it has put anything into the ring. */
  get isWritten(): boolean {
    return this.#refusal === undefined && this.bytes > 0;
  }

  readonly recordsOf = (of: object): number =>
    this.appends.reduce((sum, { stream, group }) => sum + (stream === of ? group.length : 0), 0);

  /** Writes all of it, or refuses it. Returns false, with nothing done, when the ring is full. */
  place(appender: FrameAppender, now: number): boolean {
    const producer = this.#producer;
    // Counted only now, because a feed may have been declared while the batch waited.
    let { bytes } = this;
    for (const { stream, group } of this.appends) if (group.length > 0) bytes += appender.feedRoom(stream);
    const maxBatchBytes = blockPayloadMax(producer.geometry, BLOCK_HEADER_BYTES);
    this.#refusal = bytes > maxBatchBytes ? batchTooLarge(bytes, maxBatchBytes) : this.#judge.refusal();
    if (this.#refusal !== undefined) return true;
    appender.finish();
    if (bytes > 0 && producer.reserve(bytes) < 0) return false;
    const block = producer.blockSequence;
    for (const { stream, group } of this.appends) {
      this.#firstOffsets.push(stream.nextOffset);
      // The limit of a batch counts full frames, and must not change with the compression of a stream.
      const { hasSmallFrames = false } = stream;
      stream.hasSmallFrames = false;
      assert(group.place(appender, stream, 0, now) === group.length, 'a batch has room for its records');
      stream.hasSmallFrames = hasSmallFrames;
      appender.finish();
    }
    this.#judge.placed(this.#firstOffsets, (stream, content) => {
      const fits = appender.appendControl(stream, FRAME_KIND.tracking, stream.nextOffset, stream.epoch, content);
      assert(fits, 'a batch has room for its offsets');
    });
    assert(producer.blockSequence === block, 'a batch lies in one block');
    return true;
  }

  /**
   * Called once the log is durable up to the batch. A refusal waits for that too: whoever is told of a conflict can
   * read the records that won, and a crash cannot take them back.
   */
  outcome(): number[] | Promise<number[]> {
    if (this.#refusal !== undefined) throw this.#refusal;
    return this.#judge.outcome(this.#firstOffsets);
  }
}

function batchTooLarge(bytes: number, maxBatchBytes: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_BATCH_TOO_LARGE',
    `batch of ${bytes} bytes, framing included, exceeds the limit of ${maxBatchBytes}: ${ADVICE.batchTooLarge}`,
    { details: { bytes, maxBatchBytes } },
  );
}
