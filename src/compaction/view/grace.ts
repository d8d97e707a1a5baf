/** How long garbage is kept before it is deleted, and how deletion deadlines shorten that grace period. Pure. */
import { COMPACTION_OPTIONS, type CompactionSettings } from '../../limits/compaction-options.ts';

/** The time that is allowed for deleting garbage after its grace period. `src/deletion` looks for it more often. */
export const CLEANER_INTERVAL = 120_000;

/** A grace period that applies to all garbage, unless a deletion deadline leaves no time for it. */
export interface Grace {
  readonly length: number;
  /** The shortest deletion deadline that leaves time for this grace period. */
  readonly leastDeadline: number;
}

const HOUR = 3_600_000;

/**
 * The default grace period of a shared store. A dump of its PostgreSQL database can be restored only while the objects
 * that it refers to exist, and a nightly dump must stay restorable until the next one has been taken.
 *
 * To meet a deletion deadline, an object must be rewritten a whole grace period before the deadline ends. If the
 * deadline were only a little longer than the grace period, almost every removal would need a rewrite at once. So this
 * grace period applies only if all deadlines are at least four times as long.
 */
export const DUMP_GRACE: Grace = { length: 36 * HOUR, leastDeadline: 4 * 36 * HOUR };

/**
 * Returns the grace period of `deleteGrace`. A user who sets that option may rely on it to keep objects while a backup
 * copies them, so it applies under every deadline that is long enough for it. The deadline must also cover
 * `deadlineMargin`, the time allowed for the rewrite, and the wait for the next deletion of garbage.
 */
export function graceOf({ deleteGrace, deadlineMargin }: CompactionSettings): Grace {
  return { length: deleteGrace, leastDeadline: deleteGrace + deadlineMargin + CLEANER_INTERVAL };
}

/** Returns the longest that a grace period of this length can be after a deletion deadline has shortened it. */
export function shortGrace(length: number): number {
  return Math.min(length, COMPACTION_OPTIONS.deleteGrace.default);
}
