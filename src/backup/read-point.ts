/** Reads one state of a target, be it a backup or a point of a replica. It writes nothing there. */
import { type BackupPlace, chooseBackup, chooseByTime, readState } from './target/catalogue.ts';
import { type CopyRunner, runCopyJob } from './target/copy-job.ts';
import type { BackupHead } from './target/format.ts';
import { systemClock } from '../base/clock.ts';
import { decodeImage, type StateImage } from '../coordinator/manifest/image.ts';
import type { State } from '../coordinator/state/state.ts';
import { runFlushJob } from '../flush/flush-job.ts';
import type { JobRunner } from '../flush/job-runner.ts';
import { MemoryObjectStore } from '../object/memory-object-store.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { openDescriptor } from '../object/open-descriptor.ts';
import { flushInto, scratchCoordinator } from './instants.ts';
import { asFile, recoverPoint } from './point-recovery.ts';

type Copier = Pick<CopyRunner, 'copy'>;

export interface ReadPoint {
  readonly head: BackupHead;
  readonly state: State;
  /** Has every committed object of `state`. Those that were made of a point's WAL are in memory, not in the target. */
  readonly objects: ObjectStore;
  /** `runner`, for jobs that copy any of them from the target. */
  readonly through: (runner: Copier) => Copier;
}

/** By number, or the last one up to a time; by default the latest. */
export async function readPoint(
  place: BackupPlace,
  { backup, at }: { readonly backup?: number | undefined; readonly at?: number | undefined },
): Promise<ReadPoint> {
  const head = await (at === undefined ? chooseBackup(place, backup) : chooseByTime(place, at));
  const target = place.objects;
  if (head.point === undefined)
    return { head, state: await readState(target, head), objects: target, through: (runner) => runner };
  const made = new MemoryObjectStore();
  const holderOf = async (key: string): Promise<ObjectStore> => ((await made.size(key)) === undefined ? target : made);
  const { encoded, streams, records, objects } = await flushPoint(place, head, made);
  const objectBytes = objects.reduce((sum, { bytes }) => sum + bytes, 0);
  return {
    head: { ...head, streams, records, objects: objects.length, objectBytes },
    state: await decodeImage(asFile(`backup ${head.number}`, encoded), encoded.length, { ...head, position: 0 }),
    objects: {
      create: (key) => made.create(key),
      delete: (keys) => made.delete(keys),
      list: (prefix) => target.list(prefix),
      removeUnfinished: () => Promise.resolve(0),
      close: () => made.close(),
      size: async (key) => (await holderOf(key)).size(key),
      read: async (key, ...range) => (await holderOf(key)).read(key, ...range),
    },
    through: (runner) => ({
      copy: async (job) => {
        if ((await holderOf(job.key)) === target) return runner.copy(job);
        const to = await openDescriptor(job.to);
        return runCopyJob(job, made, to).finally(() => to.close());
      },
    }),
  };
}

/** Returns an image, which leaves out the lanes, jobs and garbage of the store that is gone. */
async function flushPoint(place: BackupPlace, head: BackupHead, into: ObjectStore): Promise<StateImage> {
  const { state, lanes } = await recoverPoint(place.objects, head);
  const coordinator = scratchCoordinator(head.storeId, state);
  const runner: JobRunner = { flush: (job) => runFlushJob(job, into), close: () => Promise.resolve() };
  for (const lane of lanes) await flushInto(place, runner, coordinator, lane, systemClock);
  return coordinator.image(head.number, 0);
}
