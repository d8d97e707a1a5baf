/** `npm run bench:text`: text in and out, beside release 0.7.0, `sqlite3` and DuckDB. */
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { makeDirectory, parseCount, workingDirectory } from '../options.ts';
import { buildRelease } from '../peers/release.ts';
import { makeScratch } from '../scratch.ts';
import { formatRatio } from '../format.ts';
import { ratioSpread, rotated, spreadOf } from '../statistics.ts';
import { processorTicks, stealBetween } from '../steal.ts';
import { BuildRuns, PRODUCED_PASSES } from './build-runs.ts';
import type { Cost } from './cost.ts';
import { CORPORA, type Corpus, type Inputs, inputsOf } from './inputs.ts';
import { peerCost, PEERS, type PeerTask } from './peer-runs.ts';
import { CHECKOUT } from '../paths.ts';

const RATIO_COLUMNS = [2, 7];
const HELP = `usage: npm run bench:text -- [options]

Measures CSV, JSON lines, Parquet and LZ4 batches of Kafka on their way in and out, on generated events and on real
flights from vega-datasets. Runs on Linux. Exits with 1 if a ratio to release 0.7.0 is above its limit. A JSON array
is compared with the same rows as JSON lines on this build.

Commands count with their start and their flush. A server is warmed up by one pass, and counts until it is idle again.
The peers fill a table of typed columns from the same files, and export it. Subjects take turns in rotating order.

  --rows <n>        rows of each corpus (default 500,000); the exports have ten times as many
  --rounds <n>      runs of each measurement, of which the median counts (default 4; keep it even)
  --only <text>     only the rows whose corpus and name contain this text
  --against <path>  a built checkout in place of release 0.7.0, which is otherwise built from the git history
  --dir <path>      working directory, on a real disk (default .data in the current directory)
`;

interface Case {
  readonly name: string;
  run(build: BuildRuns): Cost | Promise<Cost>;
  /** Runs on this build, and takes the place of the release. */
  readonly beside?: (build: BuildRuns) => Cost;
  /** Of the ratios to `BASELINE`. The default for the CPU time is `LIMIT`. */
  readonly limits?: Readonly<Partial<Record<keyof Cost, number>>>;
  /** It has `LONG_FACTOR` times the rows. */
  readonly isLong?: true;
  /** For the CPU time of each record, in place of that of all. */
  readonly records?: (inputs: Inputs) => number;
  readonly peers?: PeerTask;
  readonly needs?: string;
}

const each = ({ rows }: Inputs): number => rows;
const CASES: readonly Case[] = [
  { name: 'ingest CSV', run: (build) => build.ingest('csv', false), peers: 'csv' },
  { name: 'ingest CSV, fields', run: (build) => build.ingest('csv', true) },
  { name: 'ingest CSV, odd rows', run: (build) => build.ingest('oddCsv', false) },
  { name: 'ingest JSON, fields', run: (build) => build.ingest('json', true), peers: 'json' },
  {
    name: 'JSON array to lines',
    run: (build) => build.ingest('array', false),
    beside: (build) => build.ingest('json', false),
    limits: { cpu: 2 },
  },
  { name: 'HTTP append', run: (build) => build.post(), records: each },
  { name: 'HTTP read', run: (build) => build.get(), records: each },
  { name: 'read --json', run: (build) => build.read() },
  {
    name: 'Kafka LZ4, 1 KiB',
    run: (build) => build.produce(),
    records: (inputs) => PRODUCED_PASSES * inputs.largeLines,
    needs: 'kcat',
  },
  { name: 'export NDJSON', run: (build) => build.export('ndjson'), isLong: true, peers: 'ndjson' },
  {
    name: 'export Parquet',
    run: (build) => build.export('parquet'),
    limits: { cpu: 0.4, peak: 0.5, size: 1.1 },
    isLong: true,
    peers: 'parquet',
  },
];
/** Of the wall time, to that of the best peer. */
const PEER_TARGETS: Readonly<Record<PeerTask, number>> = { csv: 0.5, json: 0.5, ndjson: 1, parquet: 1 };
const RELEASE = 'release';
/** Release 0.7.0. */
const BASELINE = '872545a4';
const LIMIT = 1.1;
const LONG_FACTOR = 10;

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '500000' },
    rounds: { type: 'string', default: '4' },
    only: { type: 'string', default: '' },
    against: { type: 'string' },
    dir: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
const [rows, rounds] = [parseCount('rows', values.rows), parseCount('rounds', values.rounds)];
const say = (text: string): void => void process.stdout.write(`${text}\n`);

if (values.help) process.stdout.write(HELP);
else if (process.platform === 'linux') await measure(makeDirectory(workingDirectory(values.dir)));
else say('skipped: this benchmark reads CPU times from the /proc of Linux');

