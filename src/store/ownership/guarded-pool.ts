/** What precedes every flush and rewrite: the job is tied to the directory of objects, and the location is claimed. */
import type { Fence, FenceData } from '../../base/fence.ts';
import type { FileSystem } from '../../base/file-system.ts';
import type { ObjectCoordinator } from '../../coordinator/coordinator.ts';
import { writeFailed } from '../../object/object-errors.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { JobPool } from '../config/environment.ts';
import type { OwnerGuard } from './owner-guard.ts';

export interface GuardedPoolParts {
  readonly fileSystem: FileSystem;
  readonly coordinator: ObjectCoordinator;
  readonly objects: ObjectStoreDescriptor;
  /** Absent in a shared store. */
  readonly fence: Fence | undefined;
  /** Absent where the store claims nothing. */
  readonly guard: OwnerGuard | undefined;
}

export interface GuardedPool extends JobPool {
  /** Precedes the move of a feed's journal, which this thread writes. */
  readonly admitMove: () => Promise<void>;
}

/** The fence comes before the claim, as it must be the one to make a pruned directory of objects again. */
export async function guardedPool(pool: JobPool, parts: GuardedPoolParts): Promise<GuardedPool> {
  const { guard } = parts;
  const fenced = await pinObjects(parts);
  return {
    requests: pool.requests,
    flush: async (job, brief) => {
      const objects = fenced?.() ?? job.objects;
      if (guard !== undefined) await guard.beforeJob(brief);
      return pool.flush({ ...job, objects }, brief);
    },
    rewrite: async (job) => {
      const objects = fenced?.() ?? job.objects;
      if (guard !== undefined) await guard.beforeJob();
      // Other jobs show that the location is right by finding their inputs there.
      if (job.contents !== undefined) await guard?.requireClaim();
      return pool.rewrite({ ...job, objects });
    },
    admitMove: async () => {
      fenced?.();
      await guard?.beforeJob();
      // A store with a directory has found its objects at the location as it opened.
      if (guard?.isShared === true) await guard.requireClaim('the journals of feeds');
    },
    close: () => pool.close(),
  };
}

/**
 * Ties the jobs of a lone writer to the directory that holds its objects now. The result describes it to a job.
 * The directory of a store without objects may be pruned for being empty, which loses nothing. So the first job makes
 * it again if need be, and only from then on must it stay.
 */
async function pinObjects(parts: GuardedPoolParts): Promise<(() => ObjectStoreDescriptor) | undefined> {
  const { fileSystem, coordinator, objects, fence } = parts;
  if (fence === undefined || objects.module !== DIRECTORY_MODULE) return undefined;
  const root = String(objects.options['root']);
  fence.pinObjects(root, (await coordinator.listObjects({ state: 'committed' })).length === 0);
  let settled: FenceData | undefined;
  const settle = (): FenceData => {
    try {
      fence.check();
      if (fileSystem.statSync(root) === undefined) fileSystem.makeDirectorySync(root);
      return fence.pinObjects(root, false);
    } catch (error) {
      throw writeFailed(root, error);
    }
  };
  return () => ({ ...objects, options: { ...objects.options, fence: (settled ??= settle()) } });
}
