/**
 * Loaded before each test file: threads start from the workers that are published. Hundreds of stores are opened, and
 * from one file a WAL worker starts with a sixth less of a processor than from its modules, a pool worker with a third.
 */
import { setWorkerFiles } from '../../src/thread/worker-files.ts';
import { POOL_WORKER } from './pool-worker-file.ts';

const BUNDLE = new URL('../../dist/bundle/', import.meta.url);

setWorkerFiles({
  wal: new URL('wal.worker.js', BUNDLE),
  pool: POOL_WORKER,
  load: new URL('load.worker.js', BUNDLE),
});
