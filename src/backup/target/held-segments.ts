/**
 * Keeps the segments of a backup readable while another process deletes them: a file that is open outlives its name.
 * Needs no write access to the store. If a segment that is not held is gone, the backup goes on with a newer state. The
 * writer's own backup needs none of this, because it flushes first and holds its deletions back.
 */
import { descriptorLimit } from '../../base/descriptors.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { LIMIT_SHARE } from '../../object/open-handles.ts';
import { openDescriptor } from '../../object/open-descriptor.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import { type CopyRunner, runCopyJob } from './copy-job.ts';

const HELD_MAX = 16_384;

/**
 * Opens the first of `segments`, which retention deletes first, if they are in a directory. The result copies through
 * `runner`, and from the open file, in this thread, where the runner comes too late. Closing it leaves `runner` open.
 */
export async function holdSegments(
  { module, options }: ObjectStoreDescriptor,
  segments: readonly { readonly key: string }[],
  runner: Pick<CopyRunner, 'copy'>,
  target: ObjectStore,
): Promise<CopyRunner> {
  if (module !== DIRECTORY_MODULE || segments.length === 0) {
    return { copy: (job) => runner.copy(job), close: () => Promise.resolve() };
  }
  const held = segments.slice(0, Math.min(HELD_MAX, descriptorLimit() * LIMIT_SHARE));
  // One more, so that asking for a segment that is not held closes none that is.
  const source = await openDescriptor({ module, options: { ...options, maxOpenFiles: held.length + 1 } });
  // One that cannot be opened fails its copy.
  await Promise.allSettled(held.map(({ key }) => source.read(key, 0, 1)));
  return {
    copy: (job) =>
      runner.copy(job).catch((error: unknown) => {
        if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND')) throw error;
        return runCopyJob(job, source, target);
      }),
    close: () => source.close(),
  };
}
