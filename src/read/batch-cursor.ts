/**
 * Reads a stream in batches, seamlessly across segments and memtable. Each step asks anew where the next offset lies,
 * so flushes, merges and deletions may happen between any two steps: an offset is in the memtable until the coordinator
 * has its run, and an object that was replaced meanwhile is looked up again.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { assert } from '../base/assert.ts';
import { type LoopShare, READ_COST } from '../base/loop-share.ts';
import type { CompleteCoordinator } from '../coordinator/complete/complete-coordinator.ts';
import type { FoundRuns } from '../coordinator/coordinator.ts';
import { ADVICE } from '../errors/advice.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_BYTES_TARGET, MIB } from '../limits/limits.ts';
import type { FrameVisitor } from '../memtable/memtable.ts';
import { RecordBatch } from '../record/record-batch.ts';
import { BatchMemory } from '../record/record-index.ts';
import { CutWatch } from './cut-watch.ts';
import type { Follower } from './followers.ts';
import type { Halt } from './halt.ts';
import { DirectLocator, type Locator } from './locator.ts';
import { LostObjects } from './lost-objects.ts';
import { type Outages, Patience } from './outages.ts';
import type { BatchReadOptions } from './read-options.ts';
import type { Removals } from './removals.ts';
import type { SegmentAccess } from './segment-access.ts';
import type { Watcher } from './watcher.ts';

/** Bytes taken from the memtable or from segments at once. */
const READ_BYTES: number = MIB;
/** The same for few records. With a MiB, 64 clients that each read 100 had a p99 of 413 ms, and with this 70 ms. */
const READ_BYTES_FEW: number = FRAME_BYTES_TARGET;
/** No reader of more is one of few. */
const FEW_RECORDS_MAX = 1_024;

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
  readonly coordinator: CompleteCoordinator;
  readonly segments: SegmentAccess;
  readonly tail: { readonly unflushed: UnflushedRecords };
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
  readonly timestamp?: number;
  /** The reading ends before this offset, in its direction. */
  readonly endOffset?: number;
  /** A forward reading ends before the first record with this timestamp or a later one. */
  readonly endTimestamp?: number;
  /** The runs from `offset` on, if the reader has just looked them up. Only for a store without a WAL. */
  readonly found?: FoundRuns | undefined;
}

/** Yields every record from `start` on, in batches that are never empty. */
export async function* readBatchesFrom(
  source: BatchSource,
  target: CursorTarget,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  const { follower } = halt;
  const { signal, follow } = options;
  const forget = follow === true && signal !== undefined ? onAbort(signal, () => follower.wake()) : undefined;
  const leave = options.follow === true ? source.follow(target.streamId, follower) : undefined;
  const watch = options.follow === true ? source.watcher?.watch(target.streamId, follower) : undefined;
  const locator =
    watch ?? new DirectLocator(source.coordinator, source.removals, target.streamId, follower, start.found);
  try {
    yield* cursor(source, target, start, options, halt, locator);
  } finally {
    if (watch !== undefined) source.watcher?.leave(watch);
    forget?.();
    leave?.();
  }
}

async function* cursor(
  source: BatchSource,
  target: CursorTarget,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
  locator: Locator,
): AsyncGenerator<RecordBatch> {
  let { offset, exact, timestamp, endOffset = Infinity } = start;
  let left = options.limit ?? Infinity;
  const lostObjects = new LostObjects(source.coordinator);
  const patience = new Patience(source.outages, options.follow, halt);
  const cutWatch = new CutWatch(source.coordinator, source.segments, target.streamId, start);
  const memory = options.reuse === true ? new BatchMemory() : undefined;
  // Those that cut nothing which was delivered: what is read from now on lies behind them.
  let passed = countTruncations(source, target);
  await source.loopShare.pause(READ_COST);
  const check = (): void => {
    checkReadable(source, options.signal, halt);
    const { count, lowest } = source.tail.unflushed.truncations(target.streamId, passed);
    if (lowest < offset) throw truncated(target, offset);
    passed = count;
  };
  while (offset < endOffset) {
    const before = offset;
    try {
      check();
      halt.follower.look();
      const wanted = { offset, exact, left, endOffset };
      for await (const batch of step(source, target, wanted, options, locator, cutWatch, memory)) {
        offset = batch.nextOffset;
        lostObjects.found();
        patience.succeeded();
        const index = timestamp === undefined ? 0 : batch.indexOfTimestamp(timestamp);
        if (index >= 0 && index < batch.length) {
          // Who has received a record wants the next one; who has not still begins wherever the stream does by then.
          exact = true;
          timestamp = undefined;
          const rest = batch.rest(index);
          const later = start.endTimestamp === undefined ? -1 : rest.indexOfTimestamp(start.endTimestamp);
          if (later >= 0) endOffset = rest.offset(later);
          const asked = offset > endOffset ? rest.first(rest.countBefore(endOffset)) : rest;
          if (asked.length === 0) return;
          left -= asked.length;
          cutWatch.delivered(asked);
          target.reached?.(offset);
          yield asked;
        }
        if (offset >= endOffset) return;
        if (batch.length > 0) await source.loopShare.pause(batch.frameBytes);
        check();
      }
    } catch (error) {
      await lostObjects.lookAgain(error).catch((failure: unknown) => patience.waitOut(failure));
      continue;
    }
    patience.succeeded();
    if (locator.hasMore(before, offset) || countTruncations(source, target) !== passed) continue;
    if (options.follow !== true) return target.ended?.(offset);
    await locator.sleep();
  }
}

