/** Reads a stream from where it is asked to. */
import { onAbort } from '../base/abort-listeners.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { countTruncations, type CursorStart, readAborted, stepsFrom } from '../read/cursor.ts';
import { ExpiredTombstones } from '../read/expired-tombstones.ts';
import type { Halt } from '../read/halt.ts';
import { OutageRetries } from '../read/outages.ts';
import { isPromise, type Steps, wait } from '../read/steps.ts';
import type { StreamContext } from './context.ts';
import { filterIn } from '../read/read-filter.ts';
import { type BatchReadOptions, skipsTrimmed } from '../read/read-options.ts';
import type { ReadStream } from './read-target.ts';
import { backwardPlaceOf, placeOf, withEnd } from './stream-start.ts';

/** Yields the records that `options` ask for, in batches that are never empty. */
export function* readStream(
  context: StreamContext,
  stream: ReadStream,
  options: BatchReadOptions,
  halt: Halt,
): Steps<RecordBatch> {
  const { follow, signal } = options;
  const forget = follow === true ? interruptAtEnd(context.closing, signal, halt) : undefined;
  const retries = new OutageRetries(context.outages, follow, halt);
  const begunAt = follow === true ? (stream.watch?.begunAt ?? context.clock.now()) : undefined;
  try {
    let start: CursorStart | undefined;
    for (let hasFailed = stream.watch?.begunAt !== undefined; start === undefined;) {
      try {
        const truncations = countTruncations(context, stream);
        stream.handle.checkReadable();
        if (signal?.aborted === true) throw readAborted(signal);
        let place =
          options.reverse === true
            ? backwardPlaceOf(context, stream, options, halt)
            : placeOf(context, stream, options, halt, { begunAt, hasFailed });
        if (isPromise(place)) place = yield* wait(place);
        if (options.to !== undefined) place = withEnd(place, options.to);
        // The start is put together of several answers: a truncation between two of them may have voided the first.
        if (countTruncations(context, stream) === truncations) start = place;
      } catch (error) {
        if (isMillraceError(error, 'ERR_MILLRACE_STREAM_TRUNCATED')) continue;
        yield retries.waitOut(error);
        hasFailed = true;
      }
    }
    yield* cursorAt(context, stream, start, options, halt);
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

function cursorAt(
  context: StreamContext,
  stream: ReadStream,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
): Steps<RecordBatch> {
  stream.watch?.started?.(start);
  const { from } = options;
  const isResumed = typeof from === 'object' && 'reference' in from;
  const reference = isResumed ? from.reference : stream.watch?.consumer;
  if (reference === undefined) return stepsFrom(context, stream, start, options, halt);
  const { streamId, name, placeWatch } = stream;
  const skipped = telling(context, stream, reference, options);
  const expired = new ExpiredTombstones(context.coordinator, streamId, reference, skipped);
  const target = { streamId, name, reached: stream.reached.bind(stream), placeWatch, expired };
  if (!isResumed) return stepsFrom(context, target, start, options, halt);
  const { signal, limit, follow, reuse, onCaughtUp } = options;
  const onTrimmed = skipsTrimmed(options) ? 'skip' : 'error';
  const resuming = { ...filterIn(options), signal, limit, follow, reuse, onCaughtUp, onTrimmed, skipped };
  return stepsFrom(context, target, start, resuming as BatchReadOptions, halt);
}

/** The store's event tells of every gap that a consumer passes. */
function telling(context: StreamContext, stream: ReadStream, reference: string, options: BatchReadOptions) {
  return (from: number, to: number): void => {
    context.announcer.tell('overtaken', () => ({ stream: stream.name, reference, from, to }));
    options.skipped?.(from, to);
  };
}
