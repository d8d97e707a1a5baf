/** The results as tables: medians of the rounds with their ranges, and the targets of inline commits. */
import { table } from '../../src/products/command/text.ts';
import { formatSpread, formatValue } from '../format.ts';
import { spreadOf } from '../statistics.ts';
import type { Unit } from '../workload.ts';
import {
  type AppendCase,
  type Contender,
  DISTANCE,
  OTHER,
  READ_DELAY,
  READ_EVENTS,
  RECORD_BYTES,
  type Results,
  type Sample,
} from './scenario.ts';

type Figure = (sample: Sample) => number;

interface Target extends Omit<AppendCase, 'contender'> {
  readonly label: string;
  readonly figure: Figure;
  readonly bound: 'most' | 'least';
  readonly limit: number;
  readonly beside: Contender;
}

const READ_TITLE = `A read of ${READ_EVENTS} recent events, at ${READ_DELAY} ms per request. Counts are per read.`;
const COUNTS = ['roundTrips', 'ownRequests', 'mergeRequests', 'otherRequests'] as const;
const COUNT_HEADING = ['SQL round trips', 'bucket: own', 'merges', 'other'];

const p50: Figure = (sample) => sample.p50;
const p99: Figure = (sample) => sample.p99;
const rate: Figure = ({ operations, from, to }) => (1_000 * operations) / (to - from);

const NEAR = { label: 'p50 of one writer', writers: 1, delay: 0, figure: p50, bound: 'most' } as const;
const FAR = { ...NEAR, label: `the same, ${DISTANCE} ms each way`, delay: DISTANCE } as const;
const MANY = { label: 'rate of 64 writers', writers: 64, delay: 0, figure: rate, bound: 'least' } as const;
const TARGETS: readonly Target[] = [
  { ...NEAR, limit: 6, beside: 'INSERT' },
  { ...FAR, limit: 1.5, beside: 'INSERT' },
  { ...FAR, limit: 0.7, beside: OTHER },
  { ...MANY, limit: 1, beside: 'INSERT' },
  { ...MANY, limit: 1.3, beside: OTHER },
];

export function sharedText(results: Results): string {
  const appends = results.appends.map(({ contender, writers, delay, rounds }) => [
    contender,
    writers,
    `${delay} ms`,
    cell(rounds, p50, 'ms'),
    cell(rounds, p99, 'ms'),
    cell(rounds, rate, 'records/s'),
    ...counts(rounds),
  ]);
  const reads = results.reads.map(({ contender, reader, rounds }) => [
    contender,
    reader,
    cell(rounds, p50, 'ms'),
    ...counts(rounds),
  ]);
  return [
    `Conditional appends of ${RECORD_BYTES} B. Counts are per append, and round trips include background work.`,
    table(['', 'writers', 'delay', 'p50', 'p99', 'rate', ...COUNT_HEADING], appends),
    ...(reads.length === 0 ? [] : [READ_TITLE, table(['', 'reader', 'time', ...COUNT_HEADING], reads)]),
    table(['inline: true', 'measured', 'target', 'verdict'], targets(results)),
  ].join('\n');
}

function cell(rounds: readonly Sample[], figure: Figure, unit: Unit): string {
  return formatSpread(spreadOf(rounds.map(figure)), (value) => formatValue(value, unit));
}

function total(rounds: readonly Sample[], name: keyof Sample): number {
  return rounds.reduce((sum, sample) => sum + sample[name], 0);
}

function counts(rounds: readonly Sample[]): string[] {
  return COUNTS.map((name) => String(Number((total(rounds, name) / total(rounds, 'operations')).toPrecision(3))));
}

/** Ratios are taken within each round. A target whose cases were not measured is left out. */
function targets({ appends }: Results): string[][] {
  const verdict = (isMet: boolean): string => (isMet ? 'met' : 'missed');
  const rows = TARGETS.flatMap(({ label, writers, delay, figure, bound, limit, beside }) => {
    const [own, theirs] = ['inline: true', beside].map((contender) =>
      appends.find((each) => each.contender === contender && each.writers === writers && each.delay === delay),
    );
    if (own === undefined || theirs === undefined) return [];
    const ratios = spreadOf(own.rounds.map((sample, round) => figure(sample) / figure(theirs.rounds[round]!)));
    const isMet = bound === 'most' ? ratios.median <= limit : ratios.median >= limit;
    const measured = formatSpread(ratios, (ratio) => `${ratio.toFixed(2)}x`);
    return [[label, measured, `at ${bound} ${limit}x ${beside}`, verdict(isMet)]];
  });
  const inline = appends.flatMap(({ contender, rounds }) => (contender === 'inline: true' ? rounds : []));
  const uploads = total(inline, 'ownRequests');
  return [...rows, ['bucket requests of appends', String(uploads), 'none', verdict(uploads === 0)]];
}
