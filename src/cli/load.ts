/** `millrace load`: what a machine can take, and how long it takes for it. */
import { closeSync, existsSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import {
  parseBytes,
  parseDirectory,
  parseLimit,
  parsePositive,
  parsePositiveSeconds,
  parseSeconds,
} from './arguments.ts';
import { examples } from './help.ts';
import { warnIgnored } from './ignored-options.ts';
import { interruptible } from './interruption.ts';
import { type LoadSettings, PROFILES, type ProfileName, STAMP_BYTES } from './load/settings.ts';
import { note, print, printJson } from './output.ts';
import { startProgress } from './progress.ts';
import { asUsage, EXIT, usageError } from './failure.ts';

interface LoadOptions {
  readonly profile: ProfileName;
  readonly rate: number;
  readonly lowRate?: number;
  readonly seconds: number;
  readonly warmUp: number;
  readonly period: number;
  readonly size: number;
  readonly batch: number;
  readonly streams: number;
  readonly producers: number;
  readonly publishers?: true;
  readonly threads: number;
  readonly followers: number;
  readonly keys: number;
  readonly eagerCompaction?: true;
  readonly slots?: number;
  readonly slotBytes?: number;
  readonly preallocate?: true;
  readonly maxInFlight: number;
  readonly report?: string;
  readonly remove?: true;
  readonly json?: true;
}

const RATE_DEFAULT = 10_000;
const SECONDS_DEFAULT = 10;
const PERIOD_DEFAULT = 4;
const IN_FLIGHT_DEFAULT = 65_536;
/** Of the rate, where none is given. */
const LOW_SHARE = 0.1;

export function loadCommand(): Command {
  return new Command('load')
    .summary('run a load test on this machine')
    .description(
      'Sends records at a fixed rate without waiting for acknowledgements. Reports the latency from each ' +
        "record's scheduled time until it is durable, and until a follower has read it. Creates the store and " +
        'keeps it for further tests. The verdict is "did not keep up" below 95 % of the asked rate, above 1 s of ' +
        'latency at p99, or with a growing backlog. Exit code 1 only if a record was rejected, never sent or ' +
        'never acknowledged.',
    )
    .argument('<dir>', 'directory of the store, on the disk to test', parseDirectory)
    .addOption(
      new Option('--profile <name>', 'shape of the load: steady, ramp or burst').choices(PROFILES).default('steady'),
    )
    .option('--rate <n>', 'records per second; the peak rate of ramps and bursts', parsePositive, RATE_DEFAULT)
    .option(
      '--low-rate <n>',
      'initial rate of ramps, and rate between bursts (default: a tenth of --rate)',
      parsePositive,
    )
    .option(
      '--seconds <n>',
      'duration of the measurement: seconds, or with a unit such as 5m',
      parsePositiveSeconds,
      SECONDS_DEFAULT,
    )
    .option('--warm-up <n>', 'seconds of warm-up, which are not measured', parseSeconds, 1)
    .option('--period <n>', 'seconds from one burst to the next', parsePositiveSeconds, PERIOD_DEFAULT)
    .option('--size <size>', 'record size, such as 100 or 4KiB', parseBytes, 1_024)
    .option('--batch <n>', 'maximum records per appendMany call', parsePositive, 1)
    .option('--streams <n>', 'streams', parsePositive, 1)
    .option('--producers <n>', 'number of producers, which share the rate', parsePositive, 1)
    .option('--publishers', 'send through publishers, whose records are deduplicated')
    .option('--threads <n>', "producer threads, each with its own lane; 0 uses the store's thread", parseLimit, 0)
    .option('--followers <n>', 'number of consumers, each following one stream', parseLimit, 1)
    .option('--keys <n>', 'distinct keys, in streams compacted by key; 0 for no keys', parseLimit, 0)
    .option('--eager-compaction', 'merge segments after seconds instead of minutes')
    .option('--slots <n>', "ring slots (default: 4, or the store's setting)", parsePositive)
    .option('--slot-bytes <size>', "slot size (default: 32 MiB, or the store's setting)", parseBytes)
    .option('--preallocate', 'give the WAL files their full size at open, instead of growing them on demand')
    .option('--max-in-flight <n>', 'maximum unacknowledged records', parsePositive, IN_FLIGHT_DEFAULT)
    .option('--report <file>', 'write an HTML report with plots')
    .option('--remove', 'delete the directory afterwards, if this command created it')
    .option('--json', 'print the result, samples included, as a JSON object')
    .addHelpText(
      'after',
      examples(
        'millrace load ./data-load --rate 50000 --seconds 30 --report load.html',
        'millrace load ./data-load --profile ramp --rate 500000 --batch 256',
        'millrace load ./data-load --streams 1000 --producers 16 --publishers --followers 4',
        'millrace load ./data-load --threads 2 --streams 2 --rate 200000 --batch 64',
        'millrace load ./data-load --keys 10000 --eager-compaction --seconds 60 --remove',
      ),
    )
    .action((dir: string, options: LoadOptions, command: Command) => {
      warnOfIgnored(dir, options, command.getOptionValueSource('period') === 'cli');
      return load(dir, options);
    });
}

async function load(dir: string, options: LoadOptions): Promise<void> {
  checkOptions(options);
  if (options.report !== undefined) checkReport(options.report);
  const made = !existsSync(dir);
  try {
    await asUsage(() => measure(settingsOf(dir, options), options));
  } finally {
    if (made && options.remove === true) rmSync(dir, { recursive: true, force: true });
  }
}

async function measure(settings: LoadSettings, { report, json }: LoadOptions): Promise<void> {
  // Loaded here: no other command needs them.
  const { runLoad } = await import('./load/run.ts');
  const { sampleText, loadText } = await import('./load/text.ts');
  const { isComplete } = await import('./load/result.ts');
  const { recordsDue, segmentsOf } = await import('./load/profile.ts');
  const { recordBytes } = settings;
  const progress = startProgress('load', Math.round(recordsDue(segmentsOf(settings), Infinity)) * recordBytes);
  let acknowledged = 0;
  const result = await interruptible((signal) =>
    runLoad(settings, {
      command: ['millrace', ...process.argv.slice(2)].join(' '),
      signal,
      foundDiskless: () => warnOfWalOptions(settings, json),
      sampled: (sample, records) => {
        acknowledged += records;
        progress.update(acknowledged * recordBytes, sampleText(sample));
      },
    }),
  ).finally(() => {
    progress.end();
  });
  await (json === true ? printJson(result) : print(loadText(result)));
  if (!isComplete(result)) process.exitCode = EXIT.failed;
  if (report === undefined) return;
  const { loadPage } = await import('./load/page.ts');
  writeFileSync(report, loadPage(result));
  note(`the report is ${resolve(report)}`, json === true);
}

function warnOfIgnored(dir: string, { profile, lowRate, remove, json }: LoadOptions, hasPeriod: boolean): void {
  if (lowRate !== undefined && profile === 'steady') warnIgnored('--low-rate', 'without --profile ramp or burst', json);
  if (hasPeriod && profile !== 'burst') warnIgnored('--period', 'without --profile burst', json);
  if (remove === true && existsSync(dir)) warnIgnored('--remove', 'because the directory exists already', json);
}

function warnOfWalOptions({ slots, slotBytes, preallocate }: LoadSettings, json: true | undefined): void {
  const reason = 'because the store is diskless';
  if (slots !== undefined) warnIgnored('--slots', reason, json);
  if (slotBytes !== undefined) warnIgnored('--slot-bytes', reason, json);
  if (preallocate) warnIgnored('--preallocate', reason, json);
}

/** What no single option can tell. */
function checkOptions({ size, threads, streams, publishers }: LoadOptions): void {
  const problem =
    size < STAMP_BYTES
      ? `--size must be at least ${STAMP_BYTES} bytes, because each record carries its scheduled time.`
      : threads > streams
        ? `Each thread needs its own stream: use --streams ${threads} or more with --threads ${threads}.`
        : threads > 0 && publishers === true
          ? "Publishers run in the store's thread: omit --threads or --publishers."
          : undefined;
  if (problem !== undefined) throw new InvalidArgumentError(problem);
}

/** Before the test: what it found would be lost. */
function checkReport(path: string): void {
  const isNew = !existsSync(path);
  try {
    closeSync(openSync(path, 'a'));
    if (isNew) rmSync(path);
  } catch (error) {
    throw usageError(`the report cannot be written (${String(error)}): pass a writable file to --report`);
  }
}

function settingsOf(dir: string, options: LoadOptions): LoadSettings {
  const { rate, lowRate = Math.max(1, Math.round(rate * LOW_SHARE)) } = options;
  return {
    dir,
    profile: options.profile,
    rate,
    lowRate,
    seconds: options.seconds,
    warmUpSeconds: options.warmUp,
    period: options.period,
    recordBytes: options.size,
    batch: options.batch,
    streams: options.streams,
    producers: options.producers,
    publishers: options.publishers === true,
    threads: options.threads,
    followers: options.followers,
    keys: options.keys,
    eagerCompaction: options.eagerCompaction === true,
    slots: options.slots,
    slotBytes: options.slotBytes,
    preallocate: options.preallocate === true,
    maxInFlight: options.maxInFlight,
  };
}
