/**
 * What a pool worker does: keeps one object store per descriptor and runs jobs on it. The code of rarer jobs is loaded
 * with the first of them, for what a worker loads at its start delays the first flush.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { CopyJob } from '../../backup/target/copy-job.ts';
import { systemClock } from '../../base/clock.ts';
import { closeIdleFiles } from '../../base/descriptors.ts';
import { type GarbageLimit, limitGarbage } from '../../base/garbage-limit.ts';
import { NodeFileSystem } from '../../base/node-file-system.ts';
import { systemRandom } from '../../base/random.ts';
import { loadChecksum } from '../../codec/checksum.ts';
import type { RewriteEnvironment } from '../../compaction/rewrite/rewrite.ts';
import type { RewriteJob, RewriteResult } from '../../compaction/rewrite/rewrite-job.ts';
import { asAccessDenied } from '../../errors/access-denied.ts';
import { serializeError } from '../../errors/millrace-error.ts';
import { asOutOfMemory } from '../../errors/out-of-memory.ts';
import { shareCore } from '../../base/thread-priority.ts';
import { type FlushJob, runFlushJob } from '../../flush/flush-job.ts';
import type { JobAnswer } from '../../flush/job-runner.ts';
import { serializeSegment, type SerializedSegment } from '../../flush/segment-message.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { openDescriptor } from '../../object/open-descriptor.ts';
import { NO_REQUESTS, type RequestTally, tallyBetween } from '../../object/request-tally.ts';
import type { CopiedSegment } from '../../segment/copy.ts';
import type { DirectoryJob, DirectoryResult } from './directory-job.ts';
import { endUnlessLoaded } from './thread-shortage.ts';

/** The store that has sent a job, where the thread may outlive it. */
export interface JobOwner {
  readonly id: number;
  /** Word 0 becomes 1 when the store is closed. */
  readonly closed: Int32Array;
}

const stores = new Map<string, Promise<MeteredObjectStore>>();
const owners = new Map<string, JobOwner>();
let garbage: GarbageLimit | undefined;
const told = new Map<string, RequestTally>();
const environment: RewriteEnvironment = {
  clock: systemClock,
  random: systemRandom,
  fileSystem: new NodeFileSystem(),
  sleep: (milliseconds) => sleep(milliseconds),
};

export type PoolJob = (FlushJob | RewriteJob | CopyJob | DirectoryJob) & {
  readonly owner?: JobOwner;
  readonly garbageBytes?: number;
};
export type PoolResult = SerializedSegment | RewriteResult | CopiedSegment | DirectoryResult;

/** Runs one job. Errors come back as data: a class does not survive the thread. */
export async function runPoolJob(job: PoolJob): Promise<JobAnswer<PoolResult>> {
  const name = nameOf(job.type === 'copy' ? job.to : job.objects, job.owner);
  if (job.owner !== undefined && !owners.has(name)) admit(name, job.owner);
  // Its timer does not run while the thread blocks or waits for a job.
  (garbage ??= limitGarbage(job.garbageBytes ?? Infinity))?.look();
  try {
    // An idle worker cannot be asked for its descriptors, so it keeps none.
    const value = await runJob(job).finally(closeIdleFiles).catch(endUnlessLoaded);
    return { ok: true, value, requests: await requestsSince(name) };
  } catch (error) {
    const serialized = serializeError(
      asOutOfMemory(error) ?? asAccessDenied(error) ?? error,
      'ERR_MILLRACE_WORKER_DIED',
    );
    return { ok: false, error: serialized, requests: await requestsSince(name) };
  }
}

async function runJob(job: PoolJob): Promise<PoolResult> {
  await loadChecksum();
  if (job.type === 'copy') {
    const { runCopyJob } = await import('../../backup/target/copy-job.ts');
    return runCopyJob(job, await storeOf(job.from), await storeOf(job.to));
  }
  const objects = await storeOf(job.objects, job.owner);
  if (job.type === 'flush')
    return serializeSegment(await runFlushJob(job, objects, job.gentle ? shareCore : undefined));
  if (job.type === 'call') return (await import('./directory-job.ts')).runDirectoryJob(job, objects);
  const { runRewriteJob } = await import('../../compaction/rewrite/rewrite.ts');
  return runRewriteJob(job, objects, environment);
}

function nameOf(descriptor: ObjectStoreDescriptor, owner: JobOwner | undefined): string {
  return JSON.stringify([owner?.id, descriptor]);
}

/** A new owner takes the place of those that are closed, and can use the memory of their object stores. */
function admit(name: string, owner: JobOwner): void {
  for (const [other, { closed }] of owners) {
    if (Atomics.load(closed, 0) === 0) continue;
    stores
      .get(other)
      ?.then((store) => store.close())
      .catch(() => undefined);
    for (const known of [stores, told, owners]) known.delete(other);
  }
  owners.set(name, owner);
}

function storeOf(descriptor: ObjectStoreDescriptor, owner?: JobOwner): Promise<MeteredObjectStore> {
  const name = nameOf(descriptor, owner);
  let store = stores.get(name);
  if (store === undefined) {
    store = openDescriptor(descriptor).then((opened) => new MeteredObjectStore(opened));
    stores.set(name, store);
    // The next job tries again: the service may have been down only for a moment.
    store.catch(() => stores.delete(name));
  }
  return store;
}

/** Since the last answer that told of them: of several jobs that share a thread, the first to end tells for all. */
async function requestsSince(name: string): Promise<RequestTally> {
  const before = told.get(name) ?? NO_REQUESTS;
  const after = (await stores.get(name)?.catch(() => undefined))?.tally() ?? before;
  told.set(name, after);
  return tallyBetween(before, after);
}
