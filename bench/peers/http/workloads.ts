/** The services behind real sockets, where each request is a callback of its own. */
import type { Figure } from '../../workload.ts';
import { absenceOf } from '../servers/program.ts';
import { SERVICE_RECORD_BYTES } from '../services/workloads.ts';
import type { PeerWorkload } from '../job.ts';
import { slowSyncsAbsence } from './slow-syncs.ts';
import { WRK } from './wrk.ts';

/** wrk takes whole seconds, and at least 20 must remain after it has connected. */
export const HTTP_SECONDS = 21;
/** For `accounts`, millrace flushes two slots at once, so several flushes take longer. */
export const ACCOUNTS_SECONDS = 81;

const FIGURES: readonly Figure[] = [
  { name: 'rate', unit: 'operations/s', better: 'higher' },
  { name: 'CPU time per operation', unit: 'us', better: 'lower' },
  { name: 'p99', unit: 'ms', better: 'lower' },
  { name: 'written per operation', unit: 'B', better: 'lower' },
  { name: 'flushes', unit: 'operations', better: 'higher' },
  { name: 'peak memory', unit: 'bytes', better: 'lower' },
  { name: 'duration', unit: 'seconds', better: 'higher' },
];
const SERVICES = [
  { kind: 'inbox', streams: 16, work: 'appends to one of 16 streams' },
  { kind: 'accounts', streams: 20_000, work: 'reads the last event of one of 20,000 streams, and appends' },
  { kind: 'orders', streams: 0, work: 'reads a stream and appends conditionally, and every fourth creates it' },
] as const;
const VARIANTS = [
  { label: '128', how: '128 connections', window: 128 },
  { label: '8', how: '8 connections', window: 8 },
  { label: 'slow', how: '128 connections, and syncs take 1 ms longer', window: 128, syncDelay: 1 },
] as const;

export const HTTP_WORKLOADS: readonly PeerWorkload[] = VARIANTS.flatMap(({ label, how, ...variant }) =>
  SERVICES.map(({ work, ...service }): PeerWorkload => ({
    ...service,
    ...variant,
    name: `http-${service.kind}-${label}`,
    what: `each HTTP request ${work}; ${how}`,
    recordBytes: SERVICE_RECORD_BYTES,
    bytes: Number.MAX_SAFE_INTEGER,
    figures: FIGURES,
  })),
);

/** Why a workload cannot run here, with the remedy; `undefined` when it can. */
export function workloadAbsence(workload: PeerWorkload): string | undefined {
  if (!HTTP_WORKLOADS.includes(workload)) return undefined;
  return absenceOf(WRK) ?? (workload.syncDelay === undefined ? undefined : slowSyncsAbsence());
}
