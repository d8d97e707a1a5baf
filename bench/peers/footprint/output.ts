/** The samples as Markdown tables for docs/reference/benchmarks.md, judged against the targets. */
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { significant } from '../../../src/report/format.ts';
import { formatValue } from '../../format.ts';
import { spreadOf } from '../../statistics.ts';
import type { Step } from './child.ts';
import { STREAMS_DEFAULT } from './plan.ts';
import type { Series } from './rounds.ts';

/** A median. The value is `NaN` where nothing was measured. */
interface Figure {
  readonly value: number;
  readonly count: number;
  readonly failed: boolean;
}

type Measure = (engine: string) => Figure;
type Format = (value: number) => string;
/** The most that millrace may take: a value, or a share of the reference's. */
type Target = { readonly limit: number; readonly text: string } | { readonly share: number };
type Row = [label: string, measure: Measure, format: Format, target?: Target | undefined];

const mebibytes: Format = (value) => formatValue(value, 'bytes');
const gigabytes: Format = (value) => `${significant(value / 1e9)} GB`;
const whole: Format = (value) => (Math.round(value) || 0).toLocaleString('en-US');
const bytes: Format = (value) => `${whole(value)} B`;
const time: Format = (value) => (value < 1_000 ? formatValue(value, 'ms') : formatValue(value / 1_000, 'seconds'));
const rate: Format = (value) => formatValue(value, 'records/s');
const ratio: Format = (value) => `${value.toFixed(2)}x`;

export function footprintText(all: readonly Series[], streams: number): string {
  const failures = all.flatMap(({ workload, step, engine, count, failure }) =>
    failure === undefined ? [] : [`${engine} failed in ${workload}, ${step}, size ${whole(count)}: ${failure}\n`],
  );
  const tables = [
    tableOf(
      'Default options',
      ['millrace', 'reference', 'lmdb', 'SQLite'],
      [...smallRows(all), ...streamRows(all, streams)],
    ),
    tableOf('New store, 1 KiB records', ['millrace', 'millrace, preallocated', 'reference'], firstAppendRows(all)),
  ];
  return [...tables.filter((text) => text !== ''), ...failures].join('\n');
}

function smallRows(all: readonly Series[]): Row[] {
  const opened = (name: string): Measure => medianOf(all, 'new-store', 'open', name);
  const bare = medianOf(all, 'new-store', 'bare', 'rss')(all.find(({ step }) => step === 'bare')?.engine ?? '');
  const aboveBare = (name: string): Measure => derived(opened(name), ({ value }) => value - bare.value);
  return [
    ['new store with one record: disk', opened('disk'), mebibytes, { limit: 8 * MIB, text: '8 MiB' }],
    ['after a flush', opened('flushedDisk'), mebibytes],
    ['RSS above bare Node', aboveBare('rss'), mebibytes, { limit: 48 * MIB, text: '48 MiB' }],
    ['after a flush', aboveBare('flushedRss'), mebibytes],
    ['import, open and first acknowledged append', opened('time'), time, { share: 1 / 5 }],
    ['without the import', opened('loadedTime'), time],
  ];
}

function streamRows(all: readonly Series[], streams: number): Row[] {
  const idle = (step: Step, name: string): Measure => medianOf(all, 'idle', step, name);
  const scale = (step: Step, name: string): Measure => medianOf(all, 'scale', step, name);
  const perStream = (measure: Measure): Measure => derived(measure, ({ value, count }) => value / count);
  const growth = (step: Step, name: string): Measure => over(perStream(scale(step, name)), perStream(idle(step, name)));
  // The peers keep nothing per stream on the heap, so their ratio would be one of noise.
  const liveGrowth = derived(growth('create', 'live'), ({ value }, engine) =>
    ['lmdb', 'SQLite'].includes(engine) ? NaN : value,
  );
  const judged = (target: Target): Target | undefined => (streams === STREAMS_DEFAULT ? target : undefined);
  const few = whole(Math.ceil(streams / 10));
  return [
    [
      `${few} streams: live memory per idle stream`,
      perStream(idle('create', 'live')),
      bytes,
      judged({ limit: KIB, text: '1 KiB' }),
    ],
    ['with the handles kept', perStream(idle('hold', 'live')), bytes],
    ['creating', idle('create', 'time'), time],
    ['reopening', idle('reopen', 'time'), time, judged({ share: 1 / 4 })],
    [
      `${whole(streams)} streams: peak RSS`,
      scale('create', 'peak'),
      gigabytes,
      judged({ limit: 1.5e9, text: '1.5 GB' }),
    ],
    ['when reopening', scale('reopen', 'peak'), gigabytes],
    [`per stream, compared with ${few}: creating`, growth('create', 'time'), ratio],
    ['reopening', growth('reopen', 'time'), ratio],
    ['live memory', liveGrowth, ratio],
  ];
}

