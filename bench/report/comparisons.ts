/** Each figure of millrace beside that of the best durable peer. */
import { isOwn, JUDGED } from '../peers/budgets.ts';
import type { PeerResults } from '../peers/results.ts';
import { spreadOf } from '../statistics.ts';
import type { Figure } from '../workload.ts';

export interface Comparison extends Figure {
  readonly workload: string;
  /** The median of millrace. */
  readonly value: number;
  readonly peer: string;
  /** `value` divided by the peer's median. */
  readonly ratio: number;
  /** The ratio, inverted where lower is better. It is below 1 where millrace loses. */
  readonly advantage: number;
}

/** Compares the figures with these names wherever both sides have samples. The worst comes first. */
export function comparisons({ peers, workloads }: PeerResults, names: readonly string[]): Comparison[] {
  const rivals = peers.filter(({ name, durable }) => durable && !isOwn(name));
  const found: Comparison[] = [];
  for (const { name: workload, figures, rows } of workloads) {
    for (const figure of figures.filter(({ name }) => names.includes(name))) {
      const medianOf = (peer: string): number => {
        const samples = rows.find((row) => row.peer === peer)?.samples[figure.name] ?? [];
        return samples.length === 0 ? NaN : spreadOf(samples).median;
      };
      const value = medianOf(JUDGED);
      const all = rivals.map(({ name: peer }): Comparison => {
        const ratio = value / medianOf(peer);
        return { ...figure, workload, value, peer, ratio, advantage: figure.better === 'higher' ? ratio : 1 / ratio };
      });
      const [hardest] = all.filter(({ ratio }) => !Number.isNaN(ratio)).sort(worstFirst);
      if (hardest !== undefined) found.push(hardest);
    }
  }
  return found.sort(worstFirst);
}

function worstFirst(left: Comparison, right: Comparison): number {
  return left.advantage - right.advantage;
}
