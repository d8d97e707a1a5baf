/**
 * The process of one measurement. Until its times and memory are taken, it loads nothing but the engine and has no IPC
 * channel: a built-in module that the harness had loaded would be free for the engine.
 */
import type { Values } from '../../workload.ts';
import { load, type NamedStreams } from './engines.ts';
import type { FootprintJob, Step } from './job.ts';

const VALUE = Buffer.from(JSON.stringify({ type: 'created', note: '.'.repeat(72) }));
/** Streams that are created together. */
const GROUP = 1_000;
/** Milliseconds for what an engine starts in the background. */
const SETTLE = 500;
/** Milliseconds until an engine has let go of what it keeps for a short while after its last work. */
const IDLE_AFTER = 2_500;
const COLLECTIONS = 3;
/** Milliseconds between collections, in which weak references are cleared and finalizers run. */
const COLLECTION_PAUSE = 50;

const job = JSON.parse(process.argv[2]!) as FootprintJob;
const handles: unknown[] = [];
const steps: Record<Step, () => Promise<Values>> = {
  bare: async () => ({ rss: await settledRss() }),
  open,
  create,
  hold: create,
  reopen,
  burst: async () => (await import('./first-appends.ts')).burst(job),
  single: async () => (await import('./first-appends.ts')).single(job),
  'in-turn': async () => (await import('./fixed-costs.ts')).storesInTurn(job, VALUE),
  temporary: async () => (await import('./fixed-costs.ts')).storesInTurn(job, VALUE),
  ingest: async () => (await import('./fixed-costs.ts')).ingestLine(job, VALUE),
  trickle: async () => (await import('./memory.ts')).trickle(job),
  devices: async () => (await import('./memory.ts')).devices(job),
  inbox: async () => (await import('./memory.ts')).inbox(job),
  flood: async () => (await import('./memory.ts')).flood(job),
  'open-stores': async () => (await import('./memory.ts')).openStores(job),
  'two-stores': async () => (await import('./memory.ts')).closedStores(job),
  'closed-stores': async () => (await import('./memory.ts')).closedStores(job),
  'idle-writer': async () => (await import('./memory.ts')).besideWriter(job),
  'busy-writer': async () => (await import('./memory.ts')).besideWriter(job),
  kafka: async () => (await import('./memory-kafka.ts')).serveKafka(job),
};
const values = await steps[job.step]();
process.stdout.write(JSON.stringify(values));

async function open(): Promise<Values> {
  const [begun, used] = [now(), cpuTime()];
  const openIn = await load(job.engine);
  const loaded = now();
  const store = await openIn(job.dir);
  await store.append([nameOf(0)], VALUE);
  const [acknowledged, cpu] = [now(), cpuTime() - used];
  const rss = await settledRss();
  const { diskBytes } = await import('../disk.ts');
  const disk = diskBytes(job.dir);
  await store.flush?.();
  const flushed = { flushedRss: await settledRss(), flushedDisk: diskBytes(job.dir) };
  await store.close();
  return { time: acknowledged - begun, loadedTime: acknowledged - loaded, cpu, rss, disk, ...flushed };
}

async function create(): Promise<Values> {
  const store = await (await load(job.engine))(job.dir);
  await store.append(['first'], VALUE);
  const before = await idleBytes(store);
  const [begun, used] = [now(), cpuTime()];
  for (let first = 0; first < job.count; first += GROUP) {
    const names = Array.from({ length: Math.min(GROUP, job.count - first) }, (_, index) => nameOf(first + index));
    if (job.step === 'hold') handles.push(await store.append(names, VALUE));
    else await store.append(names, VALUE);
  }
  await store.flush?.();
  const [time, cpu] = [now() - begun, cpuTime() - used];
  const live = (await idleBytes(store)) - before;
  await store.close();
  return { time, cpu, live, peak: peakBytes() };
}

async function reopen(): Promise<Values> {
  const [begun, used] = [now(), cpuTime()];
  const store = await (await load(job.engine))(job.dir);
  const value = await store.first(nameOf(job.count - 1));
  const time = now() - begun;
  if (!VALUE.equals(value ?? Buffer.alloc(0))) throw new Error('the record of the last stream is missing or wrong');
  await store.append([nameOf(job.count >> 1)], VALUE);
  const cpu = cpuTime() - used;
  await store.close();
  return { time, cpu, peak: peakBytes() };
}

function nameOf(index: number): string {
  return `order-${String(index).padStart(7, '0')}`;
}

async function idleBytes(store: NamedStreams): Promise<number> {
  await store.flush?.();
  await pause(IDLE_AFTER);
  for (let collection = 0; collection < COLLECTIONS; collection += 1) {
    await pause(COLLECTION_PAUSE);
    gc!();
  }
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

async function settledRss(): Promise<number> {
  await pause(SETTLE);
  return process.memoryUsage.rss();
}

function cpuTime(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function peakBytes(): number {
  return process.resourceUsage().maxRSS * 1_024;
}

/** Milliseconds. The first use of `performance` would load modules. */
function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
