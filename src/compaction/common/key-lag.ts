/**
 * The rules of `keyCompaction.minLag`, on which planners and jobs must agree. Pure.
 *
 * A run is ripe once all its records are `minLag` old. Key compaction stops before a stream's first uncompacted run
 * that is not ripe, as Kafka's cleaner does with segments. So the compacted records remain a prefix of the stream
 * without replaced values, and planners can tell from timestamps when there is work. Sparing single records instead
 * would leave replaced values in compacted objects, to which no planner would return.
 */
import { isEarly } from '../../base/early-time.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { KeyCompaction } from '../../record/key-compaction.ts';
import type { CompactionSettings } from './settings.ts';

/**
 * Returns the run with `lastTimestamp` set to the time from which its `minLag` counts. If the run has timestamps from
 * before 1973, which tell no age, that is the commit time of its segment.
 */
export function datedRun(run: FoundRun, committedAt: number): FoundRun {
  const isLater = isEarly(run.firstTimestamp, committedAt) && committedAt > run.lastTimestamp;
  return isLater ? { ...run, lastTimestamp: committedAt } : run;
}

export function ripeAt({ records, lastTimestamp }: Pick<FoundRun, 'records' | 'lastTimestamp'>, minLag = 0): number {
  return minLag === 0 || records === 0 ? -Infinity : lastTimestamp + minLag;
}

/**
 * Returns `now`, or `-Infinity` while the clock is not trusted, so that nothing ripens or expires. The driver signals
 * its distrust by setting `tombstoneRetention` to `Infinity`.
 */
export function trustedTime(now: number, settings: Pick<CompactionSettings, 'tombstoneRetention'>): number {
  return settings.tombstoneRetention === Infinity ? -Infinity : now;
}

/**
 * Returns the length of a *period*. Merges join unripe runs only if their timestamps fall into the same period.
 * Otherwise they could keep adding young records to a run, and its old records would never ripen.
 *
 * A record may wait one period longer than `minLag`, so the period is chosen to fit between `minLag` and `maxLag`. But
 * each period costs a run and a rewrite of the stream, so it has a minimum even if the two lags are equal.
 */
export function periodOf({ minLag = 0, maxLag = Infinity }: KeyCompaction = {}): number {
  return Math.max(minLag / 16, Math.min(minLag / 2, maxLag - minLag));
}

export function periodEnd(time: number, length: number): number {
  return Math.ceil(time / length) * length;
}
