/** One run from an empty directory to the figures. Throws at the first record that is not what it must be. */
import { loadProgress, startProgress } from '../../src/products/cli/progress.ts';
import { counted } from '../../src/products/command/text.ts';
import { open, type Store, type Stream } from '../../src/index.ts';
import { checkStreams } from './check.ts';
import { loadCorpus } from './corpus.ts';
import { ingestAndCrash } from './crash.ts';
import { Expectation } from './expectation.ts';
import { ingest, openStreams } from './ingest.ts';
import { figuresOf, newHistograms } from './latency.ts';
import { Plan } from './plan.ts';
import type { Figures, Phase } from './report.ts';

/** The child is killed somewhere in here: another place in every run. */
const KILL_SHARE_LEAST = 0.5;
const KILL_SHARE_RANGE = 0.1;

export interface RunOptions {
  readonly bytes: number;
  /** An empty directory. */
  readonly dir: string;
  readonly keep: boolean;
  readonly signal: AbortSignal;
}

export async function run({ bytes, dir, keep, signal }: RunOptions): Promise<Figures> {
  await loadProgress();
  const begun = performance.now();
  const plan = new Plan(loadCorpus(), bytes);
  const expectation = new Expectation(plan);
  const crashed = await crashPhase(plan, expectation, bytes, dir, signal);
  const acknowledged = expectation.totalRecords;
  const openedAt = performance.now();
  const store = await open(dir);
  const recovery = performance.now() - openedAt;
  try {
    const streams = await openStreams(store, plan);
    const { recovery: found } = store.stats();
    const proven = await readPhase('read after recovery', streams, plan, expectation);
    signal.throwIfAborted();
    const rest = await ingestPhase(store, streams, plan, expectation);
    signal.throwIfAborted();
    const readBack = await readPhase('read everything back', streams, plan, expectation);
    const planned = plan.totals.reduce((sum, total) => sum + total, 0);
    checkSize(readBack, planned, plan.totalBytes);
    const infos = await Promise.all(streams.map((stream) => stream.info()));
    return {
      phases: [crashed, proven, rest, readBack],
      recovery: {
        duration: recovery,
        walRecords: found?.records ?? 0,
        acknowledged,
        unreported: proven.records - acknowledged,
      },
      streams: streams.length,
      userBytes: infos.reduce((sum, { userBytes }) => sum + userBytes, 0),
      storedBytes: infos.reduce((sum, { storedBytes }) => sum + storedBytes, 0),
      walMode: store.stats().wal?.mode ?? 'not at all',
      directory: dir,
      kept: keep,
      duration: performance.now() - begun,
    };
  } finally {
    await store.close();
  }
}

async function crashPhase(
  plan: Plan,
  expectation: Expectation,
  bytes: number,
  dir: string,
  signal: AbortSignal,
): Promise<Phase> {
  const share = KILL_SHARE_LEAST + Math.random() * KILL_SHARE_RANGE;
  const bar = startProgress('ingest until the child process is killed', plan.totalBytes);
  try {
    const { duration, latency } = await ingestAndCrash({
      dir,
      bytes,
      killAtBytes: share * plan.totalBytes,
      expectation,
      signal,
      progress: () => {
        bar.update(expectation.bytes, `${counted(expectation.totalRecords, 'record')} acknowledged`);
      },
    });
    const name = `ingest, killed at ${(share * 100).toFixed(0)} %`;
    return { name, records: expectation.totalRecords, bytes: expectation.bytes, duration, latency };
  } finally {
    bar.end();
  }
}

/** Times a plain read, then verifies in a second pass. In the other order, the check would warm the caches. */
async function readPhase(
  name: string,
  streams: readonly Stream[],
  plan: Plan,
  expectation: Expectation,
): Promise<Phase> {
  const start = performance.now();
  const read = await readAll(streams);
  const phase = { name, ...read, duration: performance.now() - start };
  const bar = startProgress('verify', read.bytes);
  try {
    await checkStreams(streams, plan, expectation, (bytes) => bar.update(bytes, ''));
    checkSize(phase, expectation.totalRecords, expectation.bytes);
    return phase;
  } finally {
    bar.end();
  }
}

async function readAll(streams: readonly Stream[]): Promise<Pick<Phase, 'records' | 'bytes'>> {
  let records = 0;
  let bytes = 0;
  for (const stream of streams) {
    for await (const batch of stream.readBatches({ from: 'first' })) {
      for (let record = 0; record < batch.length; record += 1) bytes += batch.value(record)?.length ?? 0;
      records += batch.length;
    }
  }
  return { records, bytes };
}

async function ingestPhase(
  store: Store,
  streams: readonly Stream[],
  plan: Plan,
  expectation: Expectation,
): Promise<Phase> {
  const before = { records: expectation.totalRecords, bytes: expectation.bytes };
  const latency = newHistograms();
  const bar = startProgress('ingest the rest', plan.totalBytes - before.bytes);
  const start = performance.now();
  try {
    await ingest(streams, plan, {
      latency,
      acknowledged: (stream, first, next) => {
        expectation.acknowledge(stream, first, next);
        bar.update(expectation.bytes - before.bytes, '');
      },
    });
    const duration = performance.now() - start;
    // Outside the measure: a reader's figures are those of segments then.
    await store.flush();
    return {
      name: 'ingest the rest',
      records: expectation.totalRecords - before.records,
      bytes: expectation.bytes - before.bytes,
      duration,
      latency: figuresOf(latency),
    };
  } finally {
    bar.end();
  }
}

function checkSize(read: Phase, records: number, bytes: number): void {
  if (read.records === records && read.bytes === bytes) return;
  throw new Error(`read ${read.records} records (${read.bytes} bytes), but appended ${records} (${bytes} bytes)`);
}
