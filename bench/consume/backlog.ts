/** Consumes a backlog of empty jobs, and answers with the CPU time for each, in microseconds. */
import assert from 'node:assert/strict';
import { open } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { poolOf } from '../peers/corpora.ts';
import { answer, jobOf } from '../processes.ts';

export interface BacklogJob {
  readonly dir: string;
  readonly concurrency: number;
  readonly keys: number;
  readonly trouble: 'none' | 'failure' | 'long delay' | 'restart' | 'bursts';
}

const RECORDS = 100_000;
const BURST = 600;
const { dir, concurrency, keys, trouble } = jobOf<BacklogJob>();
const store = await open(dir);
const stream = await store.stream('jobs');
const keyOf = (index: number): string => `k${(trouble === 'bursts' ? Math.floor(index / BURST) : index) % keys}`;
const values = poolOf('json', 256);
await stream.appendMany(
  Array.from({ length: RECORDS }, (_, index) => ({ key: keyOf(index), value: values[index % values.length]! })),
);
await store.flush();

const [before, stop] = [process.cpuUsage(), new AbortController()];
let [handled, isPast] = [0, trouble === 'none' || trouble === 'bursts'];

async function handle(): Promise<void> {
  if (isPast) handled += 1;
  else {
    isPast = true;
    if (trouble === 'restart') stop.abort();
    throw new Error('interrupted');
  }
}

const backoff = trouble === 'long delay' ? (): number => 10_000 : undefined;
const options = { concurrency, untilIdle: true, failed: (): void => undefined, backoff };
await consume(stream.json(), 'worker', handle, { ...options, signal: stop.signal });
if (trouble === 'restart') await consume(stream.json(), 'worker', handle, options);
await store.flush();
const { user, system } = process.cpuUsage(before);
assert.equal(handled, RECORDS);
await store.close();
await answer({ cpuMicroseconds: (user + system) / RECORDS });
