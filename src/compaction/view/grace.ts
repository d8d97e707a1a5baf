/** How long garbage is kept before it is deleted, and how deletion deadlines shorten that grace period. Pure. */
import { COMPACTION_OPTIONS, type CompactionSettings } from '../../limits/compaction-options.ts';

/** The longest time between two deletions of the garbage whose grace period has ended. */
export const CLEANER_INTERVAL = 120_000;

/** A grace period that applies to all garbage, unless a deletion deadline leaves no time for it. */
export interface Grace {
  readonly length: number;
  /** The shortest deletion deadline that leaves time for this grace period. */
  readonly leastDeadline: number;
}

const HOUR = 3_600_000;

/**
 * The default grace period of a shared store. A dump of its database refers to objects that are replaced afterwards,
 * and a nightly dump must stay restorable until the next one has been taken.
 *
 * Rewrites for a deletion deadline start earlier by the grace period. Under a deadline that is not much longer, they
 * would run many times as often, so the deadline must be at least four times as long.
 */
export const DUMP_GRACE: Grace = { length: 36 * HOUR, leastDeadline: 4 * 36 * HOUR };

/**
 * Returns the grace period of `deleteGrace`. Backups may depend on it, so it applies under every deadline that has room
 * for both a rewrite and the grace period.
 */
export function graceOf({ deleteGrace, deadlineMargin }: CompactionSettings): Grace {
  return { length: deleteGrace, leastDeadline: deleteGrace + deadlineMargin + CLEANER_INTERVAL };
}

/** Returns the longest that a grace period of this length can be after a deletion deadline has shortened it. */
export function shortGrace(length: number): number {
  return Math.min(length, COMPACTION_OPTIONS.deleteGrace.default);
}
