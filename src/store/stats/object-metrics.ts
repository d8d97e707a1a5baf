/** Metrics of objects, requests and compaction: what a bucket costs, and whether the store keeps up. */
import type { Survey } from '../../compaction/view/survey.ts';
import type { Sample } from '../../metrics/exposition.ts';
import { histogramSamples } from '../../metrics/latency-histogram.ts';
import type { RequestTally } from '../../object/request-tally.ts';
import type { MetricRow } from './metric-row.ts';
import type { StoreStats } from './stats.ts';

const SECOND = 1_000;

export const OBJECT_METRICS: readonly MetricRow[] = [
  {
    name: 'millrace_object_requests_total',
    type: 'counter',
    help: 'Object store requests by purpose and operation, including retries.',
    value: ({ requests }) => tallies(requests, (tally) => tally.requests),
  },
  {
    name: 'millrace_object_request_bytes_total',
    type: 'counter',
    help: 'Bytes in object store requests and responses.',
    value: ({ requests }) => tallies(requests, (tally) => tally.bytes),
  },
  {
    name: 'millrace_object_request_errors_total',
    type: 'counter',
    help: 'Failed object store requests, by error code.',
    value: ({ requests }) => tallies(requests, (tally) => tally.errors),
  },
  {
    name: 'millrace_cache_blocks_total',
    type: 'counter',
    help: 'Block cache lookups for a remote object store: hits, misses, or joins of a fetch in progress.',
    value: ({ cache }) =>
      cache && [
        { labels: { result: 'hit' }, value: cache.hits },
        { labels: { result: 'miss' }, value: cache.misses },
        { labels: { result: 'joined' }, value: cache.joined },
      ],
  },
  {
    name: 'millrace_cache_bytes_total',
    type: 'counter',
    help: 'Bytes served to reads of a remote object store, and bytes fetched into the cache for them.',
    value: ({ cache }) =>
      cache && [
        { labels: { kind: 'served' }, value: cache.servedBytes },
        { labels: { kind: 'fetched' }, value: cache.fetchedBytes },
      ],
  },
  {
    name: 'millrace_coordinator_seconds',
    type: 'histogram',
    help: 'Coordinator call latency by operation; commitObject is the commit of an append or a flush.',
    value: ({ coordinator }) =>
      Object.entries(coordinator).flatMap(([operation, { durations }]) => histogramSamples(durations, { operation })),
  },
  {
    name: 'millrace_coordinator_errors_total',
    type: 'counter',
    help: 'Failed coordinator calls, by error code.',
    value: ({ coordinator }) =>
      Object.entries(coordinator).flatMap(([operation, { errors }]) =>
        Object.entries(errors).map(([code, value]) => ({ labels: { operation, code }, value })),
      ),
  },
  {
    name: 'millrace_housekeeping_deleted_total',
    type: 'counter',
    help: 'Obsolete objects deleted by this process.',
    value: ({ housekeeping }) => housekeeping?.deleted,
  },
  {
    name: 'millrace_housekeeping_unconfirmed_total',
    type: 'counter',
    help: 'Deletions that the object store did not confirm and that will be retried.',
    value: ({ housekeeping }) => housekeeping?.unconfirmed,
  },
  {
    name: 'millrace_housekeeping_failures_total',
    type: 'counter',
    help: 'Failed retention and deletion passes.',
    value: ({ housekeeping }) => housekeeping?.failures,
  },
  {
    name: 'millrace_owner',
    type: 'gauge',
    help: '1 if the store owns its object location; 0 while it deletes only objects that it has written itself.',
    value: ({ ownership }) => ownership && Number(ownership.isOwner),
  },
  {
    name: 'millrace_kept_bytes',
    type: 'gauge',
    help: 'Bytes of obsolete objects that stay because the store does not own their location.',
    value: ({ ownership }) => ownership?.keptBytes,
  },
  {
    name: 'millrace_orphans',
    type: 'gauge',
    help: "Objects unknown to the coordinator found by this process's last orphan scan, deleted or not.",
    value: ({ orphans }) => orphans?.orphans,
  },
  {
    name: 'millrace_orphan_bytes',
    type: 'gauge',
    help: 'Bytes of objects found by the last orphan scan.',
    value: ({ orphans }) => orphans?.orphanBytes,
  },
  {
    name: 'millrace_last_success_timestamp_seconds',
    type: 'gauge',
    help: 'Time of the last successful pass of a background loop.',
    value: ({ background = {} }) =>
      Object.entries(background).flatMap(([loop, task]) => timeOf(loop, task.lastSuccessAt)),
  },
  {
    name: 'millrace_background_failures_total',
    type: 'counter',
    help: 'Failures of a background loop.',
    value: ({ background = {} }) =>
      Object.entries(background).map(([loop, task]) => ({ labels: { loop }, value: task.failures })),
  },
];

