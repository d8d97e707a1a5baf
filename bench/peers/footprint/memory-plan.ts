/** The workloads that measure peak RSS under load. */
import type { Engine } from './engines.ts';
import type { Step, Workload } from './job.ts';

export interface MemorySizes {
  readonly trickleSeconds: number;
  readonly devices: number;
  readonly inboxSeconds: number;
  readonly floodBytes: number;
  readonly openStores: number;
  readonly openSeconds: number;
  readonly closedStores: number;
  readonly closedBytes: number;
  readonly writerMegabytes: number;
  readonly kafkaBytes: number;
  readonly hurried: boolean;
}

/** A workload that is smaller than this is not judged. */
export const MEMORY_FULL: MemorySizes = {
  trickleSeconds: 25,
  devices: 20_000,
  inboxSeconds: 25,
  floodBytes: 400e6,
  openStores: 50,
  openSeconds: 45,
  closedStores: 20,
  closedBytes: 30e6,
  writerMegabytes: 150,
  kafkaBytes: 2e9,
  hurried: false,
};
export const MEMORY_QUICK: MemorySizes = {
  trickleSeconds: 0.1,
  devices: 20,
  inboxSeconds: 1,
  floodBytes: 1e6,
  openStores: 2,
  openSeconds: 0.1,
  closedStores: 3,
  closedBytes: 1e6,
  writerMegabytes: 2,
  kafkaBytes: 2e6,
  hurried: true,
};

/** The same program without a store. */
export const NO_STORE: Engine = { name: 'no store', kind: 'none', entry: '' };

const BUDGET = '128MiB';
const ROUNDS = 3;
const DEVICE_ROUNDS = 5;
/** A run that is slower than this counts as hung. */
const BYTES_PER_SECOND_MIN = 2e6;

export function memoryWorkloads(engines: readonly Engine[], sizes: MemorySizes): Workload[] {
  const builds = engines.filter(({ kind, options }) => kind === 'millrace' && options === undefined);
  const withBaseline = (some: readonly Engine[]): Engine[] => (some.length === 0 ? [] : [NO_STORE, ...some]);
  const compared = withBaseline([...builds, ...engines.filter(({ kind }) => kind === 'better-sqlite3')]);
  const each = (step: Step, some: readonly Engine[], count: number): Workload['steps'][number] => [
    step,
    ROUNDS,
    some.map((engine) => ({ engine, count })),
  ];
  const withAndWithout = builds
    .flatMap((engine) => [engine, { ...engine, name: `${engine.name}, budget`, budget: BUDGET }])
    .map((engine) => ({ engine, count: sizes.devices }));
  return [
    {
      name: 'memory-trickle',
      steps: [each('trickle', compared, sizes.trickleSeconds)],
      conditions: { seconds: sizes.trickleSeconds },
    },
    { name: 'memory-devices', steps: [['devices', DEVICE_ROUNDS, withAndWithout]] },
    { name: 'memory-inbox', steps: [each('inbox', compared, sizes.inboxSeconds)] },
    {
      name: 'memory-budget',
      steps: [each('flood', compared, sizes.floodBytes)],
      conditions: { budget: BUDGET, seconds: sizes.floodBytes / BYTES_PER_SECOND_MIN },
    },
    {
      name: 'memory-open-stores',
      steps: [each('open-stores', compared, sizes.openStores)],
      conditions: { seconds: sizes.openSeconds },
    },
    {
      name: 'memory-closed-stores',
      steps: [
        each('two-stores', withBaseline(builds), 2),
        each('closed-stores', withBaseline(builds), sizes.closedStores),
      ],
      conditions: { bytes: sizes.closedBytes },
    },
    {
      name: 'memory-reader',
      steps: [each('idle-writer', builds, sizes.writerMegabytes), each('busy-writer', builds, sizes.writerMegabytes)],
    },
    {
      name: 'memory-kafka',
      steps: [each('kafka', builds, sizes.kafkaBytes)],
      conditions: { budget: BUDGET, seconds: sizes.kafkaBytes / BYTES_PER_SECOND_MIN, hurried: sizes.hurried },
    },
  ];
}
