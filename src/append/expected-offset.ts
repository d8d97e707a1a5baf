/** The condition of an append: the offset that its first record must get. */
import { invalid, shown } from '../errors/argument-checks.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import type { BatchAppend, BatchJudge } from './atomic-batch.ts';
import type { WritableStreamState } from './frame-appender.ts';

export const APPEND_MANY_OPTIONS: ReadonlySet<string> = new Set(['expectedOffset', 'signal']);

/** What makes an append conditional. */
export interface AppendCondition {
  /**
   * The offset that the first record must get: the stream's `nextOffset`, 0 for a new stream. Otherwise nothing is
   * stored, and the call rejects with `ERR_MILLRACE_OFFSET_CONFLICT` once the records below `details.actual` can be
   * read. Default: any.
   */
  readonly expectedOffset?: number | undefined;
}

/** Reads the option once. Throws `ERR_MILLRACE_INVALID_ARGUMENT`. */
export function expectedOffsetOf({ expectedOffset }: AppendCondition): number | undefined {
  if (expectedOffset === undefined || (Number.isSafeInteger(expectedOffset) && expectedOffset >= 0)) {
    return expectedOffset;
  }
  throw invalid(`expectedOffset must be an integer from 0 to ${Number.MAX_SAFE_INTEGER}, not ${shown(expectedOffset)}`);
}

export function offsetConflict(stream: string, expected: number, actual: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_CONFLICT',
    `${stream}: expected to append at offset ${expected}, but the next offset is ${actual}; nothing was stored`,
    { details: { stream, expected, actual } },
  );
}

/**
 * Returns the next offset that each stream would have after the appends, or a conflict error if an append would not
 * start at its expected offset.
 */
export function endsAfter(appends: readonly BatchAppend[]): Map<WritableStreamState, number> | MillraceError {
  const ends = new Map<WritableStreamState, number>();
  for (const { stream, records, expectedOffset } of appends) {
    const next = ends.get(stream) ?? stream.nextOffset;
    if (expectedOffset !== undefined && expectedOffset !== next)
      return offsetConflict(stream.name, expectedOffset, next);
    ends.set(stream, next + records.length);
  }
  return ends;
}

/**
 * Returns a `BatchJudge` that refuses the batch if an append would miss its expected offset, and does nothing else. It
 * suits a batch without consumer offsets in a store with a WAL.
 */
export function conditionsJudge(appends: readonly BatchAppend[]): BatchJudge {
  return {
    trackingBytes: 0,
    refusal: () => {
      const ends = endsAfter(appends);
      return isMillraceError(ends) ? ends : undefined;
    },
    placed: () => undefined,
    outcome: (firstOffsets) => firstOffsets,
  };
}
