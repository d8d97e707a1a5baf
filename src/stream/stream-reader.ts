/** Reads a stream from where it is asked to. */
import { onAbort } from '../base/abort-listeners.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { readBatchesBefore } from '../read/backward-cursor.ts';
import { countTruncations, type CursorStart, readAborted, readBatchesFrom } from '../read/batch-cursor.ts';
import type { Batches } from '../read/batch-iterator.ts';
import type { Halt } from '../read/halt.ts';
import { Patience } from '../read/outages.ts';
import type { StreamContext } from './context.ts';
import type { BatchReadOptions } from '../read/read-options.ts';
import { warningOfLateRecords } from './late-warning.ts';
import { backwardPlaceOf, placeOf, type ReadStream, withEnd } from './stream-start.ts';

/** Yields the records that `options` ask for, in batches that are never empty. */
export function readStream(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): Batches<RecordBatch> {
  return (options.follow === true ? followStream : openCursor)(context, stream, options, halt);
}

async function* followStream(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  const forget = interruptAtEnd(context.closing, options.signal, halt);
  try {
    yield* await openCursor(context, stream, options, halt);
  } finally {
    forget();
  }
}

/** Interrupts the reading when the store closes or the signal fires, until the returned function is called. */
export function interruptAtEnd(closing: AbortSignal, signal: AbortSignal | undefined, halt: Halt): () => void {
  if (closing.aborted) throw closing.reason;
  if (signal?.aborted === true) throw readAborted(signal);
  const forgetClosing = onAbort(closing, () => halt.interrupt(closing.reason));
  const forgetSignal = signal && onAbort(signal, () => halt.interrupt(readAborted(signal)));
  return () => {
    forgetClosing();
    forgetSignal?.();
  };
}

/** Finds the start. A follower waits through outages. */
async function openCursor(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): Promise<AsyncGenerator<RecordBatch>> {
  const patience = new Patience(context.outages, options.follow, halt);
  const begunAt = options.follow === true ? (stream.begunAt ?? context.clock.now()) : undefined;
  for (let hasFailed = stream.begunAt !== undefined; ;) {
    const truncations = countTruncations(context, stream);
    let start: CursorStart;
    try {
      stream.check();
      if (options.signal?.aborted === true) throw readAborted(options.signal);
      start = await (options.reverse === true
        ? backwardPlaceOf(context, stream, options, halt)
        : placeOf(context, stream, options, halt, { begunAt, hasFailed }));
      if (options.to !== undefined) start = await withEnd(context, stream, start, options, halt);
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_TRUNCATED')) continue;
      await patience.waitOut(error);
      if (halt.isSet) throw readAborted(options.signal);
      hasFailed = true;
      continue;
    }
    // Where to start is put together of several answers: a truncation between two of them may have voided the first.
    if (countTruncations(context, stream) === truncations) return cursorAt(context, stream, start, options, halt);
  }
}

/** The cursor is created at once, because it watches for truncations from then on. */
function cursorAt(
  context: StreamContext,
  stream: ReadStream,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  stream.started?.(start);
  if (options.reverse === true) return readBatchesBefore(context, stream, start, options, halt);
  const { from } = options;
  const batches =
    typeof from === 'object' && 'reference' in from
      ? resume(context, stream, from.reference, start, options, halt)
      : readBatchesFrom(context, stream, start, options, halt);
  const warns = start.endTimestamp !== undefined && stream.warnsOfLateRecords === true;
  return warns ? warningOfLateRecords(context, stream, start, options, halt, batches) : batches;
}

/** Until its first record, a consumer skips what was removed whatever `onTrimmed` says. It is told of every gap. */
function resume(
  context: StreamContext,
  stream: ReadStream,
  reference: string,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  const { signal, limit, follow, reuse, onTrimmed } = options;
  const skipped = (from: number, to: number): void => {
    context.announcer.tell('overtaken', () => ({ stream: stream.name, reference, from, to }));
    options.skipped?.(from, to);
  };
  const resuming = { signal, limit, follow, reuse, onTrimmed: 'skip' as typeof onTrimmed, skipped };
  const reached = (nextOffset: number): void => {
    resuming.onTrimmed = onTrimmed;
    stream.reached?.(nextOffset);
  };
  const { streamId, name } = stream;
  return readBatchesFrom(context, { streamId, name, reached }, start, resuming as BatchReadOptions, halt);
}
