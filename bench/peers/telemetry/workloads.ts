/** The service of `examples/telemetry`, whose devices are the airports of real flights. */
import type { Figure } from '../../workload.ts';
import type { PeerWorkload } from '../job.ts';

/** Mean size of a flight, rounded. */
const FLIGHT_BYTES = 83;

const COSTS: readonly Figure[] = [
  { name: 'CPU time', unit: 'seconds', better: 'lower' },
  { name: 'duration', unit: 'seconds', better: 'lower' },
  { name: 'peak memory', unit: 'bytes', better: 'lower' },
];

function sized(flights: number): Omit<PeerWorkload, 'name' | 'what'> {
  const bytes = flights * FLIGHT_BYTES;
  return { kind: 'telemetry', window: 64, streams: 1, recordBytes: FLIGHT_BYTES, bytes, figures: COSTS };
}

export const TELEMETRY_WORKLOADS: readonly PeerWorkload[] = [
  {
    ...sized(1_000_000),
    name: 'telemetry-lines',
    what: 'a million flights from 223 devices over HTTP, 100 in a request, deduplicated; then a lookup by field',
    telemetry: { perRequest: 100, rollsUp: false, looksUp: true },
    figures: [...COSTS, { name: 'lookup CPU time', unit: 'ms', better: 'lower' }],
  },
  {
    ...sized(1_000_000),
    name: 'telemetry-rollups',
    what: 'the same requests, with exact sums for each device and minute',
    telemetry: { perRequest: 100, rollsUp: true, looksUp: false },
  },
  {
    ...sized(200_000),
    name: 'telemetry-single',
    what: '200,000 requests of one flight, deduplicated',
    telemetry: { perRequest: 1, rollsUp: false, looksUp: false },
  },
];
