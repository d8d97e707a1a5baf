/** `npm run test:kill`: kills processes that write to a store, and checks the store after each kill. */
import { SeededRandom } from '../../src/base/random.ts';
import { commandLine, numberOf } from '../support/command-line.ts';
import { whyNoShim } from '../support/fault-shim.ts';
import '../support/published-workers.ts';
import { type CampaignFigures, runCampaign } from './campaign.ts';
import { type FaultFigures, runFaultCampaign } from './fault-campaign.ts';
import { anyFailure, failDevice } from './device-campaign.ts';
import { whyNoFailingDisk } from './failing-disk.ts';
import { type FileSystemName, whyNoImageMounts } from './image-mounts.ts';
import { chooseWeapon } from './moment.ts';
import { probeSync, WAYS } from './sync-probe.ts';
import { anyDeath, blockThread, everyDeath, loseWorker } from './worker-campaign.ts';
import { workloadNamed } from './workloads.ts';

const USAGE = `usage: npm run test:kill -- [options]

Kills processes that write to a store, and checks the store after each kill.

  --seconds <number>    duration; default 60
  --kills <number>      maximum number of kills
  --seed <number>       reproduces the random choices, but not the timing; printed at the start
  --workload <name>     run only this workload; default all, round-robin
  --every [--from <n>]  kill before and after each file operation in sequence; by default half of the kills are
                        timed and half are at a random file operation
  --power ext4|xfs      put the store on its own disk, and cut the disk's power at each kill
  --faults              instead of killing, fail file operations, early and late ones with equal probability;
                        with --every, each in sequence
  --device ext4|xfs     instead of killing, put the store on its own disk, which fails at a random moment
  --workers             instead of killing, terminate a random worker mid-job in a random way (with --every, each
                        in sequence); also blocks a thread for 10 s
  --probe               with --power: test without a store whether the system's successful syncs survive a power cut`;

const options = commandLine(USAGE, {
  seed: { type: 'string' },
  seconds: { type: 'string', default: '60' },
  kills: { type: 'string' },
  workload: { type: 'string' },
  every: { type: 'boolean', default: false },
  from: { type: 'string', default: '1' },
  power: { type: 'string' },
  faults: { type: 'boolean', default: false },
  device: { type: 'string' },
  workers: { type: 'boolean', default: false },
  probe: { type: 'boolean', default: false },
});
const values = {
  ...options,
  seed: numberOf('seed', options.seed),
  seconds: numberOf('seconds', options.seconds),
  kills: numberOf('kills', options.kills),
  from: numberOf('from', options.from),
};
const { power, device, workload } = values;
if (power !== undefined && !isFileSystem(power)) throw new Error(`--power must be ext4 or xfs, got ${power}`);
if (device !== undefined && !isFileSystem(device)) throw new Error(`--device must be ext4 or xfs, got ${device}`);
if (workload !== undefined) workloadNamed(workload);

const { weapon, reason } = chooseWeapon();
if (reason !== undefined) console.log(reason);
// By the clock alone there is no operation to kill at.
const isEvery: boolean = values.every && weapon !== 'clock';
const unable = power === undefined ? undefined : whyNoImageMounts(power);
if (unable !== undefined) console.log(`skipped: cannot simulate power cuts here: ${unable}`);
else if (values.probe) await probe(power);
else if (values.faults) await fail();
else if (values.workers) await loseWorkers();
else if (device !== undefined) await failDevices(device);
else await run(power);

function isFileSystem(name: string): name is FileSystemName {
  return name === 'ext4' || name === 'xfs';
}

async function fail(): Promise<void> {
  const unable = whyNoShim();
  if (unable !== undefined) {
    console.log(`skipped: cannot inject I/O errors here: ${unable}`);
    return;
  }
  const seed = values.seed ?? 1;
  const told = ({ faults, stopped, records, latest }: FaultFigures): string =>
    `${faults} faults, ${stopped} stores stopped (up to operation ${latest}), ${records} acknowledged records`;
  const figures = await runFaultCampaign({
    seed,
    seconds: values.seconds,
    faults: values.kills ?? Infinity,
    ...(values.every ? { every: values.from } : {}),
    progress: (reached) => {
      if (reached.faults % 50 === 0) console.log(told(reached));
    },
  });
  console.log(`${told(figures)}: nothing was retried, reads continued, no record was lost`);
}

