/** The report of a load test: one HTML file with its plots. */
import { machineText } from '../command/machine.ts';
import { bytes, count } from '../command/text.ts';
import { MIB } from '../../limits/limits.ts';
import { scaled, short, shortScaled, significant } from '../report/format.ts';
import { escape, htmlTable } from '../report/html.ts';
import { type Line, linePlot, type LinePlot } from '../report/line-plot.ts';
import { htmlPage } from '../report/page.ts';
import { percentileScale } from '../report/scale.ts';
import { byRate, type Finding, findingsOf, outcomeText, timeText } from './findings.ts';
import type { Percentiles } from './histogram.ts';
import type { LoadResult, LoadSample } from './result.ts';
import { isOnSpeed } from './thresholds.ts';
import { castText, scheduleText, targetText, verdictText } from './text.ts';

const NINES = 5;
/** The plots that follow a finding, by its title. */
const FINDING_PLOTS: Readonly<Record<string, (result: LoadResult) => string[]>> = {
  Search: searchPlots,
  Consumers: consumerPlots,
};

export function loadPage(result: LoadResult): string {
  return htmlPage('millrace under load', [
    `<p>${escape(scheduleText(result))}; ${escape(castText(result.settings))}.</p>`,
    headline(result),
    ...(result.settings.target === 'directory' ? [] : [targetNote(result)]),
    cards(result),
    ...findingsOf(result)
      .toReversed()
      .flatMap((one) => [...findingSection(one), ...(FINDING_PLOTS[one.title]?.(result) ?? [])]),
    '<h2>Latency</h2>',
    '<p>Latency is measured from the time a record was due to be sent, not from when it was sent, so a stall ' +
      'counts',
    'for every record that it delays.</p>',
    ...plotGroup(result, [
      latencyPlot(result, 'Due to acknowledged', 'latency'),
      latencyPlot(result, 'Due to read by a follower', 'endToEnd'),
      percentilePlot(result),
    ]),
    percentileTable(result),
    ...plotGroup(result, resourcePlots(result), '<h2>Throughput and resource use</h2>'),
    ...plotGroup(result, storagePlots(result), '<h2>Storage and compaction</h2>'),
    '<h2>Machine</h2>',
    `<pre>${escape(machineText(result.machine).trimEnd())}\nstarted      ${escape(result.startedAt)}</pre>`,
    `<p>To repeat it: <code>${escape(result.command)}</code></p>`,
  ]);
}

/** Leaves out plots without values. A remote store's zeros count as none: they also stand for unreported figures. */
function plotGroup({ settings }: LoadResult, plots: readonly LinePlot[], heading: string = ''): string[] {
  const isValue = (value: number | undefined): boolean =>
    value !== undefined && (value !== 0 || settings.target === 'directory');
  const shown = plots.filter(({ lines }) => lines.some(({ values }) => values.some(isValue)));
  return shown.length === 0 ? [] : [`${heading}<div class="plots">`, ...shown.map(linePlot), '</div>'];
}

function headline(result: LoadResult): string {
  const [outcome, verdict] = [outcomeText(result), escape(verdictText(result))];
  if (outcome === '')
    return `<p class="${result.verdict.keptUp === true ? 'met' : 'missed'}">${capitalized(verdict)}.</p>`;
  return `<p class="${result.outcome === 'passed' ? 'met' : 'missed'}">${outcome}</p><p>Verdict: ${verdict}.</p>`;
}

function targetNote({ settings }: LoadResult): string {
  return (
    `<p>Target: ${escape(targetText(settings))}. Memory, cores, event loop and machine are those of the process ` +
    'that ran the test. Plots of ring and storage cover the whole store. Plots that stay at zero are left out.</p>'
  );
}

function findingSection({ title, summary, isGood, heading, rows }: Finding): string[] {
  const mark = isGood === undefined ? '' : ` class="${isGood ? 'met' : 'missed'}"`;
  const parts = [`<h2>${title}</h2>`, `<p${mark}>${escape(capitalized(summary))}.</p>`];
  return rows.length === 0 ? parts : [...parts, htmlTable(heading, rows)];
}

