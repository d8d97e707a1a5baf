/** Text in and out, beside release 0.7.0, `sqlite3` and DuckDB. */
import { spawnSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { benchmark, type Command, type Run } from '../benchmark.ts';
import { checkout, chosen, count, text } from '../options.ts';
import { atMost, print, type Row, say } from '../output.ts';
import { CHECKOUT } from '../paths.ts';
import { buildRelease } from '../peers/release.ts';
import { inRounds, rotated } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import { spreadOf } from '../statistics.ts';
import { BuildRuns, PRODUCED_PASSES } from './build-runs.ts';
import type { Cost } from './cost.ts';
import { CORPORA, type Corpus, type Inputs, inputsOf } from './inputs.ts';
import { peerCost, PEERS, type PeerTask } from './peer-runs.ts';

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
/** Release 0.7.0. */
const BASELINE = '872545a4';
const LIMIT = 1.1;
const LONG_FACTOR = 10;

export const command: Command = benchmark({
  about: `Measures CSV, JSON lines, Parquet and LZ4 batches of Kafka on their way in and out, on generated events and
on real flights from vega-datasets. Runs on Linux. Exits with 1 if a ratio to release 0.7.0 is above its limit. A JSON
array is compared with the same rows as JSON lines on this build.

Commands count with their start and their flush. A server is warmed up by one pass, and counts until it is idle again.
The peers fill a table of typed columns from the same files, and export it. Subjects take turns in rotating order.`,
  obstacle: process.platform === 'linux' ? undefined : 'this benchmark reads CPU times from the /proc of Linux',
  flags: {
    rows: count(`rows of each corpus; the exports have ${LONG_FACTOR} times as many`, 500_000, 2_000),
    rounds: count('runs of each measurement; keep it even', 4, 1),
    only: text('text', 'run the rows whose corpus and name contain this text'),
    against: checkout('a built checkout in place of release 0.7.0, which is otherwise built from the git history'),
  },
  async run({ rows, rounds, only, against }, run) {
    const all = CORPORA.flatMap((corpus) => CASES.map((one) => ({ name: `${corpus.name} ${one.name}`, corpus, one })));
    const asked = chosen(all, [only ?? '']);
    const release = against ?? buildRelease(CHECKOUT, BASELINE, dirname(run.dir), say);
    for (const { name, isInstalled } of PEERS) if (!isInstalled) print(`${name} is left out: it is not installed`);
    for (const corpus of CORPORA) {
      const cases = asked.filter((each) => each.corpus === corpus).map(({ one }) => one);
      for (const [size, some] of Map.groupBy(cases, ({ isLong }) => (isLong ? LONG_FACTOR * rows : rows))) {
        print(`${size.toLocaleString('en-US')} ${corpus.name}, against the release`);
        await inScratch(run.dir, (dir) => measureCorpus({ ...run, dir }, corpus, size, some, release, rounds));
      }
    }
  },
});

async function measureCorpus(
  { dir, report, enforce }: Run,
  corpus: Corpus,
  size: number,
  cases: readonly Case[],
  release: string | undefined,
  rounds: number,
): Promise<void> {
  const inputs = inputsOf(dir, corpus, size);
  const own = new BuildRuns(CHECKOUT, join(dir, 'own'), corpus, inputs);
  const old = release === undefined ? undefined : new BuildRuns(release, join(dir, 'release'), corpus, inputs);
  const rows: Row[] = [];
  for (const given of cases) {
    const { name, peers: task, needs, beside, limits } = given;
    if (needs !== undefined && spawnSync(needs, ['-V']).status !== 0) {
      print(`${name} is left out: ${needs} is not installed`);
      continue;
    }
    say(`${corpus.name}: ${name}`);
    const peers = PEERS.filter(({ isInstalled }) => isInstalled && task !== undefined);
    const [ours, baseline, ...others] = await costsOf(
      [() => given.run(own), () => (beside ? beside(own) : old && given.run(old))],
      peers.map((peer) => () => peerCost(peer, task!, join(dir, peer.name), corpus, inputs)),
      rounds,
    );
    const records = given.records?.(inputs);
    const row = (what: string, part: keyof Cost, other: readonly Cost[], limit: number | undefined): Row => {
      const unit = part === 'peak' || part === 'size' ? 'bytes' : records === undefined ? 'seconds' : 'us';
      const of = (costs: readonly Cost[]): number[] =>
        costs.map((cost) => cost[part]! * (unit === 'us' ? 1e6 / records! : 1));
      const target = limit === undefined ? undefined : atMost(limit);
      return { what: `${name}: ${what}`, unit, value: of(ours!), baseline: of(other), target };
    };
    const judged = [row('CPU time', 'cpu', baseline!, limits?.cpu ?? LIMIT)];
    if (ours![0]!.peak !== undefined)
      judged.push(row('peak memory', 'peak', baseline!, limits?.peak), row('file', 'size', baseline!, limits?.size));
    enforce(judged);
    const wall = (costs: readonly Cost[]): number => spreadOf(costs.map((cost) => cost.wall)).median;
    const [best] = others.filter((costs) => costs.length > 0).toSorted((left, right) => wall(left) - wall(right));
    const against = best === undefined ? '' : `, against ${peers[others.indexOf(best)]!.name}`;
    rows.push(...judged, row(`wall time${against}`, 'wall', best ?? [], best && PEER_TARGETS[task!]));
  }
  report(rows);
}

type Subject = () => Cost | undefined | Promise<Cost>;

/**
 * A run is cheaper behind one that has just freed as much memory. So the builds change places in each round, and they
 * and the peers move on after every two.
 */
async function costsOf(builds: Subject[], peers: Subject[], rounds: number): Promise<Cost[][]> {
  const groups = [builds, ...peers.map((peer) => [peer])];
  const order = (_all: unknown, round: number): Subject[] =>
    rotated(groups, Math.ceil(round / 2)).flatMap((group) => rotated(group, round));
  const costs = await inRounds(groups.flat(), rounds, async (subject) => subject(), order);
  return costs.map((all) => all.filter((cost) => cost !== undefined));
}
