/** `npm run bench:consume`: enqueueing and running empty jobs, against BullMQ and plainjob. */
import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { machineFacts, machineText, requireDisk } from '../../src/products/command/machine.ts';
import { table } from '../../src/products/command/text.ts';
import { formatSpread, formatValue } from '../format.ts';
import { makeDirectory, parseCount, workingDirectory } from '../options.ts';
import { redis } from '../peers/adapters/redis.ts';
import { ensurePackages, installedVersion } from '../peers/packages.ts';
import { programVersion } from '../peers/servers/program.ts';
import { endLeftServers } from '../peers/servers/server.ts';
import { runChild } from '../processes.ts';
import { millraceVersion } from '../provenance.ts';
import { makeScratch } from '../scratch.ts';
import { rotated, spreadOf } from '../statistics.ts';
import type { Unit } from '../workload.ts';
import type { BacklogJob } from './backlog.ts';
import type { Job, Sample } from './child.ts';

const RATIO_MIN = 5;
const BACKLOG_RATIO_MAX = 1.5;
const RECOVERY_RATIO_MAX = 3;
const SIDES = ['millrace', 'bullmq', 'plainjob'] as const;
const HELP = `usage: npm run bench:consume -- [options]

Enqueues and runs empty jobs with millrace, BullMQ on Redis, and plainjob on SQLite, which all sync before they
acknowledge. Needs redis-server, and starts it on 127.0.0.1. Exits with 1 below ${RATIO_MIN}x the rate of BullMQ.
Then compares the CPU time of a backlog with that of an undisturbed one: behind one failure, after a restart, with keys
in bursts, and with keys that recover in turn.

  --seconds <n>      how long each sample enqueues (default 10)
  --rounds <n>       samples of each side (default 3)
  --in-flight <n>    unacknowledged enqueues, up to 2,000 (default 128)
  --concurrency <n>  jobs that run at once (default 128)
  --dir <path>       working directory, on a real disk (default .data)`;

type Samples = Record<Job['side'], Sample[]>;

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function sample<Result>(program: string, job: (Job | BacklogJob) & Pick<Job, 'seconds'>): Promise<Result> {
  const dir = makeScratch(job.dir, 'millrace-consume-');
  const clean = (): void => {
    endLeftServers(dir);
  };
  // It must run before the directory is removed, which holds the id of Redis.
  process.prependOnceListener('exit', clean);
  const options = { timeout: 300_000 + job.seconds * 2_000, sourceMaps: false };
  const result = (await runChild(program, { ...job, dir }, options)) as Result;
  process.off('exit', clean);
  rmSync(dir, { recursive: true });
  return result;
}

function report(samples: Samples): void {
  const cell = (side: Job['side'], name: keyof Sample, unit: Unit): string => {
    const values = samples[side].map((each) => each[name]);
    // Only Linux tells the CPU time of Redis.
    return values.every(Number.isFinite) ? formatSpread(spreadOf(values), (value) => formatValue(value, unit)) : '-';
  };
  const rows = SIDES.map((side) => [
    side,
    cell(side, 'jobsPerSecond', 'operations/s'),
    cell(side, 'cpuMicroseconds', 'us'),
    side === 'millrace' ? cell(side, 'flushes', 'operations') : '-',
  ]);
  print(table(['queue', 'jobs', 'CPU time per job', 'flushes'], rows));
  const ratio = spreadOf(
    samples.millrace.map((own, round) => own.jobsPerSecond / samples.bullmq[round]!.jobsPerSecond),
  );
  const isMet = ratio.median >= RATIO_MIN;
  const text = formatSpread(ratio, (value) => `${value.toFixed(2)}x`);
  print(`millrace has ${text} the rate of BullMQ: target of ${RATIO_MIN}x ${isMet ? 'met' : 'missed'}`);
  if (!isMet) process.exitCode = 1;
}

/** `recovery` is a program of its own. */
type Trouble = BacklogJob['trouble'] | 'recovery';

const TROUBLES: Readonly<Record<Trouble, string>> = {
  none: 'undisturbed',
  failure: 'behind one failure',
  'long delay': 'with a delay of 10 s',
  restart: 'after a restart',
  bursts: 'keys in bursts',
  recovery: 'keys recover in turn',
};
const BACKLOGS: readonly (readonly [keys: number, ...Trouble[]])[] = [
  [1, 'none', 'failure', 'long delay', 'restart'],
  [8, 'none', 'failure', 'long delay', 'restart', 'bursts'],
  [400, 'none', 'recovery'],
  [1_000, 'none', 'failure', 'long delay', 'restart'],
];

async function compareBacklogs(plan: Omit<Job, 'side'>, rounds: number): Promise<void> {
  const rows: string[][] = [];
  for (const [keys, ...troubles] of BACKLOGS) {
    const times = troubles.map((): number[] => []);
    for (let round = 0; round < rounds; round += 1) {
      for (let turn = 0; turn < troubles.length; turn += 1) {
        const index = (round + turn) % troubles.length;
        const given = troubles[index]!;
        const [program, trouble] = given === 'recovery' ? ([given, 'none'] as const) : (['backlog', given] as const);
        times[index]!.push((await sample<Sample>(`consume/${program}.js`, { ...plan, keys, trouble })).cpuMicroseconds);
      }
    }
    for (const [index, trouble] of troubles.entries()) {
      const ratio = spreadOf(times[index]!.map((time, round) => time / times[0]![round]!));
      const most = trouble === 'recovery' ? RECOVERY_RATIO_MAX : BACKLOG_RATIO_MAX;
      const verdict = [
        formatSpread(ratio, (value) => `${value.toFixed(2)}x`),
        `${most}x ${ratio.median <= most ? 'met' : 'missed'}`,
      ];
      const time = formatValue(spreadOf(times[index]!).median, 'us');
      rows.push([String(keys), TROUBLES[trouble], time, ...(index === 0 ? ['', ''] : verdict)]);
    }
  }
  print(`\n${table(['keys', 'backlog', 'CPU time per job', 'ratio', 'target'], rows)}`);
}

async function run(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seconds: { type: 'string', default: '10' },
      rounds: { type: 'string', default: '3' },
      'in-flight': { type: 'string', default: '128' },
      concurrency: { type: 'string', default: '128' },
      dir: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    print(HELP);
    return;
  }
  const plan = {
    dir: workingDirectory(values.dir),
    seconds: parseCount('seconds', values.seconds),
    inFlight: parseCount('in-flight', values['in-flight']),
    concurrency: parseCount('concurrency', values.concurrency),
  };
  const rounds = parseCount('rounds', values.rounds);
  const server = programVersion(redis.program!);
  requireDisk(makeDirectory(plan.dir));
  ensurePackages();
  const packages = ['bullmq', 'plainjob', 'better-sqlite3'].map((name) => `${name} ${installedVersion(name)!}`);
  print(`${machineText(machineFacts(plan.dir))}\n${[millraceVersion(), server, ...packages].join(', ')}`);
  print(`${rounds} x ${plan.seconds} s each, ${plan.inFlight} enqueues in flight, concurrency ${plan.concurrency}\n`);
  const samples: Samples = { millrace: [], bullmq: [], plainjob: [] };
  for (let round = 0; round < rounds; round += 1)
    for (const side of rotated(SIDES, round + 1))
      samples[side].push(await sample('consume/child.js', { ...plan, side }));
  report(samples);
  await compareBacklogs(plan, rounds);
}

try {
  await run();
} catch (error) {
  process.stderr.write(`npm run bench:consume: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
