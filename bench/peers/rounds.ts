/** Runs the jobs: rounds outside, peers inside, so that what changes on the machine in an hour changes for all. */
import { messageOf } from '../../src/base/any-error.ts';
import { Ballast } from '../ballast.ts';
import { figureLabel, peerLabel } from '../format.ts';
import { say } from '../output.ts';
import { runChild } from '../processes.ts';
import { rotated } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import { quietRound, type Steal } from '../steal.ts';
import type { Values } from '../workload.ts';
import { isOwn, judgeBudgets, JUDGED } from './budgets.ts';
import { BUSY_MAX, busyShare } from './busy.ts';
import { slowSyncs } from './http/slow-syncs.ts';
import type { PeerJob, PeerWorkload } from './job.ts';
import type { PeerBenchOptions } from './options.ts';
import { paceOf } from './pace.ts';
import { leastCertain } from './pairs.ts';
import { AGAINST, type Peer } from './peer.ts';
import type { PeerRow } from './results.ts';
import { jobFor, PACED_BY, roundsFor, takesPart } from './workloads.ts';

const ENTRY = 'peers/child.js';
const TIMEOUT = 3 * 60_000;
/** The trickle and the logs have no time limit of their own. */
const LONG_TIMEOUT = 20 * 60_000;
/** The step that prepares the data for a kind of workload, in a process of its own. */
const LOADS: Partial<Record<PeerWorkload['kind'], PeerJob['step']>> = {
  read: 'load',
  reopen: 'load and die',
  logs: 'load logs',
};

/** The samples of a peer in a workload, as they come in. */
export interface GrowingRow extends PeerRow {
  readonly samples: Record<string, number[]>;
  readonly steal: Steal[];
  readonly busy: number[];
  failure?: string;
}

interface Run {
  readonly workload: PeerWorkload;
  readonly peer: Peer;
  readonly row: GrowingRow;
  /** Of an open loop. */
  readonly rate?: number;
}

interface Context {
  readonly options: PeerBenchOptions;
  readonly dir: string;
  readonly ballast: Ballast;
  /** Minutes since the comparison began. */
  readonly elapsed: () => number;
}

/** Rows by workload. */
export async function runRounds(
  options: PeerBenchOptions,
  peers: readonly Peer[],
  workloads: readonly PeerWorkload[],
  dir: string,
): Promise<Map<string, GrowingRow[]>> {
  const rows = new Map<string, GrowingRow[]>(workloads.map(({ name }) => [name, []]));
  const begun = performance.now();
  const elapsed = (): number => (performance.now() - begun) / 60_000;
  const context = { options, dir, ballast: new Ballast(dir, options.ballastBytes), elapsed };
  const paced = workloads.filter(({ kind }) => kind === 'open loop');
  const unpaced = workloads.filter((workload) => !paced.includes(workload));
  const all = firstRound(options, peers, unpaced, rows);
  await takeRounds(all, options.minutes, context);
  const pace = paceOf(rows.get(PACED_BY) ?? [], peers);
  if (pace !== undefined) {
    const compared = peers.filter(({ name }) => isOwn(name) || name === pace.peer);
    const runs = firstRound(options, compared, paced, rows).map((run) => ({ ...run, rate: pace.rate }));
    await takeRounds(runs, Infinity, context);
    all.push(...runs);
  } else if (paced.length > 0) {
    say(`skipping the open loop: no other durable engine has a rate in ${PACED_BY}`);
  }
  await settle(all, context);
  return rows;
}

/** Every sample counts: a further round can turn a pass into a miss, as well as the reverse. */
async function settle(all: readonly Run[], context: Context): Promise<void> {
  const { options, elapsed } = context;
  const runs = all.filter(({ peer, workload }) => [JUDGED, AGAINST].includes(peer.name) && workload.kind !== 'trickle');
  const runsOf = (name: string): Run[] => runs.filter(({ workload }) => workload.name === name);
  const workloads = runs.map(({ workload }) => ({ ...workload, rows: runsOf(workload.name).map(({ row }) => row) }));
  for (const end = elapsed() + options.settleMinutes; elapsed() < end;) {
    const budget = leastCertain(judgeBudgets({ peers: [], workloads }));
    if (budget?.paired === undefined) return;
    const { ratio, rounds } = budget.paired;
    const place = `round ${rounds + 1}, for ${figureLabel(budget.figure)} at ${ratio.toFixed(2)}x`;
    for (const run of inOrder(runsOf(budget.workload), rounds + 1)) await takeSample(run, place, context);
  }
}

