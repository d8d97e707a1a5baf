/** Commits to the embedded coordinator beside a JSON log, and those of several writers to one PostgreSQL. */
import { atLeast, atMost, type Row } from '../output.ts';
import { DURABLE_SETTINGS, withPostgres } from '../postgres.ts';
import { runChild } from '../processes.ts';
import { column } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { CoordinatorAnswer, CoordinatorJob } from './coordinator-child.ts';
import type { PostgresAnswer, PostgresJob } from './postgres-child.ts';

const CHILD = { timeout: 15 * 60_000 };
const RUNS_PER_COMMIT = 10;
const WRITERS = 8;
const POSTGRES_COMMITS = 8_000;
const POSTGRES_COMMITS_QUICK = 160;

/** The sides take turns within the child. */
export async function embeddedRows(parent: string, runs: number, rounds: number): Promise<Row[]> {
  const commits = Math.ceil(runs / RUNS_PER_COMMIT);
  const committed: CoordinatorAnswer[] = [];
  const opened: CoordinatorAnswer[] = [];
  const child = (job: CoordinatorJob): Promise<CoordinatorAnswer> =>
    runChild('objects/coordinator-child.js', job, CHILD);
  for (let round = 1; round <= rounds; round += 1) {
    await inScratch(parent, async (dir) => {
      committed.push(await child({ action: 'commit', dir, commits, round }));
      opened.push(await child({ action: 'open', dir, commits, round }));
    });
  }
  const all = (commits * RUNS_PER_COMMIT).toLocaleString('en-US');
  return [
    {
      what: 'coordinator: commits of 10 runs, against a JSON log',
      unit: 'operations/s',
      value: committed.map(({ seconds }) => commits / seconds),
      baseline: committed.map(({ floorSeconds }) => commits / floorSeconds),
      target: atLeast(0.49),
    },
    { what: `coordinator: finding 10 of ${all} runs`, unit: 'us', value: column(opened, 'findMicroseconds') },
    {
      what: `coordinator: opening with ${all} runs, against a JSON log`,
      unit: 'seconds',
      value: column(opened, 'seconds'),
      baseline: column(opened, 'floorSeconds'),
      target: atMost(0.93),
    },
  ];
}

export async function postgresRows(quick: boolean): Promise<Row[]> {
  const commits = quick ? POSTGRES_COMMITS_QUICK : POSTGRES_COMMITS;
  const rows = await withPostgres(DURABLE_SETTINGS, async (server): Promise<Row[]> => {
    const job: PostgresJob = { options: server.options, writers: WRITERS, commits };
    const found = await runChild<PostgresAnswer>('objects/postgres-child.js', job, CHILD);
    // The coordinator tries a commit again whose deadlock the server ended.
    const [ended] = await server.query<{ sum: string }>('SELECT sum(deadlocks) FROM pg_stat_database');
    const name = `PostgreSQL, ${WRITERS} concurrent writers`;
    return [
      { what: `${name}: commits of 10 runs`, value: commits / found.seconds, unit: 'operations/s' },
      { what: `${name}: commit latency p50`, value: found.p50Milliseconds, unit: 'ms' },
      { what: `${name}: commit latency p99`, value: found.p99Milliseconds, unit: 'ms' },
      { what: `${name}: deadlocks detected`, value: Number(ended?.sum ?? 0), unit: 'operations' },
      { what: `${name}: errors returned to callers`, value: found.errors, unit: 'operations', target: atMost(0) },
    ];
  });
  return rows ?? [];
}
