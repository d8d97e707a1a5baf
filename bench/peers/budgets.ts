/** What millrace has to reach beside the best engine that makes the same promise, and beside the reference. */
import { MIB } from '../../src/limits/limits.ts';
import { figureLabel, formatRatio, formatValue } from '../format.ts';
import { ratioSpread, type Spread, spreadOf } from '../statistics.ts';
import type { Figure, Unit } from '../workload.ts';
import { QUERY } from './logs/workloads.ts';
import { type PairedRatio, pairedRatio } from './pairs.ts';
import { AGAINST } from './peer.ts';
import type { PeerResults, PeerRow } from './results.ts';
import { SHORT_READS } from './services/workloads.ts';

interface Budget {
  readonly workload: string;
  readonly figure: string;
  /** The engine whose median millrace's is divided by. Default: the durable one that is best in this figure. */
  readonly rival?: string;
  /** The rival's figure, if it is another one. */
  readonly rivalFigure?: string;
  /** The limit is a value in the figure's unit, and there is no rival. */
  readonly absolute?: boolean;
  readonly bound: 'at least' | 'at most';
  readonly limit: number;
  /** The ratio that is hoped for. It decides nothing. */
  readonly goal?: number;
}

export interface JudgedBudget extends Budget {
  readonly unit: Unit;
  /** Medians over the rounds; `best` is the engine that millrace is compared with. */
  readonly millrace?: number;
  readonly best?: { readonly peer: string; readonly value: number };
  /** Of their ratios within the rounds. */
  readonly rounds?: Spread | undefined;
  /** Against the reference, this decides in place of the medians. */
  readonly paired?: PairedRatio;
  readonly verdict: 'met' | 'missed' | 'not measured';
}

/** A promise for each record: what most users of streams write. `appendMany` is shown beside it and not judged. */
export const JUDGED = 'millrace';

/** The least rate of each ingest and its highest p99 latency, each as a ratio to the engine that is best in it. */
const INGEST_RATIOS: Readonly<Record<string, { rate: number; p99?: number }>> = {
  'text-publisher': { rate: 4 },
  'text-headers': { rate: 3 },
  'text-key': { rate: 4 },
  'text-alone': { rate: 5.5 },
  'text-10000': { rate: 10 },
  'ingest-1k-1': { rate: 1.15, p99: 1 },
  'ingest-1k-8': { rate: 1.5, p99: 1 },
  'ingest-1k-64': { rate: 3, p99: 1 },
  'ingest-1k-4096': { rate: 5, p99: 0.5 },
  'ingest-random-4096': { rate: 3.2, p99: 0.5 },
  'streams-1000': { rate: 8.5, p99: 1 },
  'ingest-100-4096': { rate: 3.5, p99: 1 },
};
const CPU_TIME = 'CPU time per operation';

const TARGETS: readonly Budget[] = [
  ...Object.entries({ 'http-inbox-128': 1.5, 'http-accounts-128': 2 }).flatMap(([workload, rate]): Budget[] => [
    { workload, figure: 'rate', bound: 'at least', limit: rate },
    { workload, figure: CPU_TIME, bound: 'at most', limit: 1 },
    { workload, figure: 'p99', bound: 'at most', limit: 1 },
    { workload, figure: 'written per operation', absolute: true, bound: 'at most', limit: 700 },
  ]),
  { workload: 'telemetry-lines', figure: 'CPU time', bound: 'at most', limit: 0.5 },
  { workload: 'telemetry-lines', figure: 'duration', bound: 'at most', limit: 0.4 },
  { workload: 'telemetry-lines', figure: 'lookup CPU time', bound: 'at most', limit: 0.3 },
  { workload: 'telemetry-rollups', figure: 'CPU time', bound: 'at most', limit: 0.7 },
  { workload: 'telemetry-rollups', figure: 'peak memory', absolute: true, bound: 'at most', limit: 220 * MIB },
  { workload: 'telemetry-single', figure: 'CPU time', bound: 'at most', limit: 1 },
  ...[
    { figure: QUERY.request, limit: 0.5, goal: 0.2 },
    { figure: 'ingest', limit: 1, goal: 0.5 },
    ...[QUERY.newest, QUERY.hour, QUERY.word].map((figure) => ({ figure, limit: 1 })),
  ].map((target): Budget => ({ ...target, workload: 'logs', rival: 'DuckDB', bound: 'at most' })),
  { workload: 'gateway', figure: 'rate', bound: 'at least', limit: 8 },
  { workload: 'topic', figure: 'rate', bound: 'at least', limit: 3 },
  { workload: 'trickle', figure: CPU_TIME, rival: 'better-sqlite3', bound: 'at most', limit: 0.4 },
  ...SHORT_READS.map((figure): Budget => ({
    workload: 'short-reads',
    figure,
    rival: JUDGED,
    rivalFigure: 'get',
    bound: 'at most',
    limit: 4,
  })),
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
];

/** The figures that may be at most a tenth worse than the reference's. */
const WATCHED: readonly Pick<Budget, 'workload' | 'figure' | 'bound'>[] = [
  ...TARGETS,
  { workload: 'http-orders-128', figure: 'rate', bound: 'at least' },
  { workload: 'http-orders-128', figure: CPU_TIME, bound: 'at most' },
  { workload: 'http-orders-128', figure: 'p99', bound: 'at most' },
  { workload: 'gateway', figure: CPU_TIME, bound: 'at most' },
  { workload: 'topic', figure: CPU_TIME, bound: 'at most' },
  { workload: 'short-reads', figure: 'get', bound: 'at most' },
  { workload: 'ingest-real-4096', figure: 'rate', bound: 'at least' },
  { workload: 'ingest-1k-1', figure: 'ack p50', bound: 'at most' },
  { workload: 'text-alone', figure: 'peak memory', bound: 'at most' },
  { workload: 'ingest-1k-4096', figure: 'peak memory', bound: 'at most' },
  { workload: 'ingest-1k-4096', figure: 'processor time a million records', bound: 'at most' },
  ...['30', '100', '300', '1000'].map(
    (size) => ({ workload: `job-${size}mb`, figure: 'rate', bound: 'at least' }) as const,
  ),
  { workload: 'reopen', figure: 'time', bound: 'at most' },
];

