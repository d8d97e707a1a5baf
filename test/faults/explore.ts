/**
 * Runs a workload once, and loses power at every step of the disk on its way: of each state that a loss may leave, a
 * store is opened and held against what was acknowledged at that step. Recoveries lose power in their middle, too.
 */
import assert from 'node:assert/strict';
import { SeededRandom } from '../../src/base/random.ts';
import { xxh64 } from '../../src/codec/checksum.ts';
import { randomSurvival } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import type { RingSupply } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { PACKED_CHUNK } from '../support/stored-codecs.ts';
import { checkStore, type Minimum } from './check.ts';
import { lossesAt } from './draws.ts';
import type { Answer } from './footprint.ts';
import { KnownDisks, type Loss } from './known-disks.ts';
import { Oracle } from './oracle.ts';
import {
  type CrashPoint,
  killed,
  recordRecovery,
  recover,
  type RecoveryOptions,
  type RecoveryStep,
} from './recovery.ts';
import { SLOT_BYTES, type Workload } from './steps.ts';
import { TornWrite } from './torn-write.ts';
import { checkWalReader } from './wal-reader.ts';
import { settle, type TransferCounts, Worker } from './worker.ts';

/** Disks that losses at one step leave, at most. */
const STATES_OF_STEP = 1_024;
/** The same of those that differ in how a write to the log is torn. */
const TEARS_OF_STEP = 2 ** 14;
/** Of those in which the same is found, the log is recovered again for one in so many, and one in so many goes on. */
const TEARS_REPEATED = 200;
const TEARS_CONTINUED = 50;
/** The creation of a store hardly differs between workloads: one in so many is looked at. */
const CREATIONS_PASSED = 8;
/** One in so many recoveries loses power itself, at so many of its steps. */
const RECOVERIES_INTERRUPTED = 500;
/** The same of those after a kill, of which a step has one: what they read may not be on the disk yet. */
const KILLS_INTERRUPTED = 40;
const STEPS_OF_RECOVERY = 20;
const STATES_OF_RECOVERY_STEP = 16;
/** One in so many recovered stores goes on: it is written to, verified and opened again. */
const STORES_CONTINUED = 450;

export interface Counts extends TransferCounts {
  /** Disks that a loss left, and what is on them held against the oracle. */
  states: number;
  /** Of them, after a loss during a recovery. */
  duringRecovery: number;
  /** Losses drawn, many of which left what another one had left. */
  draws: number;
  /** Of the states, opened and read. The others equal one of these in all that opening reads. */
  opened: number;
  /** Manifests and logs recovered, alone, to see what an opening would find in them. */
  parts: number;
  /** Of them, written to and opened again. */
  continued: number;
  /** Of the states, those that differ from another of the same moment only in how a write to the log was torn. */
  torn: number;
  /** Of those, the write was compressed; and of those, it held several blocks. */
  tornCompressed: number;
  tornWithBlocks: number;
  /** Power losses during the sync of a segment with packed chunks. */
  packedSyncs: number;
  workloads: number;
  /** Workloads during which a call of the disk failed. */
  failedCalls: number;
  /** Records that clients of shared stores were told are durable, and that were found. */
  sharedRecords: number;
  /** Of all that happened, in order: equal for equal seeds. */
  trace: bigint;
}

export function newCounts(): Counts {
  return {
    states: 0,
    duringRecovery: 0,
    draws: 0,
    opened: 0,
    parts: 0,
    continued: 0,
    torn: 0,
    tornCompressed: 0,
    tornWithBlocks: 0,
    packedSyncs: 0,
    workloads: 0,
    failedCalls: 0,
    sharedRecords: 0,
    transfers: 0,
    transfersLarge: 0,
    transfersQueued: 0,
    transfersRefused: 0,
    trace: 0n,
  };
}

/** Traces are of one run each, and not added. */
export function addCounts(sum: Counts, counts: Counts): void {
  for (const key of Object.keys(sum) as (keyof Counts)[]) if (key !== 'trace') sum[key] += counts[key];
}

/** A step at which power may be lost, and what was going on. */
interface LossPoint extends CrashPoint {
  readonly during: string;
}

