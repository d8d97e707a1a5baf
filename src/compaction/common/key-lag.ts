/**
 * What planners and jobs must agree on about `keyCompaction.minLag`. A run is **ripe** once all its records are that
 * old, and key compaction ends in front of a stream's first uncompacted run that is not. Pure.
 */
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { CompactionSettings } from './settings.ts';

export function ripeAt({ records, lastTimestamp }: Pick<FoundRun, 'records' | 'lastTimestamp'>, minLag = 0): number {
  return minLag === 0 || records === 0 ? -Infinity : lastTimestamp + minLag;
}

/** The driver makes the retention endless while it distrusts the clock. Nothing may then ripen or expire. */
export function trustedTime(now: number, settings: Pick<CompactionSettings, 'tombstoneRetention'>): number {
  return settings.tombstoneRetention === Infinity ? -Infinity : now;
}

/**
 * The end of the **period**, half a lag long, that holds the time. Unripe runs are joined only within a period, or
 * merges could keep old records in a young run for ever. Shorter periods would break the bound on runs.
 */
export function periodEnd(time: number, minLag: number): number {
  return Math.ceil(time / (minLag / 2)) * (minLag / 2);
}
