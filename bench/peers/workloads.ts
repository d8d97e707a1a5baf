/** What every peer has to do. */
import { KIB, MIB } from '../../src/limits/limits.ts';
import { chosen } from '../options.ts';
import type { Figure } from '../workload.ts';
import { duckDb } from './adapters/duckdb.ts';
import { noStorage } from './adapters/no-storage.ts';
import { isOwn } from './budgets.ts';
import { REAL_RECORD_BYTES } from './corpora.ts';
import { ACCOUNTS_SECONDS, HTTP_SECONDS, HTTP_WORKLOADS } from './http/workloads.ts';
import type { PeerJob, PeerWorkload } from './job.ts';
import { LOGS } from './logs/workloads.ts';
import type { PeerBenchOptions } from './options.ts';
import { AGAINST, type Peer } from './peer.ts';
import type { RunLength } from './run-length.ts';
import { SERVICE_WORKLOADS } from './services/workloads.ts';
import { TELEMETRY_WORKLOADS } from './telemetry/workloads.ts';

const RECORDS: Figure = { name: 'records', unit: 'records', better: 'higher' };
export const INGEST_FIGURES: readonly Figure[] = [
  { name: 'rate', unit: 'records/s', better: 'higher' },
  { name: 'ack p50', unit: 'ms', better: 'lower' },
  { name: 'ack p99', unit: 'ms', better: 'lower' },
  { name: 'processor time a million records', unit: 'seconds', better: 'lower' },
  { name: 'peak memory', unit: 'bytes', better: 'lower' },
  RECORDS,
  { name: 'duration', unit: 'seconds', better: 'lower' },
];
export const JOB_FIGURES: readonly Figure[] = INGEST_FIGURES.filter(({ name }) =>
  ['rate', 'ack p99', 'records', 'duration'].includes(name),
);
export const FOLLOW_FIGURES: readonly Figure[] = [
  ...INGEST_FIGURES.slice(0, 3),
  { name: 'follower p50', unit: 'ms', better: 'lower' },
  { name: 'follower p99', unit: 'ms', better: 'lower' },
  ...INGEST_FIGURES.slice(3),
];
const OPEN_LOOP_FIGURES: readonly Figure[] = [
  { name: 'offered', unit: 'records/s', better: 'higher' },
  { name: 'achieved', unit: 'records/s', better: 'higher' },
  { name: 'ack p50', unit: 'ms', better: 'lower' },
  { name: 'ack p99', unit: 'ms', better: 'lower' },
  RECORDS,
];
export const READ_FIGURES: readonly Figure[] = [
  { name: 'scan', unit: 'records/s', better: 'higher' },
  { name: 'scan processor time a million records', unit: 'seconds', better: 'lower' },
  { name: 'gets', unit: 'operations/s', better: 'higher' },
  { name: 'get p50', unit: 'us', better: 'lower' },
  { name: 'get p99', unit: 'us', better: 'lower' },
  { name: 'disk bytes a user byte', unit: 'share', better: 'lower' },
  RECORDS,
];
const REOPEN_FIGURES: readonly Figure[] = [
  { name: 'time', unit: 'ms', better: 'lower' },
  { name: 'missing', unit: 'records', better: 'lower' },
  RECORDS,
];

const SIZES = [
  { label: '1k', text: '1 KiB', bytes: KIB },
  { label: '100', text: '100 B', bytes: 100 },
  { label: '16k', text: '16 KiB', bytes: 16 * KIB },
] as const;
const JOB_MEGABYTES = [30, 100, 300, 1_000];
const WINDOWS = [4_096, 64, 1];
const INGEST_BYTES = 1_024 * MIB;
const READ_BYTES = 512 * MIB;
/** With so few in flight, the sizes of a judged run would take minutes. */
const FEW = 8;
const WIDE = WINDOWS[0]!;
/** A quick run moves this share. */
const QUICK_SHARE = 1 / 128;
const READS = 20_000;
/** A load ends after so many times the seconds of an ingest: slow engines are read with fewer records. */
const LOAD_SHARE = 4;

/** Of an ingest that is not judged. */
const SECONDS = 1;
const SECONDS_OWN = 2;
const SECONDS_QUICK = 0.15;
/** A judged run lasts at least this long, and moves these bytes or these records. */
const JUDGED_MIN = { seconds: 5, bytes: 1e9, records: 5e6 };
/** For a limit that is none: jobs travel as JSON, which has no infinity. */
const UNLIMITED = Number.MAX_SAFE_INTEGER;

const TEXTS = [
  { name: 'text-publisher', shape: 'publisher', streams: 1, how: 'through a publisher' },
  { name: 'text-headers', shape: 'headers', streams: 1, how: 'with a key and two headers' },
  { name: 'text-key', shape: 'key', streams: 1, how: 'with a key' },
  { name: 'text-alone', shape: 'alone', streams: 1, how: 'alone' },
  { name: 'text-10000', shape: 'alone', streams: 10_000, how: 'to 10,000 streams round-robin' },
] as const;

