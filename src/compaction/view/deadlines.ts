/** When the dead bytes of an object are due to go, and when the job that removes them starts. Pure. */
import type { ObjectDescription } from '../../coordinator/coordinator.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';
import { mayBeDue, SHORT_DEADLINE } from '../../coordinator/object-deadline.ts';
import { isCompacted, isFirstGeneration } from '../../record/generation.ts';
import type { CompactionSettings } from '../common/settings.ts';
import { CLEANER_INTERVAL, shortGrace } from './grace.ts';
import type { StreamPart } from './stream-parts.ts';
import type { ObjectFacts } from './view.ts';

/** When a rewrite starts so that the bytes are physically gone by `rewriteBy`. */
export function deadlineStart(rewriteBy: number, settings: CompactionSettings): number {
  return rewriteBy - settings.deadlineMargin - settings.deleteGrace - CLEANER_INTERVAL;
}

/** What the rules of their streams say about any number of runs with dead records. */
export class DeadDates {
  hasDeletedStream = false;
  shortestDeadline: number = Number.POSITIVE_INFINITY;
  /** Under `retention.maxAge`: the earliest expiry plus deadline. */
  expiredBy: number = Number.POSITIVE_INFINITY;
  /** Under `retention.maxAge`, and of keyed streams: the earliest and the latest first timestamp. */
  earliestTimestamp: number = Number.POSITIVE_INFINITY;
  latestTimestamp: number = -Infinity;
  /** Of keyed streams: the earliest first timestamp plus deadline. */
  replacedBy: number = Number.POSITIVE_INFINITY;

  /** `config` is `undefined` for a deleted stream. */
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
 * When the `dead` records of an object must be gone. The coordinator counts from their removal from the stream, but
 * they may have expired or been replaced by key long before, or their deadline been set or shortened since.
 */
export function rewriteByOf(
  object: ObjectDescription,
  dead: readonly DeadDates[],
  now: number,
  settings: CompactionSettings,
): number | undefined {
  const { rewriteBy, committedAt } = object;
  // A rewrite for this date starts now, however far a deadline has shortened the grace.
  const startingNow = now + settings.deadlineMargin + shortGrace(settings.deleteGrace) + CLEANER_INTERVAL;
  let due = rewriteBy ?? Infinity;
  for (const dates of dead) {
    // The rules of a deleted stream are unknown, so nothing is gained by waiting.
    if (dates.hasDeletedStream && mayBeDue(object)) due = Math.min(due, startingNow);
    // A record from the future has expired with a later one, and any keyed record may have been replaced at once.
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

export function orphanedDeadlineOf(object: ObjectDescription, dead: readonly DeadDates[]): number {
  const { rewriteBy = Infinity, laterDeadline, committedAt } = object;
  if (!mayBeDue(object) || !dead.some(({ hasDeletedStream }) => hasDeletedStream)) return Infinity;
  // A date hides any later deadline that is not short. The pause is a quarter of the result.
  return laterDeadline ?? Math.min(rewriteBy - committedAt, 2 * SHORT_DEADLINE);
}

/**
 * When the values that a part's records may replace must be gone; `Infinity` without a deadline. A record is no younger
 * than its object, and its timestamp outlasts the merges that renew that.
 */
function replacedBy(object: ObjectFacts, part: StreamPart): number {
  if (isCompacted(object) || part.records === 0) return Infinity;
  return Math.min(object.committedAt, part.firstTimestamp) + (part.deletionDeadline ?? Infinity);
}

/**
 * When the key compaction for a part starts. A merge or a late flush can hide that timestamps were ahead, so such
 * records also count from their stream's last key compaction, `compactedAt`, which they came after.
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

/** The earliest deadline that the object carries; `Infinity` without any. */
export function deadlineOf(object: ObjectFacts): number {
  const { rewriteBy = Infinity, committedAt, keyedParts } = object;
  if (isCompacted(object)) return rewriteBy;
  return Math.min(rewriteBy, keyedParts.earliestDue, committedAt + keyedParts.shortestDeadline);
}