export interface ExploreOptions {
  readonly seed: number;
  readonly workload: Workload;
  readonly counts: Counts;
  readonly rings: RingSupply;
  /** What becomes of calls of the disk that the workload runs on. */
  readonly onCall?: SimulatedDisk['onCall'];
  /** Ends early, between two states. */
  readonly isLate?: () => boolean;
}

/** Rejects with what is wrong. */
export async function explore(options: ExploreOptions): Promise<void> {
  const { workload, seed, counts, rings } = options;
  const { mode, direct, compression, slotBytes, hasSmallJobs } = workload;
  const random = new SeededRandom(seed);
  const time = new SimulatedTime();
  counts.workloads += 1;
  const begin = (disk: SimulatedDisk, slots: number, oracle: Oracle): Worker => {
    const common = { time, mode, compression, slotBytes, hasSmallJobs, rings, counts };
    const worker = new Worker({ ...common, disk, seed: random.uint32(), slots }, oracle);
    disk.onCall = options.onCall;
    disk.onStep = ({ operation, path, position }) => {
      const during = `${operation} ${path} ${position ?? ''}`;
      counts.trace = xxh64(Buffer.from(during), counts.trace);
      if (operation === 'sync' && path.includes('/objects/') && holdsPacked(disk, path)) counts.packedSyncs += 1;
      const { oracle, geometry } = worker;
      points.push({
        snapshot: disk.snapshot(),
        oracle,
        moment: oracle.now + 1,
        now: time.now(),
        geometry,
        during,
      });
    };
    return worker;
  };
  let points: LossPoint[] = [];
  let disk = new SimulatedDisk({ direct, now: () => time.now() });
  let worker = begin(disk, random.below(3) === 0 ? 4 : 2, new Oracle());
  await worker.open();
  if (random.below(CREATIONS_PASSED) > 0) points = [];
  for (const step of [...workload.steps, { do: 'crash', power: true, seed: 0 } as const]) {
    if (step.do !== 'crash') {
      await worker.step(step);
      if (worker.failure !== undefined) throw worker.failure;
      continue;
    }
    const { geometry, oracle } = worker;
    const lost = disk.snapshot();
    disk.disconnect();
    worker.environment.dispose();
    await tryLosses(options, random, points);
    points = [];
    disk = step.power ? SimulatedDisk.afterPowerLoss(lost, randomSurvival(new SeededRandom(step.seed))) : killed(lost);
    worker = begin(disk, geometry.slots, oracle);
    worker.oracle = oracle.after(await checkStore(await worker.open(), oracle, oracle.now + 1));
  }
  await settle(time, worker.close());
  worker.environment.dispose();
}

function holdsPacked(disk: SimulatedDisk, path: string): boolean {
  const copy = disk.copy();
  return copy.statSync(path)?.kind === 'file' && Buffer.from(copy.contentOf(path)).includes(PACKED_CHUNK);
}

async function tryLosses(options: ExploreOptions, random: SeededRandom, points: readonly LossPoint[]): Promise<void> {
  const { counts, rings, workload, isLate = () => false } = options;
  const known = new KnownDisks({
    opened: (calls) => {
      counts.opened += 1;
      counts.trace = xxh64(Buffer.from(`opened in ${calls} calls`), counts.trace);
    },
    recovered: (answer) => {
      counts.parts += 1;
      counts.trace = xxh64(Buffer.from(`recovered ${answer}`), counts.trace);
    },
  });
  for (const point of points) {
    const seed = random.uint32();
    const recovery = { mode: workload.mode, point, seed, rings };
    const judging = { known, recovery, counts, decisions: new SeededRandom(seed), isLate };
    const torn = TornWrite.at(point.snapshot.nodes);
    try {
      const left = await tryLossesAt(judging, torn);
      if (torn !== undefined && left !== undefined) await tryTears(judging, torn, left);
    } catch (error) {
      throw new Error(`power lost during ${point.during}`, { cause: error });
    }
    if (isLate()) return;
  }
}

/** What the disks of one moment are held against, and what decides by chance. */
interface Judging {
  readonly known: KnownDisks;
  readonly recovery: Omit<RecoveryOptions, 'disk'>;
  readonly counts: Counts;
  readonly decisions: SeededRandom;
  readonly isLate: () => boolean;
}

/** Larger slots get fewer states, each of which costs more. */
function scaled(states: number, { point }: Judging['recovery']): number {
  return Math.ceil((states * SLOT_BYTES) / point.geometry.slotBytes);
}

