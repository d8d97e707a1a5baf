/** Kills processes that work on stores, one after the other, and checks each store after each kill. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { OperationCounts } from '../support/fault-shim.ts';
import { STEP_TRAITS } from '../support/job-steps.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { type Death, killRound } from './campaign-round.ts';
import { CuttableDisk } from './cuttable-disk.ts';
import { Expectation, type TransferFigures } from './expectation.ts';
import type { FileSystemName } from './image-mounts.ts';
import { chooseWeapon, isTimed, type Moment, progressMoment, randomMoment, type Weapon, WORK_MAX } from './moment.ts';
import { compressionOf, WORKLOADS, workloadNamed } from './workloads.ts';

/** A store is thrown away after so many at most, so that checking it stays quick. */
const KILLS_PER_STORE = 15;
/** A store whose creations matter, after so many. */
const KILLS_PER_CREATION = 3;

export interface CampaignOptions {
  readonly seed: number;
  readonly seconds: number;
  /** At most so many kills. Default no limit. */
  readonly kills?: number;
  /** Default: one after the other, 15; else any number up to that, so that every workload soon has its turn. */
  readonly killsPerStore?: number;
  /** Names of workloads, which take turns store by store. Default all, in an order that the seed decides. */
  readonly workloads?: readonly string[];
  /** The workloads that the seed puts in order. Default all. */
  readonly among?: readonly string[];
  /** Before and after one file operation after the other, from this one on. Default: at random moments. */
  readonly every?: number;
  /** No process is killed by the clock, so the same moments come on a machine of any speed. Default false. */
  readonly byProgress?: boolean;
  /** The moments of the first kills. Default none. */
  readonly moments?: readonly Moment[];
  /** Cut the power of a disk with this file system, too. */
  readonly power?: FileSystemName;
  readonly weapon?: Weapon;
  readonly progress?: (figures: CampaignFigures) => void;
}

export interface CampaignFigures {
  readonly kills: number;
  /** Of those, at a file operation. */
  readonly atOperations: number;
  /** Of the kills, those that left compressed blocks in the WAL. */
  readonly compressed: number;
  /** Of the kills, those that left packed chunks with Bloom filters. */
  readonly packed: number;
  /** Records that were acknowledged, and found again. */
  readonly records: number;
  readonly transfers: Readonly<TransferFigures>;
  /** The operation that a process of each workload is killed at next, where that goes one by one. */
  readonly operation: number;
}

/** One kill after each kind of compaction step. It fails if one of them never comes. */
export const AFTER_EACH_STEP: Omit<CampaignOptions, 'seed'> = {
  seconds: Infinity,
  byProgress: true,
  workloads: ['small jobs'],
  moments: STEP_TRAITS.map((of) => ({ acknowledgements: 1, of })),
  kills: STEP_TRAITS.length,
  killsPerStore: 1,
};

function shuffled(names: readonly string[], random: SeededRandom): string[] {
  const left = [...names];
  return names.flatMap(() => left.splice(random.below(left.length), 1));
}

/** Whether a process had all its time, for the operation that it was to be killed at never came, or there was none. */
function isWhole(moment: Moment, { by }: Death): boolean {
  return by === 'time' && (!isTimed(moment) || (moment.afterOpen && moment.milliseconds >= WORK_MAX));
}

/** Moments one after the other: before and after each operation, the same for every workload. */
function* everyMoment(first: number): Generator<Moment, never> {
  for (let number = first; ; number += 1) {
    for (const after of [false, true]) yield { rule: { operation: 'any', first: number }, after };
  }
}

/**
 * Goes on beyond its time until something was acknowledged. Rejects with what is wrong, the store's directory in the
 * message.
 */
export async function runCampaign(options: CampaignOptions): Promise<CampaignFigures> {
  const { seed, seconds, kills: most = Infinity, power, progress, every } = options;
  const { weapon = chooseWeapon().weapon, killsPerStore, byProgress = false } = options;
  await loadChecksum();
  const random = new SeededRandom(seed);
  const workloads = options.workloads ?? shuffled(options.among ?? Object.keys(WORKLOADS), random);
  const end = performance.now() + 1_000 * seconds;
  const sweeps = new Map(workloads.map((name) => [name, everyMoment(every ?? 1)]));
  const transfers = { acknowledged: 0, refused: 0, large: 0 };
  let figures: CampaignFigures = {
    kills: 0,
    atOperations: 0,
    compressed: 0,
    packed: 0,
    records: 0,
    transfers,
    operation: every ?? 1,
  };
  const directory = temporaryDirectory();
  const disk = power === undefined ? undefined : new CuttableDisk(directory.path, power);
  const isDone = (): boolean => figures.kills >= most || (performance.now() >= end && figures.records > 0);
  // What a process does depends on what the machine lets it do, so that is counted on the way, by workload.
  const counts = new Map<string, OperationCounts | undefined>();
  for (let number = 0; !isDone(); number += 1) {
    const workload = workloads[number % workloads.length] as string;
    const dir = join(disk?.path ?? directory.path, `store-${number}`);
    const expectation = new Expectation(workloadNamed(workload), transfers);
    const { records } = figures;
    const longest = every === undefined ? 1 + random.below(KILLS_PER_STORE) : KILLS_PER_STORE;
    const rounds = killsPerStore ?? (workloadNamed(workload).creations === true ? KILLS_PER_CREATION : longest);
    for (let round = 0; round < rounds && !isDone(); round += 1) {
      const next = every === undefined ? undefined : sweeps.get(workload)?.next();
      const moment: Moment =
        options.moments?.[figures.kills] ??
        next?.value ??
        (byProgress
          ? progressMoment(random, weapon, round, workloadNamed(workload).work)
          : randomMoment(random, weapon, { work: workloadNamed(workload).work, counts: counts.get(workload) }));
      const what = `${workload}, seed ${seed}, kill ${figures.kills + 1}, ${JSON.stringify(moment)}, ${dir}`;
      const where = disk === undefined ? {} : { disk };
      const shared = { dir, scratch: directory.path, random, workload, moment, weapon, expectation, ...where };
      const compression = compressionOf(seed + number + round);
      const death = await killRound({ ...shared, byProgress, compression }).catch((cause: unknown) => {
        throw new Error(what, { cause });
      });
      const operation = 'rule' in moment ? moment.rule.first : figures.operation;
      const atOperations = figures.atOperations + (death.by === 'operation' ? 1 : 0);
      if (isWhole(moment, death)) counts.set(workload, death.counts);
      const [kills, compressed] = [figures.kills + 1, figures.compressed + Number(death.compressed)];
      const counted = { kills, atOperations, compressed, packed: figures.packed + Number(death.packed) };
      figures = { ...counted, records: records + expectation.records, transfers, operation };
      progress?.(figures);
    }
    rmSync(dir, { recursive: true, force: true });
  }
  disk?.unmount();
  directory.remove();
  return figures;
}
