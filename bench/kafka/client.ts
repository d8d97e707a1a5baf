/** Builds and runs `rdkafka_performance` from Debian's librdkafka-dev, against Debian's optimised library. */
import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CHECKOUT } from '../paths.ts';

export const CLIENT_SOURCE = '/usr/share/doc/librdkafka-dev/examples/rdkafka_performance.c';
export const TOPIC = 'load';
/** The client repeats this to fill each record. */
export const PATTERN = 'librdkafka_performance testing!';

const SOURCES: string = join(CHECKOUT, 'bench', 'kafka');
const TIMEOUT = 120_000;
const run = promisify(execFile);

/** Leaves `client` and `mock-broker` in `dir`. */
export async function buildTools(dir: string): Promise<void> {
  // The client includes both `rd.h` and `../src/rd.h`.
  const headers = join(dir, 'src');
  mkdirSync(headers);
  copyFileSync(join(SOURCES, 'rd.h'), join(headers, 'rd.h'));
  writeFileSync(join(headers, 'rdtime.h'), '');
  const compile = (source: string, name: string): Promise<unknown> =>
    run('cc', ['-O2', `-I${headers}`, '-I/usr/include/librdkafka', source, '-o', join(dir, name), '-lrdkafka']);
  await Promise.all([compile(CLIENT_SOURCE, 'client'), compile(join(SOURCES, 'mock-broker.c'), 'mock-broker')]);
}

export class Client {
  readonly #program: string;
  readonly #address: string;

  constructor(tools: string, address: string) {
    this.#program = join(tools, 'client');
    this.#address = address;
  }

  /** Records per second, from the first acknowledgement on: before it, the client waits for metadata and its id. */
  async produce(count: number, bytes: number): Promise<number> {
    const output = await this.#run(`-P -c ${count} -s ${bytes} -i 20 -a all -X enable.idempotence=true -X linger.ms=5`);
    const reports = [...output.matchAll(/ ([1-9]\d*) delivered .* in (\d+)ms/g)].map((match) => ({
      records: Number(match[1]),
      time: Number(match[2]),
    }));
    const [first, last] = [reports[0], reports.at(-1)];
    if (first === undefined || last?.records !== count || first.records === count) throw unexpected(output);
    return (1000 * (count - first.records)) / (last.time - first.time);
  }

  /** Writes full batches, because the mock answers a fetch with one batch of each partition. */
  async fill(partition: number, count: number, bytes: number): Promise<void> {
    await this.#run(`-P -p ${partition} -c ${count} -s ${bytes} -X linger.ms=100`);
  }

  /** Records per second, from the first record on. */
  async consume(partitions: number, count: number): Promise<number> {
    const all = Array.from({ length: partitions }, (_, partition) => `-p ${partition}`).join(' ');
    // A client whose queue is full stops fetching for up to a second.
    const queue = '-X queued.min.messages=10000000 -X queued.max.messages.kbytes=2000000';
    const output = await this.#run(`-C ${all} -o 0 -c ${count} -X fetch.wait.max.ms=10 ${queue}`);
    const last = [...output.matchAll(/(\d+) messages .* consumed in \d+ms: (\d+) msgs/g)].at(-1);
    if (last === undefined || Number(last[1]) !== count) throw unexpected(output);
    return Number(last[2]);
  }

  async #run(args: string): Promise<string> {
    // Without statistics (-T 0): the client takes one that is still queued at the end for an undelivered record.
    const all = ['-T', '0', '-b', this.#address, '-t', TOPIC, '-m', PATTERN, ...args.split(' ')];
    return (await run(this.#program, all, { timeout: TIMEOUT, maxBuffer: 2 ** 26 })).stdout;
  }
}

function unexpected(output: string): Error {
  return new Error(`unexpected output from rdkafka_performance: ${output.slice(-1000)}`);
}
