/**
 * Computes when the dead bytes of an object must be gone, and when the job that removes them must start. Pure.
 *
 * When records die under a deletion deadline, the coordinator gives their object a due date, `rewriteBy`, by the
 * stream's settings at that time. The rules here can advance that date or supply a missing one. They use runs, footers
 * and the streams' present settings, in the same way for PostgreSQL and the manifest. If it is unknown when a record
 * died, they err on the early side.
 */
import type { ObjectDescription } from '../../coordinator/coordinator.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';
import { mayBeDue, SHORT_DEADLINE } from '../../coordinator/object-deadline.ts';
import { isCompacted, isFirstGeneration } from '../../record/generation.ts';
import type { CompactionSettings } from '../common/settings.ts';
import { CLEANER_INTERVAL, shortGrace } from './grace.ts';
import type { StreamPart } from './stream-parts.ts';
import type { ObjectFacts } from './view.ts';

/** Returns when a rewrite must start so that its inputs are physically deleted by `rewriteBy`. */
export function deadlineStart(rewriteBy: number, settings: CompactionSettings): number {
  return rewriteBy - settings.deadlineMargin - settings.deleteGrace - CLEANER_INTERVAL;
}

/**
 * Sums up, for any number of runs with dead records, the times that decide when those records must be erased. Only
 * streams with a deletion deadline contribute times.
 */
export class DeadDates {
  hasDeletedStream = false;
  shortestDeadline: number = Number.POSITIVE_INFINITY;
  /** Among the runs of streams with `retention.maxAge`, the earliest sum of expiry time and deadline. */
  expiredBy: number = Number.POSITIVE_INFINITY;
  /**
   * The earliest and the latest first timestamp among the runs of keyed streams and of streams with `retention.maxAge`.
   */
  earliestTimestamp: number = Number.POSITIVE_INFINITY;
  latestTimestamp: number = -Infinity;
  /** Among the runs of keyed streams, the earliest sum of first timestamp and deadline. */
  replacedBy: number = Number.POSITIVE_INFINITY;

  /** Adds a run. `config` is `undefined` if its stream has been deleted. */
  add(config: StreamConfig | undefined, firstTimestamp: number): void {
    this.hasDeletedStream ||= config === undefined;
    if (config?.deletionDeadline === undefined) return;
    const { deletionDeadline, cleanup, retention } = config;
    this.shortestDeadline = Math.min(this.shortestDeadline, deletionDeadline);
    if (cleanup === 'compact') this.replacedBy = Math.min(this.replacedBy, firstTimestamp + deletionDeadline);
    else if (retention.maxAge === undefined) return;
    this.expiredBy = Math.min(this.expiredBy, firstTimestamp + (retention.maxAge ?? Infinity) + deletionDeadline);
    this.earliestTimestamp = Math.min(this.earliestTimestamp, firstTimestamp);
    this.latestTimestamp = Math.max(this.latestTimestamp, firstTimestamp);
  }
}

/**
 * Returns when the `dead` records of an object must be gone. The coordinator's `rewriteBy` was fixed when they were
 * removed. The result can be earlier, because they may have expired or been replaced by key before the time that the
 * coordinator assumed, or their deadline may have been set or shortened since.
 */
export function rewriteByOf(
  object: ObjectDescription,
  dead: readonly DeadDates[],
  now: number,
  settings: CompactionSettings,
): number | undefined {
  const { rewriteBy, committedAt } = object;
  // For this due date, `deadlineStart` returns `now` or an earlier time, whether or not a deadline has shortened the
  // grace period.
  const startingNow = now + settings.deadlineMargin + shortGrace(settings.deleteGrace) + CLEANER_INTERVAL;
  let due = rewriteBy ?? Infinity;
  for (const dates of dead) {
    // The deadline of a deleted stream is no longer known. So if the coordinator has noted any deadline on the object,
    // the rewrite starts now.
    if (dates.hasDeletedStream && mayBeDue(object)) due = Math.min(due, startingNow);
    // A timestamp in the future does not tell when its record died. Retention trims such a record as soon as one after
    // it has expired, and a later record of its key may have replaced it at once. So the rewrite starts now.
    if (dates.latestTimestamp > now) due = Math.min(due, startingNow);
    const storedBy = dates.replacedBy < Infinity ? committedAt + dates.shortestDeadline : Infinity;
    const hasEarly = dates.expiredBy < Infinity && isEarly(dates.earliestTimestamp, now);
    due = Math.min(
      due,
      hasEarly ? startingNow : dates.expiredBy,
      Math.max(startingNow, Math.min(dates.replacedBy, storedBy)),
    );
    const isDated = (rewriteBy ?? Infinity) <= now + dates.shortestDeadline;
    if (!isDated) due = Math.min(due, committedAt + dates.shortestDeadline, startingNow);
  }
  return due === Infinity ? undefined : due;
}

/**
 * Estimates the length of the deletion deadline of the deleted streams whose dead records the object holds, since their
 * settings are gone. Returns `Infinity` if there is none.
 */
export function orphanedDeadlineOf(object: ObjectDescription, dead: readonly DeadDates[]): number {
  const { rewriteBy = Infinity, laterDeadline, committedAt } = object;
  if (!mayBeDue(object) || !dead.some(({ hasDeletedStream }) => hasDeletedStream)) return Infinity;
  // The coordinator stores only one of two values for an object: the due date `rewriteBy`, or `laterDeadline`, the
  // length of a deadline that a stream was given after the object was written. If the object has a due date, a later
  // deadline of up to `SHORT_DEADLINE` can advance it, and a longer one is lost. Even when it is due, a job's output
  // waits up to a quarter of this result before it is rewritten. The cap keeps that wait below half of a lost deadline.
  return laterDeadline ?? Math.min(rewriteBy - committedAt, 2 * SHORT_DEADLINE);
}

/**
 * Returns when the old values that a part's records may replace must be gone, or `Infinity` without a deadline. It
 * counts from the object's commit or the part's first timestamp, whichever is earlier, because a merge renews the
 * commit time but keeps the timestamps.
 */
function replacedBy(object: ObjectFacts, part: StreamPart): number {
  if (isCompacted(object) || part.records === 0) return Infinity;
  return Math.min(object.committedAt, part.firstTimestamp) + (part.deletionDeadline ?? Infinity);
}

/**
 * Returns when key compaction must start to meet the deletion deadline for a part. The deadline counts from when the
 * part's records arrived. `replacedBy` estimates that well for a flushed part whose first timestamp is not after its
 * commit. For other parts its estimate may be too late, because timestamps may have been in the future, and a rewrite
 * renews the commit time. Their deadline counts from `compactedAt` if that is earlier. That is the time of the stream's
 * last key compaction, after which the records are taken to have arrived.
 */
export function keyDeadlineStart(
  object: ObjectFacts,
  part: StreamPart,
  compactedAt: number,
  settings: CompactionSettings,
): number {
  const due = replacedBy(object, part);
  const isDated = due === Infinity || (isFirstGeneration(object) && part.firstTimestamp <= object.committedAt);
  return deadlineStart(isDated ? due : Math.min(due, compactedAt + (part.deletionDeadline ?? Infinity)), settings);
}

/** Returns when the first deletion deadline ends that requires a job on the object, or `Infinity` without any. */
export function deadlineOf(object: ObjectFacts): number {
  const { rewriteBy = Infinity, committedAt, keyedParts } = object;
  if (isCompacted(object)) return rewriteBy;
  return Math.min(rewriteBy, keyedParts.earliestDue, committedAt + keyedParts.shortestDeadline);
}
