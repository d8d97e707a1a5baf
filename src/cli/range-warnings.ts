/** What `--from` and `--to` say that was hardly meant. */
import { timestampOf } from '../read/read-options.ts';
import type { End, Place } from '../units/place.ts';
import { warn } from './output.ts';

interface RangeOptions {
  readonly from?: Place;
  readonly to?: End;
  readonly reverse?: true;
  readonly json?: boolean;
}

export function warnOfRange({ from, to, reverse, json = false }: RangeOptions): void {
  if (from?.reading !== undefined) warn(`--from is read as ${from.reading}`, json);
  if (to?.reading !== undefined) warn(`--to is read as ${to.reading}`, json);
  if (reverse !== true && from !== undefined && to !== undefined && isAfter(from, to)) {
    warn('--from is after --to, so the range is empty: swap them', json);
  }
}

function isAfter({ from }: Place, { to }: End): boolean {
  if (typeof to === 'number') return typeof from === 'number' && from > to;
  return typeof from === 'object' && 'timestamp' in from && timestampOf(from.timestamp) > to.timestamp;
}