/** The workload whose fastest peer sets the rate of the open loop. */
export const PACED_BY = 'ingest-1k-4096';

const RIVALS = ['lmdb', 'better-sqlite3'];
const WITH_BUILT_IN = [...RIVALS, 'node:sqlite'];
/** With small records in one stream, and in scans, SQLite has about half of lmdb's rate. */
const BESIDE_LOG = ['lmdb', 'async-append-only-log'];
/** The judged workloads, and the engines that can decide them. `--judged` runs these, millrace and the reference. */
export const JUDGED_WORKLOADS: ReadonlyMap<string, readonly string[]> = new Map([
  ['http-inbox-128', RIVALS],
  ['http-accounts-128', RIVALS],
  ['http-orders-128', RIVALS],
  ...TELEMETRY_WORKLOADS.map(({ name }): [string, string[]] => [name, ['node:sqlite']]),
  [LOGS.name, ['node:sqlite', duckDb.name]],
  ['gateway', RIVALS],
  ['topic', RIVALS],
  ['trickle', ['better-sqlite3']],
  ['short-reads', []],
  ['text-publisher', RIVALS],
  ['text-headers', RIVALS],
  ['text-key', RIVALS],
  ['text-alone', RIVALS],
  ['text-10000', RIVALS],
  ['ingest-1k-4096', RIVALS],
  ['ingest-random-4096', RIVALS],
  ['ingest-real-4096', BESIDE_LOG],
  ['ingest-100-4096', BESIDE_LOG],
  ['ingest-1k-64', RIVALS],
  ['ingest-1k-8', RIVALS],
  ['ingest-1k-1', RIVALS],
  ...JOB_MEGABYTES.map((size) => [`job-${size}mb`, RIVALS] as const),
  ['streams-1000', RIVALS],
  ['conditional-10000', ['better-sqlite3']],
  ['open-loop', RIVALS],
  ['read-1k', BESIDE_LOG],
  ['reopen', []],
]);
/** The same with `--heap`. */
const HEAP_WORKLOADS: ReadonlyMap<string, readonly string[]> = new Map([
  ['http-inbox-128', RIVALS],
  ['follow-1k', RIVALS],
  ['read-1k', [...RIVALS, 'async-append-only-log']],
]);

function judgedWorkloads({ heapBytes }: PeerBenchOptions): ReadonlyMap<string, readonly string[]> {
  return heapBytes === undefined ? JUDGED_WORKLOADS : HEAP_WORKLOADS;
}

const WIDE_INGEST = { kind: 'ingest', window: WIDE, streams: 1, bytes: INGEST_BYTES, figures: INGEST_FIGURES } as const;

export const AT_REST: PeerWorkload = {
  ...WIDE_INGEST,
  name: 'at-rest',
  what: 'real records from vega-datasets, once, in one stream, after a forced compaction',
  kind: 'at rest',
  corpus: 'real',
  recordBytes: REAL_RECORD_BYTES,
  figures: [
    ...['text', 'gzip file', 'bytes at rest', 'reserved'].map((name): Figure => ({
      name,
      unit: 'bytes',
      better: 'lower',
    })),
    { name: 'ratio to gzip', unit: 'times', better: 'lower' },
  ],
};

