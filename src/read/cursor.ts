/**
 * Reads a stream in batches, in either direction, across segments and memtable. Each step asks anew where the next
 * offset lies, so flushes, merges and deletions may happen between any two steps: an offset is in the memtable until
 * the coordinator has its run, and an object that was replaced meanwhile is looked up again.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { assert } from '../base/assert.ts';
import { viewOf } from '../base/bytes.ts';
import { type LoopShare, READ_COST } from '../base/loop-share.ts';
import { type Coordinator, type FoundRuns, ONE_RUN } from '../coordinator/coordinator.ts';
import { ADVICE } from '../errors/advice.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_BYTES_TARGET, KIB, MIB } from '../limits/limits.ts';
import type { FrameVisitor } from '../memtable/memtable.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import { RecordBatch } from '../record/record-batch.ts';
import { BatchMemory } from '../record/record-index.ts';
import { TruncationWatch } from './truncation-watch.ts';
import type { ExpiredTombstones } from './expired-tombstones.ts';
import type { Follower } from './followers.ts';
import type { Halt } from './halt.ts';
import { DirectLocator, type Locator } from './locator.ts';
import { LostObjects } from './lost-objects.ts';
import { type Outages, OutageRetries } from './outages.ts';
import { isReadAsUnfiltered } from './plan.ts';
import { type BatchReadOptions, skipsTrimmed } from './read-options.ts';
import type { Removals } from './removals.ts';
import type { SegmentAccess } from './segment-access.ts';
import { batchesOf, close, type Steps, wait } from './steps.ts';
import type { StoredRange } from './stream-info.ts';
import { ReadFilter } from './read-filter.ts';
import type { Watcher } from './watcher.ts';

/** Bytes taken from the memtable or from segments at once. */
const READ_BYTES: number = MIB;
/** The same for few records. With a MiB, 64 clients that each read 100 had a p99 of 413 ms, and with this 70 ms. */
const READ_BYTES_FEW: number = FRAME_BYTES_TARGET;
/** No reader of more is one of few. */
const FEW_RECORDS_MAX = 1_024;
/** In reverse, each read takes about as many bytes as all before it, beginning with these. */
const READ_BYTES_REVERSE: number = 4 * KIB;

export const NOTHING_STORED: StoredRange = { firstOffset: 0, nextOffset: 0, epoch: 0 };

/** The durable records that are in no segment yet. */
export interface UnflushedRecords {
  /** First offset held; `undefined` when none is. */
  firstOffset(streamId: number): number | undefined;
  /** Offsets from there on are void in what the coordinator said of the stream when it was at `storedEpoch`. */
  voidFrom(streamId: number, storedEpoch: number): number;
  /** Counts the stream's truncations; `lowest` is the deepest of those after `since`. */
  truncations(streamId: number, since: number): { readonly count: number; readonly lowest: number };
  /** Durable frames from the one that covers `offset` on; `undefined` when none does. */
  read(streamId: number, offset: number, maxBytes: number): Uint8Array | undefined;
  /** Shows the durable frames that may hold offsets in [`from`, `to`). */
  visit(streamId: number, from: number, to: number, visitor: FrameVisitor): void;
  /** The last durable frames that begin below `end`; `undefined` when none does. */
  readBefore(streamId: number, end: number, maxBytes: number): Uint8Array | undefined;
}

/** What a cursor reads from. */
export interface BatchSource {
  readonly coordinator: Coordinator;
  readonly segments: SegmentAccess;
  readonly tail: {
    readonly unflushed: UnflushedRecords;
    durableNextOffset(streamId: number, stored: StoredRange): number;
  };
  readonly removals: Removals;
  readonly outages: Outages;
  /** Where other processes write. */
  readonly watcher: Watcher | undefined;
  /** Wakes the reader when the stream has more, and when the store closes, until the returned function is called. */
  follow(streamId: number, follower: Follower): () => void;
  /** Of all reads of the store together: a loop of short ones must not starve others either. */
  readonly loopShare: LoopShare;
  /** Throws when the store can no longer be read. */
  check(): void;
}

