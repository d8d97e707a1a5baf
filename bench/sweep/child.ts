/** One cell, with a new store. It exits without closing the store, because a stalled one may not close. */
import assert from 'node:assert/strict';
import { messageOf } from '../../src/base/any-error.ts';
import { answer, jobOf } from '../processes.ts';
import type { Outcome } from './cells.ts';
import { LOOK_INTERVAL, STALL_SECONDS, StallWatch } from './judge.ts';
import { LIBRARY_WAYS } from './library.ts';
import { startHttp, startIngest } from './remote.ts';
import type { Call, Job, Session } from './session.ts';

const RESIDENT_BYTES_MAX = 4 * 2 ** 30;
const STARTS = { ...LIBRARY_WAYS, ingest: startIngest, http: startHttp, kafka: startKafka };

/** Loads much of the engine's source, which would slow the start of the other cells. */
async function startKafka(own: Job): Promise<Session> {
  return (await import('./kafka.ts')).startKafka(own);
}

const job = jobOf<Job>();
const callBytes = job.records * job.recordBytes;
const { store, calls, drain, stored }: Session = await STARTS[job.way](job);
const begun = performance.now();
const seconds = (): number => (performance.now() - begun) / 1_000;
let sent = 0;
let acknowledged = 0;
const rate = (): number => (acknowledged * callBytes) / seconds();

const { promise: interrupted, reject } = Promise.withResolvers<never>();
process.on('uncaughtException', reject);
const watch = new StallWatch();
const looks = setInterval(() => {
  const { appends, flush } = store?.stats() ?? {};
  const progress = acknowledged + (appends?.records ?? 0) + (flush?.records ?? 0);
  if (watch.hasStalled(progress, flush !== undefined && flush.running + flush.waiting > 0))
    reject(new Error(`stalled for ${STALL_SECONDS} s, after ${acknowledged} calls`));
  if (process.memoryUsage.rss() > RESIDENT_BYTES_MAX) reject(new Error('took over 4 GiB of memory'));
}, LOOK_INTERVAL);

await answer(
  await Promise.race([measure(), interrupted]).catch((error: unknown) => ({ rate: rate(), fault: messageOf(error) })),
);
process.exit();

async function measure(): Promise<Outcome> {
  await Promise.all(calls.map(keepCalling));
  await drain?.();
  const outcome = { rate: rate() };
  clearInterval(looks);
  const [found, expected] = [await stored(), acknowledged * job.records];
  assert.equal(found, expected, `${found} records are stored, but ${expected} were acknowledged`);
  return outcome;
}

async function keepCalling(call: Call): Promise<void> {
  do {
    sent += 1;
    await call();
    acknowledged += 1;
  } while (seconds() < job.seconds && sent * callBytes < job.bytes);
}
