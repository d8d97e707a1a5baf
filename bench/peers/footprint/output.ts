/** The samples as Markdown tables for docs/reference/benchmarks.md, judged against the targets. */
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { significant } from '../../../src/products/report/format.ts';
import { formatValue } from '../../format.ts';
import { spreadOf } from '../../statistics.ts';
import type { Step } from './job.ts';
import { MEMORY_FULL, NO_STORE } from './memory-plan.ts';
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
type RowsOf = (all: readonly Series[]) => Row[];
/** The range over the rounds of what it takes from the row, as text. */
type RangeOf = (valueOf: (measure: Measure) => number) => string;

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
  const table = (title: string, offered: readonly string[], rowsOf: RowsOf): string =>
    tableOf(title, offered, rowsOf, all);
  const tables = [
    table('CPU time', ['millrace', 'reference', 'lmdb', 'SQLite'], fixedRows),
    table('Default options', ['millrace', 'reference', 'lmdb', 'SQLite'], (some) => [
      ...smallRows(some),
      ...streamRows(some, streams),
    ]),
    table('New store, 1 KiB records', ['millrace', 'millrace, preallocated', 'reference'], firstAppendRows),
    table('Peak RSS above the same program without a store', ['millrace', 'reference', 'SQLite'], (some) => [
      ...loadRows(some),
      ...storeRows(some),
    ]),
    table('A stream for each device', ['millrace', 'reference'], deviceRows),
    table('serve with Kafka, a replica and a budget of 128 MiB', ['millrace', 'reference'], kafkaRows),
  ];
  return [...tables.filter((text) => text !== ''), ...failures].join('\n');
}