function searchPlots(result: LoadResult): string[] {
  const { search, thresholds, settings } = result;
  if (search === undefined) return [];
  // Of two trials at one rate, the later counts.
  const trials = byRate([...new Map(search.trials.map((trial) => [trial.rate, trial])).values()]);
  const common = { x: trials.map(({ rate }) => rate), xText: (rate: number): string => `${shortScaled(rate)}/s` };
  const times = (name: string): Line => {
    const at = name.replace('follower.', '') as keyof Percentiles;
    const of = at === name ? 'latency' : 'endToEnd';
    return {
      name,
      values: trials.map((trial) => (trial[of].count === 0 ? undefined : (trial[of][at] as number | undefined))),
    };
  };
  const bound = thresholds.filter(isOnSpeed).find(({ unit, limit }) => unit === 'ms' && limit > 0);
  const metrics = new Set(['p50', 'p99', 'p999', 'max']);
  if (settings.followers > 0) metrics.add('follower.p99');
  if (bound !== undefined) metrics.add(bound.metric);
  const plots = plotGroup(result, [
    {
      ...common,
      title: 'Latency against rate',
      note: 'ms, logarithmic',
      scale: 'log',
      lines: [...metrics].map(times),
      ...(bound && { limit: { name: bound.threshold, value: bound.limit } }),
    },
    {
      ...common,
      title: 'Achieved against asked rate',
      yText: shortScaled,
      lines: [
        { name: 'asked', values: common.x },
        { name: 'acknowledged', values: trials.map(({ achievedRate }) => achievedRate) },
      ],
    },
    {
      ...common,
      ...lagAxis(result),
      title: 'Consumer lag against rate',
      lines: [{ name: 'highest lag', values: trials.map(({ consumers }) => consumers?.lag ?? undefined) }],
    },
  ]);
  return [...plots, `<p>All other figures are those of the trial at ${count(settings.rate)} records/s.</p>`];
}

function consumerPlots(result: LoadResult): string[] {
  const end = { note: 'records; the load ends at the upright line', marks: [{ name: '', at: result.seconds }] };
  const readings: Readings = { 'highest lag': ({ consumerLag }) => consumerLag };
  return plotGroup(result, [overTime(result, 'Consumer lag', readings, { ...lagAxis(result), ...end })]);
}

function lagAxis({ thresholds }: LoadResult): Partial<LinePlot> {
  const bound = thresholds.find(({ metric }) => metric === 'consumer.lag');
  return {
    note: 'records',
    yText: shortScaled,
    ...(bound && { limit: { name: bound.threshold, value: bound.limit } }),
  };
}

function cards(result: LoadResult): string {
  const { verdict, seconds, settings, latency, endToEnd, peakResidentBytes, processorSeconds } = result;
  const rate = verdict.achievedRate;
  const facts: (readonly [string, string])[] = [
    ['asked', `${scaled(verdict.askedRate)}/s`],
    ['acknowledged', `${scaled(rate)}/s`],
    ['user data', `${bytes(rate * settings.recordBytes)}/s`],
    ['p50', `${timeText(latency, 'p50')} ms`],
    ['p99', `${timeText(latency, 'p99')} ms`],
    ['p99.9', `${timeText(latency, 'p999')} ms`],
    ['slowest', `${timeText(latency, 'max')} ms`],
    ...(endToEnd.count === 0 ? [] : [['read p99', `${significant(endToEnd.p99)} ms`] as const]),
    ['peak memory', bytes(peakResidentBytes)],
    ['cores in use', (processorSeconds / seconds).toFixed(2)],
  ];
  return `<dl class="cards">${facts
    .map(([name, value]) => `<div><dt>${escape(name)}</dt><dd>${escape(value)}</dd></div>`)
    .join('')}</dl>`;
}

/** How each line of a plot gets its value from a sample, by the name of the line. */
type Readings = Readonly<Record<string, (sample: LoadSample) => number | undefined>>;

/** A plot over the time of the test. */
function overTime({ samples }: LoadResult, title: string, readings: Readings, more?: Partial<LinePlot>): LinePlot {
  const lines = Object.entries(readings).map(([name, read]) => ({ name, values: samples.map(read) }));
  return { title, lines, x: samples.map(({ seconds }) => seconds), xText: (value) => `${short(value)} s`, ...more };
}

