/** One partition of one fetch. No method waits: it starts work, and tells the fetch when that has ended. */
import { required } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Semaphore } from '../../../base/semaphore.ts';
import { isMillraceError, MillraceError } from '../../../errors/millrace-error.ts';
import type { RecordBatch } from '../../../index.ts';
import { KafkaError } from '../errors.ts';
import { writeBatch, writeGap } from '../records/batch-writer.ts';
import { Cursor, type CursorPlace } from './cursor.ts';
import type { Interest } from './interests.ts';
import type { KeptCursors } from './kept-cursors.ts';
import { checkLeaderEpoch } from './leader.ts';
import type { FetchMemory } from './memory.ts';
import type { ResponseBuffer } from './response-buffer.ts';
import type { FoundPartition } from './watched-partitions.ts';

/** Milliseconds after which a fetch goes on without a partition whose storage has not answered. */
export const SLOW_AFTER = 500;
/** Milliseconds after which that partition is answered with an error. */
export const STALLED_AFTER = 10_000;

export type PartitionOutcome =
  | { readonly error: unknown }
  | { readonly logStartOffset: number; readonly highWatermark: number; readonly records: readonly Uint8Array[] };

export interface FetchParts {
  readonly clock: Clock;
  readonly memory: FetchMemory;
  readonly cursors: KeptCursors;
  readonly response: ResponseBuffer;
  readonly lookups: Semaphore;
}

export class PartitionFetch {
  readonly wanted: Interest;
  failure: { readonly error: unknown } | undefined;
  readonly #parts: FetchParts;
  /** A lookup or a read has ended. */
  readonly #progressed: () => void;
  #partition: FoundPartition | undefined;
  #cursor: Cursor | undefined;
  #lookingSince: number | undefined;
  #batches: Uint8Array[] = [];
  #bytes = 0;
  /** One past the last record in `#batches`. */
  #offset: number;
  /** If it is beyond `#offset`, there is no record between them. */
  #gapEnd = 0;
  #isFull = false;
  #isClosed = false;

  constructor(wanted: Interest, parts: FetchParts, progressed: () => void) {
    this.#progressed = progressed;
    this.wanted = wanted;
    this.#parts = parts;
    this.#offset = wanted.offset;
  }

  /** Monotonic time since which it waits for storage; `undefined` when it does not. */
  get busySince(): number | undefined {
    return this.#lookingSince ?? (this.#cursor?.isLoading === true ? this.#cursor.usedAt : undefined);
  }

  /** Whether records that it has gathered may have been removed since. */
  get isInDoubt(): boolean {
    return this.#bytes > 0 && this.wanted.watched.removals !== this.#partition?.removals;
  }

  /** Whether it has records to give, has given none yet, and is not slow. */
  get isUnserved(): boolean {
    return this.#bytes === 0 && this.#unread() !== undefined && !this.#hasWaited(SLOW_AFTER);
  }

