/** A read of one partition that can go on in the connection's next fetch. It holds memory, but no object or file. */
import type { Clock } from '../../../base/clock.ts';
import type { RecordBatch } from '../../../index.ts';
import {
  type RangePlace,
  RangeRead,
  type ReadSizes,
  readSizesOf,
  SMALLEST_READ,
  type StreamRange,
} from '../../../internal.ts';
import { FRAME_BYTES_TARGET } from '../../../limits/limits.ts';
import type { FetchMemory } from './memory.ts';

/** A batch counts this many times: as frames, as their index, and as the compressed chunk. */
const BATCH_COPIES = 3;

export interface CursorPlace extends RangePlace {
  /** What one fetch takes at most. */
  readonly maxBytes: number;
  /** Whether other consumers fetch the partition too. */
  readonly hasOthers: boolean;
}

interface FirstRead {
  readonly offset: number;
  /** `undefined` if the read found nothing, failed or was halted. */
  readonly records: Promise<RecordBatch | undefined>;
}

/** Reads under way. Consumers that one append has woken have the same range, and share the read of its first batch. */
const firstReads = new WeakMap<StreamRange, FirstRead>();

export class Cursor {
  readonly epoch: number;
  /** Where the consumer goes on. */
  offset: number;
  /** Read and not yet sent. Never empty. */
  records: RecordBatch | undefined;
  /** Set at the end: there is no record from `offset` to here. */
  gapEnd: number | undefined;
  failure: { readonly error: unknown } | undefined;
  isLoading: boolean = false;
  /** Monotonic time at which it last began to load, or gave records. */
  usedAt: number = 0;
  /** Not a promise, on which every fetch that passes a hanging read would leave a reaction. */
  onLoaded: (() => void) | undefined;
  readonly #place: CursorPlace;
  readonly #sizes: ReadSizes;
  #read: RangeRead | undefined;
  #isClosed = false;
  readonly #memory: FetchMemory;
  readonly #clock: Clock;
  #chargedBytes = 0;

  constructor(place: CursorPlace, memory: FetchMemory, clock: Clock) {
    this.epoch = place.range.epoch;
    this.offset = place.offset;
    this.#place = place;
    this.#memory = memory;
    this.#clock = clock;
    this.#sizes = Cursor.fits(place, memory) ? readSizesOf(place, place.maxBytes) : SMALLEST_READ;
    this.#charge(FRAME_BYTES_TARGET);
  }

  /** Whether there is memory to read ahead. Otherwise a cursor reads one chunk at a time. */
  static fits(place: CursorPlace, memory: FetchMemory): boolean {
    const { readBytes, prefetchBytes } = readSizesOf(place, place.maxBytes);
    return (2 + BATCH_COPIES) * readBytes + prefetchBytes <= memory.cursorRoom;
  }

  /** Sets `records`, `gapEnd` or `failure`, unless one is set. The stream is known to be durable up to `end`. */
  load(end: number): void {
    if (this.isLoading || (this.records ?? this.gapEnd ?? this.failure) !== undefined) return;
    this.isLoading = true;
    this.usedAt = this.#clock.monotonic();
    void this.#load(end);
  }

  /** The first `count` of `records` were encoded. */
  consume(records: RecordBatch, count: number): void {
    this.offset = records.offset(count - 1) + 1;
    this.records = count < records.length ? records.rest(count) : undefined;
    this.usedAt = this.#clock.monotonic();
  }

  close(): void {
    this.onLoaded = undefined;
    this.#isClosed = true;
    this.#memory.cursorBytes -= this.#chargedBytes;
    this.#chargedBytes = 0;
    this.#read?.close();
  }

  async #load(end: number): Promise<void> {
    try {
      const { range, offset, hasOthers } = this.#place;
      const mayShare = hasOthers && this.offset === offset && this.#sizes.prefetchBytes === 0;
      const shared = mayShare ? firstReads.get(range) : undefined;
      if (shared?.offset === offset) this.records = await shared.records;
      this.records ??= await (mayShare ? this.#share() : this.#next(true));
      if (this.records === undefined) this.gapEnd = end;
      if (!this.#isClosed) this.#charge(this.records?.frameBytes ?? 0);
    } catch (error) {
      this.failure = { error };
    }
    this.isLoading = false;
    this.onLoaded?.();
  }

  #share(): Promise<RecordBatch | undefined> {
    const { range, offset } = this.#place;
    const records = this.#next(false).finally(() => firstReads.delete(range));
    firstReads.set(range, { offset, records: records.catch(() => undefined) });
    return records;
  }

  /** `reuse`, in the first call: whether a batch may overwrite the one before it. */
  async #next(reuse: boolean): Promise<RecordBatch | undefined> {
    if (this.#isClosed) return undefined;
    this.#read ??= new RangeRead(this.#place, this.offset, this.#sizes, reuse);
    const next = await this.#read.next();
    return next.done === true ? undefined : next.value;
  }

  /** The memory of the largest batch is used again, so the charge never falls. */
  #charge(batchBytes: number): void {
    const { readBytes, prefetchBytes } = this.#sizes;
    const more = Math.max(0, 2 * readBytes + prefetchBytes + BATCH_COPIES * batchBytes - this.#chargedBytes);
    this.#chargedBytes += more;
    this.#memory.cursorBytes += more;
  }
}
