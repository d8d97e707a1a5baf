/** What millrace has to reach beside the best engine that makes the same promise, and beside another build. */
import { figureLabel, formatValue } from '../format.ts';
import { spreadOf } from '../statistics.ts';
import type { Figure, Unit } from '../workload.ts';
import { AGAINST } from './peer.ts';
import type { PeerResults, PeerRow } from './results.ts';

interface Budget {
  readonly workload: string;
  readonly figure: string;
  /** The engine whose median millrace's is divided by. Default: the durable one that is best in this figure. */
  readonly rival?: string;
  readonly bound: 'at least' | 'at most';
  readonly limit: number;
}

export interface JudgedBudget extends Budget {
  readonly unit: Unit;
  /** Medians over the rounds; `best` is the engine that millrace is compared with. */
  readonly millrace?: number;
  readonly best?: { readonly peer: string; readonly value: number };
  readonly verdict: 'met' | 'missed' | 'not measured';
}

/** A promise for each record: what most users of streams write. `appendMany` is shown beside it and not judged. */
const JUDGED = 'millrace';

/** The least rate of each ingest and its highest p99 latency, each as a ratio to the engine that is best in it. */
const INGEST_RATIOS: Readonly<Record<string, { rate: number; p99?: number }>> = {
  'text-publisher': { rate: 4 },
  'text-headers': { rate: 3 },
  'text-key': { rate: 4 },
  'text-alone': { rate: 5.5 },
  'text-10000': { rate: 10 },
  'ingest-1k-1': { rate: 1.15, p99: 1.25 },
  'ingest-1k-8': { rate: 1.5, p99: 1.25 },
  'ingest-1k-64': { rate: 3, p99: 1 },
  'ingest-1k-4096': { rate: 5, p99: 0.5 },
  'ingest-random-4096': { rate: 3.2, p99: 0.5 },
  'streams-1000': { rate: 8.5, p99: 1 },
  'ingest-100-4096': { rate: 3.5, p99: 1 },
};
const NO_WORSE = { rival: AGAINST, bound: 'at most', limit: 1 } as const;

const BUDGETS: readonly Budget[] = [
  ...Object.entries(INGEST_RATIOS).flatMap(([workload, { rate, p99 }]): Budget[] => [
    { workload, figure: 'rate', bound: 'at least', limit: rate },
    ...(p99 === undefined ? [] : [{ workload, figure: 'ack p99', bound: 'at most', limit: p99 } as const]),
  ]),
  { workload: 'ingest-100-4096', figure: 'rate', rival: 'lmdb', bound: 'at least', limit: 6 },
  { workload: 'ingest-1k-1', figure: 'processor time a million records', bound: 'at most', limit: 2 },
  { workload: 'open-loop', figure: 'ack p99', bound: 'at most', limit: 1 },
  { workload: 'conditional-10000', figure: 'rate', rival: 'better-sqlite3', bound: 'at least', limit: 2 },
  { workload: 'read-1k', figure: 'scan', bound: 'at least', limit: 2.5 },
  { workload: 'read-1k', figure: 'scan', rival: 'lmdb', bound: 'at least', limit: 3 },
  { workload: 'read-1k', figure: 'get p50', rival: 'lmdb', bound: 'at most', limit: 6 },
  { workload: 'ingest-1k-1', figure: 'ack p50', ...NO_WORSE },
  { workload: 'ingest-1k-4096', figure: 'peak memory', ...NO_WORSE },
  { workload: 'ingest-1k-4096', figure: 'processor time a million records', ...NO_WORSE },
  { workload: 'reopen', figure: 'time', ...NO_WORSE },
];

/** One for each budget whose figure was asked for. */
export function judgeBudgets({ peers, workloads }: PeerResults): JudgedBudget[] {
  const rivals = new Set(peers.filter(({ name, durable }) => durable && !isOwn(name)).map(({ name }) => name));
  return BUDGETS.flatMap((budget) => {
    const workload = workloads.find(({ name }) => name === budget.workload);
    const figure = workload?.figures.find(({ name }) => name === budget.figure);
    return workload === undefined || figure === undefined ? [] : [judge(budget, figure, workload.rows, rivals)];
  });
}

/** The floor keeps nothing that could be read, and millrace does not compete with itself. */
export function isOwn(peer: string): boolean {
  return peer === 'floor' || peer.startsWith('millrace');
}

/** Of `budgetCells`. */
export const BUDGET_HEADING: readonly string[] = ['target', 'verdict', 'millrace', 'compared with', 'ratio'];

export function budgetCells(budget: JudgedBudget): string[] {
  const { workload, figure, rival = 'the best', bound, limit, unit, millrace, best, verdict } = budget;
  const sign = bound === 'at least' ? '>=' : '<=';
  return [
    `${workload} ${figureLabel(figure)} ${sign} ${limit} x ${rival}`,
    verdict,
    millrace === undefined ? '-' : formatValue(millrace, unit),
    best === undefined ? '-' : `${best.peer} ${formatValue(best.value, unit)}`,
    millrace === undefined || best === undefined ? '-' : `${(millrace / best.value).toFixed(2)}x`,
  ];
}

function judge(
  budget: Budget,
  { unit, better }: Figure,
  rows: readonly PeerRow[],
  rivals: ReadonlySet<string>,
): JudgedBudget {
  const medians = rows.flatMap(({ peer, samples }) => {
    const taken = samples[budget.figure] ?? [];
    return taken.length === 0 ? [] : [{ peer, value: spreadOf(taken).median }];
  });
  const millrace = medians.find(({ peer }) => peer === JUDGED)?.value;
  const sign = better === 'higher' ? -1 : 1;
  const [best] = medians
    .filter(({ peer }) => (budget.rival === undefined ? rivals.has(peer) : peer === budget.rival))
    .sort((left, right) => sign * (left.value - right.value));
  const judged: JudgedBudget = {
    ...budget,
    unit,
    ...(millrace === undefined ? {} : { millrace }),
    ...(best === undefined ? {} : { best }),
    verdict: 'not measured',
  };
  if (millrace === undefined || best === undefined) return judged;
  const value = millrace / best.value;
  const meets = budget.bound === 'at least' ? value >= budget.limit : value <= budget.limit;
  return { ...judged, verdict: meets ? 'met' : 'missed' };
}
