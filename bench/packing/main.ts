/** What packing records with zstd saves, and what it costs appends and reads. */
import { benchmark, type Command } from '../benchmark.ts';
import { checkout, count, size, someOf, UsageError } from '../options.ts';
import { atLeast, atMost, type Row, say } from '../output.ts';
import { CHECKOUT, makeDirectory, workingDirectory } from '../paths.ts';
import { buildRelease } from '../peers/release.ts';
import { runChild } from '../processes.ts';
import { column, inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { Samples, Work } from './child.ts';

type Sampler = <Kind extends Work['kind']>(build: string, work: Work & { kind: Kind }) => Promise<Samples[Kind]>;

/** Release 0.8.0, the last that stored records with LZ4 only. */
const UNPACKED = '23f5f040';
const FILES = ['flights-20k.json', 'football.json', 'earthquakes.json', 'movies.json', 'birdstrikes.csv'];
const SCANS = [
  { what: '100 B, interleaved', flights: 1, isInterleaved: true, limit: 1.3 },
  { what: '100 B, in lists', flights: 1, isInterleaved: false, limit: 1.3 },
  { what: '1 KiB, in lists', flights: 11, isInterleaved: false, limit: 2.5 },
];

export const command: Command = benchmark({
  about: `Compares packed records with those of release 0.8.0: their bytes after a forced compaction, and an ingest at
full speed whose merges are due after seconds. Reads are compared with those of a stream that keeps LZ4. Exits with 1 if
a target is missed.`,
  flags: {
    only: someOf(['bytes', 'ingest', 'reads'], 'the parts to run'),
    seconds: count('length of each ingest', 120, 1),
    bytes: size('of the records that are read', '80MB', '1MB'),
    rounds: count('samples of each ingest and each read', 3, 1),
    against: checkout('a built checkout in place of release 0.8.0, which is otherwise built from the git history'),
  },
  async run({ only, seconds, bytes, rounds, against }, { dir, report, enforce }) {
    const release = against ?? buildRelease(CHECKOUT, UNPACKED, makeDirectory(workingDirectory()), say);
    if (release === undefined) throw new UsageError('release 0.8.0 could not be built');
    const limits = { timeout: 300_000 + seconds * 1_000, sourceMaps: false };
    const sample: Sampler = (build, work) =>
      inScratch(dir, (own) => runChild('packing/child.js', { ...work, checkout: build, dir: own }, limits));
    const parts = {
      bytes: () => bytesRows(sample, release),
      ingest: () => ingestRows(sample, release, seconds, rounds),
      reads: () => readRows(sample, bytes, rounds),
    };
    for (const part of only) {
      const rows = await parts[part]();
      report(rows);
      enforce(rows);
    }
  },
});

async function bytesRows(sample: Sampler, release: string): Promise<Row[]> {
  const rows: Row[] = [];
  const ratios: number[] = [];
  for (const file of FILES) {
    for (const streams of [1, 8]) {
      const before = await sample(release, { kind: 'bytes', file, streams });
      const { stored, gzip } = await sample(CHECKOUT, { kind: 'bytes', file, streams });
      const what = `${file}, ${streams === 1 ? 'one stream' : `${streams} streams`}`;
      rows.push(
        { what, unit: 'share', value: [stored], baseline: [before.stored], target: atMost(0.65) },
        { what: `${what}, to gzip`, unit: 'share', value: [stored], baseline: [gzip] },
      );
      ratios.push(stored / before.stored);
    }
  }
  const mean = ratios.reduce((sum, ratio) => sum + ratio) / ratios.length;
  return [...rows, { what: 'mean of the ratios to the release', unit: 'times', value: mean, target: atMost(0.5) }];
}

async function ingestRows(sample: Sampler, release: string, seconds: number, rounds: number): Promise<Row[]> {
  const [before, now] = await inRounds(['release', 'own'], rounds, (side) =>
    sample(side === 'own' ? CHECKOUT : release, { kind: 'ingest', seconds }),
  );
  const pair = (key: 'rate' | 'p99') => ({ value: column(now, key), baseline: column(before, key) });
  return [
    { what: 'ingest beside merges', unit: 'records/s', ...pair('rate'), target: atLeast(0.9) },
    { what: 'its p99', unit: 'ms', ...pair('p99'), target: atMost(1.25) },
  ];
}

async function readRows(sample: Sampler, bytes: number, rounds: number): Promise<Row[]> {
  const rows: Row[] = [];
  for (const { what, flights, isInterleaved, limit } of SCANS) {
    const [lz4, packed] = await inRounds(['lz4', 'zstd'], rounds, (compression) =>
      sample(CHECKOUT, { kind: 'reads', compression, flights, isInterleaved, bytes }),
    );
    const pair = (key: 'scan' | 'get') => ({ value: column(packed, key), baseline: column(lz4, key) });
    rows.push(
      { what: `scan, ${what}`, unit: 'us', ...pair('scan'), target: atMost(limit) },
      { what: `random get, ${what}`, unit: 'us', ...pair('get'), target: atMost(4) },
    );
  }
  return rows;
}
