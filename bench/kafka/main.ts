/** `npm run bench:kafka`: the Kafka listener, producing against `appendMany` and consuming against a mock broker. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { parseCount, workingDirectory } from '../options.ts';
import { makeScratch } from '../scratch.ts';
import { rotated, spreadOf } from '../statistics.ts';
import { type BrokerKind, withBroker } from './brokers.ts';
import { buildTools, CLIENT_SOURCE } from './client.ts';
import { codecCost, CODECS, writeRecords } from './codecs.ts';
import { type Audience, deliveryCost } from './delivery.ts';

const HELP = `usage: npm run bench:kafka -- [options]

Runs rdkafka_performance against the listener. Producing is compared with appendMany, which stores the same records,
and consuming with librdkafka's mock broker.
Each broker is a process of its own, and is warmed up first. Except under codecs, all records have the same,
compressible value.

Producing: idempotent, acks=all, linger.ms=5, timed from the first acknowledgement.
Codecs: kcat produces JSON of 1 KiB in batches of 16 KiB, with each codec and without one.
Consuming: the mock keeps 5 MiB of a partition, so both brokers are filled with 48 partitions of 4 MB. One consumer
reads them all, timed from the first record. The store is flushed first, and its files are in the page cache.
CPU: all threads of the store's process, with the flush. appendMany gets ready-made batches of 1 MB, five at a time.
Delivering: the CPU time to take one record from kafkajs and hand it to every group, before the next is sent. Each group
is a kcat process, which uses no fetch session.

  --only <part>     produce, codecs, consume or deliver
  --partitions <n>  partitions to produce to (default 1); the client keeps about one batch of each in flight
  --runs <n>        runs of each measurement, of which the median counts (default 3)
  --quick           one small run, which only shows that the benchmark works
  --dir <path>      working directory, on a real disk (default .data in the current directory)
`;

const SIZES = [
  { name: '100 B', bytes: 100, count: 3_000_000 },
  { name: '1 KiB', bytes: 1024, count: 900_000 },
];
const PARTITIONS = 48;
const PARTITION_BYTES = 4_000_000;
const WARM_UP_COUNT = 300_000;
const RATE_TARGET = 0.6;
const CPU_TARGET = 1.5;
const CODEC_COUNT = 100_000;
const CODEC_TARGET = 1.5;
const DELIVERIES = [
  { name: '1,000 quiet partitions', own: { quiet: 1_000, groups: 1 }, baseline: { quiet: 1, groups: 1 }, target: 2.5 },
  { name: '20 groups', own: { quiet: 0, groups: 20 }, baseline: { quiet: 0, groups: 1 }, target: 5 },
];
const PARTS = {
  produce: measureProducing,
  codecs: measureCodecs,
  consume: measureConsuming,
  deliver: measureDelivering,
};

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '3' },
    partitions: { type: 'string', default: '1' },
    quick: { type: 'boolean', default: false },
    only: { type: 'string' },
    dir: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
const runs = values.quick ? 1 : parseCount('runs', values.runs);
const producedPartitions = parseCount('partitions', values.partitions);
const divisor = values.quick ? 4 : 1;
const parts = Object.entries(PARTS).filter(([name]) => name === (values.only ?? name));
if (parts.length === 0) throw new Error(`--only must be one of ${Object.keys(PARTS).join(', ')}`);
if (values.help) process.stdout.write(HELP);
else if (!existsSync(CLIENT_SOURCE))
  process.stdout.write(`skipped: ${CLIENT_SOURCE} is missing (scripts/install-services)\n`);
else await measure(makeScratch(workingDirectory(values.dir), 'kafka-'));

async function measure(dir: string): Promise<void> {
  await buildTools(dir);
  print('', 'listener', 'baseline', 'ratio', 'range', 'target', '');
  for (const [, part] of parts) await part(dir);
}

async function measureDelivering(dir: string): Promise<void> {
  const cost = (audience: Audience): Promise<number> => deliveryCost(dir, audience, values.quick ? 100 : 1_000);
  for (const { name, own, baseline, target } of DELIVERIES) {
    compare(`${name}, CPU ns/record, against one`, ...(await inTurns(own, baseline, cost)), '<=', target);
  }
}

async function measureProducing(dir: string): Promise<void> {
  for (const { name, bytes, count } of SIZES) {
    const sides = await inTurns(produce, append, (side) => side(dir, count / divisor, bytes));
    const columns = (key: keyof Produced): [number[], number[]] => [
      sides[0].map((round) => round[key]),
      sides[1].map((round) => round[key]),
    ];
    compare(`produce ${name}, records/s, against appendMany`, ...columns('rate'), '>=', RATE_TARGET);
    compare(`produce ${name}, CPU ns/record, against appendMany`, ...columns('cpu'), '<=', CPU_TARGET);
  }
}

async function measureCodecs(dir: string): Promise<void> {
  const count = CODEC_COUNT / divisor;
  writeRecords(dir, count);
  for (const codec of CODECS) {
    const costs = await inTurns(codec, 'none', (side) => codecCost(dir, side, count));
    compare(`16 KiB of ${codec}, CPU ns/record, against none`, ...costs, '<=', CODEC_TARGET);
  }
}

async function measureConsuming(dir: string): Promise<void> {
  for (const { name, bytes } of SIZES) {
    const rates = await inTurns<BrokerKind, number>('listener', 'mock', (kind) => consume(kind, dir, bytes));
    compare(`consume ${name}, records/s, against the mock`, ...rates, '>=', RATE_TARGET);
  }
}

type Produced = Record<'rate' | 'cpu', number>;

function produce(dir: string, count: number, bytes: number): Promise<Produced> {
  return withBroker('listener', dir, producedPartitions, async ({ client, cpuAfter }) => {
    await client.produce(WARM_UP_COUNT, bytes);
    const before = await cpuAfter();
    const rate = await client.produce(count, bytes);
    return { rate, cpu: ((await cpuAfter()) - before) / count };
  });
}

function append(dir: string, count: number, bytes: number): Promise<Produced> {
  return withBroker('listener', dir, producedPartitions, async ({ cpuAfter }) => {
    const [before, start] = [await cpuAfter(WARM_UP_COUNT, bytes), performance.now()];
    const cpu = ((await cpuAfter(count, bytes)) - before) / count;
    return { cpu, rate: (1_000 * count) / (performance.now() - start) };
  });
}

function consume(kind: BrokerKind, dir: string, bytes: number): Promise<number> {
  const partitions = PARTITIONS / divisor;
  const each = Math.floor(PARTITION_BYTES / bytes);
  return withBroker(kind, dir, partitions, async ({ client, cpuAfter }) => {
    for (let first = 0; first < partitions; first += 6) {
      await Promise.all(Array.from({ length: 6 }, (_, index) => client.fill(first + index, each, bytes)));
    }
    if (kind === 'listener') await cpuAfter();
    await client.consume(partitions, partitions * each);
    return client.consume(partitions, partitions * each);
  });
}

/** The results of each side, by round. */
async function inTurns<Side, T>(own: Side, baseline: Side, run: (side: Side) => Promise<T>): Promise<[T[], T[]]> {
  const results: [T[], T[]] = [[], []];
  for (let round = 1; round <= runs; round += 1)
    for (const index of rotated([0, 1] as const, round)) results[index].push(await run(index === 0 ? own : baseline));
  return results;
}

function compare(name: string, own: number[], baseline: number[], relation: '>=' | '<=', target: number): void {
  const medians = [spreadOf(own).median, spreadOf(baseline).median] as const;
  const ratio = medians[0] / medians[1];
  const { min, max } = spreadOf(own.map((value, index) => value / baseline[index]!));
  const isMet = relation === '>=' ? ratio >= target : ratio <= target;
  const figures = medians.map((value) => Math.round(value).toLocaleString('en-US'));
  print(
    name,
    ...figures,
    ratio.toFixed(2),
    `${min.toFixed(2)}-${max.toFixed(2)}`,
    `${relation} ${target}`,
    isMet ? 'met' : 'MISSED',
  );
}

function print(name: string, ...cells: string[]): void {
  process.stdout.write(`${name.padEnd(50)}${cells.map((cell) => cell.padStart(11)).join('')}\n`);
}
