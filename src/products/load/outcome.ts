/** Whether a test has passed. Pure. */
import { isComplete, type LoadResult } from './result.ts';
import { isOnSpeed } from './thresholds.ts';
import { backlog, shortfall, slowFollowers } from './verdict.ts';

type Judged = Omit<LoadResult, 'outcome'>;

export function outcomeOf(result: Judged): LoadResult['outcome'] {
  const { thresholds, verification, search, interrupted } = result;
  // Without anything to judge, a signal that comes after the last acknowledgement has taken nothing away.
  const isCutShort = interrupted !== undefined && (thresholds.length > 0 || search !== undefined);
  if (verification?.ok === false || isCutShort || search?.error !== undefined) return 'failed';
  if (thresholds.some(({ met }) => !met) || search?.maxRate === null) return 'missed';
  return failsByVerdict(result) ? 'failed' : 'passed';
}

/** A threshold on errors replaces the rule that there must be none, and one on speed replaces the limits on speed. */
export function failsByVerdict(result: Judged): boolean {
  const { thresholds, verdict, search } = result;
  if (result.sent === 0) return true;
  if (!isComplete(result) && thresholds.every(({ metric }) => metric !== 'errors')) return true;
  // A search has judged the speed of its trials.
  if (verdict.keptUp !== false || search !== undefined || thresholds.some(isOnSpeed)) return false;
  return [...shortfall(result, verdict), ...backlog(result), ...slowFollowers(result)].length > 0;
}
