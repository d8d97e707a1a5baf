/** Merges in a directory and on S3: their rate beside a copy of the same bytes, and what the process grows by. */
import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isInMemory } from '../../src/products/command/machine.ts';
import { MIB } from '../../src/limits/limits.ts';
import { whyNoCeph, startCeph } from '../../test/support/ceph-server.ts';
import { atLeast, atMost, type Row, say } from '../output.ts';
import { runChild } from '../processes.ts';
import { column, inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { MergeAnswer, MergeJob } from './merge-child.ts';

/** What the test server, which keeps all in memory, has room for together with the outputs. */
const BUCKET_BYTES_MAX = 256 * MIB;
const BUCKET = 'millrace-bench';
const MEMORY = atMost(64 * MIB);
const TIMEOUT = 15 * 60_000;
/** Records of a chunk that is as large as writers make them, and of one of an append or two. */
const FULL_CHUNK_RECORDS = 60;
const SMALL_CHUNK_RECORDS = 16;
const STREAMS = 64;
const MANY_STREAMS = 1_024;
const MANY_STREAMS_QUICK = 64;

interface Case {
  readonly name: string;
  /** The least speed, as a ratio to a plain copy of the inputs. */
  readonly ratio: number;
  readonly job: Pick<MergeJob, 'data' | 'compression' | 'streams' | 'chunkRecords'>;
}

/** All in a directory, so many times each. */
export async function directoryRows(dir: string, bytes: number, rounds: number, quick: boolean): Promise<Row[]> {
  const manyStreams = quick ? MANY_STREAMS_QUICK : MANY_STREAMS;
  const small = { streams: manyStreams, chunkRecords: SMALL_CHUNK_RECORDS };
  const full = { streams: STREAMS, chunkRecords: FULL_CHUNK_RECORDS };
  const cases: Case[] = [
    { name: 'merge, compressed and joined', ratio: 0.7, job: { data: 'noise', compression: 'lz4', ...small } },
    { name: 'merge of JSON, compressed and joined', ratio: 0.4, job: { data: 'json', compression: 'lz4', ...small } },
    { name: 'merge, compressed and passed through', ratio: 0.97, job: { data: 'noise', compression: 'lz4', ...full } },
    {
      name: 'merge of JSON, compressed and passed through',
      ratio: 0.74,
      job: { data: 'json', compression: 'lz4', ...full },
    },
    {
      name: 'merge, uncompressed and passed through',
      ratio: 0.97,
      job: { data: 'noise', compression: 'none', ...full },
    },
  ];
  const found = await inRounds(cases, rounds, ({ job }, round) =>
    mergeIn(dir, { bytes, classes: 1, copiesFirst: round % 2 === 0, ...job }),
  );
  return cases.flatMap((of, index) => mergeRows(of, found[index]!));
}

/** What counts on S3 is memory: parts are held until they have arrived. */
export async function bucketRows(dir: string, bytes: number): Promise<Row[]> {
  const obstacle = whyNoCeph();
  if (obstacle !== undefined) {
    say(`skipping merges on S3: ${obstacle}`);
    return [];
  }
  const server = await startCeph();
  try {
    await server.createBucket(BUCKET);
    const rows: Row[] = [];
    for (const classes of [1, 4]) {
      const prefix = `classes-${classes}/`;
      const bucket = { bucket: BUCKET, prefix, endpoint: server.endpoint, credentials: server.owner };
      const size = { bytes: Math.min(bytes, BUCKET_BYTES_MAX), streams: STREAMS, chunkRecords: FULL_CHUNK_RECORDS };
      const job = { ...size, data: 'noise', compression: 'lz4', classes, bucket } as const;
      const { rewriteMemoryBytes, userBytes, seconds } = await mergeIn(dir, job);
      const name = `merge on S3, ${classes === 1 ? 'one output' : `${classes} outputs`} at once`;
      rows.push(
        { what: `${name}: user throughput`, value: userBytes / seconds, unit: 'bytes/s' },
        { what: `${name}: memory growth`, value: rewriteMemoryBytes, unit: 'bytes', target: MEMORY },
      );
    }
    return rows;
  } finally {
    await server.stop();
  }
}

function mergeIn(parent: string, job: Omit<MergeJob, 'action' | 'dir'>): Promise<MergeAnswer> {
  return inScratch(parent, async (dir) => {
    const child = (action: MergeJob['action']): Promise<MergeAnswer> =>
      runChild('objects/merge-child.js', { ...job, dir, action } satisfies MergeJob, { timeout: TIMEOUT });
    await child('fill');
    if (isInMemory(dir)) touchMemory(join(dir, 'touched'), 2 * job.bytes);
    return child('merge');
  });
}

/**
 * A file that comes and goes, so that a merge in a directory in memory finds pages that were in use. On virtual
 * machines the first touch of others is the host's work, and half of what such a merge takes.
 */
function touchMemory(path: string, bytes: number): void {
  const piece = Buffer.alloc(MIB);
  for (let written = 0; written < bytes; written += MIB) appendFileSync(path, piece);
  rmSync(path);
}

/** Memory is the most that any round took. */
function mergeRows({ name, ratio }: Case, rounds: readonly MergeAnswer[]): Row[] {
  const row = (what: string, unit: Row['unit'], value: Row['value'], target?: Row['target']): Row => {
    return { what: `${name}: ${what}`, unit, value, target };
  };
  const most = (key: Extract<keyof MergeAnswer, `${string}Bytes`>): number => Math.max(...column(rounds, key));
  const rates = (key: 'userBytes' | 'readBytes'): number[] => rounds.map((found) => found[key] / found.seconds);
  const speeds = rounds.map(({ floorSeconds = 0, seconds }) => floorSeconds / seconds);
  const savings = rounds.map(({ requestsBefore, requestsAfter }) => requestsBefore / requestsAfter);
  return [
    row('user throughput', 'bytes/s', rates('userBytes')),
    row('stored throughput', 'bytes/s', rates('readBytes')),
    row('ratio to plain copy', 'times', speeds, atLeast(ratio)),
    row('input buffers', 'bytes', most('peakBufferedBytes'), MEMORY),
    row('memory growth', 'bytes', most('rewriteMemoryBytes'), MEMORY),
    row('growth with the commit', 'bytes', most('peakMemoryBytes')),
    row('chunks passed', 'records', column(rounds, 'chunksPassed')),
    row('chunks written', 'records', column(rounds, 'chunksWritten')),
    row('scan request savings', 'times', savings, atLeast(10)),
  ];
}
