/**
 * A process to which something happens that it has to survive: a disk that fails, a worker that ends, a thread that is
 * blocked. It works until then, tries what is left to it, closes, and tells all. Argument: a `Trial` as JSON.
 */
import { appendFileSync, existsSync, readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { isMillraceError, open, type OpenOptions, type Store } from '../../src/index.ts';
import { type WorkerFiles, workerFiles } from '../../src/thread/worker-files.ts';
import { type Mortality, MORTALITY } from '../support/mortal.worker.ts';
import { play, type Task } from './child.ts';
import { readWhole } from './reading.ts';
import { report } from './reports.ts';
import { Sampler } from './sampler.ts';
import { valuesOf } from './values.ts';
import { compressionOf, openOptions, ownedNames, producedNames, sharedNames, workloadNamed } from './workloads.ts';

export interface Trial extends Task {
  readonly options?: Pick<OpenOptions, 'compaction'>;
  /** How long it works when nothing happens, in milliseconds. */
  readonly milliseconds: number;
  /** It stops working before that once this file is there. */
  readonly until?: string;
  /** Where it writes down what it can still read when all is over: a line with the name and content of each stream. */
  readonly seen: string;
  /** Tell of itself once a second. Default false. */
  readonly sampled?: boolean;
  /** Milliseconds for which its thread is blocked once a merge runs; its time starts after that. Default none. */
  readonly blocked?: number;
}

/** What became of it. */
export interface Survival {
  readonly type: 'survived';
  /** Codes of the errors that its actors met, or their text where they have none. */
  readonly errors: readonly string[];
  /** How one more append ended: `appended`, or the code of its error. */
  readonly append: string;
  /** How a merge ended after all that. */
  readonly merge: string;
  /** How reading everything ended: `read`, or the code of its error. */
  readonly read: string;
  /** How closing ended: `closed`, or the code of its error. */
  readonly close: string;
  /** Blocks that it wrote compressed. */
  readonly compressedBlocks: number;
  /** Descriptors left behind. */
  readonly descriptors: number;
}

export function codeOf(error: unknown): string {
  return isMillraceError(error) ? error.code : `uncoded: ${error instanceof Error ? error.stack : String(error)}`;
}

async function outcome(work: Promise<unknown>, done: string): Promise<string> {
  return work.then(() => done, codeOf);
}

/** Blocks as a long computation would: no timer runs, no message arrives. */
function block(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}

async function work(store: Store, trial: Trial): Promise<string[]> {
  const controller = new AbortController();
  const errors = new Set<string>();
  const { milliseconds, until, blocked, seed, publishFrom } = trial;
  const timers: NodeJS.Timeout[] = [];
  const countDown = (): void => void timers.push(setTimeout(() => controller.abort(), milliseconds));
  if (until !== undefined) {
    timers.push(setInterval(() => existsSync(until) && controller.abort(), 20));
  }
  if (blocked === undefined) countDown();
  else {
    const watch = setInterval(() => {
      if ((store.stats().compaction?.running ?? 0) === 0) return;
      clearInterval(watch);
      block(blocked);
      countDown();
    }, 1);
    timers.push(watch);
  }
  let appends = 0;
  const nextName = (): string => {
    appends += 1;
    return `${seed}.${appends}`;
  };
  const random = new SeededRandom(seed);
  const { signal } = controller;
  const cast = { store, workload: workloadNamed(trial.workload), random, publishFrom, nextName, signal };
  const endings = play(cast).map((actor) =>
    actor.catch((error: unknown) => {
      errors.add(codeOf(error));
      controller.abort();
    }),
  );
  await Promise.all(endings);
  for (const timer of timers) clearTimeout(timer);
  return [...errors];
}

async function appendOnce(store: Store, name: string, append: string): Promise<string> {
  const [value = ''] = valuesOf(append, 1);
  return outcome(
    (async () => {
      const offset = await (await store.stream(name)).append(value);
      report({ type: 'appended', stream: name, append, count: 1, offset });
    })(),
    'appended',
  );
}

async function readAll(store: Store, trial: Trial): Promise<void> {
  const workload = workloadNamed(trial.workload);
  writeFileSync(trial.seen, '');
  const names = new Set((await store.streams()).map(({ name }) => name));
  for (const name of [...sharedNames(workload), ...ownedNames(workload), ...producedNames(workload)]) {
    if (!names.has(name)) continue;
    const { content } = await readWhole(await store.stream(name));
    // One stream at a time: all of them may not fit into a limited heap.
    appendFileSync(trial.seen, `${JSON.stringify([name, content])}\n`);
  }
}

/** Puts a worker that ends in the place of one that does not, where the environment says so. */
function replaceWorker(): void {
  const told = process.env[MORTALITY];
  if (told === undefined) return;
  const files: Record<keyof WorkerFiles, URL> = workerFiles;
  files[(JSON.parse(told) as Mortality).worker] = new URL('../support/mortal.worker.ts', import.meta.url);
}

/** Without modules: a thread that is ended while it loads them leaves them open, which is Node's doing. */
function descriptors(): number {
  return readdirSync('/proc/self/fd').filter((name) => {
    try {
      return !/\.[jt]s$/.test(readlinkSync(`/proc/self/fd/${name}`));
    } catch {
      // It was that of the listing, or was closed since.
      return false;
    }
  }).length;
}

/** A worker that has ended needs a moment until its last descriptor is closed, a long one on a busy machine. */
async function descriptorsLeft(before: number): Promise<number> {
  for (let attempt = 0; attempt < 1_500 && descriptors() > before; attempt += 1) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return descriptors() - before;
}

/** Run as a program, and not when its types are imported. */
if (process.argv[1] === import.meta.filename) {
  await loadChecksum();
  const trial = JSON.parse(process.argv[2] ?? '') as Trial;
  replaceWorker();
  const { dir } = trial;
  const wal = { ...trial.wal, compression: compressionOf(trial.seed) };
  // What the first worker leaves open belongs to the process, not to the store.
  const before = descriptors();
  let store: Store | undefined;
  let errors: string[] = [];
  try {
    const options = { dir, wal, compaction: { deleteGrace: 50 }, ...trial.options };
    store = await open(openOptions(workloadNamed(trial.workload), options));
  } catch (error) {
    errors = [codeOf(error)];
  }
  let left = { append: 'not open', merge: 'not open', read: 'not open', close: 'not open', compressedBlocks: 0 };
  if (store !== undefined) {
    report({ type: 'open' });
    const sampler = trial.sampled === true ? new Sampler(store, report) : undefined;
    errors = await work(store, trial);
    await sampler?.stop();
    const append = await appendOnce(store, 'stream-0', `${trial.seed}.last`);
    const merge = await outcome(store.compact({ force: true }), 'merged');
    const read = await outcome(readAll(store, trial), 'read');
    const compressedBlocks = store.stats().wal?.compression.blocks ?? 0;
    left = { append, merge, read, compressedBlocks, close: await outcome(store.close(), 'closed') };
  }
  report({ type: 'survived', errors, ...left, descriptors: await descriptorsLeft(before) });
}
