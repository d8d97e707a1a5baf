/** Each measurement has a new broker process: the listener on an empty store, or librdkafka's mock. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Client, TOPIC } from './client.ts';
import { programAt } from '../paths.ts';

export type BrokerKind = 'listener' | 'mock';

export interface Broker {
  readonly address: string;
  readonly client: Client;
  /** Listener only: appends records in process, flushes, and returns the CPU nanoseconds of all threads so far. */
  readonly cpuAfter: (count?: number, bytes?: number) => Promise<number>;
}

/** `dir` holds the tools, and meanwhile the store. */
export async function withBroker<T>(
  kind: BrokerKind,
  dir: string,
  partitions: number,
  use: (broker: Broker) => Promise<T>,
): Promise<T> {
  const [program, ...args] =
    kind === 'mock'
      ? [join(dir, 'mock-broker'), TOPIC]
      : [process.execPath, programAt('kafka/store-child.js'), join(dir, 'store')];
  const child = spawn(program, [...args, String(partitions)], { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const answer = async (): Promise<string> => {
    const line = await lines.next();
    if (line.done) throw new Error(`the ${kind} ended early`);
    return line.value;
  };
  try {
    const address = await answer();
    return await use({
      address,
      client: new Client(dir, address),
      cpuAfter: async (count = 0, bytes = 0) => {
        child.stdin.write(`${count} ${bytes}\n`);
        return Number(await answer());
      },
    });
  } finally {
    child.stdin.end();
    await ended;
  }
}
