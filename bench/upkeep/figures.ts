/** What a sample observes, and whether merges and packing kept up in it. */

/** Totals at one moment. All but the first two are records. */
export interface Totals {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly appended: number;
  readonly merged: number;
  readonly packed: number;
}

/** The growth of each total between two moments. */
export interface Sample extends Totals {
  /** The records of one full merge. So many may wait without a merge being due. */
  readonly mergeRecords: number;
}

export const RECORD_BYTES = 1_024;
/** The rounds of compaction differ in length, and so does the backlog at their ends. */
const MERGE_TOLERANCE = 0.1;
const HEADROOM = 0.95;
const CLOSE_ENOUGH = 0.85;

export function between(first: Totals, last: Totals, mergeRecords: number): Sample {
  return {
    seconds: last.seconds - first.seconds,
    cpuSeconds: last.cpuSeconds - first.cpuSeconds,
    appended: last.appended - first.appended,
    merged: last.merged - first.merged,
    packed: last.packed - first.packed,
    mergeRecords,
  };
}

export function mergesKeptUp({ appended, merged, mergeRecords }: Sample): boolean {
  return merged > 0 && appended - merged <= mergeRecords + MERGE_TOLERANCE * appended;
}

export function packingKeptUp(sample: Sample): boolean {
  return mergesKeptUp(sample) && sample.packed >= sample.appended;
}

/**
 * Offers `firstRate` in records per second, and then each time a little less than what was just packed, or half as much
 * if nothing was. It ends early once packing keeps up with little to spare.
 */
export async function searchRate(
  firstRate: number,
  trials: number,
  measure: (rate: number) => Promise<Sample>,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (let rate = firstRate; samples.length < trials;) {
    const sample = await measure(rate);
    samples.push(sample);
    if (packingKeptUp(sample) && sample.appended >= CLOSE_ENOUGH * sample.packed) break;
    rate = sample.packed > 0 ? (HEADROOM * sample.packed) / sample.seconds : rate / 2;
  }
  return samples;
}
