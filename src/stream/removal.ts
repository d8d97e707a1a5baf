/** Truncations and deletions, as the handle of a stream makes or meets them. */
import { termsOf } from '../errors/feed-names.ts';
import { checkOffset } from '../errors/offset-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import type { PublisherHandles } from '../publishers/publisher-handles.ts';
import type { AffectsOffset } from './call-order.ts';
import type { StreamContext } from './context.ts';
import type { StreamState } from './tail.ts';

const TRUNCATE_OPTIONS: ReadonlySet<string> = new Set(['after']);

/** What a truncation asks of the stream's handle, in its turn. */
export interface TruncatedHandle {
  readonly config: () => StreamConfig;
  readonly publishers: () => PublisherHandles | undefined;
}

/** Holds the stream until the truncation is in the log, and resolves when it is durable. Throws if it is invalid. */
export function truncateInTurn(
  context: StreamContext,
  stream: StreamState,
  options: { readonly after: number },
  { config, publishers }: TruncatedHandle,
): Promise<void> {
  checkOptionNames(options, TRUNCATE_OPTIONS, 'truncate');
  const truncate = context.tail.truncator(stream);
  const { after } = options;
  // Anything else would be taken for an offset by the addition.
  if (!Number.isSafeInteger(after)) checkOffset(after);
  const nextOffset = after + 1;
  checkOffset(nextOffset);
  const affects: AffectsOffset = (_reference, offset) => offset >= nextOffset;
  const inTurn = (): Promise<void> => {
    const release = context.order.block(stream, affects);
    const queued = (): (() => void) => {
      const forgetPendingIds = publishers()?.pendingIdsToForget();
      return () => {
        forgetPendingIds?.();
        release();
      };
    };
    return truncate({ nextOffset, queued, config }).finally(release);
  };
  return context.order.run([stream], inTurn, { affects });
}

/** For a call on the handle of a deleted stream. */
export function wasDeleted(name: string): MillraceError {
  const { subject, kind } = termsOf(name);
  const message = `${subject} was deleted: call store.${kind}() for a new handle`;
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { stream: name } });
}