async function measure(parent: string): Promise<void> {
  const release =
    values.against === undefined ? buildRelease(CHECKOUT, BASELINE, parent, say) : resolve(values.against);
  const before = processorTicks();
  for (const { name, isInstalled } of PEERS) if (!isInstalled) say(`${name} is left out: it is not installed`);
  for (const corpus of CORPORA) {
    const cases = CASES.filter(({ name }) => `${corpus.name} ${name}`.includes(values.only));
    for (const [count, some] of [
      [rows, cases.filter(({ isLong }) => isLong === undefined)],
      [LONG_FACTOR * rows, cases.filter(({ isLong }) => isLong)],
    ] as const) {
      if (some.length > 0) await measureCorpus(makeScratch(parent, 'text-'), corpus, count, some, release);
    }
  }
  say(`\nSteal time: ${(100 * (stealBetween(before, processorTicks()) ?? NaN)).toFixed(1)}%.`);
}

async function measureCorpus(
  dir: string,
  corpus: Corpus,
  count: number,
  cases: readonly Case[],
  release: string | undefined,
): Promise<void> {
  const inputs = inputsOf(dir, corpus, count);
  const builds = Object.entries({ own: CHECKOUT, ...(release !== undefined && { [RELEASE]: release }) }).map(
    ([name, checkout]) => [name, new BuildRuns(checkout, join(dir, name), corpus, inputs)] as const,
  );
  say(`\n${count.toLocaleString('en-US')} ${corpus.name}`);
  print('', 'CPU time', RELEASE, 'ratio', 'limit', 'wall time', 'best peer', 'its wall', 'ratio', 'target');
  for (const given of cases) {
    const { name, peers: task, needs, beside } = given;
    if (needs !== undefined && spawnSync(needs, ['-V']).status !== 0) {
      say(`${name} is left out: ${needs} is not installed`);
      continue;
    }
    const groups: Subject[][] = [builds.map(([subject, build]) => [subject, () => given.run(build)])];
    const [, own] = builds[0]!;
    if (beside !== undefined) groups[0] = [groups[0]![0]!, [RELEASE, () => beside(own)]];
    for (const peer of PEERS) {
      if (task !== undefined && peer.isInstalled) {
        groups.push([[peer.name, () => peerCost(peer, task, join(dir, peer.name), corpus, inputs)]]);
      }
    }
    report(given, await costsOf(groups), given.records?.(inputs));
  }
  rmSync(dir, { recursive: true });
}

type Subject = readonly [name: string, run: () => Cost | undefined | Promise<Cost>];

/**
 * A run is cheaper behind one that has just freed as much memory. So the builds, which are a group, change places in
 * each round, and the groups move on after every two.
 */
async function costsOf(groups: readonly Subject[][]): Promise<Map<string, Cost[]>> {
  const costs = new Map<string, Cost[]>();
  for (let round = 0; round < rounds; round += 1) {
    const order = rotated(groups, Math.floor(round / 2) + 1).flatMap((group) => rotated(group, round + 1));
    for (const [name, run] of order) {
      const cost = await run();
      if (cost !== undefined) costs.set(name, [...(costs.get(name) ?? []), cost]);
    }
  }
  return costs;
}

function report({ name, limits, peers }: Case, costs: Map<string, Cost[]>, records: number | undefined): void {
  const own = costs.get('own')!;
  const release = costs.get(RELEASE);
  const all = (subject: Cost[], part: keyof Cost): number[] => subject.map((cost) => cost[part] ?? NaN);
  const median = (subject: Cost[], part: keyof Cost): number => spreadOf(all(subject, part)).median;
  const shown = (subject: Cost[], part: keyof Cost): string => {
    const value = median(subject, part);
    if (part === 'peak' || part === 'size') return `${(value / 2 ** 20).toFixed(0)} MiB`;
    return records === undefined ? `${value.toFixed(2)} s` : `${((1e6 * value) / records).toFixed(2)} µs`;
  };
  const beside = (other: Cost[], part: keyof Cost, most: number | undefined): string[] => {
    const ratio = median(own, part) / median(other, part);
    const isMissed = ratio > (most ?? Infinity);
    if (isMissed && other === release) process.exitCode = 1;
    const judged = most === undefined ? '' : `${most} ${isMissed ? 'MISSED' : 'met'}`;
    return [shown(other, part), formatRatio(ratio, ratioSpread(all(own, part), all(other, part)), true), judged];
  };
  const cells = (part: keyof Cost, most: number | undefined): string[] => [
    shown(own, part),
    ...(release === undefined ? ['', '', ''] : beside(release, part, most)),
  ];
  const [best] = [...costs]
    .filter(([subject]) => PEERS.some((peer) => peer.name === subject))
    .sort((a, b) => median(a[1], 'wall') - median(b[1], 'wall'));
  const peer = best && peers ? [best[0], ...beside(best[1], 'wall', PEER_TARGETS[peers])] : [];
  print(name, ...cells('cpu', limits?.cpu ?? LIMIT), shown(own, 'wall'), ...peer);
  if (own[0]?.peak === undefined) return;
  print('  peak memory', ...cells('peak', limits?.peak));
  print('  file', ...cells('size', limits?.size));
}

function print(name: string, ...cells: string[]): void {
  say(
    `${name.padEnd(21)}${cells.map((cell, index) => cell.padStart(RATIO_COLUMNS.includes(index) ? 20 : 12)).join('')}`,
  );
}
