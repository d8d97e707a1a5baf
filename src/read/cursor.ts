/**
 * This folder reads a stream while flushes, compaction, trims and truncations move or remove its records. A *cursor*
 * walks the stream in either direction and yields *batches*, which are consecutive records that share one buffer.
 *
 * Records are encoded in *frames*, each with consecutive records of one stream. Before its flush, a frame is in the
 * ring, where an index called the *memtable* finds it. Afterwards it is in a chunk of a run. A segment's *footer* lists
 * its chunks, and a *lookup* asks the coordinator which runs hold an offset.
 *
 * Each pass of the cursor does this:
 *
 * 1. It checks for an abort, a closed store and truncations.
 * 2. If the memtable has the next offset, it takes a batch from there. Otherwise a locator (`locator.ts`) makes a
 *    lookup, `plan.ts` chooses the chunks of each run, and `fetch.ts` reads and verifies them. Reading a part of a run
 *    is a *scan*.
 * 3. It moves past each batch, applies the filter (`read-filter.ts`) before any record is built, and yields the rest to
 *    the iterator that the caller holds (`reading.ts`). An empty batch only moves the cursor.
 * 4. At the end of the stream, a follower sleeps until it is woken (`followers.ts`). Where other processes write, one
 *    *watcher* (`watcher.ts`) polls the coordinator for all followers.
 *
 * A read's *place* is how far it has looked, which with a filter may be far beyond its last match.
 *
 * These invariants hold:
 *
 * - A read sees only durable records.
 * - An offset stays in the memtable until the coordinator has its run, so a flush between two passes hides nothing.
 * - A lookup's answer can go out of date. The cursor checks for trims and truncations before each batch of a run, and
 *   makes another lookup if compaction has deleted an object (`lost-objects.ts`). A scan itself does neither.
 * - A truncation reaches the coordinator only with its flush. Until then the runs still list the removed offsets, which
 *   are called *void* and are never delivered.
 * - A truncation of records that the read has delivered fails the read, because other records may take their offsets.
 *   If it removes only records that a filter has dropped, a forward read goes back to its offset instead. That needs
 *   this process to know the offset (`truncations.ts`), and a caller that does not set `PlaceWatch.storesPlace`.
 * - The place is told only when the caller has every match before it.
 *
 * Runs may have *gaps*, which are offsets without records, as after key compaction. A run covers [`firstOffset`,
 * `nextOffset`), but a flushed truncation lowers its `endOffset`, where reading must stop. A record carries the epoch
 * in which it was appended, and a run's epoch is at least that of its records. An *outage* is a failure to reach the
 * database or the object store, which only followers wait out (`outages.ts`).
 *
 * A *request* reads a range of bytes from the object store. It is fast in a directory, and slow in a *bucket* such as
 * S3. A *read-only store* is opened beside the process that writes, and polls for its changes. A *point read* (`get`,
 * in `segment-access.ts`) fetches one record and needs no cursor. `stream-info.ts` counts what a stream holds.
 * docs/internals/decisions/reads.md has the measurements behind the sizes, and rejected designs.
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

/**
 * How many bytes a read takes from the memtable or from a segment at once. A scan in which a filter may skip chunks
 * chooses its own sizes instead (`plan.ts`), whichever of the sizes here it is given.
 */
const READ_BYTES: number = MIB;
/**
 * A short read takes only this many bytes at once. When 64 clients each read 100 records, the 99th percentile of their
 * latency was 413 ms with 1 MiB, and 70 ms with this size.
 */
const READ_BYTES_FEW: number = FRAME_BYTES_TARGET;
/** A read of up to this many records is short. */
const FEW_RECORDS_MAX = 1_024;
/** A backward read first takes this many bytes, and then each time about as many as it has taken so far. */
const READ_BYTES_REVERSE: number = 4 * KIB;
/** A follower holds its matches back for at most this many further bytes, and this many further moves of its cursor. */
const HELD_BYTES_MAX: number = MIB;
const HELD_MOVES_MAX = 64;

/** Passed to `durableNextOffset` in place of a lookup, to learn where the stream ends by the memtable alone. */
export const NOTHING_STORED: StoredRange = { firstOffset: 0, nextOffset: 0, epoch: 0 };

