/** Appends at a steady rate, and answers with the CPU time of the whole process. */
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from '../../src/index.ts';
import { s3, type S3Options } from '../../src/s3.ts';
import { type Corpus, poolOf } from '../peers/corpora.ts';
import { answer, jobOf } from '../processes.ts';

export interface Job {
  readonly dir: string;
  readonly target: string | S3Options | undefined;
  readonly corpus: Corpus;
  readonly seconds: number;
}

export interface Sample {
  /** CPU time for each second. */
  readonly cores: number;
  readonly bytesPerSecond: number;
  /** Bytes uploaded for each byte appended. */
  readonly sentShare: number;
  readonly lagMax: number;
}

const BYTES_PER_MILLISECOND = 20_000;
const RECORD_BYTES = 1_000;
const STREAMS = 100;
const TICK = 5;

const { dir, target, corpus, seconds } = jobOf<Job>();
const pool = poolOf(corpus, RECORD_BYTES);
const replica = target === undefined ? undefined : { target: typeof target === 'string' ? target : s3(target) };
const store = await open({ dir, ...(replica && { replica }) });
const streams = await Promise.all(Array.from({ length: STREAMS }, (_, index) => store.stream(`stream-${index}`)));
if (replica) await store.replicated();

const [cpuBefore, begunAt] = [process.cpuUsage(), performance.now()];
let [bytes, records, lagMax] = [0, 0, 0];
const watch = setInterval(() => (lagMax = Math.max(lagMax, store.stats().replica?.lag ?? 0)), 250);
for (let tick = 1; tick * TICK <= seconds * 1_000; tick += 1) {
  const values: Buffer[] = [];
  while (bytes < tick * TICK * BYTES_PER_MILLISECOND) {
    values.push(pool[records++ % pool.length]!);
    bytes += values.at(-1)!.length;
  }
  await streams[tick % STREAMS]!.appendMany(values);
  const ahead = begunAt + tick * TICK - performance.now();
  if (ahead > 0) await sleep(ahead);
}
const bytesPerSecond = (1_000 * bytes) / (performance.now() - begunAt);
if (replica) await store.replicated();
const { user, system } = process.cpuUsage(cpuBefore);
const sentShare = (store.stats().replica?.sentBytes ?? 0) / bytes;
clearInterval(watch);
await store.close();
await answer({ cores: (user + system) / 1e6 / seconds, bytesPerSecond, sentShare, lagMax } satisfies Sample);