function firstAppendRows(all: readonly Series[]): Row[] {
  const burst = (name: string): Measure => medianOf(all, 'first-appends', 'burst', name);
  const single = (name: string): Measure => medianOf(all, 'first-appends', 'single', name);
  const size = whole((all.find(({ step }) => step === 'burst')?.count ?? 0) / KIB);
  return [
    ['open', burst('openTime'), time],
    [`4,096 in flight: first ${size} MiB`, burst('rate'), rate],
    ['afterwards', burst('laterRate'), rate],
    [`p99 of the first ${size} MiB`, burst('p99'), time],
    ['afterwards', burst('laterP99'), time],
    ['one in flight: p50', single('p50'), time],
    ['p99', single('p99'), time],
    ['maximum', single('max'), time],
  ];
}

function medianOf(all: readonly Series[], workload: string, step: Step, name: string): Measure {
  return (engine) => {
    const series = all.find((one) => one.workload === workload && one.step === step && one.engine === engine);
    if (series === undefined) return { value: NaN, count: 0, failed: false };
    const { samples, count, failure } = series;
    const failed = failure !== undefined || samples.length === 0;
    return { value: failed ? NaN : spreadOf(samples.map((sample) => sample[name]!)).median, count, failed };
  };
}

function derived(measure: Measure, change: (figure: Figure, engine: string) => number): Measure {
  return (engine) => ({ ...measure(engine), value: change(measure(engine), engine) });
}

function over(measure: Measure, divisor: Measure): Measure {
  return derived(measure, ({ value }, engine) => value / divisor(engine).value);
}

/** Without the rows and engines that were not measured. */
function tableOf(title: string, offered: readonly string[], all: readonly Row[]): string {
  const ran = ({ value, failed }: Figure): boolean => failed || !Number.isNaN(value);
  const rows = all.filter(([, measure]) => offered.some((engine) => ran(measure(engine))));
  if (rows.length === 0) return '';
  const engines = offered.filter((engine) => rows.some(([, measure]) => ran(measure(engine))));
  const judged = rows.some(([, , , target]) => target !== undefined);
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |\n`.replaceAll('  ', ' ');
  const heading = [title, ...engines, ...(judged ? ['Target'] : [])];
  const body = rows.map((row) => line([row[0], ...cellsOf(row, engines), ...(judged ? [verdictOf(row)] : [])]));
  return `${line(heading)}|${'---|'.repeat(heading.length)}\n${body.join('')}`;
}

function cellsOf([, measure, format]: Row, engines: readonly string[]): string[] {
  const figures = engines.map(measure);
  const most = Math.max(...figures.map(({ count }) => count));
  return figures.map(({ value, count, failed }) => {
    if (Number.isNaN(value)) return failed ? 'failed' : '';
    return count < most ? `${format(value)} at ${whole(count)}` : format(value);
  });
}

function verdictOf([, measure, , target]: Row): string {
  if (target === undefined) return '';
  const relative = 'share' in target;
  const { value, failed } = (relative ? over(measure, () => measure('reference')) : measure)('millrace');
  const text = `≤${relative ? ratio(target.share) : target.text}`;
  if (Number.isNaN(value)) return `${text}: ${failed ? 'missed' : 'not judged'}`;
  const verdict = value <= (relative ? target.share : target.limit) ? 'met' : 'missed';
  return `${text}: ${relative ? `${ratio(value)}, ` : ''}${verdict}`;
}