export const PEER_WORKLOADS: readonly PeerWorkload[] = [
  ...HTTP_WORKLOADS,
  ...TELEMETRY_WORKLOADS,
  LOGS,
  ...SERVICE_WORKLOADS,
  ...TEXTS.map(({ how, ...text }): PeerWorkload => ({
    ...WIDE_INGEST,
    ...text,
    what: `100 B strings ${how}, 4,096 in flight`,
    recordBytes: 100,
  })),
  ...WINDOWS.flatMap((window) =>
    SIZES.map(({ label, text, bytes }): PeerWorkload => ({
      name: `ingest-${label}-${window}`,
      what: `${text} JSON records, ${window.toLocaleString('en-US')} in flight, one stream`,
      kind: 'ingest',
      recordBytes: bytes,
      window,
      streams: 1,
      bytes: INGEST_BYTES,
      figures: INGEST_FIGURES,
    })),
  ),
  {
    ...WIDE_INGEST,
    name: `ingest-1k-${FEW}`,
    what: `1 KiB JSON records, ${FEW} in flight, one stream`,
    recordBytes: KIB,
    window: FEW,
  },
  {
    ...WIDE_INGEST,
    name: 'ingest-random-4096',
    what: '1 KiB records of random bytes, 4,096 in flight, one stream',
    corpus: 'random',
    recordBytes: KIB,
  },
  {
    ...WIDE_INGEST,
    name: 'ingest-real-4096',
    what: `real records from vega-datasets, ${REAL_RECORD_BYTES} B on average, 4,096 in flight, one stream`,
    corpus: 'real',
    recordBytes: REAL_RECORD_BYTES,
  },
  ...JOB_MEGABYTES.map((size): PeerWorkload => ({
    ...WIDE_INGEST,
    name: `job-${size}mb`,
    what: `${size.toLocaleString('en-US')} MB of 1 KiB JSON records, 4,096 in flight, from import to close`,
    kind: 'job',
    recordBytes: KIB,
    bytes: size * 1e6,
    figures: JOB_FIGURES,
  })),
  {
    ...WIDE_INGEST,
    name: 'streams-1000',
    what: '1 KiB records to 1,000 streams round-robin, 4,096 in flight',
    recordBytes: KIB,
    streams: 1_000,
  },
  {
    ...WIDE_INGEST,
    name: 'conditional-10000',
    what: '1 KiB records to 10,000 streams round-robin, each at an expected offset, 64 in flight',
    recordBytes: KIB,
    window: 64,
    streams: 10_000,
    conditional: true,
  },
  {
    ...WIDE_INGEST,
    name: 'open-loop',
    what: `1 KiB JSON records at half the best peer's rate in ${PACED_BY}; latency counts from the scheduled time`,
    kind: 'open loop',
    recordBytes: KIB,
    figures: OPEN_LOOP_FIGURES,
  },
  {
    ...WIDE_INGEST,
    name: 'follow-1k',
    what: '1 KiB records to four streams with a reader that follows each, 1,024 in flight',
    kind: 'follow',
    recordBytes: KIB,
    window: 1_024,
    streams: 4,
    figures: FOLLOW_FIGURES,
  },
  ...SIZES.slice(0, 2).map(({ label, text, bytes }): PeerWorkload => ({
    name: `read-${label}`,
    what: `${text} records in one stream, in the page cache: a sequential scan and random gets`,
    kind: 'read',
    recordBytes: bytes,
    window: WIDE,
    streams: 1,
    bytes: READ_BYTES,
    figures: READ_FIGURES,
  })),
  {
    name: 'reopen',
    what: 'time to open, read the last record and durably append one more, after kill -9 with all appends acked',
    kind: 'reopen',
    recordBytes: KIB,
    window: WIDE,
    streams: 1,
    bytes: READ_BYTES,
    figures: REOPEN_FIGURES,
  },
  AT_REST,
];

/** Those asked for, and the one that an open loop among them needs. */
export function workloadsFor(options: PeerBenchOptions, all: readonly PeerWorkload[] = PEER_WORKLOADS): PeerWorkload[] {
  const { judged, only, skip } = options;
  const offered = all.filter(({ name }) => !judged || judgedWorkloads(options).has(name));
  const asked = chosen(offered, only).filter(({ name }) => !skip.some((part) => name.includes(part)));
  const paced = asked.some(({ kind }) => kind === 'open loop');
  return offered.filter((workload) => asked.includes(workload) || (paced && workload.name === PACED_BY));
}

/** Whether a peer can do it at all, and is wanted: `--peers` overrides the choice that `--judged` makes. */
export function takesPart(peer: Peer, workload: PeerWorkload, options: PeerBenchOptions): boolean {
  const { name, kind, streams, conditional, shape } = workload;
  if (peer === noStorage) return HTTP_WORKLOADS.includes(workload) && workload.syncDelay === undefined;
  if (HTTP_WORKLOADS.includes(workload)) return peer.openService !== undefined;
  if (kind === 'telemetry') return peer.telemetry !== undefined;
  if (kind === 'logs') return peer.logs !== undefined;
  if (peer === duckDb) return false;
  if (SERVICE_WORKLOADS.includes(workload) && peer.openService === undefined) return false;
  if (kind === 'short reads' && peer.openStore === undefined) return false;
  if (shape !== undefined && peer.openText === undefined) return false;
  if (conditional === true && peer.conditions !== true) return false;
  if (streams > (peer.streamsMax ?? Infinity) || (kind !== 'ingest' && !peer.reads)) return false;
  if (peer.name === 'millrace' || peer.name === AGAINST) return true;
  if (['follow', 'job', 'at rest'].includes(kind) && !WITH_BUILT_IN.includes(peer.name)) return false;
  if (options.records !== undefined) return WITH_BUILT_IN.includes(peer.name) || options.peers.length > 0;
  if (!options.judged || options.peers.length > 0) return true;
  return judgedWorkloads(options).get(name)?.includes(peer.name) ?? false;
}

