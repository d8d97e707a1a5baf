/** A look at a target by a store that has not taken a term in it: what its latest point is, and whose. */
import { type BackupPlace, readHead, unlessPruned } from '../target/catalogue.ts';
import { backupKey, termNumber } from '../target/format.ts';
import { readTerms, type Terms, writerOf } from '../target/terms.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { retryIf } from '../../object/retry.ts';
import type { Lineage } from '../lineage.ts';
import type { PointHead, Tenure } from './tenure.ts';

/** A running writer may prune the point that a listing has just ended with. */
const SURVEYS_MAX = 5;

export interface Sight {
  readonly terms: Terms;
  readonly latest: PointHead | undefined;
}

/** After `terms` were read. Lists the points only if `guess`, the latest one under the term `seen`, is no longer so. */
export async function sightOf(
  place: BackupPlace,
  tenure: Tenure,
  terms: Terms,
  guess: number | undefined,
  seen?: string,
): Promise<Sight> {
  const term = termNumber(terms.last?.key);
  if (guess !== undefined && guess > 0 && (term <= guess || terms.last?.key === seen)) {
    const next = [...new Set([guess + 1, Math.max(guess + 1, term)])];
    const sizes = await Promise.all(next.map((number) => place.objects.size(backupKey(number))));
    // Last, because pruning removes it before its successors.
    const head = sizes.some((size) => size !== undefined)
      ? undefined
      : await readHead(place, guess).catch(unlessPruned);
    if (head?.point !== undefined) return { terms, latest: { ...head, point: head.point } };
  }
  const isPruned = (error: unknown): boolean => isMillraceError(error) && error.kind === 'not-found';
  const { latest } = await retryIf(isPruned, SURVEYS_MAX, () => tenure.survey(place));
  return { terms, latest };
}

export async function lookAgain(place: BackupPlace, tenure: Tenure, before: Sight | undefined): Promise<Sight> {
  return sightOf(place, tenure, await readTerms(place), before?.latest?.number, before?.terms.last?.key);
}

/** How a directory came by its lineage. */
export type Origin = 'written' | 'restored' | 'copied';

/** Whether no other writer can be at work: the last term is closed, or is this directory's own. */
export function isVacant({ terms, latest }: Sight, lineage: Lineage, origin: Origin): boolean {
  const { last, isClosed } = terms;
  if (last === undefined || isClosed) return true;
  if (origin === 'copied' || latest === undefined || !lineage.has(latest.point)) return false;
  return lineage.has(writerOf(last.key).nonce) || (origin === 'written' && termNumber(last.key) <= latest.number);
}
