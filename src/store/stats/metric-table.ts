/** Every metric of a store, derived from `stats()`: names and units by Prometheus convention. */
import type { Metric, Sample } from '../../metrics/exposition.ts';
import { histogramSamples } from '../../metrics/latency-histogram.ts';
import type { MetricRow } from './metric-row.ts';
import { COMPACTION_METRICS, OBJECT_METRICS } from './object-metrics.ts';
import type { StoreStats } from './stats.ts';

const SECOND = 1_000;

const ROWS: readonly MetricRow[] = [
  { name: 'millrace_streams', type: 'gauge', help: 'Streams.', value: ({ objects }) => objects.streams },
  { name: 'millrace_runs', type: 'gauge', help: 'Live runs of all streams.', value: ({ objects }) => objects.runs },
  {
    name: 'millrace_objects',
    type: 'gauge',
    help: 'Objects by state.',
    value: ({ objects }) => Object.entries(objects.objects).map(([state, value]) => ({ labels: { state }, value })),
  },
  {
    name: 'millrace_objects_bytes',
    type: 'gauge',
    help: 'Object bytes: committed, used by live runs, or awaiting deletion.',
    value: ({ objects }) => [
      { labels: { kind: 'committed' }, value: objects.committedBytes },
      { labels: { kind: 'live' }, value: objects.liveBytes },
      { labels: { kind: 'deleting' }, value: objects.deletingBytes },
    ],
  },
  {
    name: 'millrace_inline_objects',
    type: 'gauge',
    help: 'Inline objects in PostgreSQL.',
    value: ({ inline }) => inline?.objects,
  },
  {
    name: 'millrace_inline_bytes',
    type: 'gauge',
    help: 'Bytes of inline objects; from 256 MiB on, appends wait for uploads.',
    value: ({ inline }) => inline?.bytes,
  },
  { name: 'millrace_jobs', type: 'gauge', help: 'Live compaction jobs.', value: ({ objects }) => objects.jobs },
  { name: 'millrace_ring_slots', type: 'gauge', help: 'Slots in the ring.', value: ({ ring }) => ring?.slots },
  {
    name: 'millrace_ring_slots_in_use',
    type: 'gauge',
    help: 'Slots holding records not yet flushed to a segment.',
    value: ({ ring }) => ring?.slotsInUse,
  },
  {
    name: 'millrace_ring_slot_bytes',
    type: 'gauge',
    help: 'Size of a slot in bytes.',
    value: ({ ring }) => ring?.slotBytes,
  },
  {
    name: 'millrace_ring_queued_bytes',
    type: 'gauge',
    help: 'Bytes of appends waiting for space in the ring.',
    value: ({ ring }) => ring?.queuedBytes,
  },
  {
    name: 'millrace_memory_budget_bytes',
    type: 'gauge',
    help: 'Memory budget of the process.',
    value: ({ memory }) => memory?.budgetBytes,
  },
  {
    name: 'millrace_memory_bytes',
    type: 'gauge',
    help: 'Memory of the store by use: its rings, its read cache, and what running compaction jobs may take.',
    value: ({ memory }) =>
      memory && [
        { labels: { use: 'ring' }, value: memory.ringBytes },
        { labels: { use: 'cache' }, value: memory.cacheBytes },
        { labels: { use: 'merge' }, value: memory.mergeBytes },
      ],
  },
  {
    name: 'millrace_append_records_total',
    type: 'counter',
    help: "Records appended by the store's own thread since the store was opened.",
    value: ({ appends }) => appends?.records,
  },
  {
    name: 'millrace_append_bytes_total',
    type: 'counter',
    help: "Key, header and value bytes appended by the store's own thread.",
    value: ({ appends }) => appends?.userBytes,
  },
  {
    name: 'millrace_append_duplicates_total',
    type: 'counter',
    help: "Records that publishers of the store's own thread sent again, and that were not stored a second time.",
    value: ({ appends }) => appends?.duplicates,
  },
  {
    name: 'millrace_append_seconds',
    type: 'histogram',
    help: 'Append latency, from the call until the record is durable.',
    value: ({ appends }) => appends && histogramSamples(appends.latency),
  },
  {
    name: 'millrace_wal_blocks_total',
    type: 'counter',
    help: 'WAL blocks closed since store creation.',
    value: ({ wal }) => wal?.blocks,
  },
  {
    name: 'millrace_wal_compression_input_bytes_total',
    type: 'counter',
    help: 'Uncompressed size of the WAL blocks that were written compressed.',
    value: ({ wal }) => wal?.compression.rawBytes,
  },
  {
    name: 'millrace_wal_compression_output_bytes_total',
    type: 'counter',
    help: 'Bytes written for compressed WAL blocks.',
    value: ({ wal }) => wal?.compression.storedBytes,
  },
  {
    name: 'millrace_wal_failed',
    type: 'gauge',
    help: '1 if appends are rejected until the store is reopened.',
    value: ({ wal }) => wal && (wal.failure === undefined ? 0 : 1),
  },
  {
    name: 'millrace_flush_segments_total',
    type: 'counter',
    help: 'Segments committed by flushes.',
    value: ({ flush }) => flush?.segments,
  },
  {
    name: 'millrace_flush_records_total',
    type: 'counter',
    help: 'Records flushed to segments.',
    value: ({ flush }) => flush?.records,
  },
  {
    name: 'millrace_flush_stored_bytes_total',
    type: 'counter',
    help: 'Segment bytes written by flushes.',
    value: ({ flush }) => flush?.storedBytes,
  },
  {
    name: 'millrace_flush_refused_runs_total',
    type: 'counter',
    help: 'Runs rejected by the coordinator because one of their publishers had published elsewhere (no WAL only).',
    value: ({ flush }) => flush?.refusedRuns,
  },
  { name: 'millrace_flush_running', type: 'gauge', help: 'Flushes in progress.', value: ({ flush }) => flush?.running },
  {
    name: 'millrace_flush_waiting',
    type: 'gauge',
    help: 'Segments queued, being written or being committed.',
    value: ({ flush }) => flush?.waiting,
  },
  {
    name: 'millrace_flush_retries_total',
    type: 'counter',
    help: 'Flush and commit retries caused by an unavailable service.',
    value: ({ flush }) => flush?.retries,
  },
  {
    name: 'millrace_tracking_references',
    type: 'gauge',
    help: 'Consumers whose latest offset this process holds, in open streams.',
    value: ({ tracking }) => tracking?.references,
  },
  {
    name: 'millrace_tracking_publishers',
    type: 'gauge',
    help: 'Publishers of open streams.',
    value: ({ tracking }) => tracking?.publishers,
  },
  {
    name: 'millrace_tracking_share_ratio',
    type: 'gauge',
    help: 'Highest ratio of tracking bytes to recently written bytes, of the 1,024 streams tracked last.',
    value: ({ tracking }) => tracking?.share,
  },
  {
    name: 'millrace_tracking_interval_seconds',
    type: 'gauge',
    help: 'Longest interval over which a tracking delta batched offsets, of the 1,024 streams tracked last.',
    value: ({ tracking }) => tracking && tracking.interval / SECOND,
  },
  {
    name: 'millrace_compaction_jobs_total',
    type: 'counter',
    help: 'Compaction jobs committed, by kind.',
    value: ({ compaction }) =>
      compaction && Object.entries(compaction.jobs).map(([kind, value]) => ({ labels: { kind }, value })),
  },
  {
    name: 'millrace_compaction_read_bytes_total',
    type: 'counter',
    help: 'Bytes read by compaction.',
    value: ({ compaction }) => compaction?.readBytes,
  },
  {
    name: 'millrace_compaction_written_bytes_total',
    type: 'counter',
    help: 'Bytes written by compaction.',
    value: ({ compaction }) => compaction?.writtenBytes,
  },
  {
    name: 'millrace_compaction_records_dropped_total',
    type: 'counter',
    help: 'Records dropped by compaction.',
    value: ({ compaction }) => compaction?.recordsDropped,
  },
  {
    name: 'millrace_compaction_failures_total',
    type: 'counter',
    help: 'Failed compaction job attempts.',
    value: ({ compaction }) => compaction?.failures,
  },
  {
    name: 'millrace_replica_lag_seconds',
    type: 'gauge',
    help: 'Time since the replica was last known to have everything; 0 while it has.',
    value: ({ replica }) => replica && replica.lag / SECOND,
  },
  {
    name: 'millrace_replica_points_total',
    type: 'counter',
    help: 'Points written to the replica.',
    value: ({ replica }) => replica?.points,
  },
  {
    name: 'millrace_replica_sent_bytes_total',
    type: 'counter',
    help: 'Bytes uploaded to the replica.',
    value: ({ replica }) => replica?.sentBytes,
  },
];

/** Every metric there is. */
export const METRICS: readonly MetricRow[] = [...ROWS, ...OBJECT_METRICS, ...COMPACTION_METRICS];

/** The metrics of a store that has these stats. */
export function metricsOf(stats: StoreStats): Metric[] {
  return METRICS.map(({ name, type, help, value }) => ({ name, type, help, samples: samplesOf(value(stats)) }));
}

function samplesOf(value: number | readonly Sample[] | undefined): readonly Sample[] {
  if (value === undefined) return [];
  return typeof value === 'number' ? [{ value }] : value;
}
