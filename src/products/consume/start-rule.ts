/**
 * Where a consumer starts that has no stored offset. It is -1, or it was overtaken by a trim and forgotten, deleted, or
 * truncated with all records. The rule is pure, and `followOffset` applies it.
 */
import { outside, type Span } from './finished.ts';

export interface StartFacts {
  /** The first place that the source has. */
  readonly first: number;
  /** The source's epoch, which each truncation raises. */
  readonly epoch: number;
  /** The offset and the epoch of the last save. */
  readonly saved: { readonly offset: number; readonly epoch?: number | undefined };
  /** Beyond the saved offset. */
  readonly finished: Span[];
  /** Somebody has stored an offset since the last start. */
  readonly wasMoved: boolean;
}

export interface Restart {
  readonly offset: number;
  /** What stays finished. */
  readonly finished: Span[];
  /** The places that the source has lost, and that may have been unfinished. */
  readonly missed: Span[];
  /** The waiting records after this place are dropped. */
  readonly lastWaiting: number;
}

/** Returns `undefined` if the saved state is at the first record already, and stays as it is. */
export function startAtFirst({ first, epoch, saved, finished, wasMoved }: StartFacts): Restart | undefined {
  if (saved.offset < 0 && first === 0) return undefined;
  const isOvertaken = first > saved.offset + 1;
  const isTruncated = epoch > (saved.epoch ?? 0);
  const kept = isOvertaken && !wasMoved ? finished : [];
  // Only an offset that was forgotten leaves waiting records: those that the source no longer has.
  const isForgotten = (isOvertaken || wasMoved) && !(isTruncated && saved.epoch !== undefined);
  return {
    offset: first - 1,
    finished: kept,
    // Nothing tells any more how far back a move or a truncation has taken the offset.
    missed: outside(kept, isTruncated || wasMoved ? 0 : saved.offset + 1, first),
    lastWaiting: isForgotten ? first - 1 : -1,
  };
}
