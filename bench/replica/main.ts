/** `npm run bench:replica`: the CPU time of a steady 20 MB/s with a replica, against the same without one. */
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { machineFacts, machineText, requireDisk } from '../../src/products/command/machine.ts';
import { makeDirectory, parseCount } from '../options.ts';
import { runChild } from '../processes.ts';
import { millraceVersion } from '../provenance.ts';
import { makeScratch } from '../scratch.ts';
import { startBucket } from '../shared/bucket.ts';
import { rotated, spreadOf } from '../statistics.ts';
import type { Job, Sample } from './child.ts';

const HELP = `usage: npm run bench:replica -- [options]

Appends 20 MB/s to 100 streams without a replica, with one in a directory, and with one in a mock bucket, and compares
the CPU time of the writing process. Exits with 1 if a replica misses the target of 1.5x.

  --corpus <name>  json or random, of 1,000 bytes each, or real (default json)
  --seconds <n>    length of each sample (default 60)
  --rounds <n>     samples of each side (default 3)
  --dir <path>     working directory, on a real disk (default the temporary directory)`;

const RATIO_MAX = 1.5;
const SIDES = ['none', 'directory', 'bucket'] as const;
type Side = (typeof SIDES)[number];

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function sample(side: Side, plan: Omit<Job, 'target'>): Promise<Sample> {
  const scratch = makeScratch(plan.dir, 'millrace-replica-');
  const bucket = side === 'bucket' ? await startBucket(20) : undefined;
  const target = side === 'directory' ? join(scratch, 'replica') : bucket?.options;
  try {
    const job: Job = { ...plan, dir: join(scratch, 'store'), target };
    return (await runChild('replica/child.js', job, {
      timeout: 60_000 + plan.seconds * 10_000,
      sourceMaps: false,
    })) as Sample;
  } finally {
    bucket?.close();
    rmSync(scratch, { recursive: true });
  }
}

function report(side: Side, samples: readonly Sample[], baseline: readonly Sample[]): void {
  const of = (name: keyof Sample): number => spreadOf(samples.map((each) => each[name])).median;
  const cells = [`${(of('bytesPerSecond') / 1e6).toFixed(1)} MB/s`, `${of('cores').toFixed(3)} cores`];
  if (side !== 'none') {
    const { min, median, max } = spreadOf(samples.map(({ cores }, round) => cores / baseline[round]!.cores));
    if (median > RATIO_MAX) process.exitCode = 1;
    cells.push(
      `${median.toFixed(2)}x (${min.toFixed(2)} to ${max.toFixed(2)}; target ${median > RATIO_MAX ? 'missed' : 'met'})`,
      `${of('sentShare').toFixed(2)} bytes sent for each appended`,
      `lag up to ${(of('lagMax') / 1_000).toFixed(1)} s`,
    );
  }
  print(side.padEnd(11) + cells.join(', '));
}

async function run(): Promise<void> {
  const { values } = parseArgs({
    options: {
      corpus: { type: 'string', default: 'json' },
      seconds: { type: 'string', default: '60' },
      rounds: { type: 'string', default: '3' },
      dir: { type: 'string', default: tmpdir() },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    print(HELP);
    return;
  }
  const corpus = (['json', 'random', 'real'] as const).find((name) => name === values.corpus);
  if (corpus === undefined) throw new Error('--corpus must be json, random or real');
  const plan = { corpus, dir: resolve(values.dir), seconds: parseCount('seconds', values.seconds) };
  const rounds = parseCount('rounds', values.rounds);
  requireDisk(makeDirectory(plan.dir));
  print(`${machineText(machineFacts(plan.dir))}\n${millraceVersion()}, ${corpus} records`);
  const samples: Record<Side, Sample[]> = { none: [], directory: [], bucket: [] };
  for (let round = 0; round < rounds; round += 1)
    for (const side of rotated(SIDES, round + 1)) samples[side].push(await sample(side, plan));
  for (const side of SIDES) report(side, samples[side], samples.none);
}

try {
  await run();
} catch (error) {
  process.stderr.write(`npm run bench:replica: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
