/**
 * A flush in the thread of the application, which opens or closes the store, or cannot start a worker.
 * Not loaded on demand: that takes descriptors too, and an import that lacked one fails for good.
 */
import { loadChecksum } from '../../codec/checksum.ts';
import { type FlushedSegment, type FlushJob, runFlushJob } from '../../flush/flush-job.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import { openDescriptor } from '../../object/open-descriptor.ts';
import type { RequestTally } from '../../object/request-tally.ts';

/** `requested` is told of the requests to the object store, also of those of a flush that fails. */
export async function flushHere(job: FlushJob, requested: (tally: RequestTally) => void): Promise<FlushedSegment> {
  await loadChecksum();
  const objects = new MeteredObjectStore(await openDescriptor(job.objects));
  try {
    return await runFlushJob(job, objects);
  } finally {
    requested(objects.tally());
    await objects.close();
  }
}
