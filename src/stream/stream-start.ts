/** Where a reading starts: a place becomes an offset of the stream as it is now. */
import { assert } from '../base/assert.ts';
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import { CLOCK_LEAD_MAX, ONE_RUN } from '../coordinator/coordinator.ts';
import { type CursorStart, type CursorTarget, readBatchesFrom, trimmed } from '../read/cursor.ts';
import { Halt } from '../read/halt.ts';
import { withoutLosing } from '../read/lost-objects.ts';
import { type ReadFrom, type ReadOptions, skipsTrimmed } from '../read/read-options.ts';
import { boundOf } from '../units/place.ts';
import type { BoundInput } from '../units/values.ts';
import type { Soon } from '../read/steps.ts';
import type { StoredRange } from '../read/stream-info.ts';
import type { StreamContext } from './context.ts';
import { endsInMemory, newestRecord } from './newest-record.ts';
import type { ReadStream } from './read-target.ts';
import { checkOffset, outOfRange } from '../errors/offset-checks.ts';

/** Milliseconds after which a lookup counts as held up by an outage: poolers and dead connections delay, not fail. */
const PROMPT_MAX = 1_000;

/** When a follower began, and whether it has met an outage since. */
interface Attempt {
  readonly begunAt: number | undefined;
  readonly hasFailed: boolean;
}

const NO_FOLLOWER: Attempt = { begunAt: undefined, hasFailed: false };
const FROM_END: ReadOptions = { from: 'next' };

/**
 * With a timestamp, at or before the first record that matches. Throws `ERR_MILLRACE_OFFSET_OUT_OF_RANGE` for an offset
 * that the stream does not have.
 */
export function placeOf(
  context: StreamContext,
  stream: ReadStream,
  options: ReadOptions,
  halt: Halt,
  attempt: Attempt,
  position: number = positionOf(options.from, 0),
): Soon<CursorStart> {
  // A search by time needs the epoch that the segments have reached.
  const known = typeof options.from === 'object' ? undefined : stream.knownRange();
  if (known !== undefined) return placeIn(context, stream, options, halt, attempt, known);
  const finding = (lookupsOf(context, options) ?? context.coordinator).findRuns(stream.streamId, position, ONE_RUN);
  return finding.then((found) => placeIn(context, stream, options, halt, attempt, found));
}

function lookupsOf({ watcher }: StreamContext, { follow }: ReadOptions): SharedLookups | undefined {
  return follow === true ? watcher?.lookups : undefined;
}

function placeIn(
  context: StreamContext,
  stream: ReadStream,
  options: ReadOptions,
  halt: Halt,
  attempt: Attempt,
  found: StoredRange,
): Soon<CursorStart> {
  const { from = 'first' } = options;
  const { streamId, name, assigned } = stream;
  // Whoever truncates knows more of it than segments do.
  const epoch = Math.max(found.epoch, assigned.epoch);
  // Whoever named or stored an offset wants that one; others want to start where the stream does by now.
  const oldest = { offset: found.firstOffset, firstOffset: found.firstOffset, epoch, exact: false };
  if (from === 'first') return oldest;
  const next = context.tail.durableNextOffset(streamId, found);
  if (from === 'next' && attempt.begunAt === undefined) return movedTo(oldest, next);
  if (from === 'last' && attempt.begunAt === undefined && endsInMemory(context, stream, oldest, next))
    return movedTo(oldest, next - 1);
  if (typeof from === 'number') {
    checkOffset(from);
    const end = Math.max(next, assigned.nextOffset);
    if (from > end) throw outOfRange(name, from, end);
    if (from < found.firstOffset && !skipsTrimmed(options)) throw outOfRange(name, from, found.firstOffset);
    return movedTo(oldest, from, true);
  }
  return search(context, stream, options, halt, attempt, { from, oldest, next, storedEpoch: found.epoch });
}

interface Search {
  readonly from: Exclude<ReadFrom, 'first' | number>;
  readonly oldest: CursorStart;
  /** One past the last durable offset. */
  readonly next: number;
  readonly storedEpoch: number;
}

/** For the places that the stream's range alone does not tell. */
async function search(
  context: StreamContext,
  stream: ReadStream,
  options: ReadOptions,
  halt: Halt,
  { begunAt, hasFailed }: Attempt,
  { from, oldest, next, storedEpoch }: Search,
): Promise<CursorStart> {
  const { streamId, handle } = stream;
  const { tail, clock } = context;
  const lookups = lookupsOf(context, options);
  const share = <Found>(key: string, look: () => Promise<Found>): Promise<Found> | undefined =>
    lookups?.share(`${streamId}:${oldest.offset}:${next}:${oldest.epoch}:${key}`, look);
  if (from === 'next' || from === 'last') {
    // A shared look must not end with the reader that began it.
    const newest = (): Promise<number | undefined> =>
      share('last', () => newestRecord(context, stream, oldest, next, {}, new Halt())) ??
      newestRecord(context, stream, oldest, next, options, halt);
    const offset = from === 'next' ? next : ((await newest()) ?? oldest.offset);
    const isDelayed = begunAt !== undefined && (hasFailed || (context.shared && clock.now() - begunAt > PROMPT_MAX));
    if (!isDelayed) return movedTo(oldest, offset);
    const look = (): Promise<number> => firstSince(context, stream, oldest, begunAt);
    return movedTo(oldest, Math.min(offset, await (share(`since:${begunAt}`, look) ?? look())));
  }
  if ('reference' in from) {
    const stored = await handle.storedOffset(from.reference, lookups);
    if (stored === undefined) return oldest;
    const { firstOffset } = oldest;
    if (stored + 1 < firstOffset && !skipsTrimmed(options))
      throw trimmed(stream, stored + 1, firstOffset, from.reference);
    return movedTo(oldest, Math.min(next, stored + 1), true);
  }
  const timestamp = boundOf(from.timestamp);
  const inMemory = tail.unflushed.firstOffset(streamId);
  const look = (): Promise<number | undefined> => offsetInRuns(context, streamId, timestamp);
  const inRuns = await (share(`time:${timestamp}`, look) ?? look());
  // Records that a truncation in the ring has voided may be the first that segments know of.
  const voidFrom = tail.unflushed.voidFrom(streamId, storedEpoch);
  return movedTo(oldest, Math.min(inRuns ?? inMemory ?? next, voidFrom), false, timestamp);
}

