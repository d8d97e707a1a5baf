/** What a feed costs its writers, how fast it is read, and what its idle follower costs. */
import { benchmark, type Command } from '../benchmark.ts';
import { count, someOf } from '../options.ts';
import { print, type Row } from '../output.ts';
import { ensurePackages, installedVersion } from '../peers/packages.ts';
import { DURABLE_SETTINGS, keepPostgresIn, withPostgres } from '../postgres.ts';
import { runChild } from '../processes.ts';
import { inScratch } from '../scratch.ts';
import { FEW_STREAMS } from './idle.ts';
import { PROJECTED_STREAMS } from './projection.ts';
import { CASES, type Comparison, type Job, type Sample } from './scenario.ts';

const BASELINES: Record<Job['name'], string> = {
  appends: 'no feed (target: 0.8x in a feed, 1x outside it)',
  'catch-up': 'SQLite (target: 0.5x)',
  idle: `${FEW_STREAMS} streams (target: no more)`,
  projection: `the highest rate of ${PROJECTED_STREAMS} writers alone (target: it keeps up with 0.5x)`,
  'read-cost': 'a tenth of the store (target: at most 1.25x the bytes for each event)',
};
const OFFERED = CASES.filter((name) => name !== 'read-cost' || process.platform === 'linux');

export const command: Command = benchmark({
  about: `Measures appends with and without a feed, catching up against SQLite, its bytes, an idle follower and a live
projection. For shared stores it starts its own PostgreSQL, if that is installed.`,
  place: 'temporary',
  flags: {
    only: someOf(OFFERED, 'cases to run'),
    modes: someOf(['wal', 'shared'], 'kinds of store; catch-up and read-cost run only with a WAL'),
    streams: count('streams', 10_000, 100),
    events: count('events to catch up with', 500_000, 5_000),
    rounds: count('samples of each side', 3, 1),
  },
  async run({ only, modes, streams, events, rounds }, { dir, report }) {
    const measure = async (name: Job['name'], database: Job['database']): Promise<void> => {
      print(`${name}, ${streams} streams, ${database ? 'shared' : 'with a WAL'}, against ${BASELINES[name]}`);
      const comparisons = await inScratch(dir, (own) => {
        const job: Job = { name, dir: own, streams, events, rounds, database };
        return runChild<Comparison[]>('feeds/child.js', job, { timeout: 1_800_000, sourceMaps: false });
      });
      report(comparisons.flatMap((comparison) => rowsOf(name, comparison)));
    };
    for (const name of modes.includes('wal') ? only : []) {
      if (name === 'catch-up' && installedVersion('better-sqlite3') === undefined) ensurePackages();
      await measure(name, undefined);
    }
    const shared = only.filter((name) => name !== 'catch-up' && name !== 'read-cost');
    if (!modes.includes('shared') || shared.length === 0) return;
    keepPostgresIn(dir);
    await withPostgres(DURABLE_SETTINGS, async (server) => {
      for (const name of shared) await measure(name, { ...server.options, schema: name });
    });
  },
});

function rowsOf(name: Job['name'], { label, measured, baseline }: Comparison): Row[] {
  const row = (what: string, unit: Row['unit'], of: (sample: Sample) => number): Row => {
    return { what: `${label}: ${what}`, unit, value: measured.map(of), baseline: baseline.map(of) };
  };
  if (name === 'idle') return [row('CPU time per second', 'ms', ({ cpu }) => cpu / 1_000)];
  const cost = row('CPU time per record', 'us', ({ cpu }) => cpu);
  if (name === 'read-cost') return [row('read per record', 'B', ({ readBytes }) => readBytes!), cost];
  return [row('rate', 'records/s', ({ rate }) => rate), cost];
}
