/** What `--from`, `--to`, `--since` and `--until` say that was hardly meant. */
import { timestampOf } from '../../internal.ts';
import type { End, Place } from '../../units/place.ts';
import { warn } from './output.ts';
import { type TimeFlags, warnOfReadings } from './time-options.ts';

interface RangeOptions extends TimeFlags {
  readonly from?: Place;
  readonly to?: End;
  readonly reverse?: true;
  readonly json?: boolean;
}

export function warnOfRange({ from, to, since, until, reverse, json = false }: RangeOptions): void {
  warnOfReadings({ from, to, since, until }, json);
  if (since !== undefined && until !== undefined && since.timestamp >= until.timestamp) {
    warn('--since is not before --until, which is exclusive, so no record matches', json);
  }
  if (reverse !== true && from !== undefined && to !== undefined && isAfter(from, to)) {
    warn('--from is after --to, so the range is empty: swap them', json);
  }
}

function isAfter({ from }: Place, { to }: End): boolean {
  if (typeof to === 'number') return typeof from === 'number' && from > to;
  return typeof from === 'object' && 'timestamp' in from && timestampOf(from.timestamp) > to.timestamp;
}
