/** What `npm run bench:peers` takes on its command line. */
import { parseArgs } from 'node:util';
import { BALLAST_DEFAULT, parseCount, parseSize, workingDirectory } from '../options.ts';

export interface PeerBenchOptions {
  readonly quick: boolean;
  readonly json: string | undefined;
  /** Parts of names of workloads, and of peers; none means all. */
  readonly only: readonly string[];
  readonly peers: readonly string[];
  /** Of engines that acknowledge what is on disk; the others have one. */
  readonly rounds: number;
  /** Of each ingest. */
  readonly seconds: number;
  /** No round begins that would end later. */
  readonly minutes: number;
  readonly dir: string;
  readonly ballastBytes: number;
  readonly help: boolean;
}

export const PEER_HELP = `usage: npm run bench:peers -- [options]

Compares millrace with other storage engines and a raw-disk baseline, using the same records, in-flight limits and
machine. Rounds are interleaved, and each run has its own process.

  --quick           smoke test with tiny sizes; its figures are meaningless
  --rounds <n>      rounds (default 3, quick 1); engines that acknowledge before syncing run only one
  --seconds <n>     time limit for each ingest; loading data for reads takes up to four times as long
                    (default 1, quick 0.15)
  --minutes <n>     skip rounds that would probably end after this limit (default 25); the first always runs
  --only <names>    run workloads whose name contains one of these comma-separated names
  --peers <names>   run engines whose name contains one of these; the baseline is named floor
  --ballast <size>  fill up to this much free memory before each run (default 64GB, quick 0)
  --dir <path>      working directory, on a real disk (default .data in the current directory)
  --json <file>     write the results as JSON
`;

const ROUNDS_DEFAULT = 3;
const ROUNDS_QUICK = 1;
const SECONDS_DEFAULT = 1;
const SECONDS_QUICK = 0.15;
const MINUTES_DEFAULT = 25;

/** Throws an error that says what is wrong. */
export function parsePeerOptions(args: readonly string[]): PeerBenchOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: 'boolean', default: false },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      minutes: { type: 'string' },
      only: { type: 'string', multiple: true, default: [] },
      peers: { type: 'string', multiple: true, default: [] },
      ballast: { type: 'string' },
      dir: { type: 'string' },
      json: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const { quick } = values;
  return {
    quick,
    json: values.json,
    only: split(values.only),
    peers: split(values.peers),
    rounds: values.rounds === undefined ? (quick ? ROUNDS_QUICK : ROUNDS_DEFAULT) : parseCount('rounds', values.rounds),
    seconds: parsePositive('seconds', values.seconds, quick ? SECONDS_QUICK : SECONDS_DEFAULT),
    minutes: parsePositive('minutes', values.minutes, MINUTES_DEFAULT),
    dir: workingDirectory(values.dir),
    ballastBytes: parseSize('ballast', values.ballast, quick ? 0 : BALLAST_DEFAULT),
    help: values.help,
  };
}

function parsePositive(name: string, text: string | undefined, fallback: number): number {
  const value = text === undefined ? fallback : Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new Error(`--${name} must be a positive number, got ${JSON.stringify(text)}`);
}

function split(names: readonly string[]): string[] {
  return names.flatMap((name) => name.split(',')).filter((name) => name !== '');
}
