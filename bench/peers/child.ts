/** The process of one step of one peer. */
import { FastClock } from '../fast-clock.ts';
import { answer, jobOf } from '../processes.ts';
import { KIB } from '../../src/limits/limits.ts';
import type { Values } from '../workload.ts';
import { allPeers } from './adapters.ts';
import { measureAtRest } from './at-rest.ts';
import { poolOf, readPool } from './corpora.ts';
import { diskBytes } from './disk.ts';
import { Followers } from './following.ts';
import { measureHttp } from './http/measure.ts';
import { Producer } from './ingest.ts';
import type { PeerJob } from './job.ts';
import { ADDED_MEMORY, growLiveHeap } from './live-heap.ts';
import { loadLogs, queryLogs } from './logs/measure.ts';
import { messagePool } from './messages.ts';
import { OpenLoop } from './open-loop.ts';
import type { Peer, PeerLog, PeerOptions, PeerWriter } from './peer.ts';
import { processorSeconds } from './processor.ts';
import { bytesOf, getMany, getOneByOne, scanAll } from './reading.ts';
import { warmUp } from './run-length.ts';
import { measureService, measureTrickle } from './services/measure.ts';
import type { ServiceName } from './services/service.ts';
import { measureShortReads } from './services/short-reads.ts';
import { measureTelemetry } from './telemetry/measure.ts';

/** Long enough for what runs while records are flushed to have started, and to be compiled. */
const WARM_UP_SHARE = 1 / 2;
const MILLION = 1e6;

type Step = (peer: Peer, job: PeerJob) => Promise<Values>;

const STEPS: Record<PeerJob['step'], Step> = {
  ingest,
  job: wholeJob,
  follow,
  'open loop': openLoop,
  load,
  'load and die': loadAndDie,
  read,
  reopen,
  'short reads': shortReads,
  'at rest': (peer, job) => measureAtRest(peer, poolFor(job), job),
  telemetry: (peer, job) => measureTelemetry(peer.telemetry!, job),
  'load logs': (peer, job) => loadLogs(peer.logs!, job),
  logs: (peer, job) => queryLogs(peer.logs!, job),
  inbox: http('inbox'),
  accounts: http('accounts'),
  orders: http('orders'),
  gateway: service('gateway'),
  topic: service('topic'),
  trickle,
};

const job = jobOf<PeerJob>();
const peer = allPeers(job.against).find(({ name }) => name === job.peer);
if (peer === undefined) throw new Error(`unknown peer ${job.peer}`);
const clock = job.step === 'trickle' ? new FastClock() : undefined;
// A load only prepares the step that is measured.
const hostBytes = job.heapBytes === undefined || job.step.startsWith('load') ? NaN : growLiveHeap(job.heapBytes);
if (job.step !== 'job') await peer.load?.();
const values = await STEPS[job.step](peer, job);
const peakBytes = values['peak memory'] ?? process.resourceUsage().maxRSS * KIB;
await answer({ ...values, ...known({ [ADDED_MEMORY.name]: peakBytes - hostBytes }) });

function http(name: ServiceName): Step {
  return async (peer, job) => known(await measureHttp(peer, name, job));
}

function service(name: ServiceName): Step {
  return async ({ openService }, job) => measureService(await openService!(job.dir), name, job);
}

async function trickle({ openService }: Peer, job: PeerJob): Promise<Values> {
  return measureTrickle(await openService!(job.dir), clock!, job);
}

async function shortReads({ openStore }: Peer, { dir, streams, reads }: PeerJob): Promise<Values> {
  return measureShortReads(await openStore!(dir), streams, reads);
}

function ingest({ open, openText, groups }: Peer, job: PeerJob): Promise<Values> {
  const { shape, recordBytes } = job;
  if (shape === undefined) return ingestPool(poolFor(job), open, groups, job);
  return ingestPool(messagePool(recordBytes), (options) => openText!(options, shape), groups, job);
}

/** What a short-lived process pays: loading the engine, a new store, the appends without a warm-up, and closing. */
async function wholeJob({ open, groups }: Peer, job: PeerJob): Promise<Values> {
  const producer = new Producer(poolFor(job));
  const begun = performance.now();
  const log = await open({ ...job, ...producer.answers });
  const { records, p99 } = await producer.run(log, { ...job, groups });
  await log.close();
  const seconds = (performance.now() - begun) / 1_000;
  return { rate: records / seconds, 'ack p99': p99, records, duration: seconds };
}

function follow({ open, groups }: Peer, job: PeerJob): Promise<Values> {
  const followers = new Followers(job.streams);
  return ingestPool(poolFor(job), (options) => followers.open(open, options), groups, job, followers);
}