export const COMPACTION_METRICS: readonly MetricRow[] = [
  {
    name: 'millrace_compaction_inputs_total',
    type: 'counter',
    help: 'Objects replaced by compaction.',
    value: ({ compaction }) => compaction?.inputs,
  },
  {
    name: 'millrace_compaction_outputs_total',
    type: 'counter',
    help: 'Objects created by compaction.',
    value: ({ compaction }) => compaction?.outputs,
  },
  {
    name: 'millrace_compaction_chunks_total',
    type: 'counter',
    help: 'Chunks copied or rewritten by compaction.',
    value: ({ compaction }) =>
      compaction && [
        { labels: { how: 'passed' }, value: compaction.chunksPassed },
        { labels: { how: 'written' }, value: compaction.chunksWritten },
      ],
  },
  {
    name: 'millrace_compaction_running',
    type: 'gauge',
    help: 'Compaction jobs running in this process.',
    value: ({ compaction }) => compaction?.running,
  },
  {
    name: 'millrace_compaction_paused',
    type: 'gauge',
    help: '1 while background compaction is paused, in this process or in all processes.',
    value: ({ compaction }) => compaction && Number(compaction.paused),
  },
  {
    name: 'millrace_compaction_leases_lost_total',
    type: 'counter',
    help: 'Jobs that lost their lease.',
    value: ({ compaction }) => compaction?.leasesLost,
  },
  {
    name: 'millrace_compaction_conflicts_total',
    type: 'counter',
    help: 'Compaction commits rejected because of a conflicting change.',
    value: ({ compaction }) => compaction?.conflicts,
  },
  surveyed('millrace_generation_objects', 'Committed objects by generation.', ({ generations }) =>
    Object.entries(generations).map(([generation, { objects }]) => ({ labels: { generation }, value: objects })),
  ),
  surveyed('millrace_generation_bytes', 'Bytes of committed objects by generation.', ({ generations }) =>
    Object.entries(generations).map(([generation, { bytes }]) => ({ labels: { generation }, value: bytes })),
  ),
  bucketed('millrace_objects_by_bytes', 'Committed objects with a size of at most `le`.', 'sizes'),
  bucketed('millrace_objects_by_age_seconds', 'Committed objects with an age of at most `le`.', 'ages', SECOND),
  bucketed('millrace_objects_by_dirty_ratio', 'Committed objects with a dead-byte ratio of at most `le`.', 'dirt'),
  surveyed(
    'millrace_dead_bytes',
    'Bytes of committed objects that a rewrite would free.',
    (survey) => survey.deadBytes,
  ),
  surveyed(
    'millrace_merge_lag_seconds',
    'Age of the oldest flushed object not yet merged.',
    (survey) => survey.mergeLag / SECOND,
  ),
  surveyed(
    'millrace_deadline_objects',
    'Objects containing bytes subject to a deletion deadline.',
    (survey) => survey.deadlines,
  ),
  {
    name: 'millrace_deadline_overdue_seconds',
    type: 'gauge',
    help: 'Time past the most overdue deletion deadline; 0 while all deadlines are met.',
    value: ({ compaction, ownership }) => {
      const [committed, garbage] = [compaction?.survey?.deadlineOverdue, ownership?.deadlineOverdue ?? 0];
      return committed === undefined && garbage === 0 ? undefined : Math.max(committed ?? 0, garbage) / SECOND;
    },
  },
  {
    name: 'millrace_write_amplification_ratio',
    type: 'gauge',
    help: 'Object bytes written by this process per byte flushed.',
    value: ({ flush, compaction }) =>
      flush === undefined || flush.storedBytes === 0
        ? undefined
        : 1 + (compaction?.writtenBytes ?? 0) / flush.storedBytes,
  },
  {
    name: 'millrace_storage_amplification_ratio',
    type: 'gauge',
    help: 'Bytes of all objects, including those awaiting deletion, per live byte.',
    value: ({ objects }) =>
      objects.liveBytes === 0 ? undefined : (objects.committedBytes + objects.deletingBytes) / objects.liveBytes,
  },
];

/** What a compaction agent sees; absent in processes that have none, and before it first looked. */
function surveyed(name: string, help: string, value: (survey: Survey) => number | Sample[]): MetricRow {
  return {
    name,
    type: 'gauge',
    help,
    value: ({ compaction }) => (compaction?.survey === undefined ? undefined : value(compaction.survey)),
  };
}

/** Buckets that can shrink. The text format has no type for them: a histogram only grows, and a gauge has no `le`. */
function bucketed(name: string, help: string, of: 'sizes' | 'ages' | 'dirt', unit: number = 1): MetricRow {
  const samples = (survey: Survey): Sample[] =>
    survey[of].map(({ bound, objects }) => ({ labels: { le: boundText(bound / unit) }, value: objects }));
  return { ...surveyed(name, help, samples), type: 'untyped' };
}

function boundText(bound: number): string {
  return bound === Infinity ? '+Inf' : String(bound);
}

function tallies(
  requests: StoreStats['requests'],
  part: (tally: RequestTally) => Readonly<Record<string, number>>,
): Sample[] {
  return Object.entries(requests).flatMap(([purpose, tally]) =>
    Object.entries(part(tally)).map(([name, value]): Sample => {
      const [operation = '', code] = name.split(' ');
      return { labels: { purpose, operation, ...(code === undefined ? {} : { code }) }, value };
    }),
  );
}

function timeOf(loop: string, at: number | undefined): Sample[] {
  return at === undefined ? [] : [{ labels: { loop }, value: at / SECOND }];
}
