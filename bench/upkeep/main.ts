/** Bulk appends in the steady state: the rate beside merges, and the highest rate at which packing keeps up. */
import { Ballast } from '../ballast.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { formatValue } from '../format.ts';
import { checkout, count, NOISE_FLAGS, positive, sizeFrom, someOf } from '../options.ts';
import { atLeast, print, type Row, say } from '../output.ts';
import { CHECKOUT } from '../paths.ts';
import { ensurePackages } from '../peers/packages.ts';
import { runChild } from '../processes.ts';
import { inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { Job } from './child.ts';
import { mergesKeptUp, packingKeptUp, RECORD_BYTES, type Sample, searchRate } from './figures.ts';

const SPARE_SECONDS = 300;

export const command: Command = benchmark({
  about: `Appends 1 KiB of JSON with 4,096 in flight to a store that merges and packs as it does after an hour.
It measures the rate at full speed beside lmdb, and searches for the highest rate at which the unpacked
records do not grow. It fails if merges fall behind at full speed, or if packing keeps up with no rate.`,
  flags: {
    only: someOf(['merges', 'packing'], 'parts to run'),
    rounds: count('rounds at full speed', 2, 1),
    seconds: positive('least length of a sample at full speed; one at a set rate lasts four times as long', 18, 1),
    rateBytes: sizeFrom(RECORD_BYTES, 'a size of at least 1KiB')('first rate of the search, per second', '23MB', '4MB'),
    trials: count('most rates to try', 3, 1),
    ballastBytes: { ...NOISE_FLAGS.ballastBytes, usual: 0 },
    checkout: checkout('measure this built checkout instead'),
  },
  async run(options, { dir, report, enforce }) {
    const { quick, seconds } = options;
    const ballast = new Ballast(dir, options.ballastBytes);
    const measure = async (work: Pick<Job, 'engine' | 'seconds' | 'rate'>): Promise<Sample> => {
      await ballast.fill();
      const sample = await inScratch(dir, (own) => {
        const job: Job = { ...work, quick, dir: own, checkout: options.checkout ?? CHECKOUT };
        return runChild<Sample>('upkeep/child.js', job, { timeout: Math.ceil(1_000 * (work.seconds + SPARE_SECONDS)) });
      });
      say(sampleText(work.engine, sample));
      return sample;
    };
    const rows: Row[] = [];
    const samples: Record<string, Sample[]> = {};
    if (options.only.includes('merges')) {
      ensurePackages();
      const [millrace, lmdb] = await inRounds(['millrace', 'lmdb'], options.rounds, (engine) =>
        measure({ engine, seconds }),
      );
      Object.assign(samples, { millrace, lmdb });
      rows.push(...mergeRows(millrace, lmdb));
    }
    if (options.only.includes('packing')) {
      // Every few rounds, a merge of packed objects takes the place of packing. A sample must include that.
      const trial = (rate: number): Promise<Sample> => measure({ engine: 'millrace', seconds: 4 * seconds, rate });
      samples['trials'] = await searchRate(options.rateBytes / RECORD_BYTES, options.trials, trial);
      rows.push(...packingRows(samples['trials']));
    }
    print(options.only.includes('merges') ? '\nThe baseline is lmdb.' : '');
    report(rows);
    enforce(rows);
    return { samples };
  },
});

function bytesPerSecond(records: number, { seconds }: Sample): number {
  return (records * RECORD_BYTES) / seconds;
}

function rateOf(sample: Sample): number {
  return bytesPerSecond(sample.appended, sample);
}

function cpuOf({ cpuSeconds, appended }: Sample): number {
  return (1e6 * cpuSeconds) / appended;
}

function sampleText(engine: Job['engine'], sample: Sample): string {
  const rate = (records: number): string => formatValue(bytesPerSecond(records, sample), 'bytes/s');
  const upkeep = engine === 'lmdb' ? '' : `, merged ${rate(sample.merged)}, packed ${rate(sample.packed)}`;
  return `${engine} appended ${rate(sample.appended)}${upkeep} for ${formatValue(sample.seconds, 'seconds')}`;
}

function mergeRows(own: readonly Sample[], lmdb: readonly Sample[]): Row[] {
  return [
    { what: 'rate beside merges', unit: 'bytes/s', value: own.map(rateOf), baseline: lmdb.map(rateOf) },
    { what: 'CPU time per record', unit: 'us', value: own.map(cpuOf), baseline: lmdb.map(cpuOf) },
    { what: 'merged per appended record', unit: 'share', value: own.map((each) => each.merged / each.appended) },
    { what: 'packed per appended record', unit: 'share', value: own.map((each) => each.packed / each.appended) },
    {
      what: 'share of rounds in which merges kept up',
      unit: 'share',
      value: own.filter(mergesKeptUp).length / own.length,
      target: atLeast(1),
    },
  ];
}

function packingRows(trials: readonly Sample[]): Row[] {
  const passed = trials.filter(packingKeptUp).toSorted((left, right) => rateOf(right) - rateOf(left));
  const rows = passed.slice(0, 1).flatMap((best): Row[] => [
    { what: 'highest rate at which packing kept up', unit: 'bytes/s', value: rateOf(best) },
    { what: 'packed at that rate', unit: 'bytes/s', value: bytesPerSecond(best.packed, best) },
    { what: 'CPU time per record at that rate', unit: 'us', value: cpuOf(best) },
  ]);
  return [
    ...rows,
    { what: 'rates with which packing kept up', unit: 'operations', value: passed.length, target: atLeast(1) },
  ];
}
