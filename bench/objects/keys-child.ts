/** Started by `keys.ts`: fills a stream with distinct keys, or compacts it after a small job that loads the code. */
import { open } from '../../src/index.ts';
import { answer, jobOf } from '../processes.ts';

export interface KeysJob {
  readonly action: 'fill' | 'compact';
  readonly dir: string;
  readonly keys: number;
}

export interface KeysAnswer {
  /** Of all threads, user and system. */
  readonly cpuSeconds: number;
  readonly memoryBytes: number;
}

const KEY_BYTES = 36;
const VALUE: string = 'value'.repeat(12);
const GROUP_RECORDS = 10_000;
const WARM_UP_KEYS = 1_000;
const SAMPLE_INTERVAL = 10;

const job = jobOf<KeysJob>();
const store = await open({ dir: job.dir, compaction: false });
const found = job.action === 'fill' ? await fill() : await compact();
await store.close();
await answer(found);

/** Merged before it compacts keys, so that only the key compaction is left to measure. */
async function fill(): Promise<object> {
  await append('table', job.keys);
  await store.compact({ force: true });
  await append('warm-up', WARM_UP_KEYS);
  for (const name of ['table', 'warm-up']) await (await store.stream(name)).configure({ cleanup: 'compact' });
  return {};
}

async function append(name: string, keys: number): Promise<void> {
  const stream = await store.stream(name);
  for (let first = 0; first < keys; first += GROUP_RECORDS) {
    const records = Array.from({ length: Math.min(GROUP_RECORDS, keys - first) }, (_, index) => {
      return { key: String(first + index).padStart(KEY_BYTES, '0'), value: VALUE };
    });
    await stream.appendMany(records);
  }
  await store.flush();
}

async function compact(): Promise<KeysAnswer> {
  await store.compact({ stream: 'warm-up', force: true });
  (globalThis as { gc?: () => void }).gc?.();
  const memory = process.memoryUsage.rss();
  let peak = memory;
  const timer = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), SAMPLE_INTERVAL);
  const begun = process.cpuUsage();
  const { jobs } = await store.compact({ stream: 'table', force: true });
  const { user, system } = process.cpuUsage(begun);
  clearInterval(timer);
  if (jobs !== 1) throw new Error(`expected one key compaction, found ${jobs} jobs`);
  return { cpuSeconds: (user + system) / 1e6, memoryBytes: peak - memory };
}
