/** Without a WAL, readers get even the newest records from segments. So small ones are cached as they are written. */
import { MIB } from '../../limits/limits.ts';
import type { CachingObjectStore } from '../../object/caching-object-store.ts';
import type { JobPool } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';

/** Larger segments are bulk ingest, which would only push everything else out. */
const COPY_BYTES_MAX: number = MIB;
const CACHE_DIVISOR = 4;

export function cachingPool(pool: JobPool, blocks: CachingObjectStore | undefined, settings: Settings): JobPool {
  if (blocks === undefined || settings.diskless === undefined) return pool;
  const maxCopyBytes = Math.min(COPY_BYTES_MAX, settings.cacheBytes / CACHE_DIVISOR);
  return {
    requests: pool.requests,
    flush: async (job, brief) => {
      const { copy, ...segment } = await pool.flush({ ...job, maxCopyBytes }, brief);
      if (copy !== undefined) blocks.keep(segment.objectKey, copy);
      return segment;
    },
    rewrite: (job) => pool.rewrite(job),
    close: () => pool.close(),
  };
}
