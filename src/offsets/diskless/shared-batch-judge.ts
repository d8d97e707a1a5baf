/**
 * The judge of a batch in a store without a WAL. The batch enters the ring unchecked, because only the coordinator
 * knows where streams end. The coordinator checks the conditions when the flush commits, and this class turns its
 * answer into the batch's result or error.
 */
import type { BatchAppend, BatchJudge, NamedStreamState, WriteTracking } from '../../append/atomic-batch.ts';
import { offsetConflict } from '../../append/expected-offset.ts';
import { AssertionError, required } from '../../base/assert.ts';
import type { BatchAnswer, BatchRefusal } from '../../coordinator/batches.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { beyondLast } from '../../errors/offset-checks.ts';
import type { LocalBatch, LocalPart } from '../../flush/local-batches.ts';
import { REFERENCES_MAX } from '../../limits/limits.ts';
import { trackingEntryBytes } from '../../record/tracking-format.ts';
import { frameContent, trackingFrameBytes } from '../../record/tracking-frames.ts';
import { entryOf } from '../pending-offsets.ts';
import type { BatchedOffsetsHold } from './shared-references.ts';
import type { SharedSlotGeneration } from '../../tracking/shared-slot-generation.ts';

/** All that the batch does to one stream. */
interface Part {
  readonly stream: NamedStreamState;
  readonly index: number;
  records: number;
  /** Where the stream must end before the batch. */
  expectedOffset: number | undefined;
  offsets: ReadonlyMap<string, number> | undefined;
}

/**
 * An expected offset that no stream can have. It makes the coordinator refuse a batch whose conditions contradict each
 * other.
 */
const NEVER = -1;

export class SharedBatchJudge implements BatchJudge, LocalBatch {
  /**
   * Offsets are not written to the ring, but their bytes count towards the largest size of a batch, as they do with a
   * WAL.
   */
  readonly trackingBytes: number = 0;
  /** The number of the batch's streams plus the number of its consumer offsets. */
  readonly entries: number;
  parts: readonly LocalPart[] = [];
  readonly #slotGeneration: SharedSlotGeneration;
  readonly #parts = new Map<NamedStreamState, Part>();
  /** The batch's appends. `before` counts the records that earlier appends of this batch add to the same stream. */
  readonly #appends: readonly { part: Part; before: number; expectedOffset: number | undefined }[];
  readonly #holds: BatchedOffsetsHold[] = [];
  #answer: BatchAnswer | undefined;

  constructor(
    appends: readonly BatchAppend[],
    offsets: Iterable<readonly [NamedStreamState, ReadonlyMap<string, number>]>,
    slotGeneration: SharedSlotGeneration,
  ) {
    this.#slotGeneration = slotGeneration;
    this.#appends = appends.map(({ stream, records, expectedOffset }) => {
      const part = this.#partOf(stream);
      const before = part.records;
      part.records += records.length;
      if (expectedOffset !== undefined) {
        const start = expectedOffset - before;
        part.expectedOffset = (part.expectedOffset ?? start) === start ? start : NEVER;
      }
      return { part, before, expectedOffset };
    });
    let entries = 0;
    for (const [stream, stored] of offsets) {
      this.#partOf(stream).offsets = stored;
      entries += stored.size;
      for (const [reference, offset] of stored) this.trackingBytes += trackingEntryBytes(entryOf(reference, offset));
    }
    this.entries = entries + this.#parts.size;
    if (this.#firstWithoutRecords() !== undefined) this.trackingBytes += trackingFrameBytes(0);
  }

  /**
   * Takes a *hold* from one stream's tracker. It keeps call order, by making offsets that the batch's consumers store
   * later wait for the batch. The judge ends the hold once the batch is applied or has failed.
   */
  keepInOrder(hold: BatchedOffsetsHold): void {
    this.#holds.push(hold);
  }

  refusal(): undefined {
    this.#slotGeneration.makeRoom(this.entries);
    return undefined;
  }

  placed(_firstOffsets: readonly number[], writeTracking: WriteTracking): void {
    if (this.#parts.size === 0) return;
    // A batch with only offsets writes no frame, and a slot generation without a frame would never be flushed. So write
    // an empty tracking frame, which the flush drops.
    const stream = this.#firstWithoutRecords();
    if (stream !== undefined) writeTracking(stream, frameContent([]));
    this.parts = Array.from(this.#parts.values(), ({ stream, records, expectedOffset, offsets }) => {
      return { streamId: stream.streamId, localOffset: stream.nextOffset - records, records, expectedOffset, offsets };
    });
    this.#slotGeneration.add(this, this.entries);
    this.#countUnconfirmed(1);
  }

  prepare(): Promise<void> | undefined {
    if (this.#holds.length === 0) return undefined;
    return Promise.all(this.#holds.map((hold) => hold.prepare())).then(() => undefined);
  }

  get isJudged(): boolean {
    return this.#answer !== undefined;
  }

  judged(answer: BatchAnswer): void {
    this.#answer = answer;
    for (const hold of this.#holds) hold.end(answer.refusal === undefined);
    if (answer.refusal === undefined) this.#countUnconfirmed(-1);
  }

  outcome(): number[] {
    if (this.#parts.size === 0) return [];
    const { nextOffsets, refusal } = required(this.#answer, 'a batch is judged before it is durable');
    if (refusal !== undefined) throw refusal.error ?? this.#errorOf(refusal, nextOffsets);
    return this.#appends.map(({ part, before }) => (nextOffsets[part.index] as number) + before);
  }

  ended(): void {
    for (const hold of this.#holds) hold.end(false);
  }

  #countUnconfirmed(sign: 1 | -1): void {
    for (const { stream, records } of this.#parts.values()) {
      stream.unconfirmedRecords = (stream.unconfirmedRecords ?? 0) + sign * records;
    }
  }

  #partOf(stream: NamedStreamState): Part {
    const index = this.#parts.size;
    return this.#parts.getOrInsert(stream, {
      stream,
      index,
      records: 0,
      expectedOffset: undefined,
      offsets: undefined,
    });
  }

  #firstWithoutRecords(): NamedStreamState | undefined {
    const [first] = this.#parts.values();
    return first?.records === 0 ? first.stream : undefined;
  }

  #errorOf({ reason, part: index }: BatchRefusal, nextOffsets: BatchAnswer['nextOffsets']): Error {
    const { stream, records, offsets } = required([...this.#parts.values()][index], 'a refusal names a part');
    const { name, streamId } = stream;
    if (reason === 'deleted') {
      const message = `stream ${name} was deleted before the commit; nothing was stored`;
      return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { stream: name, streamId } });
    }
    if (reason === 'tooManyReferences') {
      const message = `${name} would have more than the maximum of ${REFERENCES_MAX} references: delete some first`;
      const details = { stream: name, limit: REFERENCES_MAX };
      return new MillraceError('ERR_MILLRACE_TOO_MANY_REFERENCES', message, { details });
    }
    for (const { part, before, expectedOffset } of this.#appends) {
      const actual = (nextOffsets[part.index] as number) + before;
      if ((expectedOffset ?? actual) !== actual) return offsetConflict(part.stream.name, expectedOffset ?? 0, actual);
    }
    const end = (nextOffsets[index] as number) + records;
    for (const offset of offsets?.values() ?? []) if (offset >= end) return beyondLast(name, offset, end - 1);
    return new AssertionError(`the coordinator refused a batch (${reason}) that its own answer allows`);
  }
}