async function failDevices(fileSystem: FileSystemName): Promise<void> {
  const unable = whyNoFailingDisk(fileSystem);
  if (unable !== undefined) {
    console.log(`skipped: cannot simulate device failures here: ${unable}`);
    return;
  }
  const seed = values.seed ?? Date.now() % 2 ** 32;
  console.log(`seed ${seed}`);
  const end = performance.now() + 1_000 * values.seconds;
  const figures = { failures: 0, records: 0, compressedBlocks: 0 };
  for (const failure of anyFailure(fileSystem, new SeededRandom(seed), workload)) {
    if (figures.failures >= (values.kills ?? Infinity) || performance.now() >= end) break;
    const { records, compressedBlocks } = await failDevice(failure).catch((cause: unknown) => {
      throw new Error(JSON.stringify(failure), { cause });
    });
    figures.failures += 1;
    figures.records += records;
    figures.compressedBlocks += compressedBlocks;
  }
  const { failures, records, compressedBlocks } = figures;
  console.log(
    `${failures} device failures, ${compressedBlocks} compressed blocks, ${records} acknowledged records: ` +
      `each store stopped, and no record was lost`,
  );
}

async function loseWorkers(): Promise<void> {
  const seed = values.seed ?? Date.now() % 2 ** 32;
  console.log(`seed ${seed}`);
  const end = performance.now() + 1_000 * values.seconds;
  let losses = 0;
  let { compressedBlocks } = await blockThread(10_000, seed);
  const deaths = values.every ? everyDeath(values.from) : anyDeath(new SeededRandom(seed));
  for (const death of deaths) {
    if (performance.now() >= end && losses > 0) break;
    const survival = await loseWorker(death, death.call).catch((cause: unknown) => {
      throw new Error(JSON.stringify(death), { cause });
    });
    if (survival === undefined) continue;
    losses += 1;
    compressedBlocks += survival.compressedBlocks;
  }
  console.log(
    `a thread was blocked for 10 s, and ${losses} workers were terminated mid-job, ` +
      `${compressedBlocks} compressed blocks: nothing was lost`,
  );
}

async function probe(fileSystem?: FileSystemName): Promise<void> {
  if (fileSystem === undefined) throw new Error('--probe requires --power');
  const cuts = values.kills ?? 100;
  for (const way of WAYS) {
    const random = new SeededRandom(values.seed ?? 1);
    const { answers, late, lostEarly, lostLate } = await probeSync(fileSystem, way, cuts, random);
    console.log(
      `${fileSystem}, ${way}, ${cuts} cuts: ${answers} successful syncs, ${lostEarly} lost from before the cut; ` +
        `${late} returned after the cut began, of which ${lostLate} were lost`,
    );
  }
}

async function run(power?: FileSystemName): Promise<void> {
  const seed = values.seed ?? Date.now() % 2 ** 32;
  console.log(`seed ${seed}`);
  const told = ({ kills, atOperations, compressed, packed, records, transfers, operation }: CampaignFigures): string =>
    `${kills} kills, ${atOperations} of them at a file operation${isEvery ? ` (up to ${operation})` : ''}, ` +
    `${compressed} with compressed blocks, ${packed} with packed chunks, ` +
    `${transfers.acknowledged} transfers, ${records} acknowledged records`;
  const figures = await runCampaign({
    seed,
    weapon,
    seconds: values.seconds,
    kills: values.kills ?? Infinity,
    progress: (reached) => {
      if (reached.kills % 50 === 0) console.log(told(reached));
    },
    ...(workload === undefined ? {} : { workloads: [workload] }),
    ...(isEvery ? { every: values.from } : {}),
    ...(power === undefined ? {} : { power }),
  });
  console.log(`${told(figures)}: all were found, exactly once and at the right offset`);
}