/** Leaves `torn` whole or gone. Resolves with one of the losses after which it can be torn, by chance. */
async function tryLossesAt(judging: Judging, torn: TornWrite | undefined): Promise<Loss | undefined> {
  const { known, recovery, counts, decisions, isLate } = judging;
  const drawn = (): void => {
    counts.draws += 1;
  };
  let chosen: Loss | undefined;
  let count = 0;
  for (const loss of lossesAt(recovery.point.snapshot, decisions, scaled(STATES_OF_STEP, recovery), drawn, torn)) {
    if (isLate()) return undefined;
    if (torn?.isIn(loss.remains) === true) {
      count += 1;
      if (decisions.below(count) === 0) chosen = loss;
    }
    const found = await known.check(loss, recovery);
    counts.states += 1;
    if (decisions.below(STORES_CONTINUED) === 0) await goOn(judging, loss, found);
    const { snapshot, remains, isKill } = loss;
    if (decisions.below(isKill ? KILLS_INTERRUPTED : RECOVERIES_INTERRUPTED) === 0) {
      const disk = isKill ? killed(snapshot) : SimulatedDisk.of(snapshot, remains);
      await checkWalReader({ ...recovery, disk }, found);
      await interruptRecovery(counts, { ...recovery, disk }, found, known);
    }
  }
  return chosen;
}

/**
 * Tears the write that was under way, with all else as one loss left it. What recovery's own search finds in the log
 * decides what the log recovers to: that is asked once for all tears in which it finds the same, and again for some.
 */
async function tryTears(judging: Judging, torn: TornWrite, left: Loss): Promise<void> {
  const { known, recovery, counts, decisions, isLate } = judging;
  const outcomes = new Map<string, { readonly log: Answer; readonly found: Minimum }>();
  for (const search of torn.tears(decisions, scaled(TEARS_OF_STEP, recovery))) {
    if (isLate()) return;
    counts.states += 1;
    counts.torn += 1;
    if (torn.compressedBlocks > 0) counts.tornCompressed += 1;
    if (torn.compressedBlocks > 1) counts.tornWithBlocks += 1;
    const outcome = outcomes.get(search);
    if (outcome !== undefined && decisions.below(TEARS_REPEATED) > 0) continue;
    const loss = { ...left, isKill: false, remains: torn.on(left.remains) };
    const found = outcome?.found ?? (await known.check(loss, recovery));
    const log = await known.logOn(loss);
    if (outcome === undefined) outcomes.set(search, { log, found });
    else assert.equal(log, outcome.log, 'logs in which the same is found recover to the same');
    if (decisions.below(TEARS_CONTINUED) === 0) await goOn(judging, loss, found);
  }
}

/** Opens the store, whatever is known of its disk: it has to show what was said of it, and to go on. */
async function goOn({ recovery, counts }: Judging, { snapshot, remains }: Loss, found: Minimum): Promise<void> {
  const again = await recover({ ...recovery, disk: SimulatedDisk.of(snapshot, remains), goOn: true });
  assert.deepEqual(again, found, 'a disk shows what one showed that is read alike');
  await checkWalReader({ ...recovery, disk: SimulatedDisk.of(snapshot, remains) }, found);
  counts.continued += 1;
}

/** Power is lost again, at steps of the recovery, and of the flush and the closing behind it. */
async function interruptRecovery(
  counts: Counts,
  first: RecoveryOptions,
  found: Minimum,
  known: KnownDisks,
): Promise<void> {
  const drawn = (): void => {
    counts.draws += 1;
  };
  const random = new SeededRandom(first.seed);
  const steps = await recordRecovery(first);
  for (let count = 0; count < STEPS_OF_RECOVERY && steps.length > 0; count += 1) {
    const { snapshot, served, during } = steps[random.below(steps.length)] as RecoveryStep;
    // What the first recovery served to a reader is there for good.
    const again = { ...first, minimum: served ? found : undefined };
    for (const loss of lossesAt(snapshot, random, STATES_OF_RECOVERY_STEP, drawn)) {
      try {
        await known.check(loss, again);
      } catch (error) {
        throw new Error(`power lost again, during ${during} of the recovery`, { cause: error });
      }
      counts.states += 1;
      counts.duringRecovery += 1;
    }
  }
}