/** The durable records that are in no segment yet. */
export interface UnflushedRecords {
  /** The stream's first offset in the memtable, or `undefined` if the memtable has nothing of the stream. */
  firstOffset(streamId: number): number | undefined;
  /** The first void offset in a lookup that gave the epoch `storedEpoch`, or `Infinity` if none is void. */
  voidFrom(streamId: number, storedEpoch: number): number;
  /**
   * Returns how many truncations of the stream this process knows, and the lowest offset that any but the first `since`
   * of them truncated it to (`Infinity` if there is no such truncation).
   */
  truncations(streamId: number, since: number): { readonly count: number; readonly lowest: number };
  /** Returns durable frames, beginning with the one that covers `offset`, or `undefined` if no frame covers it. */
  read(streamId: number, offset: number, maxBytes: number): Uint8Array | undefined;
  /** Calls `visitor` with each durable frame that may hold offsets in [`from`, `to`). */
  visit(streamId: number, from: number, to: number, visitor: FrameVisitor): void;
  /** Returns the last durable frames that begin below `end`, or `undefined` if no frame does. */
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
  /** Present only if other processes may write to the store. */
  readonly watcher: Watcher | undefined;
  /** Wakes `follower` when the stream changes and when the store closes, until the returned function is called. */
  follow(streamId: number, follower: Follower): () => void;
  /**
   * Pauses reads so that the event loop can turn. All reads of the store count against the same budget, so that a loop
   * of many short reads does not block the event loop either.
   */
  readonly loopShare: LoopShare;
  /** Throws when the store can no longer be read. */
  check(): void;
}

/** How far a filtered read has looked. */
export interface ReadPlace {
  /** The unread records begin at this offset or position. In a backward read they lie below it. */
  readonly next: number;
  /** In a forward read of a stream, no record that was passed has a higher epoch. */
  readonly epoch: number;
  /** The bytes read so far that did not match, plus an estimate in bytes of the other work of passing records. */
  readonly passedBytes: number;
}

/** For a caller that keeps the place of a read, as the HTTP server and `consume` do. */
export interface PlaceWatch {
  /**
   * A filtered read calls this at its start and as it moves, but not while it holds matches back, has a truncation to
   * handle or has yet to find a start by time. If it returns true, the read ends there. The HTTP server bounds the work
   * for one page this way.
   */
  readonly looked: (place: ReadPlace) => unknown;
  /**
   * One past the last record that earlier reads have returned to the caller. A filtered read that starts at a given or
   * stored offset otherwise assumes that they have returned the record just before it.
   */
  readonly returnedEnd?: number | undefined;
  /**
   * Whether the caller stores the place. A truncation below the place then fails the read, and a trim that overtakes it
   * is reported even before its first match.
   */
  readonly storesPlace?: boolean;
}

/** The stream that a cursor reads, with the hooks of whoever started the read. */
export interface CursorTarget {
  readonly streamId: number;
  readonly name: string;
  /** Called as the cursor moves, with an offset that the stream is now known to have reached. */
  readonly reached?: (nextOffset: number) => void;
  /** Called with the offset at which a forward read that does not follow has found the end of the stream. */
  readonly ended?: (nextOffset: number) => void;
  /** Whether it is known without a lookup that the stream has nothing from `offset` on. */
  readonly endsAt?: (offset: number) => boolean;
  readonly placeWatch?: PlaceWatch | undefined;
  /**
   * Present if a consumer reads. It tells the consumer of tombstones that key compaction removed before it read them.
   */
  readonly expired?: ExpiredTombstones;
  /**
   * How many bytes a forward read takes at once, a multiple of 8. The default is `READ_BYTES`, or `READ_BYTES_FEW` for
   * a short read. A scan in which a filter may skip chunks chooses its own sizes.
   */
  readonly readBytes?: number;
}

