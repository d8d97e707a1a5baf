/**
 * The rules for when an unfinished record becomes a waiting record, which has a copy. They are pure, and `Backlog`
 * applies them at each save. `docs/internals/decisions/consume.md` explains them.
 */
import type { Stream } from '../../index.ts';

/** Milliseconds of `WorkTime` for which a record may be held up without a copy. */
export const SLOW_AFTER = 1_000;
/** Milliseconds that a full read-ahead waits before the consumer looks for other keys behind it. */
const FULL_FOR = 1_000;

export type CopyReason = 'failed' | 'slow' | 'room' | 'suspect' | 'passed';

export interface RecordFacts {
  /** The failed attempts of its key's first record. */
  readonly attempts: number;
  /** Since when a handler has held its key or a later record has been finished, whichever is earlier, or `Infinity`. */
  readonly heldUpSince: number;
  readonly isRunning: boolean;
  /** Whether a later record gets a copy or has become a dead letter. */
  readonly precedesWrite: boolean;
}

export interface Situation {
  /** In `WorkTime`. */
  readonly now: number;
  /** Whether a key that could run waits behind the full read-ahead. */
  readonly holdsUpKey: boolean;
  /** What the summary has left once it lists the finished records. It may be negative. */
  readonly spareSummaryBytes: number;
  /** After a crash or an uncaught error, the state has to show which records run. */
  readonly seeksCulprit: boolean;
}

export function copyReason(record: RecordFacts, situation: Situation): CopyReason | undefined {
  // A retry may take hours, and retention must not remove the record or those behind it meanwhile.
  if (record.attempts > 0) return 'failed';
  // The same holds for a slow key. Until it is copied, each save also lists all that has finished beyond it.
  if (situation.now >= record.heldUpSince + SLOW_AFTER) return 'slow';
  if (situation.holdsUpKey || situation.spareSummaryBytes < 0) return 'room';
  // Only the queues of waiting records are stored.
  if (situation.seeksCulprit && record.isRunning) return 'suspect';
  // The stored offset has to pass that later record, and it passes none that is unfinished and has no entry.
  return record.precedesWrite ? 'passed' : undefined;
}

/** Whether the waiting records of its key then leave memory. The others are likely to run soon. */
export function leavesMemory(reason: CopyReason | undefined): boolean {
  return reason === 'failed' || reason === 'slow' || reason === 'room';
}

/** No copy may outlive a deletion deadline. A waiting record of such a stream only gets its entry. */
export function allowsContent({ deletionDeadline }: Stream['config']): boolean {
  return deletionDeadline === undefined;
}

/** Whether to find out if `holdsUpKey`. `share` is that of its limit on records: a few large ones get less time. */
export function looksBehindReadAhead(oldestAge: number, share: number): boolean {
  return oldestAge >= FULL_FOR * share;
}
