/** Whether a test has passed. Pure. */
import { missingLoad } from './plan.ts';
import { isComplete, type LoadResult } from './result.ts';

/** A threshold on errors replaces the rule that there must be none. */
export function outcomeOf(result: Omit<LoadResult, 'outcome'>): LoadResult['outcome'] {
  const { thresholds, verification, search, interrupted } = result;
  // Without anything to judge, a signal that comes after the last acknowledgement has taken nothing away.
  const isCutShort = interrupted !== undefined && (thresholds.length > 0 || search !== undefined);
  if (verification?.ok === false || isCutShort || search?.error !== undefined) return 'failed';
  if (search === undefined && missingLoad(result.settings) !== undefined) return 'failed';
  if (thresholds.some(({ met }) => !met) || search?.maxRate === null) return 'missed';
  return isComplete(result) || thresholds.some(({ metric }) => metric === 'errors') ? 'passed' : 'failed';
}
