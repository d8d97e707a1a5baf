/** The results as tables: medians of the rounds with their ranges, and the targets of inline commits. */
import { table } from '../../src/products/command/text.ts';
import { formatSpread, formatValue } from '../format.ts';
import { spreadOf } from '../statistics.ts';
import type { Unit } from '../workload.ts';
import { type Contender, READ_DELAY, READ_EVENTS, RECORD_BYTES, type Results, type Sample } from './scenario.ts';

type Figure = (sample: Sample) => number;

const LATENCY_RATIO_MAX = 6;
const MANY_WRITERS = 64;
const COUNTS = ['roundTrips', 'ownRequests', 'mergeRequests', 'otherRequests'] as const;
const COUNT_HEADING = ['SQL round trips', 'bucket: own', 'merges', 'other'];

const p50: Figure = (sample) => sample.p50;
const p99: Figure = (sample) => sample.p99;
const rate: Figure = ({ operations, from, to }) => (1_000 * operations) / (to - from);

export function sharedText(results: Results): string {
  const appends = results.appends.map(({ contender, writers, rounds }) => [
    contender,
    writers,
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
    table(['', 'writers', 'p50', 'p99', 'rate', ...COUNT_HEADING], appends),
    `A read of ${READ_EVENTS} recent events, at ${READ_DELAY} ms per bucket request. Counts are per read.`,
    table(['', 'reader', 'time', ...COUNT_HEADING], reads),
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

/** Ratios are taken within each round. A target whose number of writers was not measured is left out. */
function targets({ appends }: Results): string[][] {
  const roundsOf = (contender: Contender, writers?: number): Sample[] =>
    appends.flatMap((each) =>
      each.contender === contender && each.writers === (writers ?? each.writers) ? each.rounds : [],
    );
  const verdict = (isMet: boolean): string => (isMet ? 'met' : 'missed');
  const beside = (
    label: string,
    writers: number,
    figure: Figure,
    bound: 'most' | 'least',
    limit: number,
  ): string[][] => {
    const inserts = roundsOf('INSERT', writers);
    if (inserts.length === 0) return [];
    const ratios = spreadOf(
      roundsOf('inline: true', writers).map((own, round) => figure(own) / figure(inserts[round]!)),
    );
    const isMet = bound === 'most' ? ratios.median <= limit : ratios.median >= limit;
    return [
      [label, formatSpread(ratios, (ratio) => `${ratio.toFixed(2)}x`), `at ${bound} ${limit}x INSERT`, verdict(isMet)],
    ];
  };
  const uploads = total(roundsOf('inline: true'), 'ownRequests');
  return [
    ...beside('p50 of one writer', 1, p50, 'most', LATENCY_RATIO_MAX),
    ...beside(`rate of ${MANY_WRITERS} writers`, MANY_WRITERS, rate, 'least', 1),
    ['bucket requests of appends', String(uploads), 'none', verdict(uploads === 0)],
  ];
}
