/** Enqueueing and running empty jobs, against BullMQ and plainjob. */
import { benchmark, type Command } from '../benchmark.ts';
import { count, someOf } from '../options.ts';
import { atLeast, atMost, print, type Row } from '../output.ts';
import { redis } from '../peers/adapters/redis.ts';
import { ensurePackages, installedVersion } from '../peers/packages.ts';
import { programVersion } from '../peers/servers/program.ts';
import { runChild } from '../processes.ts';
import { column, inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { BacklogJob } from './backlog.ts';
import type { Job, Sample } from './child.ts';

type Plan = Omit<Job, 'side'>;
/** `recovery` is a program of its own. */
type Trouble = BacklogJob['trouble'] | 'recovery';

const RATIO_MIN = 5;
const BACKLOG_RATIO_MAX = 1.5;
const RECOVERY_RATIO_MAX = 3;
const TROUBLES: Readonly<Record<Trouble, string>> = {
  none: 'undisturbed',
  failure: 'behind one failure',
  'long delay': 'with a delay of 10 s',
  restart: 'after a restart',
  bursts: 'keys in bursts',
  recovery: 'keys recover in turn',
};
const BACKLOGS: readonly (readonly [keys: number, ...Trouble[]])[] = [
  [1, 'failure', 'long delay', 'restart'],
  [8, 'failure', 'long delay', 'restart', 'bursts'],
  [400, 'recovery'],
  [1_000, 'failure', 'long delay', 'restart'],
];

export const command: Command = benchmark({
  about: `Enqueues and runs empty jobs with millrace, BullMQ on Redis, and plainjob on SQLite, which all sync before
they acknowledge. Needs redis-server, and starts it on 127.0.0.1. Exits with 1 below ${RATIO_MIN}x the rate of BullMQ.
Then compares the CPU time of a backlog with that of an undisturbed one: behind one failure, after a restart, with keys
in bursts, and with keys that recover in turn. A quick run has only the backlog of 400 keys.`,
  flags: {
    only: someOf(['queues', 'backlogs'], 'parts to run'),
    seconds: count('how long each sample enqueues', 10, 1),
    rounds: count('samples of each side', 3, 1),
    inFlight: count('unacknowledged enqueues, up to 2,000', 128),
    concurrency: count('jobs that run at once', 128),
  },
  async run({ only, seconds, rounds, inFlight, concurrency, quick }, { dir, report, enforce }) {
    const plan = { dir, seconds, inFlight, concurrency };
    print(`${rounds} x ${seconds} s each, ${inFlight} enqueues in flight, concurrency ${concurrency}`);
    if (only.includes('queues')) {
      const rows = await queueRows(plan, rounds);
      report(rows);
      enforce(rows);
    }
    if (!only.includes('backlogs')) return;
    for (const [keys, ...troubles] of BACKLOGS)
      if (!quick || keys === 400) report(await backlogRows(plan, rounds, keys, troubles));
  },
});

function sample(program: string, job: Job | (Plan & BacklogJob)): Promise<Sample> {
  const options = { timeout: 300_000 + job.seconds * 2_000, sourceMaps: false };
  return inScratch(job.dir, (dir) => runChild(`consume/${program}.js`, { ...job, dir }, options));
}

async function queueRows(plan: Plan, rounds: number): Promise<Row[]> {
  const server = programVersion(redis.program!);
  ensurePackages();
  const packages = ['bullmq', 'plainjob', 'better-sqlite3'].map((name) => `${name} ${installedVersion(name)!}`);
  print([server, ...packages].join(', '));
  const sides = ['millrace', 'bullmq', 'plainjob'] as const;
  const [own, bullmq, plainjob] = await inRounds(sides, rounds, (side) => sample('child', { ...plan, side }));
  const row = (what: string, key: keyof Sample, unit: Row['unit'], peer: readonly Sample[]): Row => {
    // Only Linux tells the CPU time of Redis.
    return { what, unit, value: column(own, key), baseline: column(peer, key).filter(Number.isFinite) };
  };
  return [
    { ...row('jobs, against BullMQ', 'jobsPerSecond', 'operations/s', bullmq), target: atLeast(RATIO_MIN) },
    row('jobs, against plainjob', 'jobsPerSecond', 'operations/s', plainjob),
    row('CPU time per job, against BullMQ', 'cpuMicroseconds', 'us', bullmq),
    row('CPU time per job, against plainjob', 'cpuMicroseconds', 'us', plainjob),
    row('flushes', 'flushes', 'operations', []),
  ];
}

async function backlogRows(plan: Plan, rounds: number, keys: number, troubles: readonly Trouble[]): Promise<Row[]> {
  const [undisturbed, ...others] = await inRounds(['none', ...troubles], rounds, (trouble) =>
    trouble === 'recovery'
      ? sample('recovery', { ...plan, keys, trouble: 'none' })
      : sample('backlog', { ...plan, keys, trouble }),
  );
  return troubles.map((trouble, index) => ({
    what: `CPU time per job, ${keys} keys: ${TROUBLES[trouble]}, against ${TROUBLES.none}`,
    unit: 'us',
    value: column(others[index]!, 'cpuMicroseconds'),
    baseline: column(undisturbed, 'cpuMicroseconds'),
    target: atMost(trouble === 'recovery' ? RECOVERY_RATIO_MAX : BACKLOG_RATIO_MAX),
  }));
}
