/**
 * The HTTP server under the load of wrk, which is another process. Both share the processors of the machine, so the
 * figures say what one machine does with client and server on it.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { open } from '../../src/index.ts';
import { table } from '../../src/products/command/text.ts';
import type { LoadOptions } from '../../src/products/load/index.ts';
import { makerOf } from '../../src/products/load/makers.ts';
import { serve } from '../../src/server.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { loadInChild } from '../load/in-child.ts';
import { count } from '../options.ts';
import { atLeast, print, type Row, say } from '../output.ts';
import { WRK } from '../peers/http/wrk.ts';
import { absenceOf } from '../peers/servers/program.ts';
import { inRounds } from '../rounds.ts';

const RECORDS = '/v1/streams/load/records';
const VALUE = 'x'.repeat(100);
const LINES = 100;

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

export const command: Command = benchmark({
  about: `Loads a store's HTTP server with wrk, which must be installed, and reports throughput, latency and failed
requests. Then compares the rate of millrace load with that of wrk.`,
  obstacle: absenceOf(WRK),
  flags: {
    seconds: count('duration for each kind of request', 10, 1),
    connections: count('concurrent connections, each with one request in flight', 64),
    rounds: count('rounds of millrace load against wrk', 3, 1),
  },
  async run({ seconds, connections, rounds }, { dir, report }) {
    await using store = await open(join(dir, 'store'));
    await using server = await serve(store, { port: 0 });
    await store.stream('load');
    const wrk = (load: Load): Promise<string> => {
      const script = join(dir, 'request.lua');
      writeFileSync(script, scriptOf(load));
      const args = ['-t1', `-c${connections}`, `-d${seconds}s`, '--latency', '-s', script, server.url + load.path];
      return text(spawn(WRK.name, args, { stdio: ['ignore', 'pipe', 'inherit'] }).stdout);
    };
    const loads: string[][] = [];
    for (const load of LOADS) loads.push([load.name, ...cellsOf(await wrk(load), load.records)]);
    print(table(['', 'requests/s', 'records/s', 'p50', 'p99', 'failed'], loads));
    report([await generatorRow(wrk, rounds, { target: server.url, seconds, connections })]);
    return { loads };
  },
});

/** `millrace load` is asked for a little more than wrk has last reached, with the same kind of records. */
async function generatorRow(wrk: (load: Load) => Promise<string>, rounds: number, options: LoadOptions): Promise<Row> {
  const size = VALUE.length;
  const body = makerOf({ recordBytes: size, keys: 0, threads: 0, followers: 0, verify: false })(0, LINES).lines();
  const path = `${RECORDS}?format=lines&raw=true`;
  let reached = 0;
  const measureWrk = async (): Promise<number> => {
    const said = await wrk({ name: '', path, body: String(body), type: 'application/x-ndjson', records: LINES });
    reached = Number(cellsOf(said, LINES)[1]);
    return reached;
  };
  const measureLoad = async (): Promise<number> => {
    const rate = Math.round(1.1 * reached);
    // It is meant to fall behind. With a threshold on the rate, only errors fail it.
    const result = await loadInChild({ ...options, rate, size, batch: LINES, followers: 0, thresholds: ['rate>0'] });
    say(`millrace load: ${result.outcome}`);
    return result.verdict.achievedRate;
  };
  const [baseline, value] = await inRounds([measureWrk, measureLoad], rounds, (side) => side());
  const what = `millrace load against wrk, ${LINES} records in each request`;
  return { what, unit: 'records/s', value, baseline, target: atLeast(0.7) };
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
