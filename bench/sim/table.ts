/** The figures of a run as rows of text, one column for each variant. */
import type { Figures } from './cost.ts';
import type { ResultInput, VariantResult } from './result.ts';
import { BURST_OBJECTS } from './workload.ts';
import { significant } from '../../src/products/report/format.ts';

export interface FigureRow {
  readonly title: string;
  readonly of: (figures: Figures) => string;
}

const dollars = (value: number): string => (value * 1_000).toFixed(3);

export const FIGURE_ROWS: readonly FigureRow[] = [
  { title: 'total, $ per 1,000 GiB written', of: ({ dollars: { total } }) => dollars(total) },
  { title: '  append PUTs', of: ({ dollars: { ingest } }) => dollars(ingest) },
  { title: '  rewrite GETs', of: ({ dollars: { rewriteReads } }) => dollars(rewriteReads) },
  { title: '  rewrite PUTs', of: ({ dollars: { rewriteWrites } }) => dollars(rewriteWrites) },
  { title: '  workers', of: ({ dollars: { workers } }) => dollars(workers) },
  { title: '  storage', of: ({ dollars: { storage } }) => dollars(storage) },
  { title: '  metadata', of: ({ dollars: { metadata } }) => dollars(metadata) },
  { title: '  reads', of: ({ dollars: { reads } }) => dollars(reads) },
  { title: 'reads before merging, $ per 1,000 GiB', of: (figures) => dollars(figures.readDollarsPerGibBefore) },
  { title: 'reads after merging, $ per 1,000 GiB', of: (figures) => dollars(figures.readDollarsPerGibAfter) },
  { title: 'GETs per GiB read before merging', of: (figures) => significant(figures.readGetsPerGibBefore) },
  { title: 'GETs per GiB read after merging', of: (figures) => significant(figures.readGetsPerGibAfter) },
  { title: 'reads per byte for merging to break even', of: (figures) => significant(figures.breakEvenReads) },
  { title: 'append PUTs per GiB', of: (figures) => significant(figures.ingestPutsPerGib) },
  { title: 'rewrite PUTs per GiB', of: (figures) => significant(figures.rewritePutsPerGib) },
  { title: 'rewrite GETs per GiB', of: (figures) => significant(figures.rewriteGetsPerGib) },
  { title: 'write amplification', of: (figures) => figures.writeAmplification.toFixed(3) },
  { title: 'storage amplification', of: (figures) => figures.storageAmplification.toFixed(3) },
  { title: 'metadata, % of data', of: (figures) => (figures.metadataShare * 100).toFixed(4) },
  { title: 'runs per GiB written', of: (figures) => significant(figures.runsPerGibIngested) },
  { title: 'runs per GiB stored', of: (figures) => significant(figures.runsPerGibStored) },
  { title: 'fleet objects, mean', of: (figures) => significant(figures.objectsMean) },
  { title: 'fleet objects, final', of: (figures) => significant(figures.objectsAtEnd) },
  { title: 'fleet objects, peak', of: (figures) => significant(figures.objectsAtPeak) },
  { title: 'unmerged objects, peak', of: (figures) => significant(figures.firstGenerationAtPeak) },
  { title: 'workers busy', of: (figures) => significant(figures.workersBusy) },
  { title: 'deadlines met', of: (figures) => count(figures.deadlinesMet) },
  { title: 'deadlines missed', of: (figures) => count(figures.deadlinesMissed) },
  { title: 'smallest deadline margin, minutes', of: (figures) => significant(-figures.worstLatenessMinutes) },
];

/** Jobs by reason: how many for a TiB written by the simulated writer, and bytes written for a byte ingested. */
export function jobRows({ jobs, figures }: VariantResult): readonly (readonly string[])[] {
  return Object.entries(jobs).map(([reason, job]) => [
    reason,
    count(job.jobs),
    significant(job.inputs / job.jobs),
    significant(job.outputs / job.jobs),
    (job.writtenBytes / 1_024 ** 3 / figures.ingestedGib).toFixed(3),
  ]);
}

function count(value: number): string {
  return value.toLocaleString('en-US');
}

export const JOB_HEADING: readonly string[] = [
  'reason',
  'jobs',
  'inputs per job',
  'outputs per job',
  'bytes per byte written',
];

/** What of the fleet is simulated and what is scaled. */
export function scalingText({ workload, days, seed, reads }: ResultInput): string {
  const { bytesPerSecond, streams, writers, thinning, objectBytes, skew } = workload;
  return [
    `A fleet that writes ${significant(bytesPerSecond / 1_024 ** 3)} GiB/s into ${streams} streams (Zipf ${skew})`,
    `from ${writers} writers, in objects of ${significant(objectBytes / 1_024 ** 2)} MiB,`,
    `for ${days} ${days === 1 ? 'day' : 'days'} (seed ${seed}).`,
    `One of the ${writers} writers is simulated, with its own store and one stream from every ${writers} Zipf ranks.`,
    `One in ${thinning} of its bursts of ${BURST_OBJECTS} objects is simulated.`,
    'Sizes, runs, ages and settings are not scaled.',
    `Fleet counts are the writer's counts times ${writers * thinning}; figures per GiB need no scaling.`,
    `Each byte is read from objects ${reads.perByte} times.`,
  ].join(' ');
}
