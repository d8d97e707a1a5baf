/** What one record costs the broker. Records go in lockstep, so that a slow broker gains nothing from batching. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import kafkajs from 'kafkajs';
import { withBroker } from './brokers.ts';
import { PATTERN, TOPIC } from './client.ts';

export interface Audience {
  /** Partitions that every group fetches, and that get no record. */
  readonly quiet: number;
  readonly groups: number;
}

interface Group {
  readonly received: () => Promise<void>;
  readonly stop: () => Promise<unknown>;
}

/** CPU nanoseconds for each of `count` records, after as many to warm up. */
export function deliveryCost(dir: string, audience: Audience, count: number): Promise<number> {
  return withBroker('listener', dir, audience.quiet + 1, async ({ address, cpuAfter }) => {
    const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: () => () => 0 });
    const messages = [{ value: Buffer.alloc(100, PATTERN) }];
    const groups: Group[] = [];
    const received = (): Promise<unknown> => Promise.all(groups.map((group) => group.received()));
    const deliver = async (): Promise<number> => {
      for (let sent = 0; sent < count; sent += 1)
        await Promise.all([producer.send({ topic: TOPIC, messages }), received()]);
      return cpuAfter();
    };
    try {
      await producer.connect();
      await producer.send({ topic: TOPIC, messages });
      while (groups.length < audience.groups) groups.push(await startGroup(address, `group-${groups.length}`));
      await received();
      const before = await deliver();
      return ((await deliver()) - before) / count;
    } finally {
      await Promise.all([producer.disconnect(), ...groups.map((group) => group.stop())]);
    }
  });
}

async function startGroup(address: string, name: string): Promise<Group> {
  // With an offset given, all partitions are fetched from the start, and none waits for ListOffsets.
  const args = ['-b', address, '-G', name, '-o', '0', '-q', '-u', TOPIC];
  const child = spawn('kcat', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child, 'spawn');
  const ended = once(child, 'exit');
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    received: async () => {
      if ((await lines.next()).done) throw new Error(`kcat ended early in ${name}`);
    },
    stop: () => {
      child.kill('SIGKILL');
      return ended;
    },
  };
}
