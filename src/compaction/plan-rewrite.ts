/** Rewrites of objects for their own sake: what is dead in them, or how old they are. */
import { PAGE_BYTES } from '../base/bytes.ts';
import type { JobPlan } from '../coordinator/job.ts';
import { deadlineStart, hasWaited } from './deadlines.ts';
import { groupsOf, planOf, type PlanContext } from './plan-groups.ts';
import type { CompactionSettings } from './settings.ts';
import { dirtyRatioOf, type ObjectFacts } from './view.ts';

/** Objects whose dead bytes a deadline wants gone. An output inherits it when something died while it was written. */
export function planDeadlines(context: PlanContext): JobPlan[] {
  const { available, settings, view } = context;
  const due = available.filter(({ rewriteBy, committedAt, generation }) => {
    if (rewriteBy === undefined || view.now < deadlineStart(rewriteBy, settings)) return false;
    return generation === 0 || hasWaited(committedAt, context);
  });
  return rewrites(due, settings, 'rewrite', 'deletion deadline');
}

/** Objects that are too dirty. Those of appends wait for their merge while the whole store is not. */
export function planDirty({ available, settings, view, force, requestedAt = Infinity }: PlanContext): JobPlan[] {
  const whole = { bytes: 0, cleanBytes: 0 };
  for (const { bytes, cleanBytes } of view.objects) {
    // The padding of many small objects must not pass for live data.
    whole.bytes += bytes - PAGE_BYTES;
    whole.cleanBytes += cleanBytes - PAGE_BYTES;
  }
  const wait = dirtyRatioOf(whole) < settings.dirtyRatio ? settings.maxFirstGenerationAge : 0;
  const due = available.filter((object) => {
    const ratio = dirtyRatioOf(object);
    if (force && object.committedAt <= requestedAt) return ratio > 0;
    if (object.generation === 0 && view.now - object.committedAt < wait) return false;
    return ratio >= settings.dirtyRatio;
  });
  return rewrites(due, settings, 'rewrite', 'dead bytes');
}

/** Objects that hold tracking which later snapshots replace. */
export function planTracking({ available, settings, force }: PlanContext): JobPlan[] {
  const due = available.filter(({ supersededBytes, liveBytes }) => {
    return supersededBytes > 0 && (force || supersededBytes / liveBytes >= settings.trackingRatio);
  });
  return rewrites(due, settings, 'chunkCompaction', 'superseded tracking');
}

/** Objects that have reached their lifetime. */
export function planAged({ available, settings, view }: PlanContext): JobPlan[] {
  const due = available.filter(({ committedAt }) => view.now - committedAt >= settings.maxAge);
  return rewrites(due, settings, 'rewrite', 'lifetime');
}

function rewrites(
  due: readonly ObjectFacts[],
  { maxInputs, maxBytes }: CompactionSettings,
  kind: JobPlan['kind'],
  reason: string,
): JobPlan[] {
  return groupsOf(due, { maxInputs, maxBytes }).map((group) => planOf(kind, reason, group));
}
