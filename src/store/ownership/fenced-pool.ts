/** Ties the jobs of a lone writer to the directory that held its objects when it was opened. */
import type { Fence, FenceData } from '../../base/fence.ts';
import type { FileSystem } from '../../base/file-system.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { writeFailed } from '../../object/object-errors.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { JobPool } from '../config/environment.ts';

export interface FencedPoolParts {
  readonly fileSystem: FileSystem;
  readonly coordinator: Coordinator;
  readonly objects: ObjectStoreDescriptor;
  readonly fence: Fence | undefined;
}

/**
 * The directory of a store without objects may be pruned for being empty, which loses nothing. So the first job makes
 * it again if need be, and only from then on must it stay.
 */
export async function fencedPool(pool: JobPool, parts: FencedPoolParts): Promise<JobPool> {
  const { fileSystem, coordinator, objects, fence } = parts;
  if (fence === undefined || objects.module !== DIRECTORY_MODULE) return pool;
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
  const fenced = (): ObjectStoreDescriptor => ({
    ...objects,
    options: { ...objects.options, fence: (settled ??= settle()) },
  });
  return {
    requests: pool.requests,
    flush: async (job, brief) => pool.flush({ ...job, objects: fenced() }, brief),
    rewrite: async (job) => pool.rewrite({ ...job, objects: fenced() }),
    close: () => pool.close(),
  };
}
