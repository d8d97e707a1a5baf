/** Followers of a shared store: the queries of their process, and how late 1,000 get a record compared with one. */
import { atMost, type Row } from '../output.ts';
import { withPostgres } from '../postgres.ts';
import { runChild } from '../processes.ts';
import { column, inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { FollowersAnswer, FollowersJob } from './followers-child.ts';

const TIMEOUT = 5 * 60_000;
/** The idle time holds one round of every background timer. */
const FULL = { followers: 1_000, records: 60, idleTime: 10_000 };
const QUICK = { followers: 20, records: 4, idleTime: 300 };
const QUERIES = atMost(20);
const LATENCY = atMost(1.5);

export async function followerRows(dir: string, rounds: number, quick: boolean): Promise<Row[]> {
  const sizes = quick ? QUICK : FULL;
  const shapes = [{ followers: 1, idleTime: 0 }, {}, { streams: sizes.followers }] as const;
  const found = await withPostgres({}, (server) =>
    inRounds(shapes, rounds, (shape, round) =>
      inScratch(dir, (objects) => {
        const database = { ...server.options, schema: `followers_${round}_${shapes.indexOf(shape)}` };
        const job: FollowersJob = { database, objects, streams: 1, ...sizes, ...shape };
        return runChild<FollowersAnswer>('objects/followers-child.js', job, { timeout: TIMEOUT });
      }),
    ),
  );
  if (found === undefined) return [];
  const [one, together, apart] = found;
  const many = sizes.followers.toLocaleString('en-US');
  const baseline = column(one, 'latency');
  const rowsOf = (name: string, all: readonly FollowersAnswer[]): Row[] => [
    { what: `${name}: queries, idle`, value: column(all, 'idleRate'), unit: 'operations/s', target: QUERIES },
    { what: `${name}: queries, receiving`, value: column(all, 'busyRate'), unit: 'operations/s', target: QUERIES },
    { what: `${name}: mean latency, against 1`, value: column(all, 'latency'), baseline, unit: 'ms', target: LATENCY },
  ];
  return [
    ...rowsOf(`${many} followers of 1 stream`, together),
    ...rowsOf(`${many} followers of ${many} streams`, apart),
  ];
}
