/**
 * Usage: DIR PARTITIONS. A default store with a listener, in a process of its own so that its CPU time can be counted.
 * Prints its address. For each line `COUNT BYTES`, it appends that many records, flushes, and prints its CPU time.
 */
import { rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { open } from '../../src/index.ts';
import { serveKafka } from '../../src/products/kafka/index.ts';
import { PATTERN, TOPIC } from './client.ts';

/** As librdkafka's idempotent producer at most. */
const BATCH_BYTES = 1_000_000;
const IN_FLIGHT = 5;

const [dir = '', partitions] = process.argv.slice(2);
const store = await open(dir);
const broker = await serveKafka(store, { port: 0, defaultPartitions: Number(partitions) });
process.stdout.write(`${broker.address}\n`);
for await (const line of createInterface(process.stdin)) {
  const [count = 0, bytes = 0] = line.split(' ').map(Number);
  if (count > 0) await appendMany(count, bytes);
  await store.flush();
  const { user, system } = process.cpuUsage();
  process.stdout.write(`${(user + system) * 1000}\n`);
}
await broker.close();
await store.close();
rmSync(dir, { recursive: true });

async function appendMany(count: number, bytes: number): Promise<void> {
  const stream = await store.stream(TOPIC);
  const batch = Array.from({ length: Math.floor(BATCH_BYTES / bytes) }, () => Buffer.alloc(bytes, PATTERN));
  let left = count;
  const append = async (): Promise<void> => {
    while (left > 0) {
      const records = left < batch.length ? batch.slice(0, left) : batch;
      left -= records.length;
      await stream.appendMany(records);
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, append));
}
