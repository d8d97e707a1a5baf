/** `npm run bench:text`: text in and out, beside release 0.6.0, `sqlite3` and DuckDB. */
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
import { CORPORA, type Corpus, type Inputs, writeInputs } from './inputs.ts';
import { peerCost, PEERS, type PeerTask } from './peer-runs.ts';

const RATIO_COLUMNS = [2, 8];
const HELP = `usage: npm run bench:text -- [options]

Measures CSV, JSON lines, Parquet and LZ4 batches of Kafka on their way in and out, on generated events and on real
flights from vega-datasets. Runs on Linux. Exits with 1 if a ratio to release 0.6.0 is above its limit.

Commands count with their start and their flush. A server is warmed up by one pass, and counts until it is idle again.
The peers fill a table of typed columns from the same files, and export it. Subjects take turns in rotating order.

  --rows <n>        rows of each corpus (default 500,000)
  --rounds <n>      runs of each measurement, of which the median counts (default 3)
  --only <text>     only the rows whose corpus and name contain this text
  --against <path>  a built checkout in place of release 0.6.0, which is otherwise built from the git history
  --dir <path>      working directory, on a real disk (default .data in the current directory)
`;

interface Case {
  readonly name: string;
  run(build: BuildRuns): Cost | Promise<Cost>;
  /** Of the CPU time, to that of `BASELINE`. */
  readonly limit?: number;
  readonly target: number;
  /** For the CPU time of each record, in place of that of all. */
  readonly records?: (inputs: Inputs) => number;
  readonly peers?: PeerTask;
  readonly needs?: string;
}

const each = ({ rows }: Inputs): number => rows;
const CASES: readonly Case[] = [
  { name: 'ingest CSV', run: (build) => build.ingest('csv', false), limit: 0.22, target: 0.12, peers: 'csv' },
  { name: 'ingest CSV, fields', run: (build) => build.ingest('csv', true), limit: 0.27, target: 0.14 },
  { name: 'ingest CSV, odd rows', run: (build) => build.ingest('oddCsv', false), limit: 1, target: 1 },
  { name: 'ingest JSON, fields', run: (build) => build.ingest('json', true), limit: 0.5, target: 0.35, peers: 'json' },
  { name: 'HTTP append', run: (build) => build.post(), limit: 0.45, target: 0.25, records: each },
  { name: 'HTTP read', run: (build) => build.get(), limit: 0.55, target: 0.35, records: each },
  { name: 'export NDJSON', run: (build) => build.export('ndjson'), limit: 0.33, target: 0.19, peers: 'ndjson' },
  { name: 'read --json', run: (build) => build.read(), target: 0.3 },
  { name: 'export Parquet', run: (build) => build.export('parquet'), target: 0.35, peers: 'parquet' },
  {
    name: 'Kafka LZ4, 1 KiB',
    run: (build) => build.produce(),
    limit: 0.65,
    target: 0.45,
    records: (inputs) => PRODUCED_PASSES * inputs.largeLines,
    needs: 'kcat',
  },
];
/** Of the wall time, to that of the best peer. */
const PEER_TARGETS: Readonly<Record<PeerTask, number>> = { csv: 0.5, json: 0.5, ndjson: 1, parquet: 1 };
const CHECKOUT = join(import.meta.dirname, '..', '..', '..');
const RELEASE = 'release';
/** 0.6.0, the last release without the text kernels. The limits are gains over it. */
const BASELINE = '54ac6c6f';

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '500000' },
    rounds: { type: 'string', default: '3' },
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
    if (cases.length > 0) await measureCorpus(makeScratch(parent, 'text-'), corpus, cases, release);
  }
  say(`\nSteal time: ${(100 * (stealBetween(before, processorTicks()) ?? NaN)).toFixed(1)}%.`);
}