/** Where a cursor starts. */
export interface CursorStart {
  readonly offset: number;
  /** The stream's epoch when the offset was chosen. */
  readonly epoch: number;
  /** If true, a trim of this offset is reported. If false, the read silently starts at the oldest record left. */
  readonly exact: boolean;
  /** The log start when the offset was chosen. */
  readonly firstOffset: number;
  /** A forward read drops the records before the first one with this timestamp or a later one. */
  readonly timestamp?: number | undefined;
  /** The read ends just before it would reach this offset, in either direction. */
  readonly endOffset?: number;
  /** The runs from `offset` on, if the caller has just looked them up. They replace the cursor's first lookup. */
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

/**
 * The loop of one read. It applies the filter, counts the limit and retries failures. Its direction, `Forward` or
 * `Backward`, knows where the read stands and gets the next batches.
 */
class Cursor {
  readonly source: BatchSource;
  readonly target: CursorTarget;
  readonly start: CursorStart;
  readonly options: BatchReadOptions;
  readonly halt: Halt;
  readonly filter: ReadFilter | undefined;
  /**
   * Buffers that each batch is decoded into, overwriting the previous batch. They are used only if the caller allows
   * that, and never with `held`, whose batch must stay valid while later ones are read.
   */
  readonly memory: BatchMemory | undefined;
  readonly truncationWatch: TruncationWatch;
  /** Present only for a follower with a filter. See `HeldBatch`. */
  readonly held: HeldBatch | undefined;
  /** How many truncations of the stream this process knew at the last check. The cursor has handled them all. */
  truncations: number;
  /**
   * How many more records `options.limit` allows. The cursor does not stop at 0: the caller's iterator ends the read.
   */
  left: number;
  readonly #direction: Forward | Backward;

  constructor(source: BatchSource, target: CursorTarget, start: CursorStart, options: BatchReadOptions, halt: Halt) {
    this.source = source;
    this.target = target;
    this.start = start;
    this.options = options;
    this.halt = halt;
    this.filter = ReadFilter.of(options);
    this.truncationWatch = new TruncationWatch(source, target.streamId, start);
    this.truncations = countTruncations(source, target);
    this.left = options.limit ?? Infinity;
    const direction = options.reverse === true ? new Backward(this) : new Forward(this);
    const holdsBack = direction instanceof Forward && this.filter !== undefined && options.follow === true;
    this.#direction = direction;
    this.held = holdsBack ? new HeldBatch(this, direction, this.filter) : undefined;
    this.memory = (options.reuse === true || halt.reusesMemory) && !holdsBack ? new BatchMemory() : undefined;
  }

