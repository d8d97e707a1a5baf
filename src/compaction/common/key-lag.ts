/**
 * The rules of `keyCompaction.minLag`, on which planners and jobs must agree. Pure.
 *
 * A run is ripe once all its records are `minLag` old. Key compaction stops before a stream's first uncompacted run
 * that is not ripe. So the compacted records remain a prefix of the stream in which each key occurs once, and planners
 * can tell from timestamps when there is work. If it skipped only the unripe records and went on, compacted objects
 * would still hold replaced records, which planners never look for there.
 */
import { isEarly } from '../../base/early-time.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { KeyCompaction } from '../../record/key-compaction.ts';
import type { CompactionSettings } from './settings.ts';

/**
 * Returns the run with `lastTimestamp` set to the time from which its `minLag` counts. If the run has timestamps from
 * before 1973, which tell no age, that is the commit time of its segment, unless its last timestamp is later.
 */
export function datedRun(run: FoundRun, committedAt: number): FoundRun {
  const isLater = isEarly(run.firstTimestamp, committedAt) && committedAt > run.lastTimestamp;
  return isLater ? { ...run, lastTimestamp: committedAt } : run;
}

export function ripeAt({ records, lastTimestamp }: Pick<FoundRun, 'records' | 'lastTimestamp'>, minLag = 0): number {
  return minLag === 0 || records === 0 ? -Infinity : lastTimestamp + minLag;
}

/**
 * Returns `now`, or `-Infinity` while the clock is not trusted because it has just jumped, so that nothing ripens or
 * expires. `driver.ts` signals that state by setting `tombstoneRetention` to `Infinity`.
 */
export function trustedTime(now: number, settings: Pick<CompactionSettings, 'tombstoneRetention'>): number {
  return settings.tombstoneRetention === Infinity ? -Infinity : now;
}

/**
 * Returns the length of a *period*, one of the equal spans into which time is divided. Merges join unripe runs only if
 * their timestamps fall into the same period. Otherwise they could keep adding young records to a run, which would then
 * never ripen.
 *
 * A joined run ripens with its youngest record, so its oldest may wait one period longer than `minLag`. The period is
 * therefore half of `minLag`, or `maxLag - minLag` if that is less. But each period leaves a separate run, and needs
 * its own key compaction of the stream, so it is at least a sixteenth of `minLag`.
 */
export function periodOf({ minLag = 0, maxLag = Infinity }: KeyCompaction = {}): number {
  return Math.max(minLag / 16, Math.min(minLag / 2, maxLag - minLag));
}

export function periodEnd(time: number, length: number): number {
  return Math.ceil(time / length) * length;
}
