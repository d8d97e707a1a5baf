/** Reads of a peer that was filled before, by another process. */
import { percentile } from '../statistics.ts';
import type { PeerLog } from './peer.ts';
import { processorSeconds } from './processor.ts';
import { isOver, type RunLength } from './run-length.ts';

/** A prime: goes through all records without an order that a cache could follow. */
const STRIDE = 7_368_787;
const WINDOW = 64;

/** The log holds these records, again and again. */
type Pool = readonly Uint8Array[];

export interface Scanned {
  readonly records: number;
  readonly seconds: number;
  readonly processorSeconds: number;
}

/** Reads every record, in whole passes until `length` is over, or once. Throws unless all are there. */
export async function scanAll(log: PeerLog, records: number, pool: Pool, length?: RunLength): Promise<Scanned> {
  const processorBefore = processorSeconds(log);
  const begun = performance.now();
  let scanned = 0;
  let seconds: number;
  do {
    await scanOnce(log, records, pool);
    scanned += records;
    seconds = (performance.now() - begun) / 1_000;
  } while (length !== undefined && !isOver(length, scanned, seconds));
  return { records: scanned, seconds, processorSeconds: processorSeconds(log) - processorBefore };
}

async function scanOnce(log: PeerLog, records: number, pool: Pool): Promise<void> {
  let found = 0;
  let bytes = 0;
  await log.scan((value) => {
    found += 1;
    bytes += value.length;
  });
  if (found !== records || bytes !== bytesOf(pool, records)) {
    throw new Error(`the scan found ${found} records with ${bytes} bytes after ${records} records were written`);
  }
}

/** Records a second, 64 at a time; peers that answer at once are asked one after the other. */
export async function getMany(log: PeerLog, records: number, reads: number, pool: Pool): Promise<number> {
  const begun = performance.now();
  let next = 0;
  const reader = async (): Promise<void> => {
    while (next < reads) {
      const index = indexOf(next++, records);
      const answer = log.get(index);
      requireRecord(answer instanceof Promise ? await answer : answer, pool, index);
    }
  };
  await Promise.all(Array.from({ length: WINDOW }, reader));
  return reads / ((performance.now() - begun) / 1_000);
}

/** Microseconds of a single read. */
export async function getOneByOne(
  log: PeerLog,
  records: number,
  reads: number,
  pool: Pool,
): Promise<{ p50: number; p99: number }> {
  const times = new Float64Array(reads);
  for (let read = 0; read < reads; read += 1) {
    const index = indexOf(read + reads, records);
    const begun = performance.now();
    const answer = log.get(index);
    requireRecord(answer instanceof Promise ? await answer : answer, pool, index);
    times[read] = (performance.now() - begun) * 1_000;
  }
  return { p50: percentile(times, 0.5), p99: percentile(times, 0.99) };
}

export function bytesOf(pool: Pool, records: number): number {
  return pool.reduce(
    (sum, { length }, index) => sum + length * Math.ceil(Math.max(0, records - index) / pool.length),
    0,
  );
}

function indexOf(read: number, records: number): number {
  return (read * STRIDE) % records;
}

function requireRecord(value: Uint8Array | undefined, pool: Pool, index: number): void {
  if (value?.length !== pool[index % pool.length]!.length)
    throw new Error(`a record was read with ${value?.length ?? 'no'} bytes`);
}
