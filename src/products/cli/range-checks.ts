/** Bounds of a read that are in the wrong order. Equal ones are an empty range. */
import type { End, Place } from '../../units/place.ts';
import { usageError } from '../command/usage.ts';
import type { FilterFlags } from './filter-options.ts';

interface RangeOptions extends FilterFlags {
  readonly from?: Place;
  readonly to?: End;
  readonly reverse?: true;
}

export function checkRange({ from, to, since, until, reverse }: RangeOptions): void {
  if (since !== undefined && until !== undefined && since.timestamp > until.timestamp) {
    throw usageError('--since must not be after --until: swap them');
  }
  if (reverse !== true && typeof from?.from === 'number' && to !== undefined && from.from > to.to) {
    throw usageError('--from must not be after --to: swap them, or add --reverse');
  }
}
