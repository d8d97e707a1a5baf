/** The jobs of backups and restores in the test's own thread. */
import { type CopyJob, runCopyJob } from '../../src/backup/target/copy-job.ts';
import { serializeError, deserializeError } from '../../src/errors/millrace-error.ts';
import { runFlushJob } from '../../src/flush/flush-job.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../src/object/object-store.ts';
import { openDescriptor } from '../../src/object/open-descriptor.ts';
import { runDirectoryJob } from '../../src/store/threads/directory-job.ts';
import type { Copiers } from '../../src/store/threads/pool.ts';

export function inProcessCopies(): Copiers {
  const stores = new Map<string, Promise<ObjectStore>>();
  const storeOf = (descriptor: ObjectStoreDescriptor): Promise<ObjectStore> => {
    const name = JSON.stringify(descriptor);
    const store = stores.get(name) ?? openDescriptor(descriptor);
    stores.set(name, store);
    return store;
  };
  const copy = async (job: CopyJob): ReturnType<Copiers['copy']> =>
    runCopyJob(job, await storeOf(job.from), await storeOf(job.to));
  const close = async (): Promise<void> => {
    await Promise.allSettled([...stores.values()].map(async (store) => (await store).close()));
  };
  return {
    copy: (job) => copy(job).catch(asFromThread),
    flush: (job) =>
      storeOf(job.objects)
        .then((objects) => runFlushJob(job, objects))
        .catch(asFromThread),
    call: (job) =>
      storeOf(job.objects)
        .then((objects) => runDirectoryJob(job, objects))
        .catch(asFromThread),
    close,
    destroy: close,
  };
}

function asFromThread(error: unknown): never {
  throw deserializeError(serializeError(error, 'ERR_MILLRACE_WORKER_DIED'));
}
