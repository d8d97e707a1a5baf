/** Thresholds, consumers, verification, search and baseline in words and rows, for the terminal and the report. */
import { count, counted } from '../command/text.ts';
import { significant } from '../report/format.ts';
import type { Percentiles } from './histogram.ts';
import { failsByVerdict } from './outcome.ts';
import type {
  LoadComparison,
  LoadConsumers,
  LoadResult,
  LoadSearch,
  LoadThreshold,
  LoadTrial,
  LoadVerification,
} from './result.ts';
import { isOnConsumers, isWhole, unitOf } from './thresholds.ts';
import { windowFlags } from './verdict.ts';

const CONSUMER_ROWS_MAX = 10;

export interface Finding {
  readonly title: string;
  readonly summary: string;
  /** `undefined` where nothing is judged. */
  readonly isGood?: boolean;
  readonly heading: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export function findingsOf(result: LoadResult): Finding[] {
  const { search, thresholds, verification, baseline, consumers } = result;
  const showsConsumers = consumers !== undefined && (consumers.list.length > 0 || thresholds.some(isOnConsumers));
  return [
    baseline && baselineFinding(baseline),
    search && searchFinding(search, result),
    verification && verificationFinding(verification),
    showsConsumers ? consumerFinding(consumers, result) : undefined,
    thresholds.length > 0 ? thresholdFinding(thresholds) : undefined,
  ].filter((finding) => finding !== undefined);
}

/** Empty for a test that has passed by its verdict alone. */
export function outcomeText(result: LoadResult): string {
  const judged = findingsOf(result).filter(({ isGood }) => isGood !== undefined);
  if (judged.length === 0 && result.outcome === 'passed') return '';
  if (result.outcome === 'passed') {
    const caveat = result.verdict.keptUp === false ? ', although it did not keep up: its thresholds allow that' : '';
    return `The test passed${caveat}.`;
  }
  if (result.interrupted !== undefined) return `The test failed: ${result.interrupted} cut it short.`;
  const causes = judged.filter(({ isGood }) => isGood === false).map(({ title }) => title.toLowerCase());
  if (failsByVerdict(result)) causes.unshift('verdict');
  return `The test failed: see the ${causes.join(' and the ') || 'verdict'}.`;
}

export function trialText({ rate, latency, consumers, passed, reasons }: LoadTrial): string {
  const lag = consumers === undefined ? '' : `, lag ${figureText(consumers.lag, 'records')}`;
  const result = passed ? 'passed' : reasons.join(', ');
  return `${count(rate)} records/s: p99 ${timeText(latency, 'p99')} ms${lag}, ${result}`;
}

function searchFinding(
  { maxRate, limitedBy, trials, error }: LoadSearch,
  { interrupted, settings, thresholds }: LoadResult,
): Finding {
  const named = (['p90', 'p95'] as const).filter((at) => thresholds.some(({ metric }) => metric === at));
  const percentiles = ['p50', ...named, 'p99'] as const;
  const consumerHeading = thresholds.some(isOnConsumers) ? ['lag', 'drain ms'] : [];
  const cause = interrupted ?? error;
  const sofar = cause === undefined ? '' : ` before the search was cut short (${cause})`;
  const found =
    maxRate === null ? `no rate passed${sofar}` : `the highest rate that passed${sofar} is ${count(maxRate)} records/s`;
  const window =
    settings.target === 'server' ? `, unless it takes more with a larger --batch, ${windowFlags(settings)}` : '';
  const threads = settings.target === 'shared' ? '' : ', --threads';
  const limits = {
    store: `the store was the limit${window}`,
    consumers: "the target's consumers were the limit",
    followers: "the followers were the limit, which run on the generator's main thread",
    generator: `the generator, not the store, was the limit: try a larger --batch${threads} or fewer --followers`,
  };
  return {
    title: 'Search',
    summary: limitedBy === null ? found : `${found}; ${limits[limitedBy]}`,
    isGood: maxRate !== null && cause === undefined,
    heading: ['records/s', 'achieved', ...percentiles.map((at) => `${at} ms`), ...consumerHeading, 'result'],
    rows: byRate(trials).map(({ rate, achievedRate, latency, consumers, passed, reasons }) => [
      count(rate),
      significant(achievedRate),
      ...percentiles.map((at) => timeText(latency, at)),
      ...(consumers === undefined ? [] : [figureText(consumers.lag, 'records'), figureText(consumers.drain, 'ms')]),
      passed ? 'passed' : reasons.join(', '),
    ]),
  };
}

export function byRate(trials: readonly LoadTrial[]): LoadTrial[] {
  return trials.toSorted((left, right) => left.rate - right.rate);
}

function baselineFinding({ startedAt, differences, figures }: LoadComparison): Finding {
  return {
    title: 'Baseline',
    summary: [`compared with the run of ${startedAt}`, ...differences].join('; '),
    heading: ['metric', 'baseline', 'this run', 'change'],
    rows: figures.map(({ metric, baseline, current }) => {
      const unit = unitOf(metric);
      const change = 100 * ((current ?? NaN) / (baseline ?? NaN) - 1);
      const percent = Number.isFinite(change) ? `${change < 0 ? '' : '+'}${change.toFixed(1)} %` : '-';
      return [`${metric} (${unit})`, figureText(baseline, unit), figureText(current, unit), percent];
    }),
  };
}

function verificationFinding(verification: LoadVerification): Finding {
  const { ok, error, acknowledged, lost, repeated, outOfOrder, unacknowledged, compacted, examples } = verification;
  const parts = [
    `${count(lost)} lost, ${count(repeated)} repeated and ${count(outOfOrder)} out of order, ` +
      `of ${counted(acknowledged, 'acknowledged record')} including the warm-up`,
    ...(unacknowledged > 0 ? [`${count(unacknowledged)} more are stored without an acknowledgement`] : []),
    ...(compacted > 0 ? [`${count(compacted)} were replaced by key compaction`] : []),
  ];
  return {
    title: 'Verification',
    summary: error === undefined ? parts.join('; ') : `the records could not all be read back (${error})`,
    isGood: ok,
    heading: ['example', 'stream', 'record'],
    rows: examples.map(({ kind, stream, record }) => [
      kind === 'outOfOrder' ? 'out of order' : kind,
      stream,
      count(record),
    ]),
  };
}

function consumerFinding(consumers: LoadConsumers, { settings, thresholds }: LoadResult): Finding {
  const { drain, waited, failures: total, uncoveredStreams, list } = consumers;
  const lacksCount = total === null && thresholds.some(({ metric }) => metric === 'consumer.failures');
  const isLocked = settings.target === 'directory';
  const parts = [
    drain === null
      ? `they had not caught up ${significant(waited)} ms after the last record`
      : `they caught up ${significant(drain)} ms after the last record`,
    ...(uncoveredStreams > 0 ? [`${counted(uncoveredStreams, 'stream')} had none`] : []),
    ...(lacksCount ? ['only those of millrace/consume count failures'] : []),
    ...(list.length > CONSUMER_ROWS_MAX ? [`${count(list.length - CONSUMER_ROWS_MAX)} more are not shown`] : []),
  ];
  const none = `none was seen on the streams ${settings.prefix}* or on a feed that covers them`;
  const locked = isLocked ? "; none can run while the test holds the directory, so test your service's URL" : '';
  return {
    title: 'Consumers',
    summary: (list.length === 0 ? none : parts.join('; ')) + locked,
    heading: ['consumer', 'reads', 'highest lag', 'left', 'failures'],
    rows: list
      .slice(0, CONSUMER_ROWS_MAX)
      .map(({ reference, feed, lag, left, failures }) => [
        reference,
        feed === undefined ? 'streams' : `feed ${feed}`,
        count(lag),
        count(left),
        figureText(failures, 'attempts'),
      ]),
  };
}

function thresholdFinding(thresholds: readonly LoadThreshold[]): Finding {
  const missed = thresholds.filter(({ met }) => !met).map(({ threshold }) => threshold);
  return {
    title: 'Thresholds',
    summary: missed.length === 0 ? 'all were met' : `missed ${missed.join(', ')}`,
    isGood: missed.length === 0,
    heading: ['threshold', 'measured', 'result'],
    rows: thresholds.map(({ threshold, limit, actual, unit, met }) => [
      threshold.trimEnd().endsWith('x') ? `${threshold} (${significant(limit)} ${unit})` : threshold,
      actual === null ? 'not known' : `${figureText(actual, unit)} ${unit}`,
      met ? 'met' : 'missed',
    ]),
  };
}

export function timeText(times: Percentiles, at: keyof Percentiles): string {
  const time = times[at] as number | undefined;
  return times.count === 0 || time === undefined ? '-' : significant(time);
}

function figureText(value: number | null, unit: LoadThreshold['unit']): string {
  return value === null ? '-' : isWhole(unit) ? count(value) : significant(value);
}
