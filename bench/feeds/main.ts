/** `npm run bench:feeds`: what a feed costs its writers, how fast it is read, and what its idle follower costs. */
import { chmodSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { machineFacts, machineText, requireDisk } from '../../src/products/command/machine.ts';
import { findPostgres, PostgresServer } from '../../test/support/postgres-server.ts';
import { DURABLE_SETTINGS } from '../objects/postgres.ts';
import { makeDirectory, parseCount } from '../options.ts';
import { ensurePackages, installedVersion } from '../peers/packages.ts';
import { runChild } from '../processes.ts';
import { millraceVersion } from '../provenance.ts';
import { makeScratch } from '../scratch.ts';
import { spreadOf } from '../statistics.ts';
import { FEW_STREAMS } from './idle.ts';
import { PROJECTED_STREAMS } from './projection.ts';
import { CASES, type Comparison, type Job, type Sample } from './scenario.ts';

const HELP = `usage: npm run bench:feeds -- [options]

Measures appends with and without a feed, catching up against SQLite, its bytes, an idle follower and a live projection.
For shared stores it starts its own PostgreSQL, if that is installed.

  --cases <name,...>  of ${CASES.join(', ')} (default all)
  --modes <name,...>  of wal, shared (default both); catch-up and read-cost run only with a WAL
  --streams <n>       streams (default 10000)
  --events <n>        events to catch up with (default 500000)
  --rounds <n>        samples of each side (default 3)
  --dir <path>        working directory, on a real disk and open to PostgreSQL's user (default the temporary directory)
`;

const BASELINES: Record<Job['name'], string> = {
  appends: 'no feed (target: 0.8x in a feed, 1x outside it)',
  'catch-up': 'SQLite (target: 0.5x)',
  idle: `${FEW_STREAMS} streams (target: no more)`,
  projection: `the highest rate of ${PROJECTED_STREAMS} writers alone (target: it keeps up with 0.5x)`,
  'read-cost': 'a tenth of the store (target: at most 1.25x the bytes for each event)',
};

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function lineOf(name: Job['name'], { label, measured, baseline }: Comparison): string {
  const both = (of: (sample: Sample) => number, digits: number): string =>
    [measured, baseline].map((side) => spreadOf(side.map(of)).median.toFixed(digits)).join(' against ');
  if (name === 'idle') return `${both(({ cpu }) => cpu / 1_000, 2)} ms of CPU time per second`;
  if (name === 'read-cost') {
    const growth = (measured[0]!.readBytes! / baseline[0]!.readBytes!).toFixed(2);
    const bytes = both(({ readBytes }) => readBytes!, 0);
    return `${label.padEnd(48)}${growth}x, ${bytes} B read, ${both(({ cpu }) => cpu, 1)} µs of CPU each`;
  }
  const { min, median, max } = spreadOf(measured.map(({ rate }, round) => rate / baseline[round]!.rate));
  const ratio = `${median.toFixed(2)}x (${min.toFixed(2)} to ${max.toFixed(2)})`;
  const rates = both(({ rate }) => rate, 0);
  return `${label.padEnd(24)}${ratio}, ${rates} records/s, ${both(({ cpu }) => cpu, 2)} µs of CPU each`;
}

async function measure(job: Job): Promise<void> {
  print(`\n${job.name}, ${job.database === undefined ? 'with a WAL' : 'shared'}, against ${BASELINES[job.name]}`);
  const dir = makeScratch(job.dir, 'millrace-feeds-');
  const comparisons = await runChild('feeds/child.js', { ...job, dir }, { timeout: 1_800_000, sourceMaps: false });
  for (const comparison of comparisons as Comparison[]) print(`  ${lineOf(job.name, comparison)}`);
  rmSync(dir, { recursive: true });
}

async function measureShared(dir: string, jobs: readonly Job[]): Promise<void> {
  const programs = findPostgres();
  if ('missing' in programs) {
    print(`\nshared stores are left out: ${programs.missing}`);
    return;
  }
  // The server keeps its data in the temporary directory, and may run as another user.
  process.env['TMPDIR'] = makeScratch(dir, 'millrace-feeds-');
  chmodSync(process.env['TMPDIR'], 0o711);
  const server = await PostgresServer.start(programs.bin, DURABLE_SETTINGS);
  try {
    for (const job of jobs) await measure({ ...job, database: { ...server.options, schema: job.name } });
  } finally {
    await server.stop();
  }
}

function choose<Name extends string>(option: string, text: string | undefined, names: readonly Name[]): Name[] {
  const given: readonly string[] = text?.split(',') ?? names;
  const chosen = names.filter((name) => given.includes(name));
  if (chosen.length < given.length) throw new Error(`--${option} must name some of ${names.join(', ')}`);
  return chosen;
}

async function run(): Promise<void> {
  const { values } = parseArgs({
    options: {
      cases: { type: 'string' },
      modes: { type: 'string' },
      streams: { type: 'string', default: '10000' },
      events: { type: 'string', default: '500000' },
      rounds: { type: 'string', default: '3' },
      dir: { type: 'string', default: tmpdir() },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    print(HELP.trimEnd());
    return;
  }
  const count = (name: 'streams' | 'events' | 'rounds'): number => parseCount(name, values[name]);
  const dir = resolve(values.dir);
  const plan = {
    dir,
    streams: count('streams'),
    events: count('events'),
    rounds: count('rounds'),
    database: undefined,
  };
  const modes = choose('modes', values.modes, ['wal', 'shared']);
  const cases = CASES.filter((name) => name !== 'read-cost' || process.platform === 'linux');
  const jobs = choose('cases', values.cases, cases).map((name) => ({ ...plan, name }));
  requireDisk(makeDirectory(dir));
  print(`${machineText(machineFacts(dir))}\n${millraceVersion()}, ${plan.streams} streams`);
  for (const job of modes.includes('wal') ? jobs : []) {
    if (job.name === 'catch-up' && installedVersion('better-sqlite3') === undefined) ensurePackages();
    await measure(job);
  }
  const shared = jobs.filter(({ name }) => name !== 'catch-up' && name !== 'read-cost');
  if (modes.includes('shared') && shared.length > 0) await measureShared(dir, shared);
}

try {
  await run();
} catch (error) {
  process.stderr.write(`npm run bench:feeds: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
