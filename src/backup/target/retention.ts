/** Which earlier backups stay: the latest ones of the store's own history, and all that are ahead of the store. */
import { invalid } from '../../errors/argument-checks.ts';
import type { Catalogue } from './catalogue.ts';

/** Numbers of the earlier backups, ascending. */
export interface Retention {
  readonly spared: readonly number[];
  readonly removed: readonly number[];
  /** None of the others is ahead. */
  readonly followsAll: boolean;
}

/** `keep` counts the backup that is being taken, which the catalogue does not list yet. */
export async function planRetention(
  { numbers, marked }: Catalogue,
  { keep = Infinity, discard = [] }: { readonly keep?: number; readonly discard?: readonly number[] },
  latestFollowsAll: boolean,
  isAhead: (number: number) => Promise<boolean>,
): Promise<Retention> {
  const spared = new Set(marked);
  const own = (): number[] => numbers.filter((number) => !spared.has(number));
  const surplus = (): number[] => own().slice(0, Math.max(0, own().length + 1 - keep));
  // A version that does not compare may have put the older copy's backups on top of the newer ones.
  const isVouched = latestFollowsAll && own().at(-1) === numbers.at(-1);
  const suspects = new Set(isVouched || keep === Infinity ? own().slice(-1) : own());
  // The latest may have trimmed what shows a lost history. Comparing all that go would grow while removals fail.
  const lastToGo = surplus().findLast((number) => !suspects.has(number));
  if (lastToGo !== undefined) suspects.add(lastToGo);
  for (const number of suspects) {
    if (!(await isAhead(number))) continue;
    spared.add(number);
    for (const other of own()) suspects.add(other);
  }
  const mistaken = own().find((number) => discard.includes(number));
  if (mistaken !== undefined) throw invalid(`backup ${mistaken} is not spared, and only spared ones can be discarded`);
  const removed = new Set([...surplus(), ...discard]);
  return {
    followsAll: isVouched || own().every((number) => suspects.has(number)),
    spared: numbers.filter((number) => spared.has(number) && !removed.has(number)),
    removed: numbers.filter((number) => removed.has(number)),
  };
}

/** A marker does not say which copy was behind. */
export function describeSpared(numbers: readonly number[]): string {
  const reason = 'the store or a copy of it was later backed up without all that they hold';
  return `these backups are spared, as ${reason}: ${numbers.join(', ')}`;
}
