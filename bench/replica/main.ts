/** The CPU time of a steady 20 MB/s with a replica, against the same without one. */
import { join } from 'node:path';
import { benchmark, type Command } from '../benchmark.ts';
import { count, oneOf } from '../options.ts';
import { atMost, print, type Row } from '../output.ts';
import { runChild } from '../processes.ts';
import { column, inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import { startBucket } from '../shared/bucket.ts';
import type { Job, Sample } from './child.ts';

const RATIO_MAX = 1.5;
const SIDES = ['none', 'directory', 'bucket'] as const;

export const command: Command = benchmark({
  about: `Appends 20 MB/s to 100 streams without a replica, with one in a directory, and with one in a mock bucket, and
compares the CPU time of the writing process. Exits with 1 if a replica misses the target of ${RATIO_MAX}x.`,
  place: 'temporary',
  flags: {
    corpus: oneOf(['json', 'random', 'real'])('json or random, of 1,000 bytes each, or real', 'json'),
    seconds: count('length of each sample', 60, 1),
    rounds: count('samples of each side', 3, 1),
  },
  async run({ corpus, seconds, rounds }, { dir, report, enforce }) {
    print(`${corpus} records, against no replica`);
    const [none, directory, bucket] = await inRounds(SIDES, rounds, (side) =>
      inScratch(dir, (own) => sample(side, { dir: own, corpus, seconds })),
    );
    const rows = [...rowsOf('directory', directory, none), ...rowsOf('bucket', bucket, none)];
    report(rows);
    enforce(rows);
  },
});

async function sample(side: (typeof SIDES)[number], plan: Omit<Job, 'target'>): Promise<Sample> {
  const bucket = side === 'bucket' ? await startBucket(20) : undefined;
  const target = side === 'directory' ? join(plan.dir, 'replica') : bucket?.options;
  const job: Job = { ...plan, dir: join(plan.dir, 'store'), target };
  const options = { timeout: 60_000 + plan.seconds * 10_000, sourceMaps: false };
  return runChild<Sample>('replica/child.js', job, options).finally(() => bucket?.close());
}

function rowsOf(side: string, samples: readonly Sample[], none: readonly Sample[]): Row[] {
  const row = (what: string, key: keyof Sample, unit: Row['unit'], baseline: readonly Sample[] = []): Row => {
    return { what: `${side}: ${what}`, unit, value: column(samples, key), baseline: column(baseline, key) };
  };
  return [
    row('appended', 'bytesPerSecond', 'bytes/s', none),
    { ...row('cores', 'cores', 'share', none), target: atMost(RATIO_MAX) },
    row('bytes sent for each appended', 'sentShare', 'share'),
    row('longest lag', 'lagMax', 'ms'),
  ];
}
