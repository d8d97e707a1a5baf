/** A line of the report of `npm run bench:objects`. */
import type { Spread } from '../statistics.ts';
import type { Unit } from '../workload.ts';

export interface Row {
  readonly what: string;
  readonly value: number;
  /** `times`: a ratio. */
  readonly unit: Unit | 'times';
  /** Of a ratio's rounds. Without it, a ratio is that of one sample. */
  readonly range?: Spread;
  readonly target?: { readonly bound: 'at least' | 'at most'; readonly limit: number };
}