/** The engines of each workload take turns at going first. */
function inOrder(runs: readonly Run[], round: number): Run[] {
  return [...Map.groupBy(runs, ({ workload }) => workload).values()].flatMap((group) => rotated(group, round));
}

async function takeRounds(first: readonly Run[], minutes: number, context: Context): Promise<void> {
  const { options, elapsed } = context;
  let next = 0;
  for (let round = 1; round <= options.rounds; round += 1) {
    if (elapsed() + next > minutes) {
      say(`${round - 1} rounds took ${elapsed().toFixed(1)} min: another would exceed --minutes`);
      break;
    }
    next = 0;
    const runs = first.filter(({ peer, workload }) => round <= roundsFor(peer, workload, options));
    for (const [index, run] of inOrder(runs, round).entries()) {
      const runBegun = elapsed();
      const place = `round ${round} of ${options.rounds}, run ${index + 1} of ${runs.length}`;
      await takeSample(run, place, context);
      // What the next round will take, if it repeats nothing.
      if (round === roundsFor(run.peer, run.workload, options)) continue;
      next += (elapsed() - runBegun) / (1 + (run.row.steal.at(-1)?.repeats ?? 0));
    }
  }
}

/** Makes the rows as well. */
function firstRound(
  options: PeerBenchOptions,
  peers: readonly Peer[],
  workloads: readonly PeerWorkload[],
  rows: ReadonlyMap<string, GrowingRow[]>,
): Run[] {
  return workloads.flatMap((workload) =>
    peers
      .filter((peer) => takesPart(peer, workload, options))
      .map((peer): Run => {
        const row: GrowingRow = { peer: peer.name, samples: {}, steal: [], busy: [] };
        rows.get(workload.name)!.push(row);
        return { workload, peer, row };
      }),
  );
}

/** A peer that fails says so and costs the others nothing. */
async function takeSample(run: Run, place: string, context: Context): Promise<void> {
  const { workload, peer, row } = run;
  const { options, ballast, elapsed } = context;
  say(`${elapsed().toFixed(1)} min: ${place}: ${workload.name}, ${peerLabel(peer.name)}`);
  const busy = options.quick ? 0 : await busyShare();
  row.busy.push(busy);
  if (busy > BUSY_MAX) say(`  the machine is busy: ${Math.round(busy * 100)}% of its cores are in use`);
  await ballast.fill();
  const repeats = elapsed() < options.minutes + options.settleMinutes ? options.repeats : 0;
  try {
    const { value: values, steal } = await quietRound(() => runOnce(run, context), repeats);
    row.steal.push(steal);
    if (steal.repeats > 0) say(`  repeats for steal time: ${steal.repeats}`);
    for (const [figure, value] of Object.entries(values)) (row.samples[figure] ??= []).push(value);
  } catch (error) {
    row.failure = messageOf(error);
    say(`  failed: ${row.failure}`);
  }
}

function runOnce({ workload, peer, rate }: Run, { options, dir }: Context): Promise<Values> {
  const { kind, syncDelay } = workload;
  const env = syncDelay === undefined ? process.env : slowSyncs(dir, syncDelay);
  return inScratch(dir, async (own) => {
    const job = { ...jobFor(peer, workload, own, options), rate };
    const step = (name: PeerJob['step'], { records = job.records }: Values = {}): Promise<Values> => {
      const timeout = name === 'trickle' || name === 'load logs' ? LONG_TIMEOUT : TIMEOUT;
      const child = { timeout, dies: name === 'load and die', env, sourceMaps: false };
      return runChild(ENTRY, { ...job, records, step: name } satisfies PeerJob, child);
    };
    const load = LOADS[kind];
    if (load === undefined) return step(kind);
    const loaded = await step(load);
    return { ...(await step(kind, loaded)), ...loaded };
  });
}
