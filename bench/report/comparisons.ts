/** Each figure of millrace beside that of the best durable peer. */
import { isOwn, JUDGED } from '../peers/budgets.ts';
import type { PeerResults } from '../peers/results.ts';
import { ratioSpread, type Spread, spreadOf } from '../statistics.ts';
import type { Figure } from '../workload.ts';

/** Three rounds of two equal engines lie on one side of 1 in a quarter of all runs. */
const TIE = 0.05;

export interface Comparison extends Figure {
  readonly workload: string;
  /** The median of millrace. */
  readonly value: number;
  readonly peer: string;
  /** `value` divided by the peer's median. */
  readonly ratio: number;
  /** Of the ratios within the rounds, if there were several. */
  readonly rounds: Spread | undefined;
  /** A tie is a ratio whose range comes within `TIE` of 1. */
  readonly verdict: 'win' | 'loss' | 'tie';
  /** The ratio, inverted where lower is better. It is below 1 where millrace loses. */
  readonly advantage: number;
}

/** Compares the figures with these names wherever both sides have samples. The worst comes first. */
export function comparisons({ peers, workloads }: PeerResults, names: readonly string[]): Comparison[] {
  const rivals = peers.filter(({ name, durable }) => durable && !isOwn(name));
  const found: Comparison[] = [];
  for (const { name: workload, figures, rows } of workloads) {
    for (const figure of figures.filter(({ name }) => names.includes(name))) {
      const samplesOf = (peer: string): readonly number[] =>
        rows.find((row) => row.peer === peer)?.samples[figure.name] ?? [];
      const medianOf = (peer: string): number =>
        samplesOf(peer).length === 0 ? NaN : spreadOf(samplesOf(peer)).median;
      const value = medianOf(JUDGED);
      const all = rivals.map(({ name: peer }): Comparison => {
        const ratio = value / medianOf(peer);
        const advantage = figure.better === 'higher' ? ratio : 1 / ratio;
        const rounds = ratioSpread(samplesOf(JUDGED), samplesOf(peer));
        const isTie = (rounds?.min ?? ratio) <= 1 + TIE && (rounds?.max ?? ratio) >= 1 - TIE;
        const verdict = isTie ? 'tie' : advantage < 1 ? 'loss' : 'win';
        return { ...figure, workload, value, peer, ratio, rounds, verdict, advantage };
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
