/** The results as a table, in which the oldest millrace store is judged. */
import { table } from '../../src/products/command/text.ts';
import { formatValue } from '../format.ts';
import { spreadOf } from '../statistics.ts';
import type { Unit } from '../workload.ts';
import type { Result } from './scenario.ts';

type Figure = Exclude<keyof Result, 'engine'>;
/** A limit is `undefined` when the run that it depends on was left out. */
type Target = readonly [name: string, limit: number | undefined];

const STALL_MAX = 50;

/** Each figure's median among the samples of one store. */
export function medianOf(samples: readonly Result[]): Result {
  const entries = Object.entries(samples[0]!).map(([name, first]: [string, unknown]) => {
    return [
      name,
      typeof first === 'number' ? spreadOf(samples.map((sample) => sample[name as Figure]!)).median : first,
    ];
  });
  return Object.fromEntries(entries) as Result;
}

/** Takes the samples of each store. */
export function ageingText(stores: readonly (readonly Result[])[]): string {
  const results = stores.map(medianOf);
  const own = results.filter(({ engine }) => engine === 'millrace');
  const [oldest, youngest] = [own.at(-1), own.length > 1 ? own[0] : undefined];
  const sqlite = results.find(({ engine }) => engine === 'sqlite');
  const worst = (figure: Figure): number | undefined =>
    oldest?.[figure] && Math.max(...stores[results.indexOf(oldest)]!.map((sample) => sample[figure]!));
  const twice = (figure: 'firstRead' | 'readerBytes'): Target => [
    `2x that at ${youngest?.readings ?? 0}`,
    youngest && 2 * youngest[figure],
  ];
  const row = (
    label: string,
    figure: Figure,
    unit: Unit,
    [name, limit]: Target = ["SQLite's", sqlite?.[figure]],
  ): string[] => {
    const text = (value: number | undefined): string => (value === undefined ? '' : formatValue(value, unit));
    const cell = (samples: readonly Result[]): string => {
      if (samples[0]![figure] === undefined) return '';
      const { min, median, max } = spreadOf(samples.map((sample) => sample[figure]!));
      return text(min) === text(max) ? text(median) : `${text(median)} (${text(min)} to ${text(max)})`;
    };
    const cells = [label, ...stores.map(cell)];
    // A bound must hold in every sample.
    const value = name === 'bound' ? worst(figure) : oldest?.[figure];
    if (value === undefined || limit === undefined) return [...cells, '', ''];
    return [...cells, `${text(limit)} (${name})`, value <= limit ? 'met' : 'missed'];
  };
  return table(
    ['', ...results.map(({ engine, readings }) => `${engine}, ${readings}`), 'target', 'verdict'],
    [
      row('runs at rest', 'restRuns', 'records', ['bound', oldest?.restBound]),
      row('runs at the peak', 'peakRuns', 'records', ['bound', oldest?.peakBound]),
      row('open and first read', 'firstRead', 'ms', twice('firstRead')),
      row('memory of a reader', 'readerBytes', 'bytes', twice('readerBytes')),
      row('read one stream, p50', 'medianRead', 'ms'),
      row('disk', 'diskBytes', 'bytes'),
      row('CPU time, compaction included', 'processorSeconds', 'seconds'),
      row('write amplification', 'writeAmplification', 'share'),
      row('longest stall, CPU time', 'longestStall', 'ms', ['bound', STALL_MAX]),
    ],
  );
}