async function measureCorpus(
  dir: string,
  corpus: Corpus,
  cases: readonly Case[],
  release: string | undefined,
): Promise<void> {
  const inputs = writeInputs(dir, corpus, rows);
  const builds = Object.entries({ own: CHECKOUT, ...(release !== undefined && { [RELEASE]: release }) }).map(
    ([name, checkout]) => [name, new BuildRuns(checkout, join(dir, name), corpus, inputs)] as const,
  );
  say(`\n${rows.toLocaleString('en-US')} ${corpus.name}`);
  print('', 'CPU time', RELEASE, 'ratio', 'limit', 'target', 'wall time', 'best peer', 'its wall', 'ratio', 'target');
  for (const given of cases) {
    const { name, peers: task, needs } = given;
    if (needs !== undefined && spawnSync(needs, ['-V']).status !== 0) {
      say(`${name} is left out: ${needs} is not installed`);
      continue;
    }
    const subjects: Subject[] = builds.map(([subject, build]) => [subject, () => given.run(build)]);
    for (const peer of PEERS) {
      if (task !== undefined && peer.isInstalled) {
        subjects.push([peer.name, () => peerCost(peer, task, join(dir, peer.name), corpus, inputs)]);
      }
    }
    report(given, await mediansOf(subjects), given.records?.(inputs));
  }
  rmSync(dir, { recursive: true });
}

type Subject = readonly [name: string, run: () => Cost | undefined | Promise<Cost>];

interface Medians extends Cost {
  readonly all: readonly Cost[];
}

async function mediansOf(subjects: readonly Subject[]): Promise<Map<string, Medians>> {
  const costs = new Map<string, Cost[]>();
  for (let round = 0; round < rounds; round += 1) {
    for (const [name, run] of rotated(subjects, round + 1)) {
      const cost = await run();
      if (cost !== undefined) costs.set(name, [...(costs.get(name) ?? []), cost]);
    }
  }
  const median = (all: Cost[], part: keyof Cost): number => spreadOf(all.map((cost) => cost[part])).median;
  return new Map([...costs].map(([name, all]) => [name, { cpu: median(all, 'cpu'), wall: median(all, 'wall'), all }]));
}

function report({ name, limit, target, peers }: Case, costs: Map<string, Medians>, records: number | undefined): void {
  const [own, release] = [costs.get('own')!, costs.get(RELEASE)];
  const time = (seconds: number): string =>
    records === undefined ? `${seconds.toFixed(2)} s` : `${((1e6 * seconds) / records).toFixed(2)} µs`;
  const judged = (ratio: number, most: number | undefined): string =>
    most === undefined ? '' : `${most} ${ratio <= most ? 'met' : 'MISSED'}`;
  const ranged = (other: Medians, part: keyof Cost): string => {
    const [ours = [], theirs = []] = [own, other].map(({ all }) => all.map((cost) => cost[part]));
    return formatRatio(own[part] / other[part], ratioSpread(ours, theirs), true);
  };
  const ratio = own.cpu / (release?.cpu ?? NaN);
  if (ratio > (limit ?? Infinity)) process.exitCode = 1;
  const beside =
    release === undefined
      ? ['', '', '', '']
      : [time(release.cpu), ranged(release, 'cpu'), judged(ratio, limit), judged(ratio, target)];
  const [best] = [...costs]
    .filter(([subject]) => PEERS.some((peer) => peer.name === subject))
    .sort((a, b) => a[1].wall - b[1].wall);
  const toPeer = own.wall / (best?.[1].wall ?? NaN);
  const peer =
    best && peers ? [best[0], time(best[1].wall), ranged(best[1], 'wall'), judged(toPeer, PEER_TARGETS[peers])] : [];
  print(name, time(own.cpu), ...beside, time(own.wall), ...peer);
}

function print(name: string, ...cells: string[]): void {
  say(
    `${name.padEnd(21)}${cells.map((cell, index) => cell.padStart(RATIO_COLUMNS.includes(index) ? 20 : 12)).join('')}`,
  );
}
