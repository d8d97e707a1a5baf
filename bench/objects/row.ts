/** A line of the report of `npm run bench:objects`. */
import { type Spread, spreadOf } from '../statistics.ts';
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

/** Each round, from 1, yields the same rows. Returns their medians, and the range of each ratio. */
export async function medianRows(rounds: number, measure: (round: number) => Promise<Row[]>): Promise<Row[]> {
  const samples: Row[][] = [];
  for (let round = 1; round <= rounds; round += 1) samples.push(await measure(round));
  return samples[0]!.map((row, index) => {
    const range = spreadOf(samples.map((rows) => rows[index]!.value));
    return { ...row, value: range.median, ...(isRatio(row) && rounds > 1 && { range }) };
  });
}

export function isRatio({ unit }: Row): boolean {
  return unit === 'times' || unit === 'share';
}