  *batches(): Steps<RecordBatch> {
    const { source, target, held } = this;
    const { follower } = this.halt;
    const { signal, follow, onCaughtUp } = this.options;
    const direction = this.#direction;
    const forget = follow === true && signal !== undefined ? onAbort(signal, () => follower.wake()) : undefined;
    const leave = follow === true ? source.follow(target.streamId, follower) : undefined;
    const watch = follow === true ? source.watcher?.watch(target.streamId, follower) : undefined;
    const locator = watch ?? new DirectLocator(source, target.streamId, follower, this.start.found);
    const lostObjects = new LostObjects(source.coordinator);
    const retries = new OutageRetries(source.outages, follow, this.halt);
    try {
      const pause = source.loopShare.pause(READ_COST);
      if (pause !== undefined) yield pause;
      if (this.#tellPlace()) return;
      while (direction instanceof Backward || direction.from < direction.to) {
        let before: number;
        let runs: RunBatches | undefined;
        try {
          if (this.#endsHere()) return;
          before = direction.from;
          follower.look();
          const firstInMemory = source.tail.unflushed.firstOffset(target.streamId) ?? Infinity;
          if (direction.nextToRead < firstInMemory) runs = direction.readRuns(locator);
          if (yield* this.#pass(runs, lostObjects, retries)) return;
        } catch (error) {
          if (held !== undefined) yield* held.release(false);
          yield lostObjects.lookAgain(error).catch((failure: unknown) => retries.waitOut(failure));
          continue;
        } finally {
          close(runs);
        }
        // The rest of the loop is about the stream's moving end, which a backward read never meets.
        if (direction instanceof Backward) continue;
        retries.succeeded();
        if (this.#mayGoBack()) continue;
        if (held !== undefined) yield* held.step(undefined, this.left <= 0);
        if (this.#tellPlace()) return;
        if (onCaughtUp !== undefined && direction.noteCaughtUp()) yield Promise.resolve(onCaughtUp(direction.from));
        // `hasMore` is true whenever records of any stream may have been removed since the lookup began. A read that
        // has reached its end ignores that, because it would never end if something were removed during every slow
        // lookup.
        const isDone = follow !== true && direction.from === before && before >= direction.seenEnd;
        if ((!isDone && locator.hasMore(before, direction.from)) || this.wasTruncated(this.truncations)) continue;
        if (follow !== true) return target.ended?.(direction.from);
        if (held !== undefined) yield* held.release(true);
        yield locator.sleep();
      }
    } finally {
      if (watch !== undefined) source.watcher?.leave(watch);
      forget?.();
      leave?.();
    }
  }

  /** Whether this process has learned of a truncation of the stream since it had counted `since` truncations. */
  wasTruncated(since: number): boolean {
    return countTruncations(this.source, this.target) !== since;
  }

  /**
   * How many records may have to be read to deliver `records`. A filter by key or value may drop any number of them.
   */
  recordsToRead(records: number): number {
    return this.filter?.isByContent === true ? Infinity : records;
  }

  /** Makes a batch of the records with offsets in [`from`, `to`) out of frames of the memtable. */
  decode(frames: Uint8Array, from: number, to: number): RecordBatch {
    const origin = { name: `the memtable of ${this.target.name}`, baseOffset: 0 };
    return RecordBatch.decode(frames, origin, from, to, this.memory);
  }

  /**
   * Yields the wanted records of `runs`, or without `runs` those of the next batch in the memtable. Returns whether the
   * read has ended. This is a generator of its own because a suspended generator keeps its variables: as a part of
   * `batches`, it would keep the last batch in memory for as long as a follower sleeps.
   */
  *#pass(runs: RunBatches | undefined, lostObjects: LostObjects, retries: OutageRetries): Steps<RecordBatch, boolean> {
    const { loopShare } = this.source;
    const direction = this.#direction;
    let batch = runs === undefined ? direction.readMemory() : (yield* wait(runs.next())).value;
    for (; batch !== undefined; batch = runs && (yield* wait(runs.next())).value) {
      lostObjects.found();
      retries.succeeded();
      // An empty batch that does not move the cursor says that removed offsets are about to be reported to the caller,
      // by a callback or an error. A held batch lies before them, so it must be delivered first.
      const isBeforeGap = batch.nextOffset === direction.from;
      const asked = this.#take(batch);
      if (this.held !== undefined) yield* this.held.step(asked, isBeforeGap || this.left <= 0);
      else if (asked !== undefined) yield direction.deliver(asked);
      if (this.#tellPlace() || (direction.from > 0 && direction.from >= direction.to)) return true;
      const pause = batch.length > 0 ? loopShare.pause(batch.frameBytes) : this.filter && loopShare.pause(READ_COST);
      if (pause !== undefined) yield pause;
      if (this.#mayGoBack()) return false;
      if (this.#endsHere()) return true;
    }
    return false;
  }

  /**
   * Whether the read is known to be at its end without a lookup. Throws if the read was aborted, the store cannot be
   * read, or a truncation has removed records that it has delivered.
   */
  #endsHere(): boolean {
    checkReadable(this.source, this.options.signal, this.halt);
    const { count, lowest } = this.source.tail.unflushed.truncations(this.target.streamId, this.truncations);
    this.held?.dropFrom(lowest);
    if (lowest < this.#direction.deliveredEnd) throw truncated(this.target, this.#direction.deliveredEnd);
    this.truncations = count;
    return this.#direction.endsHere(lowest);
  }

  /**
   * Whether a filtered read has a truncation to handle, which may take it back. It handles that only at the beginning
   * of a pass, because the rest of the current pass would move it forwards again.
   */
  #mayGoBack(): boolean {
    return this.filter !== undefined && this.wasTruncated(this.truncations);
  }

  /** Moves the cursor past a batch, which is in ascending order, and returns the records that the caller asked for. */
  #take(batch: RecordBatch): RecordBatch | undefined {
    const inRange = this.#direction.movePast(batch);
    const asked = inRange && (this.filter?.apply(inRange) ?? inRange);
    this.target.reached?.(batch.nextOffset);
    if (asked === undefined || asked.length === 0) return undefined;
    // The records of a batch share one buffer, so transferring it to another thread would empty them all. The ban is
    // set on delivery, not on decoding, because it is permanent and point reads decode batches too: their cache frees a
    // buffer by detaching it, which the ban would prevent.
    asked.forbidTransfer();
    this.left -= asked.length;
    return asked;
  }

  /** Tells `target.placeWatch` how far a filtered read has looked. Returns whether the read is to end here. */
  #tellPlace(): boolean {
    const { filter } = this;
    if (filter === undefined || this.held?.batch !== undefined) return false;
    const watch = this.target.placeWatch;
    const next = this.#direction.place;
    if (watch === undefined || next === undefined || this.#mayGoBack()) return false;
    return watch.looked({ next, epoch: this.truncationWatch.epoch, passedBytes: filter.passedBytes }) === true;
  }
}

/**
 * Reads towards newer records. It stands just before `from`: each lower offset has been delivered, held back, dropped
 * by the filter or skipped, and [`from`, `to`) is left to read. `movePast` raises `from`, and `#goBack` lowers it.
 */
class Forward {
  from: number;
  readonly to: number;
  /**
   * One past the stream's last durable offset as of the last lookup or read of the memtable, and `Infinity` before the
   * first.
   */
  seenEnd: number = Infinity;
  readonly #cursor: Cursor;
  /** A read that starts at a time drops records until it finds one with this timestamp or a later one. */
  #startTimestamp: number | undefined;
  /** The offset of the record with which that search has ended. */
  #soughtOffset: number = -1;
  /** With a filter, one past the last match that the caller has, also from the read that this one continues. */
  #matchedEnd: number;
  /**
   * After the first record, a trim that overtakes the read is reported. Before it, the read silently starts at the
   * oldest record left, unless its start is `exact` or its caller stores the place.
   */
  #hasDelivered: boolean = false;
  /** The place with which the caller's `onCaughtUp` was last called, or -1 if it is due at any place. */
  #toldPlace: number = -1;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
    this.from = cursor.start.offset;
    this.to = cursor.start.endOffset ?? Infinity;
    this.#matchedEnd = cursor.target.placeWatch?.returnedEnd ?? (cursor.start.exact ? this.from : 0);
    this.#seek(cursor.start.timestamp);
  }

  get nextToRead(): number {
    return this.from;
  }

  /** A truncation to an offset below this one fails the read, because it removes records that count as delivered. */
  get deliveredEnd(): number {
    const { filter, target } = this.#cursor;
    return filter === undefined || target.placeWatch?.storesPlace === true ? this.from : this.#matchedEnd;
  }

  /** Where another read could go on, or `undefined` if this one has not found its start yet. */
  get place(): number | undefined {
    if (this.#startTimestamp !== undefined) return undefined;
    return Math.min(this.from, Math.max(this.to, this.#cursor.start.offset));
  }

  /**
   * Goes back to `truncatedAt` if the cursor has passed it. Returns whether `target.endsAt` says that the stream ends
   * here. A read with `follow` or `onCaughtUp` does not take this shortcut.
   */
  endsHere(truncatedAt: number): boolean {
    const { options, target } = this.#cursor;
    if (truncatedAt < this.from) this.#goBack(truncatedAt);
    if (options.follow === true || options.onCaughtUp !== undefined || target.endsAt?.(this.from) !== true)
      return false;
    target.ended?.(this.from);
    return true;
  }

  /** Moves behind the batch, and returns its records below `to`, or `undefined` if all lie before the start time. */
  movePast(batch: RecordBatch): RecordBatch | undefined {
    const timestamp = this.#startTimestamp;
    this.from = batch.nextOffset;
    const index = timestamp === undefined ? 0 : batch.indexOfTimestamp(timestamp);
    if (index < 0) return undefined;
    if (timestamp !== undefined) {
      this.#soughtOffset = batch.offset(index);
      this.#seek(undefined);
    }
    const rest = batch.rest(index);
    const inRange = this.from > this.to ? rest.first(rest.countBefore(this.to)) : rest;
    if (inRange.length > 0) this.#cursor.truncationWatch.delivered(inRange);
    return inRange;
  }

  /** Returns the batch as the caller gets it: with `caughtUp` set if it reaches the end of the stream. */
  deliver(asked: RecordBatch): RecordBatch {
    this.#hasDelivered = true;
    if (this.#cursor.filter !== undefined) this.#matchedEnd = asked.offset(asked.length - 1) + 1;
    return asked.nextOffset >= this.seenEnd ? asked.atEnd() : asked;
  }

  /** Returns true once for each place at which the read catches up, when `onCaughtUp` is due. */
  noteCaughtUp(): boolean {
    const cursor = this.#cursor;
    if (this.from === this.#toldPlace || this.from < this.seenEnd || cursor.wasTruncated(cursor.truncations))
      return false;
    this.#toldPlace = this.from;
    return true;
  }

  /**
   * Called when a follower with a filter reaches the end of the stream. If it has moved past any record, it counts as
   * having delivered one, so that a trim which overtakes it later is reported even though no record has matched.
   */
  keptUp(): void {
    if (this.#startTimestamp === undefined && this.from > this.#cursor.start.offset) this.#hasDelivered = true;
  }

  /** Returns the next batch of the memtable, or `undefined` at the end of its durable records. */
  readMemory(): RecordBatch | undefined {
    const { source, target } = this.#cursor;
    this.seenEnd = source.tail.durableNextOffset(target.streamId, NOTHING_STORED);
    const frames = source.tail.unflushed.read(target.streamId, this.from, this.#readBytes());
    return frames && this.#cursor.decode(frames, this.from, Infinity);
  }

  /** Yields the batches of the runs that one lookup finds. It ends early if a trim or truncation outdates them. */
  async *readRuns(locator: Locator): RunBatches {
    const cursor = this.#cursor;
    const { source, target, options, filter, memory, truncations } = cursor;
    const { expired, streamId } = target;
    const found = await this.#find(locator);
    if (cursor.wasTruncated(truncations)) return;
    if (this.from < found.firstOffset) {
      // The empty batch releases the held records, which the caller must have before it hears of the trim.
      if (cursor.held?.batch !== undefined) yield RecordBatch.empty(this.from);
      yield this.#skipTo(found.firstOffset);
    }
    const limit = cursor.recordsToRead(cursor.left);
    const prefetch = source.segments.prefetch(found.runs, { from: this.from, to: this.to, limit, filter });
    for (const stored of found.runs) {
      const voidFrom = source.tail.unflushed.voidFrom(streamId, found.epoch);
      const run = voidFrom < stored.endOffset ? { ...stored, endOffset: voidFrom } : stored;
      const { from } = this;
      if (run.endOffset <= from) return;
      const isPlain = isReadAsUnfiltered(run, filter);
      // If the filter's times skip none of its chunks, the run is scanned without an end. Each batch then ends where
      // its chunk does, even in a gap beyond `to`. `movePast` drops the records from `to` on.
      const to = isPlain ? Infinity : this.to;
      const batches =
        (options.follow === true && isPlain ? source.watcher?.scan(run, from, prefetch) : undefined) ??
        source.segments.scan(run, from, { to, reverse: false, filter, memory, readBytes: this.#readBytes(), prefetch });
      for await (const batch of batches) {
        if (await locator.isOvertaken(Math.max(this.from, batch.firstOffset))) return;
        if (cursor.wasTruncated(truncations)) return;
        assert(batch.nextOffset > this.from, 'a batch moves on');
        if (filter !== undefined && batch.length === 0) cursor.truncationWatch.skipped(batch.nextOffset, found.epoch);
        if (expired?.isIn(batch, this.from) !== true) yield batch;
        else yield* expired.around(batch, this.from, this.to, filter !== undefined);
      }
      if (cursor.wasTruncated(truncations)) return;
      if (run.endOffset <= this.from) continue;
      // The run's last offsets have no records, as after key compaction. An empty batch moves the cursor past them.
      const rest = RecordBatch.empty(run.endOffset);
      yield* expired?.around(rest, this.from, this.to, filter !== undefined) ?? [rest];
    }
  }

  async #find(locator: Locator): Promise<FoundRuns> {
    const { source, target, start, options, truncationWatch } = this.#cursor;
    // The memtable is also asked before the lookup. A flush may empty it after the coordinator has answered, and then
    // neither the answer nor the memtable would show those records.
    const inMemory = source.tail.durableNextOffset(target.streamId, NOTHING_STORED);
    const found = await locator.find(this.from);
    this.seenEnd = Math.max(inMemory, source.tail.durableNextOffset(target.streamId, found));
    // The next pass handles a truncation that this process knows of. Of any other, the offset is unknown.
    if ((await truncationWatch.wasTruncated(found)) && !this.#cursor.wasTruncated(this.#cursor.truncations))
      throw truncated(target, this.from);
    if (target.expired !== undefined) await target.expired.look(found, !start.exact && !this.#hasDelivered);
    if (options.signal?.aborted === true) throw readAborted(options.signal);
    return found;
  }

  /**
   * Handles a trim that has overtaken the read: throws, or returns an empty batch that moves the cursor to the log
   * start. If no segment holds the log start yet, the next pass finds it in the memtable.
   */
  #skipTo(firstOffset: number): RecordBatch {
    const { target, start, options } = this.#cursor;
    if (start.exact || this.#hasDelivered || target.placeWatch?.storesPlace === true) {
      if (!skipsTrimmed(options)) throw trimmed(target, this.from, firstOffset);
      options.skipped?.(this.from, Math.min(firstOffset, this.to));
    }
    return RecordBatch.empty(firstOffset);
  }

  /** Handles a truncation that has removed only records which the caller never got. */
  #goBack(offset: number): void {
    const { start, truncationWatch } = this.#cursor;
    this.from = offset;
    this.#toldPlace = -1;
    truncationWatch.skipped(offset, truncationWatch.epoch);
    if (offset <= this.#soughtOffset) this.#seek(start.timestamp);
  }

  #seek(timestamp: number | undefined): void {
    this.#startTimestamp = timestamp;
    if (this.#cursor.filter !== undefined) this.#cursor.filter.sought = timestamp ?? Infinity;
  }

  #readBytes(): number {
    const records = Math.min(this.#cursor.recordsToRead(this.#cursor.options.limit ?? Infinity), this.to - this.from);
    return this.#cursor.target.readBytes ?? (records <= FEW_RECORDS_MAX ? READ_BYTES_FEW : READ_BYTES);
  }
}

/**
 * Reads towards older records, and never follows. It stands just above `to - 1`: each offset from `to` up to the start
 * has been delivered, dropped by the filter or found removed, and [`from`, `to`) is left to read. Only `to` moves.
 */
class Backward {
  readonly from: number;
  to: number;
  /** One past the first record delivered, which is the newest, or 0 before. A truncation below it fails the read. */
  deliveredEnd: number = 0;
  readonly #cursor: Cursor;
  /**
   * The bytes read so far. Requests grow with them, so a short read fetches little and a long one needs few requests.
   */
  #takenBytes: number = 0;
  /** The stream's latest epoch that is known to have left the delivered records in place. */
  #epoch: number;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
    this.from = (cursor.start.endOffset ?? -1) + 1;
    this.to = cursor.start.offset;
    this.#epoch = cursor.start.epoch;
  }

  get nextToRead(): number {
    return this.to - 1;
  }

  /** Another read could go on with the records below this offset. */
  get place(): number {
    return Math.max(this.to, Math.min(this.from, this.#cursor.start.offset));
  }

  /** Leaves out the offsets from `truncatedAt` on, which are gone, and returns whether nothing is left to read. */
  endsHere(truncatedAt: number): boolean {
    this.to = Math.min(this.to, truncatedAt);
    return this.to <= this.from;
  }

  /** Moves below the batch, and returns its records at or above `from`. */
  movePast(batch: RecordBatch): RecordBatch {
    this.to = batch.firstOffset;
    if (batch.length > 0) this.#takenBytes += batch.frameBytes;
    return batch.rest(batch.countBefore(this.from));
  }

  /** Returns the batch as the caller gets it, with the newest record first. */
  deliver(asked: RecordBatch): RecordBatch {
    if (this.deliveredEnd === 0) {
      this.deliveredEnd = asked.offset(asked.length - 1) + 1;
      this.#cursor.truncationWatch.delivered(asked);
    }
    return asked.reversed();
  }

  /** Returns the memtable's last records below `to`. Without any, it returns an empty batch that moves `to` down. */
  readMemory(): RecordBatch {
    const { source, target, filter, left } = this.#cursor;
    const first = source.tail.unflushed.firstOffset(target.streamId) as number;
    // The memtable returns at least one frame, which is enough for a read that wants only one more record.
    const maxBytes = left === 1 && filter === undefined ? 1 : this.#readBytes();
    const frames = source.tail.unflushed.readBefore(target.streamId, this.to, maxBytes);
    if (frames === undefined) return RecordBatch.empty(first);
    const batch = this.#cursor.decode(frames, first, this.to);
    if (batch.length > 0) return batch;
    // Where the recovery of a corrupt WAL gave up records, a frame without records stands for their offsets.
    return RecordBatch.empty(Math.max(first, readFrameHeader(viewOf(frames), 0).firstOffset));
  }

  /** Yields the batches of the runs that one lookup finds. It ends early if a trim or truncation outdates them. */
  async *readRuns(locator: Locator): RunBatches {
    const cursor = this.#cursor;
    const { source, filter, memory, truncations } = cursor;
    const found = await this.#find(locator);
    const from = Math.max(this.from, found.firstOffset);
    const limit = cursor.recordsToRead(cursor.left);
    const prefetch = source.segments.prefetch(found.runs, { from, to: this.to, limit, filter });
    for (const run of found.runs) {
      const scan = { to: this.to, reverse: true, filter, memory, readBytes: this.#readBytes(), prefetch };
      for await (const batch of source.segments.scan(run, from, scan)) {
        if (await locator.isOvertaken(Math.max(this.from, batch.firstOffset))) return;
        if (cursor.wasTruncated(truncations)) return;
        yield batch;
      }
      if (cursor.wasTruncated(truncations)) return;
      // The run's first offsets may have no records, as after key compaction, so no batch has moved `to` below them.
      if (run.firstOffset <= found.firstOffset) this.#endAt(found.firstOffset);
      else this.to = run.firstOffset;
      if (this.to <= this.from) return;
    }
    if (found.runs.length === 0) this.#endAt(found.firstOffset);
  }

  async #find(locator: Locator): Promise<FoundRuns> {
    const { source, target, options, halt, truncationWatch } = this.#cursor;
    const found = await locator.find(this.to, true);
    // Only a higher epoch shows that another process has truncated the stream. That truncation may have removed records
    // which this read has delivered.
    if (found.epoch > this.#epoch && this.deliveredEnd > 0) {
      const above = await source.coordinator.findRuns(target.streamId, this.deliveredEnd - 1, ONE_RUN);
      if (await truncationWatch.wasTruncated(above)) throw truncated(target, this.deliveredEnd);
    }
    this.#epoch = Math.max(this.#epoch, found.epoch);
    checkReadable(source, options.signal, halt);
    return found;
  }

  /** Ends the read at the log start, and reports the offsets that it wanted and a trim has removed since it began. */
  #endAt(firstOffset: number): void {
    const { target, start, options } = this.#cursor;
    const from = Math.max(start.firstOffset, this.from);
    const to = Math.min(this.to, firstOffset);
    this.to = 0;
    if (to <= from) return;
    if (options.onTrimmed === 'error') throw overtaken(target.name, from, to, firstOffset);
    options.skipped?.(from, to);
  }

  #readBytes(): number {
    return Math.max(READ_BYTES_REVERSE, Math.min(READ_BYTES, this.#takenBytes));
  }
}

/**
 * The latest matches of a follower with a filter. The last batch before the end of the stream should have `caughtUp`
 * set, but the cursor only knows that a batch is the last once it has read on to the end without another match. So each
 * batch waits here until the cursor finds the end or the next match. After a short scan that found neither, the batch
 * is delivered without `caughtUp`.
 * Meanwhile `Forward.from` is ahead of the caller, who has only the matches below this batch.
 */
class HeldBatch {
  batch: RecordBatch | undefined;
  readonly #cursor: Cursor;
  readonly #forward: Forward;
  readonly #filter: ReadFilter;
  /** The batch is released when the filter's `passedBytes` reach this, or after this many more moves. */
  #dueBytes: number = 0;
  #movesLeft: number = 0;

  constructor(cursor: Cursor, forward: Forward, filter: ReadFilter) {
    this.#cursor = cursor;
    this.#forward = forward;
    this.#filter = filter;
  }

  /**
   * Called after each move of the cursor, with the matches that it found. New matches release the held batch and take
   * its place. Nothing stays held if the read has caught up or reached its end, if the short scan is over, or if the
   * cursor says `mustRelease`.
   */
  *step(matches: RecordBatch | undefined, mustRelease: boolean): Steps<RecordBatch> {
    if (matches !== undefined) {
      yield* this.release(false);
      this.batch = matches;
      this.#dueBytes = this.#filter.passedBytes + HELD_BYTES_MAX;
      this.#movesLeft = HELD_MOVES_MAX;
    } else this.#movesLeft -= 1;
    const { from, to, seenEnd } = this.#forward;
    const isCaughtUp = Math.min(from, to) >= seenEnd;
    if (isCaughtUp) this.#forward.keptUp();
    const isDue = this.#movesLeft <= 0 || this.#filter.passedBytes >= this.#dueBytes;
    if (isCaughtUp || mustRelease || from >= to || isDue) yield* this.release(isCaughtUp);
  }

  /** Drops the matches that a truncation to `offset` has removed. They no longer count towards the limit. */
  dropFrom(offset: number): void {
    if (this.batch === undefined || offset >= this.batch.nextOffset) return;
    const kept = this.batch.before(offset);
    this.#cursor.left += this.batch.length - kept.length;
    this.batch = kept.length > 0 ? kept : undefined;
  }

  *release(isCaughtUp: boolean): Steps<RecordBatch> {
    const { batch } = this;
    this.batch = undefined;
    if (batch !== undefined) yield this.#forward.deliver(isCaughtUp ? batch.atEnd() : batch);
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

/** The error for an `offset` below the log start. `reference` names the consumer that was to resume there. */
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
