/** What `npm run bench:peers` takes on its command line. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { BALLAST_DEFAULT, parseCount, parseRepeats, parseSize, workingDirectory } from '../options.ts';
import { entryIn } from './adapters/millrace.ts';

export interface PeerBenchOptions {
  readonly quick: boolean;
  readonly json: string | undefined;
  /** The file of the user's own records. */
  readonly records: string | undefined;
  /** The results replace the published ones. */
  readonly publish: boolean;
  /** Parts of names of workloads, and of peers; none means all. */
  readonly only: readonly string[];
  readonly peers: readonly string[];
  /** Parts of names of workloads that are left out. */
  readonly skip: readonly string[];
  /** Of engines that acknowledge what is on disk; the others have one. */
  readonly rounds: number;
  /** Of engines other than millrace, at most. */
  readonly peerRounds: number;
  /** Of a run with too much steal time, at most. */
  readonly repeats: number;
  /** Only the judged workloads. */
  readonly judged: boolean;
  /** The checkout of another millrace build. */
  readonly against: string | undefined;
  /** The time limit of every ingest, judged or not. */
  readonly seconds: number | undefined;
  /** The time limit of other engines in judged runs. */
  readonly capSeconds: number;
  /** No round begins that would end later. */
  readonly minutes: number;
  /** Of further rounds for verdicts against the reference that are in doubt. */
  readonly settleMinutes: number;
  readonly dir: string;
  readonly ballastBytes: number;
  /** Of the live objects that each engine's process holds. */
  readonly heapBytes: number | undefined;
  readonly help: boolean;
}

export const PEER_HELP = `usage: npm run bench:peers -- [options]

Compares millrace with other storage engines and a raw-disk baseline, using the same records, in-flight limits and
machine. The engines take turns in rotating order, and each run has its own process. The results are saved for
npm run bench:report. Relative paths start at the checkout, except that of --records, which starts where you are.

  --records <file>  run six short workloads with the lines of this file, beside SQLite and lmdb, in about four
                    minutes; - is standard input; the defaults are then --seconds 2 --repeats 0 --ballast 0
  --quick           smoke test with tiny sizes; its figures are meaningless
  --rounds <n>      rounds (default 3, quick 1); without --publish, the trickle and engines that acknowledge
                    before syncing run only one
  --peer-rounds <n> run engines other than millrace in at most this many rounds (default all)
  --repeats <n>     repeat an engine's round with over 5% steal time at most this often (default 2, quick 0)
  --judged          run only the judged workloads, each with the engines that can decide it, unless --peers is given
  --against <dir>   also run the millrace build in this checkout, and judge regressions against it; without it,
                    --judged builds the last release from git history, and keeps it in the working directory
  --cap <n>         judged runs last at least 5 s and 1 GB or 5 million records; stop other engines after this many
                    seconds (default 10), except behind HTTP, in jobs and in the trickle
  --seconds <n>     time limit for every ingest, judged or not (default 1, quick 0.15, for those not judged);
                    loading data for reads takes up to four times as long; the trickle and jobs are not affected;
                    also the length of HTTP runs (default 21 or 81, quick 1)
  --minutes <n>     skip rounds that would probably end after this limit (default 25), and repeat none after it;
                    the first round and the open loop always run
  --settle <n>      then spend up to this many minutes on more rounds of millrace and the other build, where the
                    confidence interval of their ratio includes its limit (default none)
  --only <names>    run workloads whose name contains one of these comma-separated names; open-loop also runs
                    the ingest that sets its rate
  --skip <names>    leave out workloads whose name contains one of these
  --peers <names>   run engines whose name contains one of these; the baseline is named floor
  --heap <size>     give each engine's process this much of live objects, as an application has, and report memory
                    above them; the judged workloads are then scanning, following and the inbox server
  --ballast <size>  fill up to this much free memory before each run (default 64GB, quick 0)
  --dir <path>      working directory, on a real disk (default .data in the checkout)
  --json <file>     also write the results to this file
  --publish         run all judged workloads for at least three rounds, with no time limit and no other build, and
                    replace the published results in bench/peers/results.json, or with --heap in results-heap.json
`;

