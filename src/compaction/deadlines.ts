/** When the dead bytes of an object are due to go, and when the job that removes them starts. Pure. */
import type { PlanRequest } from './plan-groups.ts';
import type { CompactionSettings } from './settings.ts';
import { COMPACTED_GENERATION } from './stream-class.ts';
import type { KeyedPart, ObjectFacts } from './view.ts';

/** How often objects whose grace has passed are deleted, at the latest. */
export const CLEANER_INTERVAL = 120_000;

/** When a rewrite starts so that the bytes are physically gone by `rewriteBy`. */
export function deadlineStart(rewriteBy: number, settings: CompactionSettings): number {
  return rewriteBy - settings.deadlineMargin - settings.deleteGrace - CLEANER_INTERVAL;
}

/**
 * When the values that a part's records may replace must be gone; `Infinity` without a deadline. A record is no younger
 * than its object, and its timestamp outlasts the merges that renew that.
 */
export function replacedBy({ generation, committedAt }: ObjectFacts, part: KeyedPart): number {
  if (generation >= COMPACTED_GENERATION || part.records === 0) return Infinity;
  return Math.min(committedAt, part.firstTimestamp) + (part.deletionDeadline ?? Infinity);
}

/** The earliest deadline that the object carries; `Infinity` without any. */
export function deadlineOf(object: ObjectFacts): number {
  let earliest = object.rewriteBy ?? Infinity;
  for (const part of object.keyedParts) earliest = Math.min(earliest, replacedBy(object, part));
  return earliest;
}

/**
 * Whether a job's output of that time may be rewritten for a deadline. It waits a little, so that steady deletions
 * share a job, unless `compact` was called since.
 */
export function hasWaited(writtenAt: number, { view, settings, requestedAt = 0 }: PlanRequest): boolean {
  const pause = Math.min(settings.deadlineMargin / 2, (view.shortestDeadline ?? Infinity) / 4);
  return writtenAt < requestedAt || view.now >= writtenAt + pause;
}
