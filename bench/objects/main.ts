/** `npm run bench:objects`: what compaction and the embedded coordinator are held to, beside what they reach. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { GIB, MIB } from '../../src/limits/limits.ts';
import { formatValue } from '../format.ts';
import { machineFacts, machineText } from '../../src/products/command/machine.ts';
import { makeDirectory, parseCount, parseSize, workingDirectory } from '../options.ts';
import { runChild } from '../processes.ts';
import { makeScratch } from '../scratch.ts';
import { followerRows } from './followers.ts';
import { keyRows } from './keys.ts';
import { bucketRows, directoryRows } from './merge.ts';
import { measurePostgres } from './postgres.ts';
import type { CoordinatorAnswer, CoordinatorJob } from './coordinator-child.ts';
import { isRatio, medianRows, type Row } from './row.ts';
import { timeFilterRows } from './time-filter.ts';

const HELP = `usage: npm run bench:objects -- [options]

Measures merges in a directory and on S3, key compaction, the embedded coordinator, and concurrent commits and
followers on a temporary PostgreSQL server. Each runs in its own process. Also counts what time filters read.
Reports which targets are met.

  --size <size>  user bytes to merge, and to filter by time (default 1GB, quick 32MB)
  --keys <n>     keys to compact, compared with a tenth as many (default 5,000,000, quick 20,000)
  --runs <n>     runs in the coordinator (default 1,000,000, quick 20,000)
  --rounds <n>   rounds of merge, keys, coordinator and followers, in rotating order; the median is reported
                 (default 3, quick 1)
  --only <names> comma-separated parts to run: merge, s3, keys, coordinator, postgres, followers, time (default all)
  --dir <path>   working directory (default .data in the current directory, or the system's temporary directory);
                 an in-memory directory removes the disk as a bottleneck
  --quick        smoke test with tiny sizes; its figures are meaningless
`;

const EXIT_MISSED = 1;
const EXIT_USAGE = 2;
const TIMEOUT = 15 * 60_000;
const RUNS_PER_COMMIT = 10;
const ROUNDS = 3;
const PARTS = ['merge', 's3', 'keys', 'coordinator', 'postgres', 'followers', 'time'] as const;
const WRITERS = 8;
const POSTGRES_COMMITS = 8_000;
const POSTGRES_COMMITS_QUICK = 160;

type Part = (typeof PARTS)[number];

interface Sizes {
  readonly bytes: number;
  readonly keys: number;
  readonly commits: number;
  readonly rounds: number;
  readonly quick: boolean;
}

try {
  const { values } = parseArgs({
    options: {
      size: { type: 'string' },
      keys: { type: 'string' },
      runs: { type: 'string' },
      rounds: { type: 'string' },
      only: { type: 'string' },
      dir: { type: 'string' },
      quick: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(HELP);
  } else {
    const { quick } = values;
    const bytes = parseSize('size', values.size, quick ? 32 * MIB : GIB);
    const keys = values.keys === undefined ? (quick ? 20_000 : 5_000_000) : parseCount('keys', values.keys);
    const runs = values.runs === undefined ? (quick ? 20_000 : 1_000_000) : parseCount('runs', values.runs);
    const rounds = values.rounds === undefined ? (quick ? 1 : ROUNDS) : parseCount('rounds', values.rounds);
    const sizes = { bytes, keys, commits: Math.ceil(runs / RUNS_PER_COMMIT), rounds, quick };
    const parts = partsOf(values.only);
    const dir = makeScratch(workingDirectory(values.dir), 'millrace-objects-');
    process.exitCode = report(dir, await measure(dir, parts, sizes));
  }
} catch (error) {
  process.stderr.write(`npm run bench:objects: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = EXIT_USAGE;
}

function partsOf(only: string | undefined): readonly Part[] {
  if (only === undefined) return PARTS;
  const names = only.split(',');
  const unknown = names.find((name) => !PARTS.some((part) => part === name));
  if (unknown !== undefined)
    throw new Error(`--only must be one or more of ${PARTS.join(', ')}, got ${JSON.stringify(unknown)}`);
  return PARTS.filter((part) => names.includes(part));
}

async function measure(dir: string, parts: readonly Part[], sizes: Sizes): Promise<Row[]> {
  const { bytes, keys, commits, rounds, quick } = sizes;
  const rows: Record<Part, () => Promise<Row[]>> = {
    merge: () => directoryRows(join(dir, 'merge'), bytes, rounds, quick),
    s3: () => bucketRows(join(dir, 'bucket'), bytes),
    keys: () => keyRows(join(dir, 'keys'), keys, rounds),
    coordinator: () => medianRows(rounds, (round) => coordinatorRows(join(dir, 'coordinator'), commits, round)),
    postgres: () => postgresRows(quick ? POSTGRES_COMMITS_QUICK : POSTGRES_COMMITS),
    followers: () => medianRows(rounds, (round) => followerRows(join(dir, `followers-${round}`), quick, round)),
    time: () => timeFilterRows(join(dir, 'time'), bytes),
  };
  const found: Row[] = [];
  for (const part of parts) found.push(...(await rows[part]()));
  return found;
}

async function coordinatorRows(dir: string, commits: number, round: number): Promise<Row[]> {
  makeDirectory(dir);
  const run = async (action: CoordinatorJob['action']): Promise<CoordinatorAnswer> => {
    const job: CoordinatorJob = { action, dir, commits, round };
    return (await runChild('objects/coordinator-child.js', job, { timeout: TIMEOUT })) as CoordinatorAnswer;
  };
  const committed = await run('commit');
  const opened = await run('open');
  rmSync(dir, { recursive: true });
  const runs = (commits * RUNS_PER_COMMIT).toLocaleString('en-US');
  return [
    { what: 'coordinator: commits of 10 runs', value: commits / committed.seconds, unit: 'operations/s' },
    {
      what: 'coordinator: commit rate, ratio to a JSON log',
      value: committed.floorSeconds / committed.seconds,
      unit: 'share',
      target: { bound: 'at least', limit: 0.49 },
    },
    { what: `coordinator: finding 10 of ${runs} runs`, value: opened.findMicroseconds, unit: 'us' },
    { what: `coordinator: opening with ${runs} runs`, value: opened.seconds, unit: 'seconds' },
    {
      what: 'coordinator: opening time, ratio to a JSON log',
      value: opened.seconds / opened.floorSeconds,
      unit: 'share',
      target: { bound: 'at most', limit: 0.93 },
    },
  ];
}

async function postgresRows(commits: number): Promise<Row[]> {
  const found = await measurePostgres(WRITERS, commits, TIMEOUT);
  if (typeof found === 'string') {
    process.stderr.write(`npm run bench:objects: skipping PostgreSQL: ${found}\n`);
    return [];
  }
  const name = `PostgreSQL, ${WRITERS} concurrent writers`;
  return [
    { what: `${name}: commits of 10 runs`, value: commits / found.seconds, unit: 'operations/s' },
    { what: `${name}: commit latency p50`, value: found.p50Milliseconds, unit: 'ms' },
    { what: `${name}: commit latency p99`, value: found.p99Milliseconds, unit: 'ms' },
    { what: `${name}: deadlocks detected`, value: found.deadlocks, unit: 'operations' },
    {
      what: `${name}: errors returned to callers`,
      value: found.errors,
      unit: 'operations',
      target: { bound: 'at most', limit: 0 },
    },
  ];
}

function report(dir: string, rows: readonly Row[]): number {
  const lines = rows.map((row) => {
    const { what, value, unit, range, target } = row;
    const single = isRatio(row) ? ' (one sample)' : '';
    const margin = range === undefined ? single : ` (${range.min.toFixed(2)}-${range.max.toFixed(2)})`;
    const figure = formatted(value, unit).padStart(14) + margin.padEnd(13);
    if (target === undefined) return `${what.padEnd(64)}${figure}`;
    const met = isMet(value, target) ? 'met' : 'missed';
    return `${what.padEnd(64)}${figure}  ${target.bound} ${formatted(target.limit, unit).padEnd(12)} ${met}`;
  });
  process.stdout.write(`${machineText(machineFacts(dir))}\n${lines.join('\n')}\n`);
  return rows.every(({ value, target }) => target === undefined || isMet(value, target)) ? 0 : EXIT_MISSED;
}

function isMet(value: number, { bound, limit }: NonNullable<Row['target']>): boolean {
  return bound === 'at least' ? value >= limit : value <= limit;
}

function formatted(value: number, unit: Row['unit']): string {
  return unit === 'times' ? `${value.toFixed(2)}x` : formatValue(value, unit);
}