function poolFor({ pool, corpus, recordBytes }: PeerJob): Buffer[] {
  return pool === undefined ? poolOf(corpus, recordBytes) : readPool(pool);
}

/** With `followers`, a run lasts until they have read all of it. */
async function ingestPool<Value>(
  pool: readonly Value[],
  open: (options: PeerOptions) => Promise<PeerWriter<Value>>,
  groups: Peer['groups'],
  job: PeerJob,
  followers?: Followers,
): Promise<Values> {
  const producer = new Producer(pool);
  const log = await open({ ...job, ...producer.answers });
  const limits = { ...job, groups };
  const short = { ...limits, records: Math.ceil(job.records * WARM_UP_SHARE), seconds: job.seconds * WARM_UP_SHARE };
  await warmUp(log, () => producer.run(log, short));
  await followers?.caughtUp();
  const processorBefore = processorSeconds(log);
  const { records, seconds: appending, p50, p99 } = await producer.run(log, { ...limits, ...job.timed });
  const appended = performance.now();
  const delays = await followers?.caughtUp();
  const seconds = appending + (performance.now() - appended) / 1_000;
  const processor = processorSeconds(log) - processorBefore;
  const peakBytes = process.resourceUsage().maxRSS * KIB + (log.server?.peakBytes() ?? 0);
  await log.close();
  return known({
    rate: records / seconds,
    'ack p50': p50,
    'ack p99': p99,
    'follower p50': delays?.p50 ?? NaN,
    'follower p99': delays?.p99 ?? NaN,
    'processor time a million records': processor / (records / MILLION),
    'peak memory': peakBytes,
    records,
    duration: seconds,
  });
}

async function openLoop({ open }: Peer, job: PeerJob): Promise<Values> {
  const offered = job.rate!;
  const length = job.timed?.enough?.seconds ?? job.seconds;
  const producer = new OpenLoop(poolFor(job));
  const log = await open({ ...job, ...producer.answers });
  await warmUp(log, () => producer.run(log, offered, length * WARM_UP_SHARE));
  const { records, seconds, p50, p99 } = await producer.run(log, offered, length);
  await log.close();
  return { offered, achieved: records / seconds, 'ack p50': p50, 'ack p99': p99, records };
}

async function load(peer: Peer, job: PeerJob): Promise<Values> {
  const { log, records } = await fill(peer, job);
  await log.close();
  return { records, 'disk bytes a user byte': diskBytes(job.dir) / bytesOf(poolFor(job), records) };
}

/** Everything is acknowledged, nothing is closed, and the process is gone. */
async function loadAndDie(peer: Peer, job: PeerJob): Promise<Values> {
  const { log, records } = await fill(peer, job);
  await log.server?.kill();
  await answer({ records });
  process.kill(process.pid, 'SIGKILL');
  return new Promise(() => undefined);
}

async function fill({ open, groups }: Peer, job: PeerJob): Promise<{ log: PeerLog; records: number }> {
  const producer = new Producer(poolFor(job));
  const log = await open({ ...job, ...producer.answers });
  const { records } = await producer.run(log, { ...job, groups });
  return { log, records };
}

async function read({ open }: Peer, job: PeerJob): Promise<Values> {
  const { records, reads } = job;
  const pool = poolFor(job);
  const log = await open({ ...job, ...new Producer([]).answers });
  const found = await log.count();
  if (found !== records) throw new Error(`found ${found} records, expected ${records}`);
  // Once to compile the code and to fill the page cache.
  await scanAll(log, records, pool);
  const scanned = await scanAll(log, records, pool, job.timed);
  const gets = await getMany(log, records, reads, pool);
  const { p50, p99 } = await getOneByOne(log, records, reads, pool);
  await log.close();
  return known({
    scan: scanned.records / scanned.seconds,
    'scan processor time a million records': scanned.processorSeconds / (scanned.records / MILLION),
    gets,
    'get p50': p50,
    'get p99': p99,
  });
}

/** From nothing to a log that has given its last record and taken another one. */
async function reopen({ open, groups }: Peer, job: PeerJob): Promise<Values> {
  const { streams } = job;
  const producer = new Producer(poolFor(job));
  const begun = performance.now();
  const log = await open({ ...job, ...producer.answers });
  const found = await log.count();
  if (found > 0) await log.get(found - 1);
  await producer.run(log, { window: 1, groups, streams, records: 1, seconds: Infinity });
  const milliseconds = performance.now() - begun;
  await log.close();
  return { time: milliseconds, missing: Math.max(0, job.records - found) };
}

/** Without what the system does not tell. */
function known(values: Values): Values {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => Number.isFinite(value)));
}
