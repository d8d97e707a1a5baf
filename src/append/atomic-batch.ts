/**
 * An atomic batch: appends to several streams that enter the log in one block. A crash keeps all of a block or none, so
 * a batch needs no commit marker, but it must fit one slot. A batch may have conditions, such as the offset that an
 * append expects to get. With a WAL, a *judge* checks them in the batch's turn, so they also hold if it had to wait. In
 * a diskless store, the coordinator checks them at the commit.
 */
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
  /** Copies that share no memory with the caller, because the batch may have to wait for room. */
  readonly records: readonly RecordInput[] | StagedRecords;
  /** The offset that the first record must get. */
  readonly expectedOffset: number | undefined;
}

/** Writes one tracking frame into the batch's block. */
export type WriteTracking = (stream: WritableStreamState, content: Uint8Array) => void;

/**
 * Accepts or refuses one batch, and writes its consumer offsets. With a WAL, it decides in the batch's turn. In a
 * diskless store, the coordinator decides at the commit, and the judge reports the result.
 */
export interface BatchJudge {
  /** An upper bound on the bytes of the tracking frames that `placed` writes. */
  readonly trackingBytes: number;
  /**
   * Returns the error that refuses the batch, if any, and nothing is then written. It is called in the batch's turn,
   * and again after each wait for room.
   */
  refusal(): MillraceError | undefined;
  /**
   * Called when the batch's records are in the open block, each append in frames of its own. `firstOffsets` has the
   * offset that the lane gave to each append's first record.
   */
  placed(firstOffsets: readonly number[], writeTracking: WriteTracking): void;
  /**
   * Called once the batch is durable. Returns the first offset of each append, or throws if the commit refused the
   * batch.
   */
  outcome(firstOffsets: number[]): number[] | Promise<number[]>;
  /** Called last for a batch from `store.batch()`, whether it succeeded or failed. */
  ended?(): void;
}

export class AtomicBatch {
  /** An upper bound on the bytes that the batch takes in the ring, without its entries in feeds. */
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

  /** Throws if a record is invalid or too large, or if the batch exceeds the largest block. */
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

  /** After `place` has returned true: whether the batch wrote anything into the ring. */
  get isWritten(): boolean {
    return this.#refusal === undefined && this.bytes > 0;
  }

  readonly recordsOf = (of: object): number =>
    this.appends.reduce((sum, { stream, group }) => sum + (stream === of ? group.length : 0), 0);

  /**
   * Writes the whole batch or notes its refusal, and returns true. Returns false, with nothing written, if the ring is
   * full.
   */
  place(appender: FrameAppender, now: number): boolean {
    const producer = this.#producer;
    // The room for feed entries is counted only now, because a feed may have been declared while the batch waited.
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
      // A stream with `compression: 'lz4'` normally gets small frames. The batch's size was computed for frames of full
      // size, so that its limit does not depend on compression, and it has no room for the headers of more frames.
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
   * Returns the first offsets, or throws the refusal. The lane calls this once the log is durable up to the batch, even
   * for a refusal. A caller who is told that other records took the expected offset can therefore read those records,
   * and a crash cannot undo them.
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
