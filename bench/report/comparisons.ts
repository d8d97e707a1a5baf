/** Each figure of millrace beside that of the best durable peer. */
import { formatRough } from '../format.ts';
import { isOwn, JUDGED } from '../peers/budgets.ts';
import { QUERY } from '../peers/logs/workloads.ts';
import type { PeerResults } from '../peers/results.ts';
import { ratioSpread, type Spread, spreadOf } from '../statistics.ts';
import type { Figure } from '../workload.ts';

/** Three rounds of two equal engines lie on one side of 1 in a quarter of all runs. */
const MARGIN = 0.05;
/** A wider range may hide a real difference. */
const TIE_WIDTH = 0.1;
export const LEGEND: string =
  "A ratio divides millrace's median by that of the peer that is best in that figure. Higher is better for rates,\n" +
  'and lower for the rest. A win or a loss needs every round over 5% away from 1, on the same side. Otherwise it is\n' +
  'a tie if every round is within 10% of 1, and undecided if the range is wider or there is only one round.';

/** Titles, each with the names that its figure has in the results. */
export type Measures = Readonly<Record<string, readonly string[]>>;

export const WRITES: Measures = {
  'Write rate': ['rate'],
  'Write p99': ['p99', 'ack p99'],
  'Follower p99': ['follower p99'],
  'CPU time per write': ['CPU time per operation', 'processor time a million records'],
  'Peak memory': ['peak memory'],
};
export const READS: Measures = {
  'Scan rate': ['scan'],
  'Get p50': ['get p50'],
  'Get p99': ['get p99'],
  'Lookup CPU time': [QUERY.request, QUERY.own],
  Reopening: ['time'],
};

export interface Comparison extends Figure {
  readonly workload: string;
  /** The median of millrace. */
  readonly value: number;
  readonly peer: string;
  /** Each peer's median, the best first. */
  readonly others: readonly (readonly [peer: string, value: number])[];
  /** `value` divided by the peer's median. */
  readonly ratio: number;
  /** Of the ratios within the rounds, if there were several. */
  readonly rounds: Spread | undefined;
  /** As `LEGEND` explains. */
  readonly verdict: 'win' | 'loss' | 'tie' | 'undecided';
  /** The ratio, inverted where lower is better. It is below 1 where millrace loses. */
  readonly advantage: number;
}

/** Compares the figures with these names wherever both sides have samples. The worst comes first. */
function comparisons({ peers, workloads }: PeerResults, names: readonly string[]): Comparison[] {
  const rivals = peers.filter(({ name, durable }) => durable && !isOwn(name));
  const found: Comparison[] = [];
  for (const { name: workload, figures, rows } of workloads) {
    for (const figure of figures.filter(({ name }) => names.includes(name))) {
      const samplesOf = (peer: string): readonly number[] =>
        rows.find((row) => row.peer === peer)?.samples[figure.name] ?? [];
      const medianOf = (peer: string): number =>
        samplesOf(peer).length === 0 ? NaN : spreadOf(samplesOf(peer)).median;
      const value = medianOf(JUDGED);
      const all = rivals.map(({ name: peer }): Omit<Comparison, 'others'> => {
        const ratio = value / medianOf(peer);
        const advantage = figure.better === 'higher' ? ratio : 1 / ratio;
        const rounds = ratioSpread(samplesOf(JUDGED), samplesOf(peer));
        return { ...figure, workload, value, peer, ratio, rounds, verdict: verdictOf(rounds, advantage), advantage };
      });
      const known = all.filter(({ ratio }) => !Number.isNaN(ratio)).sort(worstFirst);
      const others = known.map(({ peer }) => [peer, medianOf(peer)] as const);
      if (known[0] !== undefined) found.push({ ...known[0], others });
    }
  }
  return found.sort(worstFirst);
}

export function measured(measures: Measures, results: PeerResults): { title: string; all: Comparison[] }[] {
  return Object.entries(measures)
    .map(([title, names]) => ({ title, all: comparisons(results, names) }))
    .filter(({ all }) => all.length > 0);
}

/** Seconds per million records equal microseconds per record. */
export function valueText({ unit }: Comparison, value: number): string {
  return formatRough(value, unit === 'seconds' ? 'us' : unit);
}

function verdictOf(rounds: Spread | undefined, advantage: number): Comparison['verdict'] {
  if (rounds === undefined) return 'undecided';
  if (rounds.min > 1 + MARGIN || rounds.max < 1 - MARGIN) return advantage < 1 ? 'loss' : 'win';
  return rounds.min >= 1 - TIE_WIDTH && rounds.max <= 1 + TIE_WIDTH ? 'tie' : 'undecided';
}

function worstFirst(left: Pick<Comparison, 'advantage'>, right: Pick<Comparison, 'advantage'>): number {
  return left.advantage - right.advantage;
}
