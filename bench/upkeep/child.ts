/** One sample of one engine: appends at full speed or at a set rate, while millrace merges and packs. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../src/index.ts';
import { COMPACTION_OPTIONS } from '../../src/limits/compaction-options.ts';
import { MIB } from '../../src/limits/limits.ts';
import { recordPool } from '../../src/products/load/records.ts';
import { FastClock } from '../fast-clock.ts';
import { entryIn } from '../paths.ts';
import { lmdb } from '../peers/adapters/lmdb.ts';
import { diskBytes } from '../peers/disk.ts';
import { Producer } from '../peers/ingest.ts';
import type { PeerWriter } from '../peers/peer.ts';
import { answer, jobOf } from '../processes.ts';
import { between, type Totals, RECORD_BYTES, type Sample } from './figures.ts';

export interface Job {
  readonly engine: 'millrace' | 'lmdb';
  readonly checkout: string;
  readonly dir: string;
  readonly quick: boolean;
  /** millrace goes on to the end of a round of compaction. */
  readonly seconds: number;
  /** Records per second. Default: as many as the engine takes. */
  readonly rate?: number;
}

const WINDOW = 4_096;
const SLICE_SECONDS = 0.25;
const PACE_INTERVAL = 25;
const WARM_UP_RECORDS = 1_000_000;
/** More than is packed in a sample at a set rate. */
const OLD_RECORDS = 4_000_000;
/** With the outputs of running jobs, the directory stays below 10 GB. */
const DISK_BYTES_MAX = 9e9;
/** Under load, only objects of an hour are packed. */
const OLD_AGE = 3_660_000;
/** What lies between the ends of two rounds of compaction at most, unless they follow each other without a pause. */
const ROUND_SECONDS_MAX = 40;
/** An object is packed if a record takes less than this share of what it took when it was flushed. */
const PACKED_SHARE = 0.78;

const job = jobOf<Job>();
const { dir, quick } = job;
const producer = new Producer(recordPool(RECORD_BYTES));
const now = (): number => performance.now() / 1_000;
let appended = 0;
let pace = { from: 0, appended: 0 };

await answer(await (job.engine === 'lmdb' ? measureLmdb() : measureMillrace()));
// Closing would only do more compaction.
process.exit();

async function measureLmdb(): Promise<Sample> {
  const log = await lmdb.open({ dir, streams: 1, recordBytes: RECORD_BYTES, window: WINDOW, ...producer.answers });
  await appendFor(log, job.seconds / 10);
  const first = totalsOf(0, 0);
  await appendFor(log, job.seconds);
  const sample = between(first, totalsOf(0, 0), 0);
  assert.equal(await log.count(), appended);
  await log.close();
  return sample;
}

async function measureMillrace(): Promise<Sample> {
  const clock = new FastClock();
  const { open } = (await import(pathToFileURL(entryIn(job.checkout)).href)) as typeof Millrace;
  const targetBytes = quick ? 2 * MIB : COMPACTION_OPTIONS.targetBytes.default;
  const store = await open({
    dir,
    compaction: { minFirstGenerationAge: 0, ...(quick && { targetBytes, interval: 500 }) },
    ...(quick && { wal: { slotBytes: 2 * MIB } }),
  });
  const { acknowledged, failed } = producer.answers;
  const stream = await store.stream('upkeep', { compression: 'lz4' });
  const done = (): void => acknowledged(1);
  const log: PeerWriter<Buffer> = {
    append: (values) => values.forEach((value) => void stream.append(value).then(done, failed)),
    close: () => store.close(),
  };

  // A store that has run for an hour has merged objects that are old enough to be packed.
  store.pauseCompaction();
  await append(log, quick ? 80_000 : job.rate === undefined ? WARM_UP_RECORDS : OLD_RECORDS, Infinity);
  await store.flush();
  await store.compact();
  await stream.configure({ compression: 'zstd' });
  await clock.advance(OLD_AGE);
  store.resumeCompaction();

  pace = { from: now(), appended };
  await appendUntilRoundEnds(log, store);
  const first = await totalsIn(store);
  let last = first;
  // A quick sample is too short to be sure of a merge and a packing job, so it goes on until it has seen both.
  const isEmpty = (): boolean =>
    quick && job.rate !== undefined && (last.merged <= first.merged || last.packed <= first.packed);
  while ((last.seconds - first.seconds < job.seconds || isEmpty()) && (await appendUntilRoundEnds(log, store)))
    last = await totalsIn(store);
  assert.notEqual(last, first, 'the limit on disk space was reached before the second round of compaction ended');
  assert.equal(store.stats().compaction!.failures, 0, 'a compaction job failed');
  assert.equal((await stream.info()).records, appended);
  return between(first, last, (1.25 * targetBytes) / flushedRecordBytes(store));
}

async function append(log: PeerWriter<Buffer>, records: number, seconds: number): Promise<void> {
  const groups = job.engine === 'lmdb' ? lmdb.groups : 1;
  appended += (await producer.run(log, { records, seconds, window: WINDOW, groups, streams: 1 })).records;
}

/** Returns false if it had to stop for the limit on disk space. */
async function appendFor(log: PeerWriter<Buffer>, seconds: number, isOver = (): boolean => false): Promise<boolean> {
  for (const end = now() + seconds; now() < end && !isOver();) {
    if (diskBytes(dir) > DISK_BYTES_MAX) return false;
    if (job.rate !== undefined) await sleep(PACE_INTERVAL);
    const owed = job.rate === undefined ? Infinity : pace.appended + job.rate * (now() - pace.from) - appended;
    await append(log, Math.floor(owed), SLICE_SECONDS);
  }
  return true;
}

/** The backlogs rise between rounds and fall in them, so only the ends of rounds can be compared. */
function appendUntilRoundEnds(log: PeerWriter<Buffer>, store: Millrace.Store): Promise<boolean> {
  const before = store.stats().compaction!.outputs;
  return appendFor(log, quick ? 2 : ROUND_SECONDS_MAX, () => {
    const { outputs, running } = store.stats().compaction!;
    return outputs > before && running === 0;
  });
}

function flushedRecordBytes(store: Millrace.Store): number {
  const { storedBytes, records } = store.stats().flush!;
  return storedBytes / records;
}

async function totalsIn(store: Millrace.Store): Promise<Totals> {
  let [merged, packed] = [0, 0];
  for (const { key, generation, liveBytes } of await store.objects()) {
    if (generation === 0) continue;
    const records = (await store.describeObject(key)).runs.reduce((sum, run) => sum + run.records, 0);
    merged += records;
    if (liveBytes / records < PACKED_SHARE * flushedRecordBytes(store)) packed += records;
  }
  return totalsOf(merged, packed);
}

function totalsOf(merged: number, packed: number): Totals {
  const { user, system } = process.cpuUsage();
  return { seconds: now(), cpuSeconds: (user + system) / 1e6, appended, merged, packed };
}