function latencyPlot(result: LoadResult, title: string, of: 'latency' | 'endToEnd'): LinePlot {
  const at =
    (name: keyof Percentiles): Readings[string] =>
    (sample) =>
      sample[of]?.[name];
  const readings = { p50: at('p50'), p99: at('p99'), 'p99.9': at('p999'), slowest: at('max') };
  return overTime(result, title, readings, { note: 'ms, logarithmic', scale: 'log' });
}

function percentilePlot({ latencyCurve, endToEndCurve, baseline }: LoadResult): LinePlot {
  const earlier = baseline?.latencyCurve ?? [];
  const percentiles = [...new Set([...latencyCurve, ...endToEndCurve, ...earlier].map(([percentile]) => percentile))];
  percentiles.sort((left, right) => left - right);
  const values = (curve: LoadResult['latencyCurve']): (number | undefined)[] => {
    const byPercentile = new Map(curve);
    return percentiles.map((percentile) => byPercentile.get(percentile));
  };
  return {
    title: 'By percentile',
    note: 'ms, logarithmic, whole test',
    x: percentiles,
    xScale: percentileScale(NINES),
    xText: (value) => `${Number(value.toFixed(NINES - 1))} %`,
    scale: 'log',
    lines: [
      { name: 'due to acknowledged', values: values(latencyCurve) },
      ...(endToEndCurve.length === 0 ? [] : [{ name: 'due to read', values: values(endToEndCurve) }]),
      ...(earlier.length === 0 ? [] : [{ name: 'baseline, due to acknowledged', values: values(earlier) }]),
    ],
  };
}

function percentileTable({ latency, endToEnd, lateness }: LoadResult): string {
  const row = (name: string, times: Percentiles): string[] => [
    name,
    count(times.count),
    ...(['mean', 'p50', 'p90', 'p95', 'p99', 'p999', 'p9999', 'max'] as const).map((at) => timeText(times, at)),
  ];
  return htmlTable(
    ['milliseconds', 'records', 'mean', 'p50', 'p90', 'p95', 'p99', 'p99.9', 'p99.99', 'slowest'],
    [
      row('due to acknowledged', latency),
      ...(endToEnd.count === 0 ? [] : [row('due to read', endToEnd)]),
      row('due to sent: the test itself', lateness),
    ],
  );
}

function resourcePlots(result: LoadResult): LinePlot[] {
  const plot = overTime.bind(undefined, result);
  const rates: Readings = {
    due: ({ dueRate }) => dueRate,
    acknowledged: ({ acknowledgedRate }) => acknowledgedRate,
    ...(result.endToEnd.count > 0 && { 'read by all followers': ({ receivedRate }) => receivedRate }),
  };
  const memory: Readings = {
    resident: ({ residentBytes }) => residentBytes / MIB,
    'JavaScript heap': ({ heapBytes }) => heapBytes / MIB,
  };
  const ring = result.settings.target !== 'server' && {
    note: 'MiB; the dashed line is the ring at its full size',
    limit: { name: 'ring', value: (result.slots * result.slotBytes) / MIB },
  };
  const slots = { note: 'slots with unflushed records', limit: { name: 'all slots', value: result.slots } };
  const inFlight = { note: 'sent and not acknowledged', yText: shortScaled };
  const cores = { limit: { name: 'all cores', value: result.machine.cores } };
  return [
    plot('Records per second', rates, { yText: shortScaled }),
    plot('Memory', memory, { note: 'MiB', ...ring }),
    plot('Ring', { 'slots in use': (sample) => sample.slotsInUse }, slots),
    plot('Records in flight', { 'in flight': (sample) => sample.inFlight }, inFlight),
    plot('Cores in use', { cores: (sample) => sample.processors }, cores),
    plot('Event-loop delay', { p99: (sample) => sample.loopDelay }, { note: 'p99, ms' }),
  ];
}

function storagePlots(result: LoadResult): LinePlot[] {
  const plot = overTime.bind(undefined, result);
  const backlog: Readings = {
    live: ({ objects }) => objects,
    'waiting for deletion': (sample) => sample.deletingObjects,
  };
  const jobs: Readings = { done: (sample) => sample.compactionJobs, running: (sample) => sample.compactionRunning };
  return [
    plot('Compaction backlog', backlog, { note: 'objects' }),
    plot('Dead bytes not deleted yet', { dead: ({ deadBytes }) => deadBytes / MIB }, { note: 'MiB' }),
    plot('Compaction jobs', jobs),
  ];
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
