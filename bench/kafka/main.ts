/** The Kafka listener, producing against `appendMany` and consuming against a mock broker. */
import { existsSync } from 'node:fs';
import { benchmark, type Command } from '../benchmark.ts';
import { count as countFlag, someOf } from '../options.ts';
import { atLeast, atMost, type Row } from '../output.ts';
import { column, inRounds } from '../rounds.ts';
import { type BrokerKind, withBroker } from './brokers.ts';
import { buildTools, CLIENT_SOURCE } from './client.ts';
import { codecCost, CODECS, writeRecords } from './codecs.ts';
import { deliveryCost } from './delivery.ts';

interface Plan {
  readonly dir: string;
  readonly rounds: number;
  /** To produce to. */
  readonly partitions: number;
  /** Of the sizes, for a quick run. */
  readonly divisor: number;
}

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
const PARTS = { produce: producing, codecs: decoding, consume: consuming, deliver: delivering };

export const command: Command = benchmark({
  about: `Runs rdkafka_performance against the listener. Producing is compared with appendMany, which stores the same
records, and consuming with librdkafka's mock broker.
Each broker is a process of its own, and is warmed up first. Except under codecs, all records have the same,
compressible value.

Producing: idempotent, acks=all, linger.ms=5, timed from the first acknowledgement.
Codecs: kcat produces JSON of 1 KiB in batches of 16 KiB, with each codec and without one.
Consuming: the mock keeps 5 MiB of a partition, so both brokers are filled with 48 partitions of 4 MB. One consumer
reads them all, timed from the first record. The store is flushed first, and its files are in the page cache.
CPU: all threads of the store's process, with the flush. appendMany gets ready-made batches of 1 MB, five at a time.
Delivering: the CPU time to take one record from kafkajs and hand it to every group, before the next is sent. Each group
is a kcat process, which uses no fetch session.`,
  obstacle: existsSync(CLIENT_SOURCE) ? undefined : `${CLIENT_SOURCE} is missing (scripts/install-services)`,
  flags: {
    only: someOf(['produce', 'codecs', 'consume', 'deliver'], 'parts to run'),
    partitions: countFlag('partitions to produce to; the client keeps about one batch of each in flight', 1),
    rounds: countFlag('runs of each measurement', 3, 1),
  },
  async run({ only, partitions, rounds, quick }, { dir, report }) {
    await buildTools(dir);
    for (const part of only)
      report(await Array.fromAsync(PARTS[part]({ dir, rounds, partitions, divisor: quick ? 4 : 1 })));
  },
});

async function* producing(plan: Plan): AsyncGenerator<Row> {
  for (const { name, bytes, count } of SIZES) {
    const [own, theirs] = await inRounds([produce, append], plan.rounds, (side) =>
      side(plan, count / plan.divisor, bytes),
    );
    const row = (key: keyof Produced, what: string, unit: Row['unit'], target: Row['target']): Row => {
      return { what, unit, value: column(own, key), baseline: column(theirs, key), target };
    };
    yield row('rate', `produce ${name}, against appendMany`, 'records/s', atLeast(RATE_TARGET));
    yield row('cpu', `produce ${name}, CPU time per record, against appendMany`, 'ns', atMost(CPU_TARGET));
  }
}

async function* decoding({ dir, rounds, divisor }: Plan): AsyncGenerator<Row> {
  const count = CODEC_COUNT / divisor;
  writeRecords(dir, count);
  for (const codec of CODECS) {
    const [value, baseline] = await inRounds([codec, 'none'], rounds, (side) => codecCost(dir, side, count));
    const what = `16 KiB of ${codec}, CPU time per record, against none`;
    yield { what, unit: 'ns', value, baseline, target: atMost(CODEC_TARGET) };
  }
}

async function* consuming(plan: Plan): AsyncGenerator<Row> {
  for (const { name, bytes } of SIZES) {
    const [value, baseline] = await inRounds(['listener', 'mock'], plan.rounds, (kind) => consume(plan, kind, bytes));
    yield {
      what: `consume ${name}, against the mock`,
      unit: 'records/s',
      value,
      baseline,
      target: atLeast(RATE_TARGET),
    };
  }
}

async function* delivering({ dir, rounds, divisor }: Plan): AsyncGenerator<Row> {
  const records = divisor === 1 ? 1_000 : 100;
  for (const { name, own, baseline: one, target } of DELIVERIES) {
    const [value, baseline] = await inRounds([own, one], rounds, (audience) => deliveryCost(dir, audience, records));
    yield { what: `${name}, CPU time per record, against one`, unit: 'ns', value, baseline, target: atMost(target) };
  }
}

type Produced = Record<'rate' | 'cpu', number>;

function produce({ dir, partitions }: Plan, count: number, bytes: number): Promise<Produced> {
  return withBroker('listener', dir, partitions, async ({ client, cpuAfter }) => {
    await client.produce(WARM_UP_COUNT, bytes);
    const before = await cpuAfter();
    const rate = await client.produce(count, bytes);
    return { rate, cpu: ((await cpuAfter()) - before) / count };
  });
}

function append({ dir, partitions }: Plan, count: number, bytes: number): Promise<Produced> {
  return withBroker('listener', dir, partitions, async ({ cpuAfter }) => {
    const [before, start] = [await cpuAfter(WARM_UP_COUNT, bytes), performance.now()];
    const cpu = ((await cpuAfter(count, bytes)) - before) / count;
    return { cpu, rate: (1_000 * count) / (performance.now() - start) };
  });
}

function consume({ dir, divisor }: Plan, kind: BrokerKind, bytes: number): Promise<number> {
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
