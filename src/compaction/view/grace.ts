/** How long replaced objects stay, and how deletion deadlines shorten that. Pure. */
import { COMPACTION_OPTIONS, type CompactionSettings } from '../../limits/compaction-options.ts';

/** How often objects whose grace has passed are deleted, at the latest. */
export const CLEANER_INTERVAL = 120_000;

/** A grace that all garbage gets, unless a deletion deadline leaves no time for it. */
export interface Grace {
  readonly length: number;
  /** The shortest deletion deadline that leaves time for it. */
  readonly leastDeadline: number;
}

const HOUR = 3_600_000;

/**
 * The default of a shared store. A dump of its database refers to objects that are replaced afterwards, and a nightly
 * dump must restore until the next one has been taken. Rewrites begin earlier by the grace, which multiplies them under
 * a deadline that is not much longer.
 */
export const DUMP_GRACE: Grace = { length: 36 * HOUR, leastDeadline: 4 * 36 * HOUR };

/** Backups may depend on a `deleteGrace`, so it holds under every deadline that a rewrite and the grace fit into. */
export function graceOf({ deleteGrace, deadlineMargin }: CompactionSettings): Grace {
  return { length: deleteGrace, leastDeadline: deleteGrace + deadlineMargin + CLEANER_INTERVAL };
}

/** The most that is left of a grace of this length once a deadline shortens it. */
export function shortGrace(length: number): number {
  return Math.min(length, COMPACTION_OPTIONS.deleteGrace.default);
}
