/** The report of a load test: one HTML file with its plots. */
import { machineText } from '../command/machine.ts';
import { bytes, count } from '../command/text.ts';
import { scaled, short, shortScaled, significant } from '../report/format.ts';
import { escape, htmlTable } from '../report/html.ts';
import { type Line, linePlot, type LinePlot } from '../report/line-plot.ts';
import { htmlPage } from '../report/page.ts';
import { percentileScale } from '../report/scale.ts';
import { byRate, type Finding, findingsOf, outcomeText, timeText } from './findings.ts';
import type { Percentiles } from './histogram.ts';
import type { LoadResult, LoadSample } from './result.ts';
import { castText, scheduleText, targetText, verdictText } from './text.ts';

const MEBIBYTE = 1_024 * 1_024;
const NINES = 5;

export function loadPage(result: LoadResult): string {
  return htmlPage('millrace under load', [
    `<p>${escape(scheduleText(result))}; ${escape(castText(result.settings))}.</p>`,
    headline(result),
    ...(result.settings.target === 'directory' ? [] : [targetNote(result)]),
    cards(result),
    ...findingsOf(result)
      .toReversed()
      .flatMap((one) => [...findingSection(one), ...(one.title === 'Search' ? searchPlots(result) : [])]),
    '<h2>Latency</h2>',
    '<p>Latency is measured from the time a record was due to be sent, not from when it was sent, so a stall ' +
      'counts',
    'for every record that it delays.</p>',
    ...plotGroup(result, [
      latencyPlot(result, 'Due to acknowledged', ({ latency }) => latency),
      latencyPlot(result, 'Due to read by a follower', ({ endToEnd }) => endToEnd),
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
  const bound = thresholds.find(({ unit, limit }) => unit === 'ms' && limit > 0);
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
  ]);
  return [...plots, `<p>All other figures are those of the trial at ${count(settings.rate)} records/s.</p>`];
}

function cards({
  verdict,
  seconds,
  settings,
  latency,
  endToEnd,
  peakResidentBytes,
  processorSeconds,
}: LoadResult): string {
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

/** A plot over the time of the test. */
function overTime(result: LoadResult, plot: Omit<LinePlot, 'x' | 'xText'>): LinePlot {
  return {
    ...plot,
    x: result.samples.map(({ seconds }) => seconds),
    xText: (value) => `${short(value)} s`,
  };
}

function valuesOf<T>(result: LoadResult, of: (sample: LoadSample) => T): T[] {
  return result.samples.map(of);
}

function latencyPlot(result: LoadResult, title: string, of: (sample: LoadSample) => Percentiles | undefined): LinePlot {
  const values = (pick: (percentiles: Percentiles) => number): (number | undefined)[] =>
    valuesOf(result, (sample) => {
      const percentiles = of(sample);
      return percentiles && pick(percentiles);
    });
  return overTime(result, {
    title,
    note: 'ms, logarithmic',
    scale: 'log',
    lines: [
      { name: 'p50', values: values(({ p50 }) => p50) },
      { name: 'p99', values: values(({ p99 }) => p99) },
      { name: 'p99.9', values: values(({ p999 }) => p999) },
      { name: 'slowest', values: values(({ max }) => max) },
    ],
  });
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
  const hasRing = result.settings.target !== 'server';
  return [
    overTime(result, {
      title: 'Records per second',
      yText: shortScaled,
      lines: [
        { name: 'due', values: valuesOf(result, ({ dueRate }) => dueRate) },
        { name: 'acknowledged', values: valuesOf(result, ({ acknowledgedRate }) => acknowledgedRate) },
        ...(result.endToEnd.count === 0
          ? []
          : [{ name: 'read by all followers', values: valuesOf(result, ({ receivedRate }) => receivedRate) }]),
      ],
    }),
    overTime(result, {
      title: 'Memory',
      note: hasRing ? 'MiB; the dashed line is the ring at its full size' : 'MiB',
      lines: [
        { name: 'resident', values: valuesOf(result, ({ residentBytes }) => residentBytes / MEBIBYTE) },
        { name: 'JavaScript heap', values: valuesOf(result, ({ heapBytes }) => heapBytes / MEBIBYTE) },
      ],
      ...(hasRing && { limit: { name: 'ring', value: (result.slots * result.slotBytes) / MEBIBYTE } }),
    }),
    overTime(result, {
      title: 'Ring',
      note: 'slots with unflushed records',
      lines: [{ name: 'slots in use', values: valuesOf(result, ({ slotsInUse }) => slotsInUse) }],
      limit: { name: 'all slots', value: result.slots },
    }),
    overTime(result, {
      title: 'Records in flight',
      note: 'sent and not acknowledged',
      yText: shortScaled,
      lines: [{ name: 'in flight', values: valuesOf(result, ({ inFlight }) => inFlight) }],
    }),
    overTime(result, {
      title: 'Cores in use',
      lines: [{ name: 'cores', values: valuesOf(result, ({ processors }) => processors) }],
      limit: { name: 'all cores', value: result.machine.cores },
    }),
    overTime(result, {
      title: 'Event-loop delay',
      note: 'p99, ms',
      lines: [{ name: 'p99', values: valuesOf(result, ({ loopDelay }) => loopDelay) }],
    }),
  ];
}

function storagePlots(result: LoadResult): LinePlot[] {
  return [
    overTime(result, {
      title: 'Compaction backlog',
      note: 'objects',
      lines: [
        { name: 'live', values: valuesOf(result, ({ objects }) => objects) },
        { name: 'waiting for deletion', values: valuesOf(result, ({ deletingObjects }) => deletingObjects) },
      ],
    }),
    overTime(result, {
      title: 'Dead bytes not deleted yet',
      note: 'MiB',
      lines: [{ name: 'dead', values: valuesOf(result, ({ deadBytes }) => deadBytes / MEBIBYTE) }],
    }),
    overTime(result, {
      title: 'Compaction jobs',
      lines: [
        { name: 'done', values: valuesOf(result, ({ compactionJobs }) => compactionJobs) },
        { name: 'running', values: valuesOf(result, ({ compactionRunning }) => compactionRunning) },
      ],
    }),
  ];
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
