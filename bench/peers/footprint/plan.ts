/** The command line, and the runs that it asks for. */
import { pathToFileURL } from 'node:url';
import { checkout, chosen, count, type FlagsOf, names, sizeFrom } from '../../options.ts';
import { CHECKOUT, entryIn } from '../../paths.ts';
import { MANIFEST } from '../packages.ts';
import type { Engine } from './engines.ts';
import type { Phase, Workload } from './job.ts';
import { MEMORY_FULL, MEMORY_QUICK, memoryWorkloads } from './memory-plan.ts';

export const STREAMS_DEFAULT = 1_000_000;
/** Of the streams of `scale`. The reference, commit e1abcf2, does not survive a million. */
const REFERENCE_SHARE = 0.3;
const FULL = { streams: STREAMS_DEFAULT, burst: 131_072, single: 4_000, stores: 30, rounds: 5 };
const QUICK = { streams: 2_000, burst: 1_024, single: 20, stores: 2, rounds: 1 };

type Options = Record<'streams' | 'rounds', number> &
  Record<'seconds' | 'input', number | undefined> &
  Record<'only' | 'peers', string[]> & { against: string | undefined };

export const FOOTPRINT_FLAGS: FlagsOf<Options> = {
  against: checkout(
    'add this build as the reference; the targets on time need 0.1.0, of CPU time 0.5.0, and of memory-devices 0.6.0',
  ),
  only: names(
    'run these workloads: fixed-costs, new-store, idle, max-age, scale, first-appends, memory-trickle, ' +
      'memory-devices, memory-inbox, memory-budget, memory-open-stores, memory-closed-stores, memory-reader, ' +
      'memory-kafka; memory runs the last eight',
  ),
  peers: names('run engines whose name contains one of these: millrace, reference, lmdb, SQLite'),
  streams: count(
    'streams of scale; idle and max-age have a tenth; only the default is judged',
    FULL.streams,
    QUICK.streams,
  ),
  seconds: count(`duration of memory-trickle; less is not judged (default ${MEMORY_FULL.trickleSeconds})`),
  input: sizeFrom(MEMORY_QUICK.kafkaBytes, 'at least 2MB')('input of memory-kafka; less is not judged (default 2GB)'),
  rounds: count('at most this many rounds', FULL.rounds, QUICK.rounds),
};

export function phasesOf(options: Options & { quick: boolean }): Phase[] {
  const { quick, streams, rounds: most } = options;
  const memory = { ...(quick ? MEMORY_QUICK : MEMORY_FULL) };
  memory.trickleSeconds = options.seconds ?? memory.trickleSeconds;
  memory.kafkaBytes = options.input ?? memory.kafkaBytes;
  const engines = chosen(allEngines(options.against), options.peers);
  const atRest = allWorkloads(engines, { ...(quick ? QUICK : FULL), streams, rounds: most });
  return chosen([...atRest, ...memoryWorkloads(engines, memory)], options.only).flatMap(({ name, steps, conditions }) =>
    steps.map(([step, rounds, runs]) => ({ workload: name, step, rounds: Math.min(rounds, most), runs, conditions })),
  );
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
  const streamOptions = { ifNew: { retention: { maxAge: 30 * 86_400_000 } } };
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
