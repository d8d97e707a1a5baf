/**
 * The one rule for when an unfinished record becomes a waiting record. A save takes the stored offset to the last
 * record that has a reason or is a dead letter, and copies the unfinished ones on its way.
 */

/** Milliseconds after which a handler is slow. */
export const SLOW_HANDLER = 1_000;

export type CopyReason = 'failed' | 'slow' | 'room' | 'suspect';

export interface KeyFacts {
  /** The failed attempts of its first record. */
  readonly attempts: number;
  readonly isRunning: boolean;
  /** The monotonic time since which a handler has held it, or `Infinity`. */
  readonly busySince: number;
}

export interface Situation {
  readonly now: number;
  /** A free key waits behind the full read-ahead, or the summary cannot hold what has finished. */
  readonly lacksRoom: boolean;
  /** After a crash or an uncaught error, the state has to show which records run. */
  readonly seeksCulprit: boolean;
}

/** `isFirst`: the record is its key's first unfinished one. */
export function copyReason(key: KeyFacts, isFirst: boolean, situation: Situation): CopyReason | undefined {
  if (key.attempts > 0) return 'failed';
  if (situation.now >= key.busySince + SLOW_HANDLER) return 'slow';
  if (situation.lacksRoom) return 'room';
  return situation.seeksCulprit && isFirst && key.isRunning ? 'suspect' : undefined;
}
