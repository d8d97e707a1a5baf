/** Runs the cases in turn, each with a new schema, bucket and process. */
import type { PostgresServer } from '../../test/support/postgres-server.ts';
import { runChild } from '../processes.ts';
import { rotated } from '../rounds.ts';
import { type Bucket, startBucket } from './bucket.ts';
import { startDistance } from './distance.ts';
import {
  type AppendCase,
  type Contender,
  CONTENDERS,
  DISTANCE,
  type Job,
  type Lengths,
  OTHER,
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
  /** Only inline commits and INSERT. */
  readonly inline?: boolean;
  /** A built checkout. */
  readonly against?: string | undefined;
}

const SCHEMA = 'bench';
const TIMEOUT = 300_000;

export async function measure(server: PostgresServer, plan: Plan, progress: (text: string) => void): Promise<Results> {
  const { warmUp, duration, against } = plan;
  const inline: Contender[] = against === undefined ? ['inline: true'] : ['inline: true', OTHER];
  const beside: Contender[] = ['INSERT', ...inline];
  const all = plan.inline === true ? beside : [...new Set([...CONTENDERS, ...inline])];
  const casesOf = (contenders: readonly Contender[], writers: number, delay: number): Results['appends'] =>
    contenders.map((contender) => ({ contender, writers, delay, rounds: [] }));
  const groups = plan.writers.flatMap((writers) => [
    casesOf(all, writers, 0),
    ...(writers === 1 ? [casesOf(beside, writers, DISTANCE)] : []),
  ]);
  const readVariants = plan.inline === true ? [] : READ_VARIANTS;
  const reads: Results['reads'] = readVariants.flatMap((contender) =>
    READERS.map((reader) => ({ contender, reader, rounds: [] })),
  );
  for (let round = 1; round <= plan.rounds; round += 1) {
    progress(`round ${round} of ${plan.rounds}`);
    for (const { rounds, ...task } of groups.flatMap((group) => rotated(group, round))) {
      const checkout = task.contender === OTHER ? against : undefined;
      await onNewSite(server, 0, async (bucket) => {
        rounds.push(await sample(server, bucket, { ...task, warmUp, duration }, checkout));
      });
    }
    for (const variant of readVariants) {
      await onNewSite(server, READ_DELAY, async (bucket) => {
        for (const { rounds, ...task } of reads)
          if (task.contender === variant) rounds.push(await sample(server, bucket, task));
      });
    }
  }
  return { appends: groups.flat(), reads };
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
  checkout?: string,
): Promise<Sample> {
  const isNear = 'reader' in task || task.delay === 0;
  const distance = isNear ? undefined : await startDistance(server.options.port, task.delay);
  const database = { ...server.options, port: distance?.port ?? server.options.port };
  const job: Job = { ...task, database, schema: SCHEMA, bucket: bucket.options, checkout };
  const timeout = TIMEOUT + ('reader' in task ? 0 : task.warmUp + task.duration);
  const running = runChild<Timed>('shared/child.js', job, { timeout, sourceMaps: false });
  const timed = await running.finally(() => distance?.close());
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
