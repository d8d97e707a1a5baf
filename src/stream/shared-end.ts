/** Where a stream of a shared store ends, whichever process has appended to it. */
import { onAbort } from '../base/abort-listeners.ts';
import type { StreamContext } from './context.ts';

/**
 * The answer to an append without records, which has no commit to learn the end from. `known` counts only this
 * process's appends. It stands in if the coordinator does not answer, because such an append needs no database.
 */
export function sharedEnd(
  context: StreamContext,
  streamId: number,
  known: number,
  signal?: AbortSignal,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const forget = signal && onAbort(signal, () => resolve(known));
    void Promise.resolve(context.trackers?.committedEnd?.(streamId))
      .then((end = 0) => resolve(Math.max(known, end)), reject)
      .finally(forget);
  });
}
