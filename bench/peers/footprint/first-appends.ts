/** What the first appends to a new millrace store pay for its growth. Runs in the child. */
import { recordPool } from '../../../src/products/load/records.ts';
import type * as Millrace from '../../../src/index.ts';
import { KIB } from '../../../src/limits/limits.ts';
import { runClosedLoop } from '../../closed-loop.ts';
import { percentile, spreadOf } from '../../statistics.ts';
import type { Values } from '../../workload.ts';
import type { FootprintJob } from './job.ts';

const WINDOW = 4_096;
const TIMED_EVERY = 16;
const LATER_BURSTS = 3;

type Append = (index: number) => Promise<number>;

export function burst(job: FootprintJob): Promise<Values> {
  const { count } = job;
  return inNewStore(job, async (append) => {
    const rates: number[] = [];
    const tails: number[] = [];
    for (let index = 0; index <= LATER_BURSTS; index += 1) {
      const { seconds, latencies } = await runClosedLoop({ window: WINDOW, count, append, timedEvery: TIMED_EVERY });
      rates.push(count / seconds);
      tails.push(percentile(latencies, 0.99));
    }
    const later = (values: number[]): number => spreadOf(values.slice(1)).median;
    return { rate: rates[0]!, p99: tails[0]!, laterRate: later(rates), laterP99: later(tails) };
  });
}

export function single(job: FootprintJob): Promise<Values> {
  return inNewStore(job, async (append) => {
    const { latencies } = await runClosedLoop({ window: 1, count: job.count, append });
    return { p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99), max: percentile(latencies, 1) };
  });
}

async function inNewStore({ engine, dir }: FootprintJob, run: (append: Append) => Promise<Values>): Promise<Values> {
  // Made first: time between the open and the first append would let the store grow unmeasured.
  const pool = recordPool(KIB);
  const { open } = (await import(engine.entry)) as typeof Millrace;
  const begun = performance.now();
  const store = await open({ dir, ...engine.options });
  const stream = await store.stream('records');
  const openTime = performance.now() - begun;
  const values = await run((index) => stream.append(pool[index % pool.length]!));
  await store.close();
  return { openTime, ...values };
}
