/** Runs the cases in turn, each with a new schema, bucket and process. */
import type { PostgresServer } from '../../test/support/postgres-server.ts';
import { runChild } from '../processes.ts';
import { type Bucket, startBucket } from './bucket.ts';
import {
  type AppendCase,
  CONTENDERS,
  type Job,
  type Lengths,
  READ_DELAY,
  READ_VARIANTS,
  type ReadCase,
  READERS,
  type Results,
  type Sample,
  type Timed,
} from './scenario.ts';

export interface Plan extends Lengths {
  readonly rounds: number;
  readonly writers: readonly number[];
}

const SCHEMA = 'bench';
const TIMEOUT = 300_000;

export async function measure(server: PostgresServer, plan: Plan, progress: (text: string) => void): Promise<Results> {
  const { warmUp, duration } = plan;
  const { appends, reads }: Results = {
    appends: plan.writers.flatMap((writers) => CONTENDERS.map((contender) => ({ contender, writers, rounds: [] }))),
    reads: READ_VARIANTS.flatMap((contender) => READERS.map((reader) => ({ contender, reader, rounds: [] }))),
  };
  for (let round = 1; round <= plan.rounds; round += 1) {
    progress(`round ${round} of ${plan.rounds}`);
    // Every other round runs backwards, so that a drift of the machine favours nobody.
    for (const { rounds, ...task } of round % 2 === 1 ? appends : appends.toReversed()) {
      await onNewSite(server, 0, async (bucket) => {
        rounds.push(await sample(server, bucket, { ...task, warmUp, duration }));
      });
    }
    for (const variant of READ_VARIANTS) {
      await onNewSite(server, READ_DELAY, async (bucket) => {
        for (const { rounds, ...task } of reads)
          if (task.contender === variant) rounds.push(await sample(server, bucket, task));
      });
    }
  }
  return { appends, reads };
}

async function onNewSite(
  server: PostgresServer,
  delay: number,
  work: (bucket: Bucket) => Promise<void>,
): Promise<void> {
  await server.script(`DROP SCHEMA IF EXISTS ${SCHEMA} CASCADE`);
  await server.script('CHECKPOINT');
  const bucket = await startBucket(delay);
  await work(bucket).finally(() => bucket.close());
}

async function sample(
  server: PostgresServer,
  bucket: Bucket,
  task: (AppendCase & Lengths) | ReadCase,
): Promise<Sample> {
  const job: Job = { ...task, database: server.options, schema: SCHEMA, bucket: bucket.options };
  const timeout = TIMEOUT + ('reader' in task ? 0 : task.warmUp + task.duration);
  const timed = (await runChild('shared/child.js', job, { timeout, sourceMaps: false })) as Timed;
  const flushed = task.contender === 'INSERT' ? new Set() : await flushedKeys(server);
  const counts = { ownRequests: 0, mergeRequests: 0, otherRequests: 0 };
  for (const { at, method, segment } of bucket.requests) {
    if (at < timed.from || at > timed.to) continue;
    if (segment === undefined) counts.otherRequests += 1;
    else if (method === 'PUT' ? flushed.has(segment) : 'reader' in task) counts.ownRequests += 1;
    else counts.mergeRequests += 1;
  }
  return { ...timed, ...counts };
}

/** A bucket cannot tell the upload of appends from that of a merge, but only the first has an answer. */
async function flushedKeys(server: PostgresServer): Promise<Set<string>> {
  const rows = await server.query<{ key: string }>(`SELECT key FROM ${SCHEMA}.objects WHERE answer IS NOT NULL`);
  return new Set(rows.map(({ key }) => key));
}
