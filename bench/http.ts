/**
 * `npm run bench:http`: the HTTP server under the load of wrk, which is another process. Both share the processors of
 * the machine, so the figures say what one machine does with client and server on it.
 */
import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import type { LoadOptions } from '../src/products/load/index.ts';
import { makerOf } from '../src/products/load/makers.ts';
import { open } from '../src/index.ts';
import { serve } from '../src/server.ts';
import { formatRatio } from './format.ts';
import { loadInChild } from './load/in-child.ts';
import { parseCount, workingDirectory } from './options.ts';
import { makeScratch } from './scratch.ts';
import { ratioSpread, rotated } from './statistics.ts';

const HELP = `usage: npm run bench:http -- [options]

Loads a store's HTTP server with wrk, which must be installed, and reports throughput, latency and failed requests.
Then compares the rate of millrace load with that of wrk.

  --seconds <n>      duration for each kind of request (default 10)
  --connections <n>  concurrent connections, each with one request in flight (default 64)
  --dir <path>       working directory, on a real disk (default .data in the current directory)
`;

const RECORDS = '/v1/streams/load/records';
const VALUE = 'x'.repeat(100);
const LINES = 100;
const GENERATOR_ROUNDS = 3;

interface Load {
  readonly name: string;
  readonly path: string;
  /** Of a POST. */
  readonly body?: string;
  readonly type?: string;
  /** Records in a request or its answer. */
  readonly records: number;
}

const LOADS: readonly Load[] = [
  { name: 'GET /healthz (baseline)', path: '/healthz', records: 0 },
  { name: 'append 1 record of 100 B', path: RECORDS, body: VALUE, type: 'application/octet-stream', records: 1 },
  {
    name: `append ${LINES} lines of 100 B`,
    path: `${RECORDS}?format=lines`,
    body: `${VALUE}\n`.repeat(LINES),
    type: 'application/x-ndjson',
    records: LINES,
  },
  { name: `read ${LINES} records`, path: `${RECORDS}?limit=${LINES}`, records: LINES },
  { name: 'read 1 record', path: `${RECORDS}/0`, records: 1 },
];

/** What wrk prints of the latencies, and of what went wrong. */
const RATE = /^Requests\/sec: +([\d.]+)/m;
const LATENCY = (share: number): RegExp => new RegExp(`^ +${share}% +(\\S+)`, 'm');
const FAILURES = /Non-2xx or 3xx responses: (\d+)|Socket errors: (.*)/g;

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    connections: { type: 'string', default: '64' },
    dir: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) process.stdout.write(HELP);
else if (!hasWrk()) process.stdout.write('skipped: wrk is not installed (Debian: apt-get install wrk)\n');
else await measure(parseCount('seconds', values.seconds), parseCount('connections', values.connections));

async function measure(seconds: number, connections: number): Promise<void> {
  const dir = makeScratch(workingDirectory(values.dir), 'http-');
  const store = await open(join(dir, 'store'));
  const server = await serve(store, { port: 0 });
  try {
    await store.stream('load');
    print(['', 'requests/s', 'records/s', 'p50', 'p99', 'failed']);
    const wrk = (load: Load): Promise<string> => {
      const script = join(dir, 'request.lua');
      writeFileSync(script, scriptOf(load));
      return runWrk(['-t1', `-c${connections}`, `-d${seconds}s`, '--latency', '-s', script, server.url + load.path]);
    };
    for (const load of LOADS) print([load.name, ...cellsOf(await wrk(load), load.records)]);
    await compareGenerator(wrk, { target: server.url, seconds, connections });
  } finally {
    await server.close();
    await store.close();
  }
}

/** `millrace load` is asked for a little more than wrk has last reached, with the same kind of records. */
async function compareGenerator(wrk: (load: Load) => Promise<string>, options: LoadOptions): Promise<void> {
  const size = VALUE.length;
  const body = makerOf({ recordBytes: size, keys: 0, threads: 0, followers: 0, verify: false })(0, LINES).lines();
  const path = `${RECORDS}?format=lines&raw=true`;
  const theirs: number[] = [];
  const ours: number[] = [];
  let outcome = '';
  const measureWrk = async (): Promise<void> => {
    const said = await wrk({ name: '', path, body: String(body), type: 'application/x-ndjson', records: LINES });
    theirs.push(Number(cellsOf(said, LINES)[1]));
  };
  const measureLoad = async (): Promise<void> => {
    const rate = Math.round(1.1 * theirs.at(-1)!);
    // It is meant to fall behind. With a threshold on the rate, only errors fail it.
    const result = await loadInChild({ ...options, rate, size, batch: LINES, followers: 0, thresholds: ['rate>0'] });
    ours.push(result.verdict.achievedRate);
    outcome = result.outcome;
  };
  process.stdout.write(`\nmillrace load against wrk, ${LINES} records in each request\n`);
  print(['', 'wrk', 'millrace load', 'outcome']);
  for (let round = 1; round <= GENERATOR_ROUNDS; round += 1) {
    for (const side of rotated([measureWrk, measureLoad], round)) await side();
    print([`records/s in round ${round}`, String(theirs.at(-1)), ours.at(-1)!.toFixed(0), outcome]);
  }
  const ratios = ratioSpread(ours, theirs)!;
  process.stdout.write(`ratio: ${formatRatio(ratios.median, ratios, true)}, target 0.7x\n`);
}

function cellsOf(said: string, records: number): string[] {
  const rate = Number(RATE.exec(said)?.[1]);
  if (!Number.isFinite(rate)) throw new Error(`unexpected output from wrk: ${said}`);
  const failures = [...said.matchAll(FAILURES)].map(([, refused, errors]) => refused ?? errors).join(', ');
  const latencies = [50, 99].map((share) => LATENCY(share).exec(said)?.[1] ?? '');
  return [rate.toFixed(0), records === 0 ? '' : (rate * records).toFixed(0), ...latencies, failures || '0'];
}

/** A request in the language of wrk's scripts. */
function scriptOf({ body, type }: Load): string {
  if (body === undefined) return 'wrk.method = "GET"\n';
  return `wrk.method = "POST"\nwrk.body = ${JSON.stringify(body)}\nwrk.headers["Content-Type"] = "${String(type)}"\n`;
}

async function runWrk(args: readonly string[]): Promise<string> {
  const wrk = spawn('wrk', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  return text(wrk.stdout);
}

function hasWrk(): boolean {
  try {
    execFileSync('sh', ['-c', 'command -v wrk'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

function print(cells: readonly string[]): void {
  const [name = '', ...figures] = cells;
  process.stdout.write(`${name.padEnd(28)}${figures.map((cell) => cell.padStart(14)).join('')}\n`);
}
