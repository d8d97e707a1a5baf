/** What `npm run bench` takes on its command line. */
import { accessSync, constants, mkdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { GIB, MIB } from '../src/limits/limits.ts';
import { CHECKOUT } from './paths.ts';

export interface BenchOptions {
  readonly quick: boolean;
  readonly json: string | undefined;
  /** Parts of names; none means all. */
  readonly only: readonly string[];
  readonly rounds: number;
  /** Of a round with too much steal time, at most. */
  readonly repeats: number;
  readonly dir: string;
  readonly sustainedBytes: number;
  readonly ballastBytes: number;
  readonly check: boolean;
  readonly list: boolean;
  readonly help: boolean;
}

export const HELP = `usage: npm run bench -- [options]

Compares millrace with a baseline measured in the same run: the cost of a copy and a synced write on this machine.

  --quick           smoke test with tiny sizes, under a minute; its figures are meaningless
  --rounds <n>      rounds of each workload (default 7, quick 2)
  --repeats <n>     repeat a round with over 5% steal time at most this often (default 2, quick 0)
  --only <names>    run workloads whose name contains one of these comma-separated names; see --list
  --size <size>     user bytes of the sustained workload (default 8GB, quick 256MB)
  --ballast <size>  fill up to this much free memory before each workload, so that neither side pays for
                    first-touch page faults (default 64GB, which means all of it; quick 0)
  --dir <path>      working directory, on a real disk (default .data in the current directory, or the system's
                    temporary directory)
  --json <file>     write the results as JSON
  --check           compare the ratios with a run saved by --json bench/results.json; exit 1 if one is worse by
                    more than the noise
  --list            print the names of the workloads
`;

const ROUNDS_DEFAULT = 7;
const ROUNDS_QUICK = 2;
const REPEATS_DEFAULT = 2;
const SUSTAINED_DEFAULT = 8e9;
const SUSTAINED_QUICK = 256 * MIB;
export const BALLAST_DEFAULT: number = 64 * GIB;
const SIZE = /^(\d+(?:\.\d+)?) ?(B|kB|MB|GB|MiB)?$/i;
const UNITS: Readonly<Record<string, number>> = { b: 1, kb: 1e3, mb: 1e6, gb: 1e9, mib: 2 ** 20 };

/** Throws an error that says what is wrong. */
export function parseBenchOptions(args: readonly string[]): BenchOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: 'boolean', default: false },
      rounds: { type: 'string' },
      repeats: { type: 'string' },
      only: { type: 'string', multiple: true, default: [] },
      size: { type: 'string' },
      ballast: { type: 'string' },
      dir: { type: 'string' },
      json: { type: 'string' },
      check: { type: 'boolean', default: false },
      list: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const { quick } = values;
  return {
    quick,
    json: values.json,
    only: values.only.flatMap((names) => names.split(',')).filter((name) => name !== ''),
    rounds: values.rounds === undefined ? (quick ? ROUNDS_QUICK : ROUNDS_DEFAULT) : parseCount('rounds', values.rounds),
    repeats: parseRepeats(values.repeats, quick),
    dir: workingDirectory(values.dir),
    sustainedBytes: parseSize('size', values.size, quick ? SUSTAINED_QUICK : SUSTAINED_DEFAULT),
    ballastBytes: parseSize('ballast', values.ballast, quick ? 0 : BALLAST_DEFAULT),
    check: values.check,
    list: values.list,
    help: values.help,
  };
}

export function parseCount(name: string, text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`--${name} must be a positive integer, got ${JSON.stringify(text)}`);
}

export function parseRepeats(text: string | undefined, quick: boolean): number {
  if (text === undefined) return quick ? 0 : REPEATS_DEFAULT;
  if (/^\d+$/.test(text)) return Number(text);
  throw new Error(`--repeats must be a non-negative integer, got ${JSON.stringify(text)}`);
}

export function parseSize(name: string, text: string | undefined, fallback: number): number {
  if (text === undefined) return fallback;
  const match = SIZE.exec(text);
  const size = match === null ? NaN : Number(match[1]) * (UNITS[(match[2] ?? 'B').toLowerCase()] ?? NaN);
  if (Number.isFinite(size)) return Math.round(size);
  throw new Error(`--${name} must be a size such as 250MB, got ${JSON.stringify(text)}`);
}

/** The directory asked for, or one below the current directory where that can be written to. */
export function workingDirectory(asked: string | undefined): string {
  if (asked !== undefined) return resolve(asked);
  try {
    accessSync('.', constants.W_OK);
    return resolve('.data');
  } catch {
    return tmpdir();
  }
}

/** Makes the directory; its parents may be missing. */
export function makeDirectory(path: string): string {
  mkdirSync(path, { recursive: true });
  return path;
}

/** The folder of the benchmarks in the checkout, where runs that are compared with are kept. */
export const SOURCES: string = join(CHECKOUT, 'bench');
export const SAVED_RESULTS: string = join(SOURCES, 'results.json');
/** Of the last run of `bench:peers` from the current directory. */
export const lastPeerResults = (): string => join(workingDirectory(undefined), 'millrace-peers.json');
export const COMMITTED_PEER_RESULTS: string = join(SOURCES, 'peers', 'results.json');
export const COMMITTED_HEAP_RESULTS: string = join(SOURCES, 'peers', 'results-heap.json');
