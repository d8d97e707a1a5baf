/**
 * The published pool worker, at the priority of its process. Beside other tests, a thread that steps back gets almost
 * no processor, and a test that appends until a merge or a copy is done then does many times the work.
 */
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import type * as PoolWorker from '../../workers/pool.worker.ts';

os.setPriority = (): undefined => undefined;
syncBuiltinESMExports();

const PUBLISHED = new URL('../../dist/bundle/pool.worker.js', import.meta.url);

export const { run } = (await import(PUBLISHED.href)) as typeof PoolWorker;
