/**
 * Key compaction: of each key in a stream only the latest record is kept. A job takes a stream from its log start on,
 * so that its output is known to hold nothing superseded; such outputs carry a generation of their own. What was
 * written since is the stream's dirty part, and a job is due when that is large enough against the whole.
 */
import type { Sliced } from '../../base/slices.ts';
import { deadlineOf, deadlineStart, keyDeadlineStart } from '../view/deadlines.ts';
import { type KeyJob, KeyJobs } from './key-jobs.ts';
import { isCompacted } from '../common/generation.ts';
import { fittingPrefix, type PlacedPart, prefixOf, visitStreams } from './keyed-streams.ts';
import { hasWaited, liveBytesOf, liveRunsOf, type Plan, type PlanContext } from './plan-groups.ts';
import { hasOutlastedTombstones } from './plan-tombstones.ts';
import type { ObjectFacts } from '../view/view.ts';

/** So many steps of compacted runs are copied for any stream that is due. */
const CHEAP_STEPS = 8;

export function* planKeyCompaction(context: PlanContext): Sliced<Plan[]> {
  const { view, settings, limits, force, streamId: only } = context;
  const settled = context.available.filter((object) => object.keyedParts.length > 0 && isSettled(object, context));
  const cannotWait = (object: ObjectFacts): boolean => force || hasOutlastedTombstones(object, context);
  const quiet = settled.some(cannotWait) ? undefined : quietOf(context)?.dirt;
  if (quiet?.holds(settled, view.now) === true) return [];
  const usable = new Set(settled);
  const jobs = new KeyJobs(limits);
  const dirty = settled.filter((object) => !isCompacted(object));
  yield* visitStreams(view, dirty, (parts, streamId) => {
    if (only !== undefined && streamId !== only) return;
    const prefix = usablePrefix(parts, usable, context);
    const dirtyBytes = bytesOf(prefix.filter(({ object }) => !isCompacted(object)));
    if (dirtyBytes === 0) return;
    if (prefix.some(({ object }) => cannotWait(object))) jobs.add(streamId, parts, prefix, Infinity);
    else if (dirtyBytes >= bytesOf(prefix) * settings.dirtyRatio) jobs.add(streamId, parts, prefix, dirtyBytes);
  });
  const plans = jobs.plans((job) => isWorthwhile(job, context));
  if (plans.length === 0) quiet?.remember(settled, view.now, Infinity);
  return plans;
}

/** Streams with a deletion deadline, in which a record may have replaced a value that is due to go. */
export function* planKeyDeadlines(context: PlanContext): Sliced<Plan[]> {
  const { available, settings, view, limits, streamId: only } = context;
  const suspects = available.filter((object) => mayBeDue(object, context));
  const quiet = quietOf(context)?.deadlines;
  if (quiet?.holds(suspects, view.now) === true) return [];
  const usable = new Set(available);
  const jobs = new KeyJobs(limits);
  let earliest = Infinity;
  yield* visitStreams(view, suspects, (parts, streamId) => {
    if (only !== undefined && streamId !== only) return;
    const first = parts[0]?.object;
    const compactedAt = first !== undefined && isCompacted(first) ? first.committedAt : 0;
    const starts = parts.map(({ object, part }) => keyDeadlineStart(object, part, compactedAt, settings));
    for (const start of starts) earliest = Math.min(earliest, start);
    const firstDue = starts.findIndex((start) => view.now >= start);
    if (firstDue < 0) return;
    const prefix = usablePrefix(parts, usable, context);
    const objects = prefix.map(({ object }) => object);
    const hasJustRun = objects.some(isCompacted) && !objects.some(({ committedAt }) => hasWaited(committedAt, context));
    if (firstDue < prefix.length && !hasJustRun) jobs.add(streamId, parts, prefix, Infinity);
  });
  quiet?.remember(suspects, view.now, earliest);
  return jobs.plans();
}

/** Few streams are simply looked at in every round. */
function quietOf({ quietKeys, streamId, view, limits }: PlanContext): PlanContext['quietKeys'] {
  const parts = view.objects.reduce((sum, { keyedParts }) => sum + keyedParts.length, 0);
  return streamId === undefined && parts > limits.stepRuns ? quietKeys : undefined;
}

/** A flushed object without timestamps in the future tells by itself when it is due. */
function mayBeDue(object: ObjectFacts, { view, settings }: PlanContext): boolean {
  if (isCompacted(object) || object.keyedParts.shortestDeadline === Infinity) return false;
  const isDated = object.generation === 0 && object.lastTimestamp <= object.committedAt;
  return !isDated || view.now >= deadlineStart(deadlineOf(object), settings);
}

/** Objects of appends are merged first, which leaves keyed streams among themselves. */
function isSettled({ generation, committedAt }: ObjectFacts, { force, view, settings }: PlanContext): boolean {
  return force || generation > 0 || view.now - committedAt >= settings.maxFirstGenerationAge;
}

/** Among many streams some are always due, and they must not have the compacted data of all others copied each time. */
function isWorthwhile({ objects, dirtyBytes }: KeyJob, { settings, limits }: PlanContext): boolean {
  const compacted = objects.filter(isCompacted);
  if (liveRunsOf(compacted) <= CHEAP_STEPS * limits.stepRuns) return true;
  return dirtyBytes >= (dirtyBytes + liveBytesOf(compacted)) * settings.dirtyRatio;
}

function usablePrefix(
  parts: readonly PlacedPart[],
  usable: ReadonlySet<ObjectFacts>,
  { limits }: PlanContext,
): readonly PlacedPart[] {
  const isUsable = ({ object }: PlacedPart): boolean => usable.has(object);
  const refused = parts.findIndex((part) => !isUsable(part));
  // Where inline and uploaded objects alternate, parts may overlap up to the present. The job then ends inside them.
  const endsInside = limits.sweeps && parts[refused]?.object.generation === 0;
  const prefix = endsInside ? parts.slice(0, refused) : prefixOf(parts, isUsable);
  return limits.sweeps ? prefix : fittingPrefix(prefix, limits, 1);
}

function bytesOf(parts: readonly PlacedPart[]): number {
  return parts.reduce((sum, { part }) => sum + part.bytes, 0);
}
