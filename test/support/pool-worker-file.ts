/** Where the pool worker of tests lies. The paths also hold for a program in `dist/programs`. */
import { shortOrLong } from './length.ts';

export const POOL_WORKER: URL = new URL(
  shortOrLong('../../test/support/level-pool.worker.js', '../../bundle/pool.worker.js'),
  import.meta.url,
);