function fixedRows(all: readonly Series[]): Row[] {
  const cpu = (step: Step): Measure => medianOf(all, 'fixed-costs', step, 'cpu');
  // The reference has no temporary stores.
  const temporary: Measure = (engine) => cpu(engine === 'reference' ? 'in-turn' : 'temporary')(engine);
  return [
    ['open, append and close, in a warm process', cpu('in-turn'), time, { share: 0.3 }],
    ['the same with a temporary store', temporary, time, { share: 0.15 }],
    ['import, open and first append', cpu('open'), time, { share: 0.8 }],
    ['ingest of one line', cpu('ingest'), time, { share: 0.7 }],
    ['create many streams', medianOf(all, 'idle', 'create', 'cpu'), time, { share: 0.5 }],
    ['each with a maxAge', medianOf(all, 'max-age', 'create', 'cpu'), time, { share: 0.5 }],
    ['reopen them, read and append', medianOf(all, 'idle', 'reopen', 'cpu'), time, { share: 0.35 }],
    ['each with a maxAge', medianOf(all, 'max-age', 'reopen', 'cpu'), time, { share: 0.35 }],
  ];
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
  const size = whole(countOf(all, 'burst') / KIB);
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

function loadRows(all: readonly Series[]): Row[] {
  const work = (workload: string, step: Step): Row[] => [
    ['segments flushed', medianOf(all, workload, step, 'segments'), whole],
    ['compaction jobs', medianOf(all, workload, step, 'jobs'), whole],
  ];
  const [trickle, inbox, flood] = [countOf(all, 'trickle'), countOf(all, 'inbox'), countOf(all, 'flood')];
  return [
    [
      `1,000 small appends a second to 16 streams, ${trickle} s`,
      addedPeak(all, 'memory-trickle', 'trickle'),
      mebibytes,
      atMost(60, trickle >= MEMORY_FULL.trickleSeconds),
    ],
    ...work('memory-trickle', 'trickle'),
    [
      `inbox server under wrk, ${inbox} s`,
      addedPeak(all, 'memory-inbox', 'inbox'),
      mebibytes,
      atMost(90, inbox >= MEMORY_FULL.inboxSeconds),
    ],
    ...work('memory-inbox', 'inbox'),
    ['rate', medianOf(all, 'memory-inbox', 'inbox', 'rate'), rate],
    [
      `${whole(flood / 1e6)} MB of small records at full speed, budget of 128 MiB`,
      addedPeak(all, 'memory-budget', 'flood'),
      mebibytes,
      atMost(128, flood >= MEMORY_FULL.floodBytes),
    ],
    ['rate', medianOf(all, 'memory-budget', 'flood', 'rate'), rate],
  ];
}

function deviceRows(all: readonly Series[]): Row[] {
  const plain = (name: string): Measure => medianOf(all, 'memory-devices', 'devices', name);
  const budgeted =
    (name: string): Measure =>
    (engine) =>
      plain(name)(`${engine}, budget`);
  const toReference = (name: string): Measure => over(budgeted(name), () => plain(name)('reference'));
  const streams = countOf(all, 'devices');
  const isJudged = streams >= MEMORY_FULL.devices;
  const share = (limit: number): Target | undefined => (isJudged ? { limit, text: ratio(limit) } : undefined);
  const microseconds: Format = (value) => `${significant(value)} µs`;
  return [
    [`${whole(streams)} streams: peak RSS`, plain('peak'), mebibytes],
    ['with a budget of 128 MiB', budgeted('peak'), mebibytes, atMost(256, isJudged)],
    ['compared with the reference without one', toReference('peak'), ratio, share(0.85)],
    ['CPU time for each reading', plain('cpu'), microseconds],
    ['with the budget', budgeted('cpu'), microseconds],
    ['compared with the reference without one', toReference('cpu'), ratio, share(1.3)],
  ];
}

function storeRows(all: readonly Series[]): Row[] {
  const [open, closed] = [countOf(all, 'open-stores'), countOf(all, 'closed-stores')];
  const inTurn = (step: Step): Measure => addedPeak(all, 'memory-closed-stores', step);
  const reader = (step: Step): Measure => medianOf(all, 'memory-reader', step, 'peak');
  return [
    [
      `${open} open stores, 20 appends a second each`,
      addedPeak(all, 'memory-open-stores', 'open-stores'),
      mebibytes,
      atMost(600, open >= MEMORY_FULL.openStores),
    ],
    [`${closed} stores in turn, each filled and closed`, inTurn('closed-stores'), mebibytes],
    ['two stores', inTurn('two-stores'), mebibytes],
    [
      `${closed} compared with two`,
      over(inTurn('closed-stores'), inTurn('two-stores')),
      ratio,
      closed >= MEMORY_FULL.closedStores ? { limit: 1.1, text: ratio(1.1) } : undefined,
    ],
    [
      'reader of a quiet stream: beside a busy writer, above an idle one',
      above(reader('busy-writer'), reader('idle-writer')),
      mebibytes,
      atMost(30, countOf(all, 'busy-writer') >= MEMORY_FULL.writerMegabytes),
    ],
  ];
}

function addedPeak(all: readonly Series[], workload: string, step: Step): Measure {
  const peak = medianOf(all, workload, step, 'peak');
  return above(peak, () => peak(NO_STORE.name));
}

function kafkaRows(all: readonly Series[]): Row[] {
  const served = (name: string): Measure => medianOf(all, 'memory-kafka', 'kafka', name);
  const input = countOf(all, 'kafka');
  const target = atMost(256, input >= MEMORY_FULL.kafkaBytes);
  return [
    [`${whole(input / 1e6)} MB into a compacted topic: peak RSS`, served('peak'), mebibytes, target],
    ['before the input', served('idlePeak'), mebibytes],
    ['until the end of the input', served('inputPeak'), mebibytes],
    ['key compactions', served('keyCompactions'), whole],
    ['until the end of the input', served('inputKeyCompactions'), whole],
    ['duration of the input', served('time'), time],
  ];
}

function countOf(all: readonly Series[], step: Step): number {
  return all.find((series) => series.step === step)?.count ?? 0;
}

function atMost(limitMebibytes: number, judged: boolean): Target | undefined {
  return judged ? { limit: limitMebibytes * MIB, text: `${limitMebibytes} MiB` } : undefined;
}

function medianOf(all: readonly Series[], workload: string, step: Step, name: string): Measure {
  return (engine) => {
    const series = all.find((one) => one.workload === workload && one.step === step && one.engine === engine);
    if (series === undefined) return { value: NaN, count: 0, failed: false };
    const { samples, count, failure } = series;
    const failed = failure !== undefined || samples.length === 0;
    return { value: failed ? NaN : spreadOf(samples.map((sample) => sample[name] ?? NaN)).median, count, failed };
  };
}

function derived(measure: Measure, change: (figure: Figure, engine: string) => number): Measure {
  return (engine) => ({ ...measure(engine), value: change(measure(engine), engine) });
}

function over(measure: Measure, divisor: Measure): Measure {
  return derived(measure, ({ value }, engine) => value / divisor(engine).value);
}

function above(measure: Measure, baseline: Measure): Measure {
  return derived(measure, ({ value }, engine) => value - baseline(engine).value);
}

/** Without the rows and engines that were not measured. */
function tableOf(title: string, offered: readonly string[], rowsOf: RowsOf, series: readonly Series[]): string {
  const all = rowsOf(series);
  const rounds = Array.from({ length: Math.max(0, ...series.map(({ samples }) => samples.length)) }, (_, round) =>
    rowsOf(series.map((one) => ({ ...one, samples: one.samples.slice(round, round + 1) }))),
  );
  const rangeIn =
    (row: Row): RangeOf =>
    (valueOf) => {
      const values = rounds.map((each) => valueOf(each[all.indexOf(row)]![1])).filter(Number.isFinite);
      return values.length < 2
        ? ' (one round)'
        : ` (${Math.min(...values).toFixed(2)}-${Math.max(...values).toFixed(2)})`;
    };
  const ran = ({ value, failed }: Figure): boolean => failed || !Number.isNaN(value);
  const rows = all.filter(([, measure]) => offered.some((engine) => ran(measure(engine))));
  if (rows.length === 0) return '';
  const engines = offered.filter((engine) => rows.some(([, measure]) => ran(measure(engine))));
  const judged = rows.some(([, , , target]) => target !== undefined);
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |\n`.replaceAll('  ', ' ');
  const heading = [title, ...engines, ...(judged ? ['Target'] : [])];
  const body = rows.map((row) =>
    line([row[0], ...cellsOf(row, engines, rangeIn(row)), ...(judged ? [verdictOf(row, rangeIn(row))] : [])]),
  );
  return `${line(heading)}|${'---|'.repeat(heading.length)}\n${body.join('')}`;
}

function cellsOf([, measure, format]: Row, engines: readonly string[], rangeOf: RangeOf): string[] {
  const figures = engines.map(measure);
  const most = Math.max(...figures.map(({ count }) => count));
  return figures.map(({ value, count, failed }, index) => {
    if (Number.isNaN(value)) return failed ? 'failed' : '';
    const text = format(value) + (format === ratio ? rangeOf((round) => round(engines[index]!).value) : '');
    return count < most ? `${text} at ${whole(count)}` : text;
  });
}

function verdictOf([, measure, , target]: Row, rangeOf: RangeOf): string {
  if (target === undefined) return '';
  const relative = 'share' in target;
  const judged = (of: Measure): Figure => (relative ? over(of, () => of('reference')) : of)('millrace');
  const { value, failed } = judged(measure);
  const text = `≤${relative ? ratio(target.share) : target.text}`;
  if (Number.isNaN(value)) return `${text}: ${failed ? 'missed' : 'not judged'}`;
  const verdict = value <= (relative ? target.share : target.limit) ? 'met' : 'missed';
  return `${text}: ${relative ? `${ratio(value)}${rangeOf((round) => judged(round).value)}, ` : ''}${verdict}`;
}
