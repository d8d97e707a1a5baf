/** What timers need to know about all configs. */
import type { StreamConfig } from '../record/stream-config.ts';
import type { StreamCoordinator, StreamRules } from './coordinator.ts';

/** Following more changes one by one would cost more than starting over. */
export const CHANGED_STREAMS_MAX = 4096;

export type ConfigLookup = Pick<ReadonlyMap<number, StreamConfig>, 'get'>;
export type ConfigChanges = Omit<StreamRules, 'stamp'>;

/** Returns a function that sums up the configs of all streams, and what has changed since its previous call. */
export function watchConfigs(coordinator: StreamCoordinator): () => Promise<ConfigChanges> {
  let since: unknown;
  return async () => {
    const { stamp, ...changes } = await coordinator.streamRules(since);
    since = stamp;
    return changes;
  };
}