export interface CursorTarget {
  readonly streamId: number;
  readonly name: string;
  /** Told that the reader is given the records up to `nextOffset`. */
  readonly reached?: (nextOffset: number) => void;
  /** Told where a reading that does not follow has found nothing more. */
  readonly ended?: (nextOffset: number) => void;
  /** Whether it is known without a lookup that the stream has nothing from `offset` on. */
  readonly endsAt?: (offset: number) => boolean;
  /**
   * Whether a filtered reading that has spent `passedBytes` on other records ends early. What is left of it begins at
   * `offset`, or in reverse lies below it.
   */
  readonly givesUp?: ((offset: number, passedBytes: number) => boolean) | undefined;
  /** Of a named consumer. */
  readonly expired?: ExpiredTombstones;
  /** Bytes taken at once, a multiple of 8. By default it depends on the limit. */
  readonly readBytes?: number;
}

/** Where a cursor starts. */
export interface CursorStart {
  readonly offset: number;
  /** The stream's epoch when the offset was chosen. */
  readonly epoch: number;
  /** Whether it matters that this very offset may have been trimmed; otherwise the first one that is left will do. */
  readonly exact: boolean;
  /** The log start when the offset was chosen. */
  readonly firstOffset: number;
  /** Passes over the records in front of the first one with this timestamp or a later one. */
  readonly timestamp?: number | undefined;
  /** The reading ends before this offset, in its direction. */
  readonly endOffset?: number;
  /** The runs from `offset` on, if the reader has just looked them up. Only for a store without a WAL. */
  readonly found?: FoundRuns | undefined;
}

/** Yields every record from `start` on, or with `reverse` below it, in batches that are never empty. */
export function stepsFrom(...given: ConstructorParameters<typeof Cursor>): Steps<RecordBatch> {
  return new Cursor(...given).batches();
}

export function readBatchesFrom(...given: ConstructorParameters<typeof Cursor>): AsyncGenerator<RecordBatch> {
  return batchesOf(stepsFrom(...given));
}

type RunBatches = AsyncGenerator<RecordBatch, undefined>;

class Cursor {
  readonly #source: BatchSource;
  readonly #target: CursorTarget;
  readonly #start: CursorStart;
  readonly #options: BatchReadOptions;
  readonly #halt: Halt;
  readonly #reverse: boolean;
  readonly #truncationWatch: TruncationWatch;
  readonly #memory: BatchMemory | undefined;
  readonly #filter: ReadFilter | undefined;
  /** A filtered follower holds a batch back until it knows whether that is the last, and so is `caughtUp`. */
  readonly #holdsBack: boolean;
  #held: RecordBatch | undefined;
  /** The time of the start, until its record is found. */
  #startTimestamp: number | undefined;
  /** What is left to read is [`#from`, `#to`). The reading moves the one, or in reverse the other. */
  #from: number;
  #to: number;
  /** A truncation below it takes what the reader has had. In reverse it lies behind the first record delivered. */
  #passedEnd: number;
  /** Who has received a record wants the next one; who has not still begins wherever the stream does by then. */
  #hasDelivered: boolean = false;
  /** Where the stream ended at the last look of a forward reading. */
  #seenEnd: number = Infinity;
  /** Whether `onCaughtUp` was called since the last record. */
  #hasToldCaughtUp: boolean = false;
  /** Records that are still wanted. */
  #left: number;
  #takenBytes = 0;
  /**
   * The truncations of this process, and in reverse the epoch of the stream, that removed nothing which was delivered.
   */
  #truncations: number;
  #epoch: number;

  constructor(source: BatchSource, target: CursorTarget, start: CursorStart, options: BatchReadOptions, halt: Halt) {
    this.#source = source;
    this.#target = target;
    this.#start = start;
    this.#options = options;
    this.#halt = halt;
    this.#reverse = options.reverse === true;
    this.#truncationWatch = new TruncationWatch(source.coordinator, source.segments, target.streamId, start);
    this.#filter = ReadFilter.of(options);
    this.#holdsBack = this.#filter !== undefined && options.follow === true;
    this.#memory = (options.reuse === true || halt.reusesMemory) && !this.#holdsBack ? new BatchMemory() : undefined;
    this.#seek(this.#reverse ? undefined : start.timestamp);
    this.#from = this.#reverse ? (start.endOffset ?? -1) + 1 : start.offset;
    this.#to = this.#reverse ? start.offset : (start.endOffset ?? Infinity);
    this.#passedEnd = this.#reverse ? 0 : start.offset;
    this.#left = options.limit ?? Infinity;
    this.#truncations = countTruncations(source, target);
    this.#epoch = start.epoch;
  }