const ROUNDS_DEFAULT = 3;
const ROUNDS_QUICK = 1;
const CAP_SECONDS_DEFAULT = 10;
const MINUTES_DEFAULT = 25;

/** Throws an error that says what is wrong. */
export function parsePeerOptions(args: readonly string[]): PeerBenchOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: 'boolean', default: false },
      rounds: { type: 'string' },
      'peer-rounds': { type: 'string' },
      repeats: { type: 'string' },
      judged: { type: 'boolean', default: false },
      against: { type: 'string' },
      cap: { type: 'string' },
      seconds: { type: 'string' },
      minutes: { type: 'string' },
      settle: { type: 'string' },
      only: { type: 'string', multiple: true, default: [] },
      skip: { type: 'string', multiple: true, default: [] },
      peers: { type: 'string', multiple: true, default: [] },
      ballast: { type: 'string' },
      heap: { type: 'string' },
      dir: { type: 'string' },
      json: { type: 'string' },
      records: { type: 'string' },
      publish: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const { quick, publish, records } = values;
  const refuse = (flag: keyof typeof values, others: readonly (keyof typeof values)[]): void => {
    const given = (name: keyof typeof values): boolean => args.some((word) => word.split('=')[0] === `--${name}`);
    const other = given(flag) ? others.find(given) : undefined;
    if (other !== undefined) throw new Error(`--${flag} must not be combined with --${other}`);
  };
  refuse('records', ['judged', 'publish', 'cap', 'settle']);
  refuse('publish', ['quick', 'only', 'skip', 'peers', 'peer-rounds', 'seconds', 'minutes', 'against']);
  if (publish && Number(values.rounds) < ROUNDS_DEFAULT)
    throw new Error(`--publish needs ${ROUNDS_DEFAULT} rounds or more`);
  if (records === '') throw new Error('--records must name a file');
  const isShort = quick || records !== undefined;
  return {
    quick,
    json: values.json,
    // npm runs a script in the checkout, wherever the command was typed.
    records: records === undefined || records === '-' ? records : resolve(process.env['INIT_CWD'] ?? '', records),
    publish,
    only: split(values.only),
    skip: split(values.skip),
    peers: split(values.peers),
    rounds: values.rounds === undefined ? (quick ? ROUNDS_QUICK : ROUNDS_DEFAULT) : parseCount('rounds', values.rounds),
    peerRounds: values['peer-rounds'] === undefined ? Infinity : parseCount('peer-rounds', values['peer-rounds']),
    repeats: parseRepeats(values.repeats, isShort),
    judged: values.judged || publish,
    against: parseCheckout(values.against),
    seconds: parsePositive('seconds', values.seconds),
    capSeconds: parsePositive('cap', values.cap) ?? CAP_SECONDS_DEFAULT,
    minutes: parsePositive('minutes', values.minutes) ?? (publish ? Infinity : MINUTES_DEFAULT),
    settleMinutes: parsePositive('settle', values.settle) ?? 0,
    dir: workingDirectory(values.dir),
    ballastBytes: parseSize('ballast', values.ballast, isShort ? 0 : BALLAST_DEFAULT),
    heapBytes: values.heap === undefined ? undefined : parseSize('heap', values.heap, 0),
    help: values.help,
  };
}

export function parseCheckout(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const dir = resolve(text);
  if (existsSync(entryIn(dir))) return dir;
  throw new Error(
    `--against must be a built millrace checkout, but ${entryIn(dir)} is missing: run npm run build there`,
  );
}

function parsePositive(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new Error(`--${name} must be a positive number, got ${JSON.stringify(text)}`);
}

export function split(names: readonly string[]): string[] {
  return names.flatMap((name) => name.split(',')).filter((name) => name !== '');
}

/** The items whose name contains one of `parts`; all of them without parts. */
export function chosen<Item extends { readonly name: string }>(
  items: readonly Item[],
  parts: readonly string[],
): Item[] {
  const found = items.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
  if (found.length > 0) return found;
  throw new Error(`nothing has ${parts.join(' or ')} in its name: ${items.map(({ name }) => name).join(', ')}`);
}
