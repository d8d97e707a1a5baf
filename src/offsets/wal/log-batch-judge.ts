/**
 * The judge of a batch in a store with a WAL. It checks the batch's conditions just before the batch enters the ring.
 * It writes the consumer offsets as tracking frames beside the records, so that both become durable together.
 */
import type { BatchAppend, BatchJudge, WriteTracking } from '../../append/atomic-batch.ts';
import { endsAfter } from '../../append/expected-offset.ts';
import { isMillraceError, type MillraceError } from '../../errors/millrace-error.ts';
import { beyondLast } from '../../errors/offset-checks.ts';
import { TRACKING_ENTRY, trackingEntryBytes } from '../../record/tracking-format.ts';
import { frameContent, trackingFrameBytes } from '../../record/tracking-frames.ts';
import type { BatchedSet } from './batched-offsets.ts';
import type { StreamTracker } from './tracker.ts';
import type { TrackedStream } from '../../tracking/trackers.ts';

export interface StreamOffsets {
  readonly stream: TrackedStream;
  readonly tracker: StreamTracker;
  readonly offsets: BatchedSet;
}

export class LogBatchJudge implements BatchJudge {
  readonly trackingBytes: number = 0;
  readonly #appends: readonly BatchAppend[];
  readonly #streams: readonly StreamOffsets[];

  constructor(appends: readonly BatchAppend[], streams: readonly StreamOffsets[]) {
    this.#appends = appends;
    this.#streams = streams;
    for (const { tracker, offsets } of streams) {
      tracker.batched.called(offsets);
      for (const [reference, offset] of offsets) {
        this.trackingBytes += trackingFrameBytes(
          trackingEntryBytes({ type: TRACKING_ENTRY.offset, reference, offset }),
        );
      }
    }
  }

  refusal(): MillraceError | undefined {
    const ends = endsAfter(this.#appends);
    if (isMillraceError(ends)) return ends;
    for (const { stream, tracker, offsets } of this.#streams) {
      const end = ends.get(stream) ?? stream.nextOffset;
      for (const offset of offsets.values()) if (offset >= end) return beyondLast(stream.name, offset, end - 1);
      const noRoom = tracker.refusalOf(offsets);
      if (noRoom !== undefined) return noRoom;
    }
    return undefined;
  }

  placed(_firstOffsets: readonly number[], writeTracking: WriteTracking): void {
    for (const { stream, tracker, offsets } of this.#streams) {
      tracker.placeBatch(offsets, (entry) => writeTracking(stream, frameContent([entry])));
    }
  }

  outcome(firstOffsets: number[]): number[] {
    for (const { tracker, offsets } of this.#streams) tracker.batched.durable(offsets);
    return firstOffsets;
  }

  ended(): void {
    for (const { tracker, offsets } of this.#streams) tracker.batchEnded(offsets);
  }
}
