/** What compaction and the coordinators are held to, beside what they reach. */
import { benchmark, type Command } from '../benchmark.ts';
import { count, size, someOf } from '../options.ts';
import type { Row } from '../output.ts';
import { inScratch } from '../scratch.ts';
import { embeddedRows, postgresRows } from './coordinators.ts';
import { followerRows } from './followers.ts';
import { keyRows } from './keys.ts';
import { bucketRows, directoryRows } from './merge.ts';
import { timeFilterRows } from './time-filter.ts';

const PARTS = ['merge', 's3', 'keys', 'coordinator', 'postgres', 'followers', 'time'] as const;

export const command: Command = benchmark({
  about: `Measures merges in a directory and on S3, key compaction, the embedded coordinator, and concurrent commits and
followers on a temporary PostgreSQL server. Each runs in its own process. Also counts what time filters read.
Exits with 1 if a target is missed.`,
  place: 'anywhere',
  flags: {
    size: size('user bytes to merge, and to filter by time', '1GiB', '32MiB'),
    keys: count('keys to compact, compared with a tenth as many', 5_000_000, 20_000),
    runs: count('runs in the coordinator', 1_000_000, 20_000),
    rounds: count('rounds of merge, keys, coordinator and followers, in rotating order', 3, 1),
    only: someOf(PARTS, 'parts to run'),
  },
  async run({ size: bytes, keys, runs, rounds, only, quick }, run) {
    const parts: Record<(typeof PARTS)[number], (dir: string) => Promise<Row[]>> = {
      merge: (dir) => directoryRows(dir, bytes, rounds, quick),
      s3: (dir) => bucketRows(dir, bytes),
      keys: (dir) => keyRows(dir, keys, rounds),
      coordinator: (dir) => embeddedRows(dir, runs, rounds),
      postgres: () => postgresRows(quick),
      followers: (dir) => followerRows(dir, rounds, quick),
      time: (dir) => timeFilterRows(dir, bytes),
    };
    for (const part of only) {
      const rows = await inScratch(run.dir, parts[part]);
      if (rows.length > 0) run.report(rows);
      run.enforce(rows);
    }
  },
});
