/** What one build of millrace costs for each row of the table. Each run checks that all records arrived. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, existsSync, rmSync, statSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { commandCost, type Cost, serverCost } from './cost.ts';
import type { Corpus, Inputs } from './inputs.ts';

interface Server {
  readonly pid: number;
  readonly url: string;
  readonly kafka: string;
}

const NEWLINE = 10;
/** Prints the peak RSS in KiB as the last line. `maxRSS` could be that of the parent. */
const PEAK_METER = `data:text/javascript,${encodeURIComponent(String.raw`
  import { readFileSync, writeSync } from 'node:fs';
  process.on('exit', () => writeSync(1, /VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))[1]));
`)}`;
/** Once through the file would be only one or two flushes. */
export const PRODUCED_PASSES = 4;

export class BuildRuns {
  readonly #cli: string;
  readonly #dir: string;
  readonly #inputs: Inputs;
  readonly #fields: readonly string[];

  /** `dir` is its own. */
  constructor(checkout: string, dir: string, corpus: Corpus, inputs: Inputs) {
    this.#cli = join(checkout, 'dist', 'bundle', 'cli.js');
    this.#dir = dir;
    this.#inputs = inputs;
    this.#fields = ['--key-field', corpus.keyField, '--timestamp-field', corpus.timestampField];
  }

  ingest(file: 'csv' | 'oddCsv' | 'json' | 'array', hasFields: boolean, name: string = 'ingested'): Cost {
    const store = join(this.#dir, name);
    rmSync(store, { recursive: true, force: true });
    const format = { csv: ['--csv'], oddCsv: ['--csv'], json: [], array: ['--format', 'json'] }[file];
    const flags = [...format, ...(hasFields ? this.#fields : [])];
    const cost = commandCost(process.execPath, [
      this.#cli,
      'ingest',
      store,
      's',
      '--json',
      ...flags,
      this.#inputs[file],
    ]);
    assert.equal((JSON.parse(cost.output) as { records: number }).records, this.#inputs.rows);
    return cost;
  }

  export(format: 'ndjson' | 'parquet'): Cost {
    const file = join(this.#dir, `export.${format}`);
    const output = ['--output', file, '--json'];
    const args = ['--import', PEAK_METER, this.#cli, 'export', this.#source(), 's', ...output];
    const cost = commandCost(process.execPath, args);
    const [summary = '', peak] = cost.output.split('\n');
    const { size } = statSync(file);
    rmSync(file);
    assert.equal((JSON.parse(summary) as { records: number }).records, this.#inputs.rows);
    return { ...cost, peak: 1_024 * Number(peak), size };
  }

  read(): Cost {
    const command = [process.execPath, this.#cli, 'read', this.#source(), 's', '--json'];
    const cost = commandCost('sh', ['-c', '"$@" | wc -l', 'sh', ...command]);
    assert.equal(Number(cost.output), this.#inputs.rows);
    return cost;
  }

  post(): Promise<Cost> {
    return this.#served((server) => this.#post(server));
  }

  get(): Promise<Cost> {
    const { rows } = this.#inputs;
    const read = async ({ url }: Server): Promise<void> => {
      const call = request(`${url}/v1/streams/s/records?limit=${rows}`).end();
      const [response] = (await once(call, 'response')) as [AsyncIterable<Buffer>];
      let lines = 0;
      for await (const chunk of response) {
        for (let at = chunk.indexOf(NEWLINE); at >= 0; at = chunk.indexOf(NEWLINE, at + 1)) lines += 1;
      }
      assert.equal(lines, rows);
    };
    return this.#served(read, (server) => this.#post(server));
  }

  /** kcat fails if a record is not acknowledged. */
  produce(): Promise<Cost> {
    const settings = ['enable.idempotence=true', 'linger.ms=5'].flatMap((setting) => ['-X', setting]);
    const flags = ['-P', '-t', 's', '-p', '0', '-z', 'lz4', ...settings, '-l', this.#inputs.large];
    return this.#served(({ kafka }) => {
      for (let pass = 0; pass < PRODUCED_PASSES; pass += 1) commandCost('kcat', ['-b', kafka, ...flags]);
    });
  }

  #source(): string {
    if (!existsSync(join(this.#dir, 'source'))) this.ingest('json', true, 'source');
    return join(this.#dir, 'source');
  }

  async #post({ url }: Server): Promise<void> {
    const headers = { 'content-type': 'application/x-ndjson' };
    const call = request(`${url}/v1/streams/s/records?create=true&format=records`, { method: 'POST', headers });
    const answered = once(call, 'response') as Promise<[IncomingMessage]>;
    const [[response]] = await Promise.all([answered, pipeline(createReadStream(this.#inputs.records), call)]);
    const answer = await text(response);
    assert.equal((JSON.parse(answer) as { records: number }).records, this.#inputs.rows, answer);
  }

  async #served(work: (server: Server) => unknown, prepare?: (server: Server) => unknown): Promise<Cost> {
    const store = join(this.#dir, 'served');
    const flags = ['--host', '127.0.0.1', '--port', '0', '--kafka', '0', '--json'];
    const child = spawn(process.execPath, [this.#cli, 'serve', store, ...flags], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const kill = (): void => void child.kill('SIGKILL');
    const exited = once(child, 'exit');
    process.once('exit', kill);
    try {
      const [line] = (await Promise.race([once(child.stdout, 'data'), exited])) as [unknown];
      assert.ok(Buffer.isBuffer(line), 'the server did not start');
      const server: Server = { ...(JSON.parse(String(line)) as Omit<Server, 'pid'>), pid: child.pid! };
      await prepare?.(server);
      // The first pass compiles the code, and touches the ring.
      await serverCost(server.pid, () => work(server));
      return await serverCost(server.pid, () => work(server));
    } finally {
      kill();
      process.off('exit', kill);
      await exited;
      rmSync(store, { recursive: true, force: true });
    }
  }
}
