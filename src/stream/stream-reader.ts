/** Reads a stream from where it is asked to. */
import { onAbort } from '../base/abort-listeners.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { readBatchesBefore } from '../read/backward-cursor.ts';
import { type CursorStart, readAborted, readBatchesFrom } from '../read/batch-cursor.ts';
import type { Halt } from '../read/halt.ts';
import { Patience } from '../read/outages.ts';
import type { StreamContext } from './context.ts';
import type { BatchReadOptions } from '../read/read-options.ts';
import { warningOfLateRecords } from './late-warning.ts';
import { backwardPlaceOf, placeOf, type ReadStream, withEnd } from './stream-start.ts';

/** Yields the records that `options` ask for, in batches that are never empty. */
export async function* readStream(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): AsyncGenerator<RecordBatch> {
  const { from, follow, signal } = options;
  const forget = follow === true ? interruptAtEnd(context.closing, signal, halt) : undefined;
  try {
    const truncations = (): number => context.tail.unflushed.truncations(stream.streamId, Infinity).count;
    let start: CursorStart | undefined;
    let before: number;
    // Where to start is put together of several answers: a truncation between two of them may have voided the first.
    do {
      before = truncations();
      start = await startOf(context, stream, options, halt);
    } while (start === undefined || truncations() !== before);
    stream.started?.(start);
    if (options.reverse === true) {
      yield* readBatchesBefore(context, stream, start, options, halt);
      return;
    }
    const batches =
      typeof from === 'object' && 'reference' in from
        ? resume(context, stream, from.reference, start, options, halt)
        : readBatchesFrom(context, stream, start, options, halt);
    const warns = start.endTimestamp !== undefined && stream.warnsOfLateRecords === true;
    yield* warns ? warningOfLateRecords(context, stream, start, options, halt, batches) : batches;
  } finally {
    forget?.();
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

/** `undefined` when a truncation came in between. A follower waits through outages. */
async function startOf(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): Promise<CursorStart | undefined> {
  const patience = new Patience(context.outages, options.follow, halt);
  const begunAt = options.follow === true ? (stream.begunAt ?? context.clock.now()) : undefined;
  for (let hasFailed = stream.begunAt !== undefined; ; hasFailed = true) {
    try {
      stream.check();
      if (options.signal?.aborted === true) throw readAborted(options.signal);
      const start = await (options.reverse === true
        ? backwardPlaceOf(context, stream, options, halt)
        : placeOf(context, stream, options, halt, { begunAt, hasFailed }));
      return options.to === undefined ? start : await withEnd(context, stream, start, options, halt);
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_TRUNCATED')) return undefined;
      await patience.waitOut(error);
      if (halt.isSet) throw readAborted(options.signal);
    }
  }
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
