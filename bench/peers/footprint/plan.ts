/** The command line of `npm run bench:footprint`, and the runs that it asks for. */
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { parseCount, parseSize, workingDirectory } from '../../options.ts';
import { entryIn } from '../adapters/millrace.ts';
import { chosen, parseCheckout, split } from '../options.ts';
import { MANIFEST } from '../packages.ts';
import type { Conditions, Step } from './child.ts';
import type { Engine } from './engines.ts';
import { MEMORY_FULL, MEMORY_QUICK, memoryWorkloads } from './memory-plan.ts';
import { CHECKOUT } from '../../paths.ts';

export const FOOTPRINT_HELP = `usage: npm run bench:footprint -- [options]

Measures the disk, memory and start-up time of a small store and of one with many streams, beside lmdb and SQLite.
On Linux, the memory workloads measure peak RSS under load, in three rounds, or five for memory-devices.
memory-inbox needs wrk.

  --against <dir>   add the build in another millrace checkout as the reference; the targets on time need 0.1.0,
                    those of CPU time 0.5.0, and those of memory-devices 0.6.0
  --only <names>    run these comma-separated workloads: fixed-costs, new-store, idle, max-age, scale, first-appends,
                    memory-trickle, memory-devices, memory-inbox, memory-budget, memory-open-stores,
                    memory-closed-stores, memory-reader, memory-kafka; memory runs the last eight
  --peers <names>   run engines whose name contains one of these: millrace, reference, lmdb, SQLite
  --streams <n>     streams of scale (default 1000000); idle and max-age have a tenth. Others are not judged
  --seconds <n>     duration of memory-trickle (default 25). Less is not judged
  --input <size>    input of memory-kafka (default 2GB). Less is not judged
  --rounds <n>      at most this many rounds (default 5)
  --quick           smoke test with tiny sizes; its figures are meaningless
  --dir <path>      working directory, on a real disk (default .data in the current directory)
  --json <file>     write all samples as JSON
`;

export const STREAMS_DEFAULT = 1_000_000;
/** Of the streams of `scale`. The reference, commit e1abcf2, does not survive a million. */
const REFERENCE_SHARE = 0.3;
const ROUNDS_DEFAULT = 5;
const FULL = { streams: STREAMS_DEFAULT, burst: 131_072, single: 4_000, stores: 30, rounds: ROUNDS_DEFAULT };
const QUICK = { streams: 2_000, burst: 1_024, single: 20, stores: 2, rounds: 1 };

/** Rounds of one step, in which the engines take turns. A `reopen` finds the store of the phase before it. */
export interface Phase {
  readonly workload: string;
  readonly step: Step;
  readonly rounds: number;
  readonly runs: readonly { readonly engine: Engine; readonly count: number }[];
  readonly conditions?: Conditions | undefined;
}

export interface Workload {
  readonly name: string;
  readonly steps: readonly [step: Step, rounds: number, runs: Phase['runs']][];
  readonly conditions?: Conditions;
}

export interface Plan {
  readonly phases: readonly Phase[];
  readonly streams: number;
  readonly dir: string;
  readonly json: string | undefined;
  readonly quick: boolean;
  readonly help: boolean;
}

/** Throws an error that says what is wrong. */
export function parsePlan(args: readonly string[]): Plan {
  const { values } = parseArgs({
    args: [...args],
    options: {
      against: { type: 'string' },
      only: { type: 'string', multiple: true, default: [] },
      peers: { type: 'string', multiple: true, default: [] },
      streams: { type: 'string' },
      seconds: { type: 'string' },
      input: { type: 'string' },
      rounds: { type: 'string' },
      quick: { type: 'boolean', default: false },
      dir: { type: 'string' },
      json: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const { quick, json, help } = values;
  const sizes = { ...(quick ? QUICK : FULL) };
  if (values.streams !== undefined) sizes.streams = parseCount('streams', values.streams);
  if (values.rounds !== undefined) sizes.rounds = parseCount('rounds', values.rounds);
  const memory = { ...(quick ? MEMORY_QUICK : MEMORY_FULL) };
  if (values.seconds !== undefined) memory.trickleSeconds = parseCount('seconds', values.seconds);
  memory.kafkaBytes = parseSize('input', values.input, memory.kafkaBytes);
  if (memory.kafkaBytes < MEMORY_QUICK.kafkaBytes) throw new Error(`--input must be at least 2MB, got ${values.input}`);
  const engines = chosen(allEngines(parseCheckout(values.against)), split(values.peers));
  const workloads = [...allWorkloads(engines, sizes), ...memoryWorkloads(engines, memory)];
  const phases = chosen(workloads, split(values.only)).flatMap(({ name, steps, conditions }) =>
    steps.map(([step, rounds, runs]) => ({
      workload: name,
      step,
      rounds: Math.min(rounds, sizes.rounds),
      runs,
      conditions,
    })),
  );
  return { phases, streams: sizes.streams, dir: workingDirectory(values.dir), json, quick, help };
}

function allEngines(against: string | undefined): Engine[] {
  const build = (name: string, checkout: string): Engine => ({
    name,
    kind: 'millrace',
    entry: pathToFileURL(entryIn(checkout)).href,
  });
  return [
    build('millrace', CHECKOUT),
    { ...build('millrace, preallocated', CHECKOUT), options: { wal: { preallocate: true } } },
    ...(against === undefined ? [] : [build('reference', against)]),
    { name: 'lmdb', kind: 'lmdb', entry: MANIFEST },
    { name: 'SQLite', kind: 'better-sqlite3', entry: MANIFEST },
  ];
}

function allWorkloads(engines: readonly Engine[], sizes: typeof FULL): Workload[] {
  const { streams, burst, single, stores, rounds } = sizes;
  const defaults = engines.filter(({ options }) => options === undefined);
  const builds = engines.filter(({ kind }) => kind === 'millrace');
  const each = (some: readonly Engine[], count: number): Phase['runs'] => some.map((engine) => ({ engine, count }));
  const few = each(defaults, Math.ceil(streams / 10));
  const many = defaults.map((engine) => ({
    engine,
    count: engine.name === 'reference' ? Math.ceil(streams * REFERENCE_SHARE) : streams,
  }));
  const held = few.filter(({ engine }) => engine.kind === 'millrace');
  const streamOptions = { retention: { maxAge: 30 * 86_400_000 } };
  const expiring = held.map(({ engine, count }) => ({ engine: { ...engine, streamOptions }, count }));
  const commands = defaults.filter(({ kind }) => kind === 'millrace');
  const own = defaults.filter(({ name }) => name === 'millrace');
  return [
    {
      name: 'fixed-costs',
      steps: [
        ['in-turn', rounds, each(defaults, stores)],
        ['temporary', rounds, each(own, stores)],
        ['open', rounds, each(defaults, 1)],
        ['ingest', rounds, each(commands, 1)],
      ],
    },
    {
      name: 'new-store',
      steps: [
        ['bare', rounds, each(defaults.slice(0, 1), 0)],
        ['open', rounds, each(defaults, 1)],
      ],
    },
    {
      name: 'idle',
      steps: [
        ['create', 3, few],
        ['reopen', rounds, few],
        ['hold', 3, held],
      ],
    },
    {
      name: 'max-age',
      steps: [
        ['create', 3, expiring],
        ['reopen', rounds, expiring],
      ],
    },
    {
      name: 'scale',
      steps: [
        ['create', 3, many],
        ['reopen', 3, many],
      ],
    },
    {
      name: 'first-appends',
      steps: [
        ['burst', rounds, each(builds, burst)],
        ['single', rounds, each(builds, single)],
      ],
    },
  ];
}
