/** What recovery, both writers and compaction need to run jobs on the pool. */
import type { Background } from '../../base/background.ts';
import type { Announcer } from '../../base/channels.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { type FlushOptions, FlushScheduler } from '../../flush/scheduler.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import type { JobPool, StoreEnvironment } from './environment.ts';
import type { Settings } from './options.ts';
import type { StoreMemory } from './store-memory.ts';

export interface JobContext {
  readonly environment: StoreEnvironment;
  readonly settings: Settings;
  readonly memory: StoreMemory;
  readonly storeId: Uint8Array;
  readonly announcer: Announcer;
  readonly background: Background;
  readonly coordinator: Coordinator;
  readonly pool: JobPool;
  readonly objects: ObjectStoreDescriptor;
  readonly admit?: FlushOptions['admit'];
  readonly inline?: FlushOptions['inline'];
}

export function makeFlushScheduler(
  { environment, storeId, announcer, coordinator, pool, objects, admit, inline }: JobContext,
  hooks: Pick<FlushOptions, 'lanes' | 'compression' | 'isPressed' | 'local' | 'committed' | 'failed'>,
): FlushScheduler {
  return new FlushScheduler({
    ...hooks,
    admit,
    inline,
    coordinator,
    runner: pool,
    objects,
    storeId,
    announcer,
    clock: environment.clock,
    sleep: (milliseconds) => environment.timers.sleep(milliseconds),
  });
}
