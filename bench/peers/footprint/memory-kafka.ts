/** The peak RSS of `serve` with a Kafka listener, a replica and a compacted topic. The child is its client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import kafkajs from 'kafkajs';
import { recordPool } from '../../../src/products/load/records.ts';
import type { StoreStats } from '../../../src/index.ts';
import { KIB } from '../../../src/limits/limits.ts';
import { runClosedLoop } from '../../closed-loop.ts';
import type { Values } from '../../workload.ts';
import type { FootprintJob } from './job.ts';
import { peakOf } from './peak.ts';

const TOPIC = 'prices';
const PARTITIONS = 4;
const KEYS_MAX = 100_000;
/** A smaller input has fewer keys, so that key compaction has records to drop. */
const RECORDS_PER_KEY_MIN = 4;
/** About 1 MB in each of five requests, as librdkafka's idempotent producer at most. */
const REQUEST_RECORDS = 900;
const IN_FLIGHT = 5;
const CONFIGS = [
  { name: 'cleanup.policy', value: 'compact' },
  // Without it, flushed objects wait 15 to 30 minutes for their first key compaction.
  { name: 'max.compaction.lag.ms', value: '1000' },
];
/** Of a request, and of the background work after the last one. */
const TIMEOUT = 120_000;
const POLL_INTERVAL = 250;

interface Addresses {
  readonly url: string;
  readonly kafka: string;
}

/** `count` is the bytes of the values. */
export async function serveKafka(job: FootprintJob): Promise<Values> {
  const { engine, dir } = job;
  const command = [fileURLToPath(new URL('cli.js', engine.entry)), 'serve', join(dir, 'store'), '--json'];
  const listeners = ['--host', '127.0.0.1', '--port', '0', '--kafka', '0'];
  const replica = ['--replica', join(dir, 'replica'), '--replica-interval', '1s'];
  const server = spawn(process.execPath, [...command, ...listeners, ...replica], {
    env: { ...process.env, MILLRACE_TOKEN: undefined },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(server, 'exit');
  process.once('exit', () => server.kill('SIGKILL'));
  process.once('SIGTERM', () => process.exit(1));
  try {
    const line = await createInterface(server.stdout)[Symbol.asyncIterator]().next();
    if (line.done === true) throw new Error('serve ended before it listened');
    return await measure(server.pid!, JSON.parse(line.value) as Addresses, job);
  } finally {
    server.kill('SIGKILL');
    await ended;
  }
}

async function measure(pid: number, { url, kafka }: Addresses, job: FootprintJob): Promise<Values> {
  const records = Math.ceil(job.count / KIB);
  const stats = async (): Promise<StoreStats> => (await (await fetch(`${url}/v1/stats`)).json()) as StoreStats;
  const keys = Math.min(KEYS_MAX, Math.ceil(records / RECORDS_PER_KEY_MIN));
  const idlePeak = peakOf(pid);
  const seconds = await produce(kafka, records, keys);
  const input = { inputPeak: peakOf(pid), inputKeyCompactions: (await stats()).compaction!.jobs.keyCompaction };
  const deadline = performance.now() + TIMEOUT;
  for (;;) {
    await sleep(POLL_INTERVAL);
    const { compaction, replica } = await stats();
    const { jobs, recordsDropped } = compaction!;
    const isCompacted = jobs.keyCompaction > 0 && recordsDropped >= records - keys;
    if ((isCompacted || job.hurried === true) && replica!.lag === 0) {
      return { peak: peakOf(pid), idlePeak, ...input, keyCompactions: jobs.keyCompaction, time: seconds * 1_000 };
    }
    if (performance.now() < deadline) continue;
    throw new Error(
      `${TIMEOUT / 1_000} s after the input, ${jobs.keyCompaction} key compactions had dropped ${recordsDropped} of ` +
        `${records - keys} replaced records, and the replica was ${replica!.lag} ms behind`,
    );
  }
}

/** Resolves with the seconds that it took. */
async function produce(address: string, records: number, keys: number): Promise<number> {
  const kafka = new kafkajs.Kafka({
    brokers: [address],
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: TIMEOUT,
    requestTimeout: TIMEOUT,
    // A budget must refuse nothing, and a retry would hide that it did.
    retry: { retries: 0 },
  });
  const admin = kafka.admin();
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  const pool = recordPool(KIB);
  const append = (request: number): Promise<unknown> => {
    const first = request * REQUEST_RECORDS;
    const messages = Array.from({ length: Math.min(REQUEST_RECORDS, records - first) }, (_, index) => ({
      key: `article-${(first + index) % keys}`,
      value: pool[(first + index) % pool.length]!,
    }));
    return producer.send({ topic: TOPIC, messages, timeout: TIMEOUT });
  };
  try {
    await Promise.all([admin.connect(), producer.connect()]);
    await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITIONS, configEntries: CONFIGS }] });
    return (await runClosedLoop({ window: IN_FLIGHT, count: Math.ceil(records / REQUEST_RECORDS), append })).seconds;
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  }
}
