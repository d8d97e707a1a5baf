/**
 * Statistics of the store's objects for `stats()` and the metrics, taken from the view of the latest round. That view
 * leaves out the newest inline objects.
 */
import { MIB } from '../../limits/limits.ts';
import { isCompacted, isFirstGeneration } from '../../record/generation.ts';
import { deadlineOf } from './deadlines.ts';
import { type CompactionView, dirtyRatioOf, type ObjectFacts } from './view.ts';

export interface GenerationSurvey {
  objects: number;
  bytes: number;
}

export interface Survey {
  /** The coordinator's time when the survey was taken. */
  readonly at: number;
  /** Totals by generation. Flushed objects are under `0`, and all compacted objects under `compacted`. */
  readonly generations: Readonly<Record<string, GenerationSurvey>>;
  /**
   * Cumulative histograms of the objects' size, age and dead share. Each entry counts the objects at or below its
   * bound, and the last bound is `Infinity`.
   */
  readonly sizes: readonly Bounded[];
  readonly ages: readonly Bounded[];
  readonly dirt: readonly Bounded[];
  /** Bytes that a rewrite of everything would free. */
  readonly deadBytes: number;
  /** Bytes of tracking that later snapshots replace. Objects with little tracking are not examined. */
  readonly supersededBytes: number;
  /**
   * The age in milliseconds of the oldest flushed object, or 0 without any. It grows when merges are behind, but also
   * while a flushed object is too large for a merge or has none to be merged with.
   */
  readonly mergeLag: number;
  /**
   * The number of objects that need a job because of a deletion deadline, for their dead bytes or for new records that
   * may replace others. The second field has the milliseconds by which the most overdue of them is late, or 0.
   */
  readonly deadlines: number;
  readonly deadlineOverdue: number;
}

interface Bounded {
  readonly bound: number;
  readonly objects: number;
}

const HOUR = 3_600_000;
const SIZES = [MIB, 8 * MIB, 32 * MIB, 100 * MIB, 256 * MIB, 1024 * MIB, Infinity];
const AGES = [HOUR / 4, HOUR / 2, HOUR, 24 * HOUR, 7 * 24 * HOUR, 30 * 24 * HOUR, Infinity];
const DIRT = [0, 0.1, 0.25, 0.5, 0.75, Infinity];

export function surveyOf({ now, objects }: CompactionView): Survey {
  const generations: Record<string, GenerationSurvey> = {};
  let mergeLag = 0;
  let deadBytes = 0;
  let supersededBytes = 0;
  let deadlines = 0;
  let deadlineOverdue = 0;
  for (const object of objects) {
    const { merges, bytes, cleanBytes, committedAt } = object;
    const survey = (generations[isCompacted(object) ? 'compacted' : merges] ??= { objects: 0, bytes: 0 });
    survey.objects += 1;
    survey.bytes += bytes;
    deadBytes += Math.max(0, bytes - cleanBytes);
    supersededBytes += object.supersededBytes;
    if (isFirstGeneration(object)) mergeLag = Math.max(mergeLag, now - committedAt);
    const deadline = deadlineOf(object);
    if (deadline === Infinity) continue;
    deadlines += 1;
    deadlineOverdue = Math.max(deadlineOverdue, now - deadline);
  }
  return {
    at: now,
    generations,
    sizes: bounded(objects, SIZES, ({ bytes }) => bytes),
    ages: bounded(objects, AGES, ({ committedAt }) => now - committedAt),
    dirt: bounded(objects, DIRT, dirtyRatioOf),
    deadBytes,
    supersededBytes,
    mergeLag,
    deadlines,
    deadlineOverdue,
  };
}

function bounded(
  objects: readonly ObjectFacts[],
  bounds: readonly number[],
  of: (object: ObjectFacts) => number,
): Bounded[] {
  const counts = bounds.map(() => 0);
  for (const object of objects) {
    const value = of(object);
    for (const [index, bound] of bounds.entries()) if (value <= bound) counts[index] = (counts[index] ?? 0) + 1;
  }
  return bounds.map((bound, index) => ({ bound, objects: counts[index] ?? 0 }));
}
