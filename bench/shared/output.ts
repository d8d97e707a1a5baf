/** The results as tables: medians of the rounds with their ranges, and the targets of inline commits. */
import { table } from '../../src/products/command/text.ts';
import { formatSpread, formatValue } from '../format.ts';
import { atLeast, atMost, type Row, rowsText } from '../output.ts';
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

interface Target extends Omit<AppendCase, 'contender'>, Pick<Row, 'unit' | 'target'> {
  readonly label: string;
  readonly figure: Figure;
  readonly beside: Contender;
}

const READ_TITLE = `A read of ${READ_EVENTS} recent events, at ${READ_DELAY} ms per request. Counts are per read.`;
const COUNTS = ['roundTrips', 'ownRequests', 'mergeRequests', 'otherRequests'] as const;
const COUNT_HEADING = ['SQL round trips', 'bucket: own', 'merges', 'other'];

const p50: Figure = (sample) => sample.p50;
const p99: Figure = (sample) => sample.p99;
const rate: Figure = ({ operations, from, to }) => (1_000 * operations) / (to - from);

const NEAR = { label: 'p50 of one writer', writers: 1, delay: 0, figure: p50, unit: 'ms' } as const;
const FAR = { ...NEAR, label: `the same, ${DISTANCE} ms each way`, delay: DISTANCE } as const;
const MANY = { label: 'rate of 64 writers', writers: 64, delay: 0, figure: rate, unit: 'records/s' } as const;
const TARGETS: readonly Target[] = [
  { ...NEAR, target: atMost(6), beside: 'INSERT' },
  { ...FAR, target: atMost(1.5), beside: 'INSERT' },
  { ...FAR, target: atMost(0.7), beside: OTHER },
  { ...MANY, target: atLeast(1), beside: 'INSERT' },
  { ...MANY, target: atLeast(1.3), beside: OTHER },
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
    `Targets of inline: true\n${rowsText(targets(results))}`,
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

/** A target whose cases were not measured is left out. */
function targets({ appends }: Results): Row[] {
  const rows = TARGETS.flatMap(({ label, writers, delay, figure, unit, target, beside }) => {
    const cases = appends.filter((each) => each.writers === writers && each.delay === delay);
    const of = (name: Contender): number[] | undefined =>
      cases.find((one) => one.contender === name)?.rounds.map(figure);
    const value = of('inline: true');
    const baseline = of(beside);
    return value && baseline ? [{ what: `${label}, against ${beside}`, unit, value, baseline, target }] : [];
  });
  const inline = appends.flatMap(({ contender, rounds }) => (contender === 'inline: true' ? rounds : []));
  const uploads = total(inline, 'ownRequests');
  return [...rows, { what: 'bucket requests of appends', unit: 'operations', value: uploads, target: atMost(0) }];
}
