/** Followers of a shared store: the queries of their process, and how late 1,000 get a record compared with one. */
import { join } from 'node:path';
import { findPostgres, PostgresServer } from '../../test/support/postgres-server.ts';
import { makeDirectory } from '../options.ts';
import { runChild } from '../processes.ts';
import { rotated } from '../statistics.ts';
import type { FollowersAnswer, FollowersJob } from './followers-child.ts';
import type { Row } from './row.ts';

const TIMEOUT = 5 * 60_000;
/** The idle time holds one round of every background timer. */
const FULL = { followers: 1_000, records: 60, idleTime: 10_000 };
const QUICK = { followers: 20, records: 4, idleTime: 300 };
const QUERIES = { bound: 'at most', limit: 20 } as const;
const LATENCY = { bound: 'at most', limit: 1.5 } as const;

export async function followerRows(dir: string, quick: boolean, round: number): Promise<Row[]> {
  const programs = findPostgres();
  if ('missing' in programs) {
    process.stderr.write(`npm run bench:objects: skipping followers: ${programs.missing}\n`);
    return [];
  }
  const sizes = quick ? QUICK : FULL;
  makeDirectory(dir);
  const server = await PostgresServer.start(programs.bin);
  const run = async (schema: string, shape: Partial<FollowersJob>): Promise<FollowersAnswer> => {
    const database = { ...server.options, schema };
    const job: FollowersJob = { database, objects: join(dir, schema), streams: 1, ...sizes, ...shape };
    return (await runChild('objects/followers-child.js', job, { timeout: TIMEOUT })) as FollowersAnswer;
  };
  try {
    const shapes = { one: { followers: 1, idleTime: 0 }, together: {}, apart: { streams: sizes.followers } };
    const found = new Map<string, FollowersAnswer>();
    for (const [name, shape] of rotated(Object.entries(shapes), round)) found.set(name, await run(name, shape));
    const one = found.get('one')!;
    const many = sizes.followers.toLocaleString('en-US');
    return [
      { what: '1 follower: mean latency', value: one.latency, unit: 'ms' },
      ...rowsOf(`${many} followers of 1 stream`, found.get('together')!, one),
      ...rowsOf(`${many} followers of ${many} streams`, found.get('apart')!, one),
    ];
  } finally {
    await server.stop();
  }
}

function rowsOf(name: string, { idleRate, busyRate, latency }: FollowersAnswer, one: FollowersAnswer): Row[] {
  return [
    { what: `${name}: queries, idle`, value: idleRate, unit: 'operations/s', target: QUERIES },
    { what: `${name}: queries, receiving`, value: busyRate, unit: 'operations/s', target: QUERIES },
    { what: `${name}: mean latency`, value: latency, unit: 'ms' },
    { what: `${name}: ratio to 1 follower`, value: latency / one.latency, unit: 'times', target: LATENCY },
  ];
}