export function checkReadable(source: BatchSource, signal: AbortSignal | undefined, halt: Halt): void {
  source.check();
  if (halt.isSet || signal?.aborted === true) throw readAborted(signal);
}

export function readAborted(signal: AbortSignal | undefined): MillraceError {
  return new MillraceError('ERR_MILLRACE_ABORTED', 'the read was aborted', { cause: signal?.reason as unknown });
}

/** What can be read at `offset` right now; nothing when it is the end. `left`: records that are still wanted. */
async function* step(
  source: BatchSource,
  target: CursorTarget,
  {
    offset,
    exact,
    left,
    endOffset,
  }: Required<Pick<CursorStart, 'offset' | 'exact' | 'endOffset'>> & { readonly left: number },
  options: BatchReadOptions,
  locator: Locator,
  cutWatch: CutWatch,
  memory: BatchMemory | undefined,
): AsyncGenerator<RecordBatch> {
  const { streamId, name } = target;
  const { limit = Infinity } = options;
  const readBytes =
    target.readBytes ?? (Math.min(limit, endOffset - offset) <= FEW_RECORDS_MAX ? READ_BYTES_FEW : READ_BYTES);
  const unflushed = source.tail.unflushed.firstOffset(streamId);
  if (unflushed !== undefined && offset >= unflushed) {
    const frames = source.tail.unflushed.read(streamId, offset, readBytes);
    if (frames === undefined) return;
    yield RecordBatch.decode(frames, { name: `the memtable of ${name}`, baseOffset: 0 }, offset, Infinity, memory);
    return;
  }
  // A truncation voids what is found: where the next record lies has to be asked anew.
  const truncations = countTruncations(source, target);
  const isVoid = (): boolean => countTruncations(source, target) !== truncations;
  const found = await locator.find(offset);
  if (await cutWatch.wasCut(found)) throw truncated(target, offset);
  if (options.signal?.aborted === true) throw readAborted(options.signal);
  let next = offset;
  if (offset < found.firstOffset) {
    next = found.firstOffset;
    if (exact && options.onTrimmed !== 'skip') throw trimmed(target, offset, next);
    if (exact) options.skipped?.(offset, Math.min(next, endOffset));
    // The reader is there now, also where the next record is in no segment yet: it is looked for in memory then.
    yield emptyBatch(next);
  }
  const prefetch = source.segments.prefetch(found.runs, { from: next, to: endOffset, limit: left });
  for (const held of found.runs) {
    const run = { ...held, endOffset: Math.min(held.endOffset, source.tail.unflushed.voidFrom(streamId, found.epoch)) };
    if (run.endOffset <= next) return;
    const shared = options.follow === true ? source.watcher?.scan(run, next, prefetch) : undefined;
    for await (const batch of shared ?? source.segments.scan(run, next, { memory, readBytes, prefetch })) {
      if ((await locator.isOvertaken(Math.max(next, batch.firstOffset))) || isVoid()) return;
      assert(batch.nextOffset > next, 'a batch moves on');
      next = batch.nextOffset;
      yield batch;
    }
    if (isVoid()) return;
    // The rest of a run may hold no records, after key compaction or a salvage.
    if (run.endOffset > next) {
      next = run.endOffset;
      yield emptyBatch(next);
    }
  }
}

export function countTruncations({ tail }: BatchSource, { streamId }: CursorTarget): number {
  return tail.unflushed.truncations(streamId, Infinity).count;
}

export function truncated(target: CursorTarget, offset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_STREAM_TRUNCATED',
    `${target.name}: records below ${offset} were truncated after they were read: resume at the truncation point`,
    { details: { stream: target.name, offset } },
  );
}

function trimmed(target: CursorTarget, offset: number, firstOffset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `${target.name}: offset ${offset} was removed, the stream starts at ${firstOffset}: ` + ADVICE.offsetRemoved,
    { details: { stream: target.name, offset, firstOffset } },
  );
}

function emptyBatch(nextOffset: number): RecordBatch {
  return RecordBatch.decode(new Uint8Array(0), { name: '', baseOffset: 0 }, nextOffset, nextOffset);
}