  /** Looks up the stream's range. Returns false while an earlier lookup runs, whose answer may be too old. */
  look(): boolean {
    if (this.#lookingSince !== undefined) return false;
    this.#lookingSince = this.#parts.clock.monotonic();
    void this.#look();
    return true;
  }

  /** Starts its first read before its turn, if there is memory for that. */
  prime(): void {
    const place = this.#unread();
    try {
      if (place !== undefined && Cursor.fits(place, this.#parts.memory)) this.#load(place);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Encodes records until it has to wait for storage, has reached the end, or has no more room. */
  advance(): void {
    try {
      while (!this.#isFull && !this.#parts.response.isFull) {
        const place = this.#unread();
        if (place === undefined) break;
        const cursor = this.#load(place);
        if (cursor.isLoading) return;
        if (cursor.records === undefined) this.#endOf(cursor);
        else this.#encode(cursor, cursor.records);
      }
      this.#releaseCursor();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Records in front of a failure are returned: the next fetch meets it again. */
  outcome(): PartitionOutcome {
    if (this.#bytes === 0 && this.failure !== undefined) return this.failure;
    if (this.#bytes === 0 && this.#hasWaited(STALLED_AFTER)) {
      const message = `partition ${this.wanted.watched.key}: its storage has not answered a read in time`;
      return { error: new MillraceError('ERR_MILLRACE_UNAVAILABLE', message) };
    }
    const found = this.#partition;
    if (found === undefined) return { logStartOffset: -1, highWatermark: -1, records: [] };
    const { range } = found;
    if (this.#gapEnd > this.#offset && this.#lookingSince === undefined && this.failure === undefined) {
      if (this.#gapEnd === range.durableOffset) this.wanted.finalGap = { offset: this.#offset, found };
      const { response } = this.#parts;
      const gap = writeGap(this.#offset, this.#gapEnd);
      if (response.bytes === 0 || gap.length <= Math.min(response.room, this.#room)) this.#add(gap);
    }
    const highWatermark = Math.max(range.durableOffset, this.#bytes === 0 ? 0 : this.#offset);
    return { logStartOffset: range.firstOffset, highWatermark, records: this.#batches };
  }

  close(): void {
    this.#isClosed = true;
    this.#releaseCursor();
  }

  get #room(): number {
    return this.wanted.maxBytes - this.#bytes;
  }

  #hasWaited(milliseconds: number): boolean {
    return this.#parts.clock.monotonic() >= (this.busySince ?? Infinity) + milliseconds;
  }

  async #look(): Promise<void> {
    const { watched, finalGap } = this.wanted;
    try {
      if (finalGap?.offset === this.#offset && watched.isUnchangedSince(finalGap.found)) {
        this.#adopt(finalGap.found);
        this.#gapEnd = finalGap.found.range.durableOffset;
      } else {
        this.wanted.finalGap = undefined;
        const found = await this.#find();
        if (found === undefined || this.#isClosed) return;
        this.#adopt(found);
      }
    } catch (error) {
      this.#discard();
      this.#fail(error);
    }
    this.#lookingSince = undefined;
    this.#progressed();
  }

  /** `undefined` if the fetch has ended before its turn. */
  async #find(): Promise<FoundPartition | undefined> {
    await this.#parts.lookups.acquire(1);
    try {
      const position = Number.isSafeInteger(this.#offset) ? Math.max(0, this.#offset) : 0;
      return this.#isClosed ? undefined : await this.wanted.watched.find(position);
    } finally {
      this.#parts.lookups.release();
    }
  }

  #adopt(found: FoundPartition): void {
    const { range } = found;
    const { offset, leaderEpoch } = this.wanted;
    const { stream, range: before } = this.#partition ?? found;
    checkLeaderEpoch(leaderEpoch);
    if (stream.streamId !== found.stream.streamId) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION');
    if (offset < range.firstOffset || offset > range.nextOffset) throw new KafkaError('OFFSET_OUT_OF_RANGE');
    if (range.epoch !== before.epoch || range.durableOffset < before.durableOffset) this.#discard();
    this.#partition = found;
  }

  /** Where to read; `undefined` when there is nothing to read, or that is not known now. */
  #unread(): CursorPlace | undefined {
    const range = this.#partition?.range;
    if (range === undefined || this.#lookingSince !== undefined || this.failure !== undefined) return undefined;
    const offset = Math.max(this.#offset, this.#gapEnd);
    if (offset >= range.durableOffset) return undefined;
    const { stream } = required(this.#partition, 'a partition with a range is open');
    const { maxBytes, watched } = this.wanted;
    return { stream, range, offset, maxBytes, hasOthers: watched.subscribers.size > 1 };
  }

  #load(place: CursorPlace): Cursor {
    const { cursors, memory, clock } = this.#parts;
    const cursor = (this.#cursor ??= cursors.take(place) ?? new Cursor(place, memory, clock));
    cursor.onLoaded = this.#progressed;
    cursor.load(place.range.durableOffset);
    return cursor;
  }

  #encode(cursor: Cursor, records: RecordBatch): void {
    const { response, memory } = this.#parts;
    const written = writeBatch(records, {
      maxBytes: Math.min(this.#room, response.room),
      atLeastOne: response.bytes === 0,
      logAppendTime: this.#partition?.topic.logAppendTime === true,
    });
    if (written === undefined) {
      this.#isFull = true;
      response.refuse(this.#room);
    } else if (!memory.admits(written.bytes.length)) {
      this.#isFull = true;
    } else {
      this.#add(written.bytes);
      cursor.consume(records, written.count);
      this.#offset = cursor.offset;
    }
  }

  #add(batch: Uint8Array): void {
    this.#batches.push(...this.#parts.response.add(batch));
    this.#bytes += batch.length;
  }

  /** A read also ends early because of a truncation. Only another lookup tells that from a compacted gap. */
  #endOf({ failure, gapEnd }: Cursor): void {
    if (failure === undefined) this.#gapEnd = required(gapEnd, 'a cursor without records has failed or ended');
    else if (isMillraceError(failure.error, 'ERR_MILLRACE_STREAM_TRUNCATED')) this.#discard();
    else throw failure.error;
    this.#closeCursor();
    this.look();
  }

  #fail(error: unknown): void {
    this.failure = { error };
    this.#closeCursor();
  }

  #discard(): void {
    if (this.#isClosed) return;
    this.#closeCursor();
    if (this.#partition !== undefined) this.#parts.cursors.drop(this.#partition.stream);
    this.#parts.response.discard(this.#bytes);
    this.#batches = [];
    this.#bytes = 0;
    this.#offset = this.wanted.offset;
    this.#gapEnd = 0;
    this.#isFull = false;
  }

  /** A slow read is kept even beyond the bound: it has its memory anyway, and must not start again with each fetch. */
  #releaseCursor(): void {
    if (this.#cursor === undefined) return;
    const { cursors, memory } = this.#parts;
    const stream = this.#unread()?.stream;
    if (stream !== undefined && (memory.mayKeepCursor || this.#hasWaited(SLOW_AFTER)))
      cursors.keep(stream, this.#cursor);
    else this.#cursor.close();
    this.#cursor = undefined;
  }

  #closeCursor(): void {
    this.#cursor?.close();
    this.#cursor = undefined;
  }
}
