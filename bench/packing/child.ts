/** One sample of one build: the bytes of a set of records, an ingest beside merges, or the CPU time of reads. */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { SeededRandom } from '../../src/base/random.ts';
import type * as Millrace from '../../src/index.ts';
import { entryIn } from '../paths.ts';
import { answer, jobOf } from '../processes.ts';
import { recordsOf } from '../start/corpus.ts';
import { percentile } from '../statistics.ts';

export type Work =
  | { readonly kind: 'bytes'; readonly file: string; readonly streams: number }
  | { readonly kind: 'ingest'; readonly seconds: number }
  | {
      readonly kind: 'reads';
      readonly compression: 'lz4' | 'zstd';
      readonly flights: number;
      readonly isInterleaved: boolean;
      readonly bytes: number;
    };

export type Job = Work & { readonly checkout: string; readonly dir: string };

export interface Samples {
  /** Shares of the records' text. */
  readonly bytes: { readonly stored: number; readonly gzip: number };
  readonly ingest: { readonly rate: number; readonly p99: number };
  /** Microseconds of CPU time for each record. */
  readonly reads: { readonly scan: number; readonly get: number };
}

type JobOf<Kind> = Extract<Job, { kind: Kind }>;

const FLUSHES = 10;
const STREAMS = 8;
const IN_FLIGHT = 4_096;
const TIMED_EVERY = 16;
/** Of all streams, so that a long ingest does not fill the disk. */
const KEPT_BYTES = 3e9;
const PASSES = 5;
const GETS = 2_000;

const job = jobOf<Job>();
const { open } = (await import(pathToFileURL(entryIn(job.checkout)).href)) as typeof Millrace;
const random = new SeededRandom(1);
await answer(await (job.kind === 'bytes' ? bytesAtRest(job) : job.kind === 'ingest' ? ingest(job) : reads(job)));

/** Each record has its own append and time, and the streams take turns. */
async function bytesAtRest({ dir, file, streams }: JobOf<'bytes'>): Promise<Samples['bytes']> {
  const values = recordsOf(file);
  const each = Math.floor(values.length / streams);
  await using store = await open(dir);
  const parts = await Promise.all(
    Array.from({ length: streams }, async (_, index) => {
      let timestamp = Date.UTC(2026, 8);
      const own = values.slice(index * each, (index + 1) * each);
      const records = own.map((value) => ({ value, timestamp: (timestamp += random.below(200)) }));
      return { stream: await store.stream(`stream-${index}`), records };
    }),
  );
  const pending: Promise<number>[] = [];
  for (let at = 0; at < each; at += 1) {
    for (const { stream, records } of parts)
      pending.push(stream.append(records[at]!.value, { timestamp: records[at]!.timestamp }));
    if (at % 8 === 7) await Promise.all(pending.splice(0));
    if (at % Math.ceil(each / FLUSHES) === 0) await store.flush();
  }
  await Promise.all(pending);
  await store.flush();
  await store.compact({ force: true });

  const text = values.slice(0, streams * each).reduce((sum, value) => sum + value.length, 0);
  const files = parts.map(({ records }) => records.map(({ timestamp, value }) => `${timestamp} ${String(value)}\n`));
  return {
    stored: (await store.objects()).reduce((sum, { bytes }) => sum + bytes, 0) / text,
    gzip: files.reduce((sum, lines) => sum + gzipSync(lines.join('')).length, 0) / text,
  };
}

async function ingest({ dir, seconds }: JobOf<'ingest'>): Promise<Samples['ingest']> {
  const pool = flightsBy(11);
  const compaction = { minFirstGenerationAge: 1_000, maxFirstGenerationAge: 2_000, interval: 1_000 };
  await using store = await open({ dir, compaction });
  const options = { retention: { maxBytes: KEPT_BYTES / STREAMS } };
  const streams = await Promise.all(
    Array.from({ length: STREAMS }, (_, at) => store.stream(`stream-${at}`, { ifNew: options })),
  );
  const latencies: number[] = [];
  const begun = performance.now();
  let appended = 0;
  let isOver = false;
  setTimeout(() => (isOver = true), seconds * 1_000);
  const keepOneInFlight = async (): Promise<void> => {
    while (!isOver) {
      const index = appended++;
      const sentAt = index % TIMED_EVERY === 0 ? performance.now() : undefined;
      await streams[index % STREAMS]!.append(pool[Math.floor(index / STREAMS) % pool.length]!);
      if (sentAt !== undefined) latencies.push(performance.now() - sentAt);
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, keepOneInFlight));
  const rate = (1_000 * appended) / (performance.now() - begun);
  return { rate, p99: percentile(Float64Array.from(latencies), 0.99) };
}

async function reads({ dir, compression, flights, isInterleaved, bytes }: JobOf<'reads'>): Promise<Samples['reads']> {
  const pool = flightsBy(flights);
  await using store = await open(dir);
  const stream = await store.stream('read', { compression });
  const other = await store.stream('other', { compression });
  let count = 0;
  for (; count * pool[0]!.length < bytes; count += pool.length) {
    if (isInterleaved) await Promise.all(pool.flatMap((value) => [stream.append(value), other.append('')]));
    else await stream.appendMany(pool);
  }
  await store.flush();
  await store.compact({ force: true });

  const scan = await leastCpuTime(async () => {
    let read = 0;
    for await (const { value } of stream.read()) if (value !== null) read += 1;
    assert.equal(read, count);
  });
  const get = await leastCpuTime(async () => {
    for (let index = 0; index < GETS; index += 1) assert.ok(await stream.get(random.below(count)));
  });
  return { scan: scan / count, get: get / GETS };
}

/** Records of so many real flights each. One has about 100 bytes. */
function flightsBy(count: number): Buffer[] {
  const flights = recordsOf('flights-20k.json');
  return Array.from({ length: Math.floor(flights.length / count) }, (_, index) =>
    Buffer.from(flights.slice(index * count, (index + 1) * count).join('\n')),
  );
}

/** In microseconds, of several passes. The compiler and other programs only ever add to it. */
async function leastCpuTime(work: () => Promise<void>): Promise<number> {
  let least = Infinity;
  for (let pass = 0; pass < PASSES; pass += 1) {
    const before = process.cpuUsage();
    await work();
    const { user, system } = process.cpuUsage(before);
    least = Math.min(least, user + system);
  }
  return least;
}
