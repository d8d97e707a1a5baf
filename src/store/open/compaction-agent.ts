/** The compaction agent of a store that is open for writing. */
import { hostname } from 'node:os';
import { CompactionAgent } from '../../compaction/agent.ts';
import type { JobContext } from '../config/job-context.ts';

export function makeCompactionAgent(parts: JobContext): CompactionAgent {
  const { environment, settings, storeId, announcer, coordinator, pool, objects } = parts;
  return new CompactionAgent({
    coordinator,
    runner: pool,
    objects,
    storeId,
    announcer,
    clock: environment.clock,
    sleep: (milliseconds, signal) => environment.timers.sleep(milliseconds, signal),
    settings: settings.compaction,
    worker: `${hostname()}:${process.pid}`,
  });
}
