/** The result of a load test for a terminal. */
import { bytes, count, counted, pairs, table } from '../command/text.ts';
import { scaled, significant } from '../report/format.ts';
import { findingsOf, outcomeText } from './findings.ts';
import type { Percentiles } from './histogram.ts';
import type { LoadResult, LoadSample } from './result.ts';
import { STREAM_PREFIX } from './targets.ts';

const HEADING = ['milliseconds', 'p50', 'p90', 'p99', 'p99.9', 'p99.99', 'max'];

export function loadText(result: LoadResult): string {
  const { latency, endToEnd, lateness, settings, acknowledged } = result;
  const { achievedRate } = result.verdict;
  const outcome = outcomeText(result);
  const megabytes = (achievedRate * settings.recordBytes) / 1e6;
  return [
    table(HEADING, [
      row('due to acknowledged', latency),
      ...(endToEnd.count === 0 ? [] : [row('due to read', endToEnd)]),
      row('due to sent', lateness),
    ]),
    pairs([
      ['acknowledged', `${counted(acknowledged, 'record')}, ${scaled(achievedRate)}/s, ${megabytes.toFixed(1)} MB/s`],
      ['asked', scheduleText(result)],
      ...resourcesOf(result),
      ['verdict', verdictText(result)],
    ]),
    ...findingsOf(result).map(
      ({ title, summary, heading, rows }) => `\n${title}: ${summary}\n${rows.length > 0 ? table(heading, rows) : ''}`,
    ),
    outcome && `\n${outcome}\n`,
  ].join('');
}

function resourcesOf(result: LoadResult): (readonly [string, string])[] {
  const { settings, seconds, processorSeconds, compaction } = result;
  const memory = `${bytes(result.peakResidentBytes)} peak`;
  const cores = `${(processorSeconds / seconds).toFixed(2)} of ${result.machine.cores} cores`;
  if (settings.target !== 'directory') {
    return [
      ['target', targetText(settings)],
      ['this process', `${memory}, ${cores}`],
    ];
  }
  return [
    ...(settings.prefix === STREAM_PREFIX ? [] : [['streams', `with the prefix ${settings.prefix}`] as const]),
    ['memory', `${memory}, with a ring of up to ${bytes(result.slots * result.slotBytes)}`],
    ['CPU', cores],
    ['stored', result.storedBytes === 0 ? 'all still in the log' : `${bytes(result.storedBytes)} in segments`],
    ['compaction', `${counted(compaction.jobs, 'job')}, ${bytes(compaction.readBytes)} read`],
  ];
}

/** Of a server or a shared store. */
export function targetText({ url = 'a shared store', prefix }: LoadResult['settings']): string {
  return `${url}, streams with the prefix ${prefix}`;
}

/** What was asked for, in a few words. */
export function scheduleText({ settings }: Pick<LoadResult, 'settings'>): string {
  const { profile, rate, lowRate, seconds, period, recordBytes, batch } = settings;
  const rates = {
    steady: `${count(rate)} records/s`,
    ramp: `${count(lowRate)} to ${count(rate)} records/s`,
    burst: `${count(lowRate)} records/s, bursts of ${count(rate)} every ${period} s`,
  }[profile];
  const together = batch === 1 ? '' : `, up to ${batch} per call`;
  const mean = settings.records === 'made up' ? '' : ' on average';
  return `${rates} of ${count(recordBytes)} B${mean} for ${seconds} s${together}`;
}

/** Who took part, in a few words. */
export function castText({ streams, producers, publishers, threads, followers, keys }: LoadResult['settings']): string {
  return [
    counted(streams, 'stream'),
    counted(producers, publishers ? 'publisher' : 'producer'),
    ...(threads === 0 ? [] : [`${counted(threads, 'thread')} of their own`]),
    counted(followers, 'follower'),
    ...(keys === 0 ? [] : [`${counted(keys, 'key')} compacted`]),
  ].join(', ');
}

export function verdictText({ verdict: { keptUp, behind, reasons } }: Pick<LoadResult, 'verdict'>): string {
  if (keptUp === true) return 'kept up: every record was sent and acknowledged';
  if (behind === null) return `none: ${reasons.join(', ')}`;
  return `did not keep up: ${reasons.join(', ')}; the ${behind} ${behind === 'followers' ? 'were' : 'was'} behind`;
}

/** The line that stands in the terminal while the test runs. */
export function sampleText(sample: LoadSample): string {
  const { acknowledgedRate, latency, endToEnd, consumerLag, slotsInUse, residentBytes } = sample;
  const lag = consumerLag === undefined ? '' : `  lag ${count(consumerLag)}`;
  const read = endToEnd === undefined ? '' : `, read ${significant(endToEnd.p99)}`;
  const times = latency === undefined ? '' : `  p99 ${significant(latency.p99)}${read} ms`;
  return `${scaled(acknowledgedRate)} records/s${times}${lag}  ${counted(slotsInUse, 'slot')}  ${bytes(residentBytes)}`;
}

function row(name: string, { count: times, p50, p90, p99, p999, p9999, max }: Percentiles): string[] {
  return [name, ...[p50, p90, p99, p999, p9999, max].map((time) => (times === 0 ? '-' : significant(time)))];
}
