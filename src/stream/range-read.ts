/** Reads from a range that the caller has looked up, with memory that the caller accounts for. */
import { alignUp } from '../base/bytes.ts';
import { FRAME_BYTES_TARGET, MIB } from '../limits/limits.ts';
import { readBatchesFrom } from '../read/cursor.ts';
import { WINDOW_BYTES } from '../read/fetch.ts';
import { Halt } from '../read/halt.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { StreamRange } from './stream-range.ts';
import type { Stream } from './stream.ts';

export interface RangePlace {
  readonly stream: Stream;
  /** As looked up for `offset`. */
  readonly range: StreamRange;
  readonly offset: number;
}

export interface ReadSizes {
  readonly readBytes: number;
  readonly prefetchBytes: number;
}

/** One chunk at a time. */
export const SMALLEST_READ: ReadSizes = { readBytes: FRAME_BYTES_TARGET, prefetchBytes: 0 };

/** For a reader that takes at most `maxBytes` at a time. Near the end it needs neither large reads nor a prefetch. */
export function readSizesOf({ stream, range }: RangePlace, maxBytes: number): ReadSizes {
  const { runs, nextOffset } = range.storedRuns;
  const isFar = runs[0] !== undefined && runs[0].endOffset < nextOffset;
  const wanted = Math.min(MIB, maxBytes, isFar ? Infinity : (runs[0]?.byteLength ?? MIB / 4));
  return {
    readBytes: alignUp(Math.max(1, wanted), FRAME_BYTES_TARGET),
    prefetchBytes: isFar && stream.readParts().context.segments.place === 'bucket' ? WINDOW_BYTES : 0,
  };
}

/** It holds memory, but no object or file. */
export class RangeRead {
  readonly #halt = new Halt();
  readonly #batches: AsyncGenerator<RecordBatch>;

  /** `from`: the offset of the place, or a later one. `reuse`: whether a batch may overwrite the one before it. */
  constructor({ stream, range, offset }: RangePlace, from: number, sizes: ReadSizes, reuse: boolean) {
    const target = { streamId: stream.streamId, name: stream.name, readBytes: sizes.readBytes };
    const { context } = stream.readParts();
    // A reader that keeps up then needs no query for each stream.
    const isFound = context.shared && from === offset && range.storedRuns.runs[0]?.endOffset === range.durableOffset;
    const found = isFound ? range.storedRuns : undefined;
    const start = { offset: from, epoch: range.epoch, firstOffset: range.firstOffset, exact: true, found };
    // At this level, the limit only bounds what is prefetched.
    const options = { reuse, limit: sizes.prefetchBytes === 0 ? 0 : Infinity };
    this.#batches = readBatchesFrom(context, target, start, options, this.#halt);
  }

  /** A batch is never empty. */
  next(): Promise<IteratorResult<RecordBatch>> {
    return this.#batches.next();
  }

  /** Also ends a read that is under way. */
  close(): void {
    this.#halt.set();
    this.#batches.return(undefined).catch(() => undefined);
  }
}
