/** The workloads that use an engine as a service does. Their counts are fixed, because memory grows with the work. */
import type { Figure } from '../../workload.ts';
import type { PeerWorkload } from '../job.ts';

const COSTS: readonly Figure[] = [
  { name: 'CPU time per operation', unit: 'us', better: 'lower' },
  { name: 'peak memory', unit: 'bytes', better: 'lower' },
  { name: 'operations', unit: 'operations', better: 'higher' },
];
const FIGURES: readonly Figure[] = [
  { name: 'rate', unit: 'operations/s', better: 'higher' },
  ...COSTS,
  { name: 'duration', unit: 'seconds', better: 'lower' },
];

export const SHORT_READS: readonly string[] = ['eight unflushed', 'eight flushed', 'last record'];
/** Mean size of the records, rounded. */
export const SERVICE_RECORD_BYTES = 132;

function sized(records: number): Pick<PeerWorkload, 'recordBytes' | 'bytes'> {
  return { recordBytes: SERVICE_RECORD_BYTES, bytes: records * SERVICE_RECORD_BYTES };
}

export const SERVICE_WORKLOADS: readonly PeerWorkload[] = [
  {
    name: 'gateway',
    what: '1,024 streams, each with a publisher, a key and two headers',
    kind: 'gateway',
    window: 1_024,
    streams: 1_024,
    ...sized(1_000_000),
    figures: FIGURES,
  },
  {
    name: 'topic',
    what: '1,024 handlers on 16 streams, with a key and two headers',
    kind: 'topic',
    window: 1_024,
    streams: 16,
    ...sized(1_000_000),
    figures: FIGURES,
  },
  {
    name: 'trickle',
    what: '20,000 streams get a reading each every 10 s of faked time, 300 times',
    kind: 'trickle',
    window: 1_000,
    streams: 20_000,
    ...sized(20_000 * 300),
    figures: COSTS,
  },
  {
    name: 'short-reads',
    what: 'CPU time of one read from one of 1,000 streams of eight records',
    kind: 'short reads',
    window: 1,
    streams: 1_000,
    ...sized(8_000),
    figures: [...SHORT_READS, 'get'].map((name) => ({ name, unit: 'us', better: 'lower' })),
  },
];
