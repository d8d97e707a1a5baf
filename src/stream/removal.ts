/** Trims, truncations and deletions, as the handle of a stream makes or meets them. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { checkOffset, outOfRange } from '../errors/offset-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import type { PublisherHandles } from '../tracking/publisher-handles.ts';
import type { TrackedStream } from '../tracking/trackers.ts';
import type { AffectsOffset } from './call-order.ts';
import type { StreamContext } from './context.ts';

const TRUNCATE_OPTIONS: ReadonlySet<string> = new Set(['after']);

/** What a truncation asks of the stream's handle, in its turn. */
export interface TruncatedHandle {
  config(): StreamConfig;
  publishers(): PublisherHandles | undefined;
}

/** `end`: where the stream ends at this call's turn. */
export async function trimBelow(
  context: StreamContext,
  stream: TrackedStream,
  beforeOffset: number,
  end: number,
): Promise<void> {
  if (beforeOffset > end) throw outOfRange(stream.name, beforeOffset, end);
  await context.trim(stream, beforeOffset, () => {
    if (beforeOffset > stream.nextOffset) throw outOfRange(stream.name, beforeOffset, stream.nextOffset);
  });
}

/** Where the stream goes on after `truncate(options)`. Throws when the call is invalid. */
export function truncationEnd(context: StreamContext, name: string, options: { readonly after: number }): number {
  checkOptionNames(options, TRUNCATE_OPTIONS, 'truncate');
  if (!context.assignsOffsets) throw cannotTruncate(name);
  const { after } = options;
  // Anything else would be taken for an offset by the addition.
  if (!Number.isSafeInteger(after)) checkOffset(after);
  checkOffset(after + 1);
  return after + 1;
}

/** Holds the stream until the truncation is in the log, and resolves when it is durable. */
export function truncateAt(
  context: StreamContext,
  stream: TrackedStream,
  nextOffset: number,
  handle: TruncatedHandle,
): Promise<void> {
  const affects: AffectsOffset = (_reference, offset) => offset >= nextOffset;
  const truncate = (): Promise<void> => cut(context, stream, nextOffset, handle, context.order.hold(stream, affects));
  return context.order.run([stream], truncate, { affects });
}

async function cut(
  context: StreamContext,
  stream: TrackedStream,
  nextOffset: number,
  handle: TruncatedHandle,
  release: () => void,
): Promise<void> {
  const { streamId, name } = stream;
  try {
    await context.whileUntrimmed(async () => {
      const { firstOffset } = await context.coordinator.findRuns(streamId, 0, ONE_RUN);
      if (nextOffset < firstOffset) throw outOfRange(name, nextOffset, firstOffset);
      const forgetClaims = handle.publishers()?.claimsToForget();
      await context.laneFor(streamId).truncate(stream, nextOffset, (epoch) => {
        context.truncated(streamId, { nextOffset, epoch });
        context.trackers?.of(stream).cut(nextOffset, firstOffset);
        forgetClaims?.();
        release();
      });
      if (handle.config().deletionDeadline !== undefined) await context.startDeadline(stream);
    });
  } finally {
    release();
  }
}

function cannotTruncate(name: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_UNSUPPORTED',
    `${name}: truncation is not supported in a store without a WAL: trim or delete the stream instead`,
    { details: { stream: name } },
  );
}

/** For a call on the handle of a deleted stream. */
export function wasDeleted(name: string): MillraceError {
  const message = `${name} was deleted: call store.stream() for a new handle`;
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { stream: name } });
}