  *batches(): Steps<RecordBatch> {
    const { coordinator, removals, outages, watcher, loopShare } = this.#source;
    const { streamId } = this.#target;
    const { follower } = this.#halt;
    const { signal, follow, onCaughtUp } = this.#options;
    const forget = follow === true && signal !== undefined ? onAbort(signal, () => follower.wake()) : undefined;
    const leave = follow === true ? this.#source.follow(streamId, follower) : undefined;
    const watch = follow === true ? watcher?.watch(streamId, follower) : undefined;
    const locator = watch ?? new DirectLocator(coordinator, removals, streamId, follower, this.#start.found);
    const lostObjects = new LostObjects(coordinator);
    const retries = new OutageRetries(outages, follow, this.#halt);
    try {
      const pause = loopShare.pause(READ_COST);
      if (pause !== undefined) yield pause;
      while (this.#reverse || this.#from < this.#to) {
        const before = this.#from;
        let runs: RunBatches | undefined;
        try {
          if (this.#endsHere()) return;
          follower.look();
          if (!this.#isInMemory()) runs = this.#readRuns(locator);
          if (yield* this.#pass(runs, lostObjects, retries)) return;
        } catch (error) {
          yield* this.#release(false);
          yield lostObjects.lookAgain(error).catch((failure: unknown) => retries.waitOut(failure));
          continue;
        } finally {
          close(runs);
        }
        if (this.#reverse) continue;
        retries.succeeded();
        if (this.#holdsBack) yield* this.#hold(undefined, false);
        if (follow === true && onCaughtUp !== undefined && !this.#hasToldCaughtUp && this.#from >= this.#seenEnd) {
          this.#hasToldCaughtUp = true;
          yield Promise.resolve(onCaughtUp());
        }
        // A removal adds no record. If one came during every slow lookup, the reading would never end.
        const isDone = follow !== true && this.#from === before && before >= this.#seenEnd;
        if ((!isDone && locator.hasMore(before, this.#from)) || this.#wasTruncated(this.#truncations)) continue;
        if (follow !== true) return this.#target.ended?.(this.#from);
        if (this.#holdsBack) yield* this.#release(true);
        yield locator.sleep();
      }
    } finally {
      if (watch !== undefined) watcher?.leave(watch);
      forget?.();
      leave?.();
    }
  }

  /**
   * Yields what the runs have, or without them the next batch in memory. Returns whether the reading has ended. As a
   * part of `batches`, it would keep its last batch while a follower waits.
   */
  *#pass(runs: RunBatches | undefined, lostObjects: LostObjects, retries: OutageRetries): Steps<RecordBatch, boolean> {
    const { loopShare } = this.#source;
    let batch = runs === undefined ? this.#readMemory() : (yield* wait(runs.next())).value;
    for (; batch !== undefined; batch = runs && (yield* wait(runs.next())).value) {
      lostObjects.found();
      retries.succeeded();
      const isGap = batch.nextOffset === this.#from;
      const asked = this.#take(batch);
      if (this.#holdsBack) yield* this.#hold(asked, isGap);
      else if (asked !== undefined) yield asked;
      if ((this.#from > 0 && this.#from >= this.#to) || this.#givesUp()) return true;
      const pause = batch.length > 0 ? loopShare.pause(batch.frameBytes) : this.#filter && loopShare.pause(READ_COST);
      if (pause !== undefined) yield pause;
      if (this.#endsHere()) return true;
    }
    return false;
  }

  /** Whether the end is known without a lookup. Throws when the reading cannot go on. */
  #endsHere(): boolean {
    checkReadable(this.#source, this.#options.signal, this.#halt);
    const { count, lowest } = this.#source.tail.unflushed.truncations(this.#target.streamId, this.#truncations);
    if (lowest < this.#passedEnd) throw truncated(this.#target, this.#passedEnd);
    this.#truncations = count;
    if (this.#reverse) {
      this.#to = Math.min(this.#to, lowest);
      return this.#to <= this.#from;
    }
    if (this.#options.follow === true || this.#target.endsAt?.(this.#from) !== true) return false;
    this.#target.ended?.(this.#from);
    return true;
  }

  #wasTruncated(since: number): boolean {
    return countTruncations(this.#source, this.#target) !== since;
  }

  /** Moves past a batch, which is in forward order, and returns those of its records that were asked for. */
  #take(batch: RecordBatch): RecordBatch | undefined {
    const inRange = this.#reverse ? this.#moveBelow(batch) : this.#moveBehind(batch);
    const asked = inRange && (this.#filter?.apply(inRange) ?? inRange);
    if (asked === undefined || asked.length === 0) return undefined;
    asked.forbidTransfer();
    if (this.#reverse && !this.#hasDelivered) {
      this.#passedEnd = asked.offset(asked.length - 1) + 1;
      this.#truncationWatch.delivered(asked);
    }
    this.#hasDelivered = true;
    this.#hasToldCaughtUp = false;
    this.#left -= asked.length;
    this.#target.reached?.(this.#passedEnd);
    if (this.#reverse) return asked.reversed();
    return asked.nextOffset >= this.#seenEnd ? asked.atEnd() : asked;
  }

  #moveBelow(batch: RecordBatch): RecordBatch {
    this.#to = batch.firstOffset;
    if (batch.length > 0) this.#takenBytes += batch.frameBytes;
    return batch.rest(batch.countBefore(this.#from));
  }

  /** `undefined` while the time of the start is not reached. */
  #moveBehind(batch: RecordBatch): RecordBatch | undefined {
    const timestamp = this.#startTimestamp;
    this.#from = this.#passedEnd = batch.nextOffset;
    const index = timestamp === undefined ? 0 : batch.indexOfTimestamp(timestamp);
    if (index < 0) return undefined;
    if (timestamp !== undefined) this.#seek(undefined);
    const rest = batch.rest(index);
    const inRange = this.#from > this.#to ? rest.first(rest.countBefore(this.#to)) : rest;
    if (inRange.length > 0) this.#truncationWatch.delivered(inRange);
    return inRange;
  }

  #seek(timestamp: number | undefined): void {
    this.#startTimestamp = timestamp;
    if (this.#filter !== undefined) this.#filter.sought = timestamp ?? Infinity;
  }

  #givesUp(): boolean {
    if (this.#filter === undefined || this.#startTimestamp !== undefined || this.#from >= this.#seenEnd) return false;
    return this.#target.givesUp?.(this.#reverse ? this.#to : this.#from, this.#filter.passedBytes) === true;
  }

  /** `isGap`: the reader is about to be told of removed records, and must have the earlier ones first. */
  *#hold(asked: RecordBatch | undefined, isGap: boolean): Steps<RecordBatch> {
    if (asked !== undefined) {
      yield* this.#release(false);
      this.#held = asked;
    }
    const isCaughtUp = Math.min(this.#from, this.#to) >= this.#seenEnd;
    // Who has kept up with records that did not match wants the next one too.
    if (isCaughtUp && this.#startTimestamp === undefined && this.#from > this.#start.offset) this.#hasDelivered = true;
    if (isCaughtUp || isGap || this.#from >= this.#to || this.#left <= 0) yield* this.#release(isCaughtUp);
  }

  *#release(isCaughtUp: boolean): Steps<RecordBatch> {
    const held = this.#held;
    this.#held = undefined;
    if (held !== undefined) yield isCaughtUp ? held.atEnd() : held;
  }

  #readBytes(): number {
    if (this.#reverse) return Math.max(READ_BYTES_REVERSE, Math.min(READ_BYTES, this.#takenBytes));
    const records = Math.min(this.#toRead(this.#options.limit ?? Infinity), this.#to - this.#from);
    return this.#target.readBytes ?? (records <= FEW_RECORDS_MAX ? READ_BYTES_FEW : READ_BYTES);
  }

  /** How many records may have to be read to deliver so many. */
  #toRead(records: number): number {
    return this.#filter?.isByContent === true ? Infinity : records;
  }

  #isInMemory(): boolean {
    const first = this.#source.tail.unflushed.firstOffset(this.#target.streamId) ?? Infinity;
    return (this.#reverse ? this.#to - 1 : this.#from) >= first;
  }

  /** `undefined` at the end. */
  #readMemory(): RecordBatch | undefined {
    const { streamId, name } = this.#target;
    const { tail } = this.#source;
    const origin = { name: `the memtable of ${name}`, baseOffset: 0 };
    if (!this.#reverse) {
      this.#seenEnd = tail.durableNextOffset(streamId, NOTHING_STORED);
      const frames = tail.unflushed.read(streamId, this.#from, this.#readBytes());
      return frames && RecordBatch.decode(frames, origin, this.#from, Infinity, this.#memory);
    }
    const first = tail.unflushed.firstOffset(streamId) as number;
    // One record takes one frame, which is the least that is returned.
    const maxBytes = this.#left === 1 && this.#filter === undefined ? 1 : this.#readBytes();
    const frames = tail.unflushed.readBefore(streamId, this.#to, maxBytes);
    if (frames === undefined) return RecordBatch.empty(first);
    const batch = RecordBatch.decode(frames, origin, first, this.#to, this.#memory);
    // Offsets that a salvage found lost have a frame without records.
    return batch.length > 0
      ? batch
      : RecordBatch.empty(Math.max(first, readFrameHeader(viewOf(frames), 0).firstOffset));
  }

  /** The batches of the runs that one lookup finds. It ends early when a removal has made that answer stale. */
  async *#readRuns(locator: Locator): RunBatches {
    const { segments, watcher, tail } = this.#source;
    const { streamId, expired } = this.#target;
    const reverse = this.#reverse;
    const filter = this.#filter;
    const truncations = this.#truncations;
    const found = await (reverse ? this.#findBelow(locator) : this.#findFrom(locator));
    if (!reverse && this.#from < found.firstOffset) {
      if (this.#held !== undefined) yield RecordBatch.empty(this.#from);
      yield this.#skipTo(found.firstOffset);
    }
    const lowest = Math.max(this.#from, found.firstOffset);
    const limit = this.#toRead(this.#left);
    const prefetch = segments.prefetch(found.runs, { from: lowest, to: this.#to, limit, filter });
    for (const held of found.runs) {
      const voidFrom = reverse ? Infinity : tail.unflushed.voidFrom(streamId, found.epoch);
      const run = voidFrom < held.endOffset ? { ...held, endOffset: voidFrom } : held;
      if (!reverse && run.endOffset <= this.#from) return;
      const from = Math.max(this.#from, lowest);
      const isPlain = !reverse && isReadAsUnfiltered(run, filter);
      // Such a batch covers its chunk, also where that ends in a gap behind the reading's end.
      const to = isPlain ? Infinity : this.#to;
      const batches =
        (this.#options.follow === true && isPlain ? watcher?.scan(run, from, prefetch) : undefined) ??
        segments.scan(run, from, { to, reverse, filter, memory: this.#memory, readBytes: this.#readBytes(), prefetch });
      for await (const batch of batches) {
        if (await locator.isOvertaken(Math.max(this.#from, batch.firstOffset))) return;
        if (this.#wasTruncated(truncations)) return;
        assert(reverse || batch.nextOffset > this.#from, 'a batch moves on');
        if (!reverse && filter !== undefined && batch.length === 0)
          this.#truncationWatch.skipped(batch.nextOffset, found.epoch);
        if (expired?.isIn(batch, this.#from) === true) yield* this.#around(expired, batch);
        else yield batch;
      }
      if (this.#wasTruncated(truncations)) return;
      // The rest of a run may hold no records, after key compaction or a salvage.
      if (reverse) {
        if (run.firstOffset <= found.firstOffset) this.#endAt(found.firstOffset);
        else this.#to = run.firstOffset;
        if (this.#to <= this.#from) return;
      } else if (run.endOffset > this.#from) {
        const rest = RecordBatch.empty(run.endOffset);
        yield* expired === undefined ? [rest] : this.#around(expired, rest);
      }
    }
    if (reverse && found.runs.length === 0) this.#endAt(found.firstOffset);
  }

  async #findFrom(locator: Locator): Promise<FoundRuns> {
    const { tail } = this.#source;
    const { streamId, expired } = this.#target;
    const { signal } = this.#options;
    // Memory first: a flush may empty it after the coordinator has answered.
    const inMemory = tail.durableNextOffset(streamId, NOTHING_STORED);
    const found = await locator.find(this.#from);
    this.#seenEnd = Math.max(inMemory, tail.durableNextOffset(streamId, found));
    if (await this.#truncationWatch.wasTruncated(found)) throw truncated(this.#target, this.#passedEnd);
    if (expired !== undefined) await expired.look(found, !this.#start.exact && !this.#hasDelivered);
    if (signal?.aborted === true) throw readAborted(signal);
    return found;
  }

  async #findBelow(locator: Locator): Promise<FoundRuns> {
    const found = await locator.find(this.#to, true);
    // Only the epoch tells of a truncation by another process.
    if (found.epoch > this.#epoch && this.#hasDelivered) {
      const above = await this.#source.coordinator.findRuns(this.#target.streamId, this.#passedEnd - 1, ONE_RUN);
      if (await this.#truncationWatch.wasTruncated(above)) throw truncated(this.#target, this.#passedEnd);
    }
    this.#epoch = Math.max(this.#epoch, found.epoch);
    checkReadable(this.#source, this.#options.signal, this.#halt);
    return found;
  }

  #around(expired: ExpiredTombstones, batch: RecordBatch): Iterable<RecordBatch> {
    return expired.around(batch, this.#from, this.#to, this.#filter !== undefined);
  }

  /** The reader goes on at the log start, also where that is in no segment yet: it is looked for in memory then. */
  #skipTo(firstOffset: number): RecordBatch {
    if (this.#start.exact || this.#hasDelivered) {
      if (!skipsTrimmed(this.#options)) throw trimmed(this.#target, this.#from, firstOffset);
      this.#options.skipped?.(this.#from, Math.min(firstOffset, this.#to));
    }
    return RecordBatch.empty(firstOffset);
  }

  /** Ends a backward reading at the log start. What it began with below that was removed. */
  #endAt(firstOffset: number): void {
    const from = Math.max(this.#start.firstOffset, this.#from);
    const to = Math.min(this.#to, firstOffset);
    this.#to = 0;
    if (to <= from) return;
    if (this.#options.onTrimmed === 'error') throw overtaken(this.#target.name, from, to, firstOffset);
    this.#options.skipped?.(from, to);
  }
}

export function checkReadable(source: BatchSource, signal: AbortSignal | undefined, halt: Halt): void {
  source.check();
  if (halt.isSet || signal?.aborted === true) throw readAborted(signal);
}

export function readAborted(signal: AbortSignal | undefined): MillraceError {
  return new MillraceError('ERR_MILLRACE_ABORTED', 'the read was aborted', { cause: signal?.reason as unknown });
}

export function countTruncations({ tail }: BatchSource, { streamId }: CursorTarget): number {
  return tail.unflushed.truncations(streamId, Infinity).count;
}

function truncated(target: CursorTarget, offset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_STREAM_TRUNCATED',
    `${target.name}: records below ${offset} were truncated after they were read: resume at the truncation point`,
    { details: { stream: target.name, offset } },
  );
}

/** `reference` names the consumer that was to resume at `offset`. */
export function trimmed(target: CursorTarget, offset: number, firstOffset: number, reference?: string): MillraceError {
  const subject = reference === undefined ? target.name : `consumer ${JSON.stringify(reference)} of ${target.name}`;
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `${subject}: offset ${offset} was removed, the stream starts at ${firstOffset}: ` + ADVICE.offsetRemoved,
    { details: { stream: target.name, offset, firstOffset, ...(reference !== undefined && { reference }) } },
  );
}

function overtaken(stream: string, from: number, to: number, firstOffset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `${stream}: offsets ${from} to ${to - 1} were removed before the backward read reached them: read again`,
    { details: { stream, offset: to - 1, firstOffset } },
  );
}