/** Starts are written out, because an object spread costs more than a lookup in the coordinator. */
function movedTo(
  { firstOffset, epoch }: CursorStart,
  offset: number,
  exact: boolean = false,
  timestamp?: number,
): CursorStart {
  return { offset, firstOffset, epoch, exact, timestamp };
}

/** The offset to look up first. A standby that has yet to replay it reports an outage instead of an older end. */
function positionOf(from: ReadFrom | undefined, ahead: number): number {
  return typeof from === 'number' && Number.isSafeInteger(from + ahead) ? Math.max(0, from + ahead) : 0;
}

/** As `placeOf` for a backward reading, which returns the records below this offset. */
export function backwardPlaceOf(
  context: StreamContext,
  stream: ReadStream,
  options: ReadOptions,
  halt: Halt,
): Soon<CursorStart> {
  const { from = 'last' } = options;
  if (from === 'last' || from === 'next') return placeOf(context, stream, FROM_END, halt, NO_FOLLOWER);
  return searchBackwards(context, stream, options, halt, from);
}

async function searchBackwards(
  context: StreamContext,
  stream: ReadStream,
  options: ReadOptions,
  halt: Halt,
  from: Exclude<ReadFrom, 'last' | 'next'>,
): Promise<CursorStart> {
  const forwards = (place: ReadFrom, position?: number): Soon<CursorStart> => {
    const skipping = { from: place, onTrimmed: 'skip' } as const;
    return placeOf(context, stream, skipping, halt, NO_FOLLOWER, position);
  };
  // Refuses what is no offset, or beyond the end. The last batch of a backward reading continues at -1.
  if (typeof from === 'number' && from !== -1) await forwards(from);
  const end = await forwards('next', positionOf(from, 1));
  const below = (offset: number): CursorStart => movedTo(end, Math.min(end.offset, offset));
  if (typeof from === 'number') return below(from + 1);
  assert(from === 'first' || 'timestamp' in from, 'consumers read forwards');
  // A place is found among all records, whatever the filter.
  const search = { limit: 1, ...(options.signal && { signal: options.signal }) };
  // A search by time passes over the runs without records that may lie in front of the oldest one.
  const batches =
    from === 'first'
      ? readBatchesFrom(context, stream, await forwards({ timestamp: -Number.MAX_VALUE }), search, halt)
      : readBatchesFrom(
          context,
          searched(stream),
          end,
          { ...search, reverse: true, until: justAfter(from.timestamp) },
          halt,
        );
  for await (const batch of batches) return below(batch.offset(0) + 1);
  return below(0);
}

/** Without what makes a page end early. */
function searched({ streamId, name }: CursorTarget): CursorTarget {
  return { streamId, name };
}

function justAfter(time: BoundInput): number {
  return Math.floor(boundOf(time)) + 1;
}

/** Adds where the option `to` ends the reading. */
export function withEnd({ offset, firstOffset, epoch, exact, timestamp }: CursorStart, endOffset: number): CursorStart {
  return { offset, firstOffset, epoch, exact, timestamp, endOffset };
}

/**
 * The first record that is stamped from `timestamp` to now; `Infinity` without one. Writers may be back from an outage
 * before a reader that began in it, and only timestamps tell where the stream ended then.
 */
async function firstSince(
  context: StreamContext,
  stream: CursorTarget,
  oldest: CursorStart,
  timestamp: number,
): Promise<number> {
  const { streamId } = stream;
  const inMemory = context.tail.unflushed.firstOffset(streamId);
  const offset = (await offsetInRuns(context, streamId, timestamp)) ?? inMemory;
  if (offset === undefined) return Infinity;
  const start = { ...oldest, offset, timestamp };
  for await (const batch of readBatchesFrom(context, stream, start, { limit: 1 }, new Halt())) {
    // One from the future may have been appended at any time.
    return batch.timestamp(0) <= context.clock.now() + CLOCK_LEAD_MAX ? batch.offset(0) : Infinity;
  }
  return Infinity;
}

/** The coordinator knows the times of runs. One may be a merge of hours: its segment knows those of its chunks. */
async function offsetInRuns(
  { coordinator, segments }: StreamContext,
  streamId: number,
  timestamp: number,
): Promise<number | undefined> {
  return withoutLosing(coordinator, async () => {
    const offset = await coordinator.listOffsets(streamId, timestamp);
    if (offset === undefined) return undefined;
    const [run] = (await coordinator.findRuns(streamId, offset, ONE_RUN)).runs;
    if (run === undefined) return offset;
    const inRun = (await segments.index(run)).offsetSince(timestamp) ?? offset;
    // A chunk behind a truncation was replaced by what was appended there since.
    return Math.min(Math.max(offset, inRun), run.endOffset);
  });
}