const BUDGETS: readonly Budget[] = [...TARGETS, ...referenceBudgets()];

/** One for each figure. */
function referenceBudgets(): Budget[] {
  const budgets: Budget[] = [];
  for (const { workload, figure, bound } of WATCHED) {
    if (budgets.some((budget) => budget.workload === workload && budget.figure === figure)) continue;
    budgets.push({ workload, figure, rival: AGAINST, bound, limit: bound === 'at least' ? 0.9 : 1.1 });
  }
  return budgets;
}

/** One for each budget whose figure was asked for. */
export function judgeBudgets({ peers, workloads }: Pick<PeerResults, 'peers' | 'workloads'>): JudgedBudget[] {
  const rivals = new Set(peers.filter(({ name, durable }) => durable && !isOwn(name)).map(({ name }) => name));
  return BUDGETS.flatMap((budget) => {
    const workload = workloads.find(({ name }) => name === budget.workload);
    const figure = workload?.figures.find(({ name }) => name === budget.figure);
    return workload === undefined || figure === undefined ? [] : [judge(budget, figure, workload.rows, rivals)];
  });
}

/** The baseline keeps nothing that could be read, and millrace does not compete with itself. */
export function isOwn(peer: string): boolean {
  return peer === 'floor' || peer.startsWith('millrace');
}

/** Of `budgetCells`. */
export const BUDGET_HEADING: readonly string[] = ['target', 'verdict', 'millrace', 'compared with', 'ratio'];

export function budgetCells(budget: JudgedBudget): string[] {
  const { workload, figure, rival = 'the best', bound, limit, goal, unit, millrace, best, verdict } = budget;
  const sign = bound === 'at least' ? '>=' : '<=';
  const target = budget.absolute === true ? formatValue(limit, unit) : `${limit} x ${budget.rivalFigure ?? rival}`;
  return [
    `${workload} ${figureLabel(figure)} ${sign} ${target}${goal === undefined ? '' : `, goal ${goal}`}`,
    verdict,
    millrace === undefined ? '-' : formatValue(millrace, unit),
    best === undefined ? '-' : `${best.peer} ${formatValue(best.value, unit)}`,
    ratioText(budget),
  ];
}

function ratioText({ millrace, best, rounds: range, paired, limit }: JudgedBudget): string {
  if (millrace === undefined || best === undefined) return '-';
  if (paired === undefined || paired.rounds === 1) return formatRatio(millrace / best.value, range, true);
  const { ratio, low, high, rounds } = paired;
  const doubt = low <= limit && limit <= high ? ', in doubt' : '';
  return `${ratio.toFixed(2)}x (${low.toFixed(2)}-${high.toFixed(2)}, ${rounds} rounds${doubt})`;
}

/** A failed run would shift the pairs behind it. */
function pairsOf({ rival, figure }: Budget, rows: readonly PeerRow[]): PairedRatio | undefined {
  const samplesOf = (name: string): readonly number[] =>
    rows.find(({ peer, failure }) => peer === name && failure === undefined)?.samples[figure] ?? [];
  return rival === AGAINST ? pairedRatio(samplesOf(JUDGED), samplesOf(AGAINST)) : undefined;
}

function judge(
  budget: Budget,
  { unit, better }: Figure,
  rows: readonly PeerRow[],
  rivals: ReadonlySet<string>,
): JudgedBudget {
  const medians = (figure: string): { peer: string; value: number }[] =>
    rows.flatMap(({ peer, samples }) => {
      const taken = samples[figure] ?? [];
      return taken.length === 0 ? [] : [{ peer, value: spreadOf(taken).median }];
    });
  const millrace = medians(budget.figure).find(({ peer }) => peer === JUDGED)?.value;
  const sign = better === 'higher' ? -1 : 1;
  const [best] = (budget.absolute === true ? [] : medians(budget.rivalFigure ?? budget.figure))
    .filter(({ peer }) => (budget.rival === undefined ? rivals.has(peer) : peer === budget.rival))
    .sort((left, right) => sign * (left.value - right.value));
  const paired = pairsOf(budget, rows);
  const samplesOf = (name: string | undefined, figure: string): readonly number[] =>
    rows.find(({ peer }) => peer === name)?.samples[figure] ?? [];
  const judged: JudgedBudget = {
    ...budget,
    unit,
    ...(millrace === undefined ? {} : { millrace }),
    ...(best === undefined ? {} : { best }),
    ...(paired === undefined ? {} : { paired }),
    rounds: ratioSpread(samplesOf(JUDGED, budget.figure), samplesOf(best?.peer, budget.rivalFigure ?? budget.figure)),
    verdict: 'not measured',
  };
  const divisor = budget.absolute === true ? 1 : best?.value;
  if (millrace === undefined || divisor === undefined) return judged;
  if (budget.rival === AGAINST && paired === undefined) return judged;
  const value = paired?.ratio ?? millrace / divisor;
  const meets = budget.bound === 'at least' ? value >= budget.limit : value <= budget.limit;
  return { ...judged, verdict: meets ? 'met' : 'missed' };
}