/** Everything of a job but its step. */
export function jobFor(
  peer: Peer,
  workload: PeerWorkload,
  dir: string,
  options: PeerBenchOptions,
): Omit<PeerJob, 'step'> {
  const { corpus = 'json', recordBytes, window, streams, conditional = false } = workload;
  const share = options.quick ? QUICK_SHARE : 1;
  return {
    peer: peer.name,
    against: options.against,
    dir,
    corpus,
    pool: workload.pool,
    shape: workload.shape,
    recordBytes,
    window,
    streams,
    conditional,
    telemetry: workload.telemetry,
    records: recordsFor(workload, options),
    seconds: secondsFor(peer, workload, options),
    timed: judgedLength(peer, workload, options),
    reads: Math.ceil(Math.min(READS, READ_BYTES / recordBytes) * share),
    heapBytes: options.heapBytes,
  };
}

export function recordsFor({ bytes, recordBytes }: PeerWorkload, { quick }: PeerBenchOptions): number {
  return Math.max(1, Math.floor((bytes * (quick ? QUICK_SHARE : 1)) / recordBytes));
}

function secondsFor(peer: Peer, workload: PeerWorkload, options: PeerBenchOptions): number {
  // With tiny records of the user's, a job could take minutes.
  if (workload.kind === 'job') return workload.pool === undefined ? UNLIMITED : options.capSeconds;
  if (HTTP_WORKLOADS.includes(workload)) {
    const seconds = isOwn(peer.name) && workload.kind === 'accounts' ? ACCOUNTS_SECONDS : HTTP_SECONDS;
    return options.seconds ?? (options.quick ? 1 : seconds);
  }
  if (SERVICE_WORKLOADS.includes(workload))
    return options.seconds ?? (isOwn(peer.name) ? UNLIMITED : options.capSeconds);
  return (
    ingestSeconds(options) *
    (['read', 'reopen'].includes(workload.kind) && workload.pool === undefined ? LOAD_SHARE : 1)
  );
}

/**
 * An engine that acknowledges early is beside the comparison, not in it. One trickle takes minutes. SQLite takes the
 * longest to store the logs, and none of their targets depends on it.
 */
export function roundsFor(
  peer: Peer,
  workload: PeerWorkload,
  { rounds, peerRounds, publish }: PeerBenchOptions,
): number {
  const isSlow = workload.kind === 'trickle' || (workload === LOGS && peer.name === 'node:sqlite');
  if (!publish && (!peer.durable || isSlow || workload.kind === 'at rest')) return 1;
  return isOwn(peer.name) ? rounds : Math.min(rounds, peerRounds ?? rounds);
}

/** The time limit of an ingest that is not judged. */
export function ingestSeconds({ seconds, quick, records }: PeerBenchOptions): number {
  return seconds ?? (quick ? SECONDS_QUICK : records === undefined ? SECONDS : SECONDS_OWN);
}

function judgedLength(peer: Peer, workload: PeerWorkload, options: PeerBenchOptions): RunLength | undefined {
  const { name, window, recordBytes } = workload;
  if (options.seconds !== undefined || !judgedWorkloads(options).has(name)) return undefined;
  const share = options.quick ? QUICK_SHARE : 1;
  const records = window <= FEW ? 0 : Math.min(JUDGED_MIN.records, JUDGED_MIN.bytes / recordBytes);
  return {
    records: UNLIMITED,
    seconds: isOwn(peer.name) ? UNLIMITED : options.capSeconds * share,
    enough: { records: Math.ceil(records * share), seconds: JUDGED_MIN.seconds * share },
  };
}

/** How long the runs were, and beside which heap, for the output. */
export function lengthText(options: PeerBenchOptions): string {
  const { heapBytes } = options;
  if (heapBytes !== undefined) {
    const heap = `Each engine's process holds ${Math.round(heapBytes / MIB)} MiB of live objects.`;
    return `${heap} ${lengthText({ ...options, heapBytes: undefined })}`;
  }
  const limit = `at most ${ingestSeconds(options)} s`;
  if (options.records !== undefined) {
    return (
      `Appends are timed for ${limit}, after a warm-up that lasts until the WAL has stopped growing. ` +
      `The first 128 MiB have no warm-up, and stop after ${options.capSeconds} s.`
    );
  }
  if (options.quick || options.seconds !== undefined) return `Ingests last ${limit}, not the length that targets need.`;
  const { seconds, bytes, records } = JUDGED_MIN;
  return (
    `Judged ingests and scans last at least ${seconds} s and, with over ${FEW} in flight, ${bytes / 1e9} GB or ` +
    `${records / 1e6} million records. Jobs and services do a fixed number of operations. ` +
    `Other engines stop at ${options.capSeconds} s, except in jobs, telemetry, logs and the trickle. ` +
    `Other ingests last ${limit}. ` +
    `HTTP runs last ${HTTP_SECONDS} s, and those of millrace for accounts ${ACCOUNTS_SECONDS} s.`
  );
}
