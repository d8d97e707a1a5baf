/** Reads a stream from where it is asked to: a place becomes an offset of the stream as it is now. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { type CursorStart, type CursorTarget, type Halt, readBatchesFrom } from '../read/batch-cursor.ts';
import type { StreamContext } from './context.ts';
import { withoutLosing } from '../read/lost-objects.ts';
import { newestRecord } from './newest-record.ts';
import { checkOffset, outOfRange } from './offset-checks.ts';
import { type BatchReadOptions, type ReadFrom, type ReadOptions, timestampOf } from '../read/read-options.ts';
import type { StoredEnd } from '../read/stream-info.ts';

export interface ReadStream extends CursorTarget {
  /** Where appends go on, durably or not, if this process assigns their offsets. */
  readonly assigned: StoredEnd;
  /** Throws when it can no longer be read. */
  check(): void;
  /** The offset stored for a consumer, overtaken or not. */
  readonly storedOffset: (reference: string) => Promise<number | undefined>;
}

/** Yields the records that `options` ask for, in batches that are never empty. */
export async function* readStream(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  stream.check();
  const { from = 'first' } = options;
  const truncations = (): number => context.unflushed.truncations(stream.streamId, Infinity).count;
  let start: CursorStart | undefined;
  let before: number;
  // Where to start is put together of several answers: a truncation between two of them may have voided the first.
  do {
    before = truncations();
    start = await placeOf(context, stream, from, options, halt).catch((error: unknown) => {
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_TRUNCATED')) return undefined;
      throw error;
    });
  } while (start === undefined || truncations() !== before);
  if (typeof from === 'object' && 'reference' in from)
    yield* resume(context, stream, from.reference, start, options, halt);
  else yield* readBatchesFrom(context, stream, start, options, halt);
}

/** Until its first record, a consumer skips what was removed whatever `onTrimmed` says. It is told of every gap. */
async function* resume(
  context: StreamContext,
  stream: ReadStream,
  reference: string,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  const { signal, limit, follow, reuse, onTrimmed } = options;
  let hasBegun = false;
  const resuming = {
    signal,
    limit,
    follow,
    reuse,
    get onTrimmed() {
      return hasBegun ? onTrimmed : 'skip';
    },
    skipped: (from: number, to: number) => {
      context.announcer.tell('overtaken', () => ({ stream: stream.name, reference, from, to }));
      options.skipped?.(from, to);
    },
  } as BatchReadOptions;
  for await (const batch of readBatchesFrom(context, stream, start, resuming, halt)) {
    hasBegun = true;
    yield batch;
  }
}

/**
 * With a timestamp, at or before the first record that matches. Throws `ERR_MILLRACE_OFFSET_OUT_OF_RANGE` for an offset
 * that the stream does not have.
 */
async function placeOf(
  context: StreamContext,
  stream: ReadStream,
  from: ReadFrom,
  options: ReadOptions,
  halt: Halt,
): Promise<CursorStart> {
  const { streamId, name, assigned, storedOffset } = stream;
  const { coordinator, unflushed, assignsOffsets } = context;
  const found = await coordinator.findRuns(streamId, 0, ONE_RUN);
  const next = context.durableNextOffset(streamId, found);
  // Whoever truncates knows more of it than segments do.
  const epoch = assignsOffsets ? Math.max(found.epoch, assigned.epoch) : found.epoch;
  // Whoever named or stored an offset wants that one; others want to start where the stream does by now.
  const oldest = { offset: found.firstOffset, epoch, exact: false };
  if (from === 'first') return oldest;
  if (from === 'next') return { ...oldest, offset: next };
  if (from === 'last') {
    return { ...oldest, offset: (await newestRecord(context, stream, oldest, next, options, halt)) ?? oldest.offset };
  }
  if (typeof from === 'number') {
    checkOffset(from);
    const end = assignsOffsets ? Math.max(next, assigned.nextOffset) : next;
    if (from > end) throw outOfRange(name, from, end);
    if (from < found.firstOffset && options.onTrimmed !== 'skip') throw outOfRange(name, from, found.firstOffset);
    return { offset: from, epoch, exact: true };
  }
  if ('reference' in from) {
    const stored = await storedOffset(from.reference);
    return stored === undefined ? oldest : { offset: Math.min(next, stored + 1), epoch, exact: true };
  }
  const timestamp = timestampOf(from.timestamp);
  const inMemory = unflushed.firstOffset(streamId);
  const inRuns = await offsetInRuns(context, streamId, timestamp);
  // Records that a truncation in the ring has voided may be the first that segments know of.
  const voidFrom = unflushed.voidFrom(streamId, found.epoch);
  return { ...oldest, offset: Math.min(inRuns ?? inMemory ?? next, voidFrom), timestamp };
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
    const inRun = (await segments.findTimestamp(run, timestamp)) ?? offset;
    // A chunk behind a cut was replaced by what was appended there since.
    return Math.min(Math.max(offset, inRun), run.endOffset);
  });
}
