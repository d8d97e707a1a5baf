/** The command line of the comparison with other engines. */
import { resolve } from 'node:path';
import type { CommonOptions } from '../benchmark.ts';
import {
  checkout,
  count,
  type FlagsOf,
  kind,
  names,
  NOISE_FLAGS,
  nonNegative,
  positive,
  size,
  text,
  toggle,
} from '../options.ts';

export type PeerBenchOptions = CommonOptions &
  Record<'judged' | 'publish', boolean> &
  Record<'rounds' | 'repeats' | 'minutes' | 'capSeconds' | 'settleMinutes' | 'ballastBytes', number> &
  Record<'peerRounds' | 'seconds' | 'heapBytes', number | undefined> &
  Record<'records' | 'field' | 'against', string | undefined> &
  Record<'only' | 'skip' | 'peers', string[]>;

export const PUBLISHED_ROUNDS = 3;

/** npm runs a script in the checkout, wherever the command was typed. */
const typedPath = kind('file', 'the name of a file', (given) => {
  if (given === '') return undefined;
  return given === '-' ? given : resolve(process.env['INIT_CWD'] ?? '', given);
});

export const PEER_FLAGS: FlagsOf<Omit<PeerBenchOptions, keyof CommonOptions>> = {
  records: {
    ...typedPath(
      'run seven short workloads with the lines of this file, beside SQLite and lmdb, in about five minutes; ' +
        '- is standard input; the defaults are then --seconds 2 --repeats 0 --ballast 0',
    ),
    implies: { repeats: 0, ballastBytes: 0 },
    excludes: ['judged', 'publish', 'capSeconds', 'settleMinutes'],
  },
  field: text(
    'path',
    'with --records, also look up values of this field, such as user.id, beside SQLite and DuckDB; ' +
      'it must hold strings or integers',
  ),
  rounds: count(
    'rounds; without --publish, the trickle, at-rest, SQLite in logs and engines that acknowledge before syncing ' +
      'run only one',
    PUBLISHED_ROUNDS,
    1,
  ),
  peerRounds: count('run engines other than millrace in at most this many rounds (default all)'),
  judged: toggle('run only the judged workloads, each with the engines that can decide it, unless --peers is given'),
  against: checkout(
    'also run the millrace build in this checkout, and judge regressions against it; without it, ' +
      '--judged builds the last release from git history, and keeps it in the working directory',
  ),
  capSeconds: positive(
    'judged runs last at least 5 s and 1 GB or 5 million records; stop other engines after this many seconds, ' +
      'except behind HTTP, in jobs, in logs and in the trickle',
    10,
  ),
  seconds: positive(
    'time limit for every ingest, judged or not (default 1, quick 0.15, for those not judged); ' +
      'loading data for reads takes up to four times as long; the trickle, jobs and logs are not affected; ' +
      'also the length of HTTP runs (default 21 or 81, quick 1)',
  ),
  minutes: positive(
    'skip rounds that would probably end after this limit, and repeat none after it; ' +
      'the first round and the open loop always run',
    25,
  ),
  settleMinutes: nonNegative(
    'then spend up to this many minutes on more rounds of millrace and the other build, ' +
      'where the confidence interval of their ratio includes its limit',
    0,
  ),
  only: names('run workloads whose name contains one of these; open-loop also runs the ingest that sets its rate'),
  skip: names('leave out workloads whose name contains one of these'),
  peers: names('run engines whose name contains one of these; the baseline is named floor'),
  heapBytes: size(
    "give each engine's process this much of live objects, as an application has, and report memory above them; " +
      'the judged workloads are then scanning, following and the inbox server',
  ),
  ...NOISE_FLAGS,
  publish: {
    ...toggle(
      'run all judged workloads for at least three rounds, with no time limit and no other build, and replace ' +
        'the published results in bench/peers/results.json, or with --heap in results-heap.json',
    ),
    implies: { judged: true, minutes: Infinity },
    excludes: ['quick', 'only', 'skip', 'peers', 'peerRounds', 'seconds', 'minutes', 'against'],
  },
};
