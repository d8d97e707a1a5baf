/** The disk space of records that have settled. Each is stored once, because a repetition would compress. */
import { gzipSync } from 'node:zlib';
import type { Values } from '../workload.ts';
import { diskBytes } from './disk.ts';
import { Producer } from './ingest.ts';
import type { PeerJob } from './job.ts';
import type { Peer } from './peer.ts';

const NEWLINE = Buffer.from('\n');

export async function measureAtRest({ open, groups }: Peer, pool: readonly Buffer[], job: PeerJob): Promise<Values> {
  const producer = new Producer(pool);
  const log = await open({ ...job, ...producer.answers });
  await producer.run(log, { ...job, groups, records: pool.length, seconds: Infinity });
  await log.compact!();
  await log.close();
  const reserved = log.reservedBytes?.() ?? 0;
  const bytes = diskBytes(job.dir) - reserved;
  const text = Buffer.concat(pool.flatMap((record) => [record, NEWLINE]));
  const gzip = gzipSync(text).length;
  return { 'bytes at rest': bytes, reserved, text: text.length, 'gzip file': gzip, 'ratio to gzip': bytes / gzip };
}
