/**
 * What planners and jobs must agree on about `keyCompaction.minLag`. A run is **ripe** once all its records are that
 * old, and key compaction ends in front of a stream's first uncompacted run that is not. Pure.
 */
import { isEarly } from '../../base/early-time.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { KeyCompaction } from '../../record/key-compaction.ts';
import type { CompactionSettings } from './settings.ts';

/** The run with the time from which its lag counts. Records from before 1973 count from the commit of their segment. */
export function datedRun(run: FoundRun, committedAt: number): FoundRun {
  const isLater = isEarly(run.firstTimestamp, committedAt) && committedAt > run.lastTimestamp;
  return isLater ? { ...run, lastTimestamp: committedAt } : run;
}

export function ripeAt({ records, lastTimestamp }: Pick<FoundRun, 'records' | 'lastTimestamp'>, minLag = 0): number {
  return minLag === 0 || records === 0 ? -Infinity : lastTimestamp + minLag;
}

/** The driver makes the retention endless while it distrusts the clock. Nothing may then ripen or expire. */
export function trustedTime(now: number, settings: Pick<CompactionSettings, 'tombstoneRetention'>): number {
  return settings.tombstoneRetention === Infinity ? -Infinity : now;
}

/**
 * The length of a **period**. Unripe runs are joined only within one, or merges could keep old records in a young run
 * for ever. A record waits that much beyond `minLag`, so it fits into `maxLag` if it can. Each period costs a run and
 * a rewrite of the stream, which is why equal lags do not make it zero.
 */
export function periodOf({ minLag = 0, maxLag = Infinity }: KeyCompaction = {}): number {
  return Math.max(minLag / 16, Math.min(minLag / 2, maxLag - minLag));
}

export function periodEnd(time: number, length: number): number {
  return Math.ceil(time / length) * length;
}
