/** Where a stream of a shared store ends, whichever process has appended to it. */
import { onAbort } from '../base/abort-listeners.ts';
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { StreamContext } from './context.ts';

/** Milliseconds. */
const PATIENCE = 2_000;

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
    const standIn = (): void => resolve(known);
    const cancel = context.timers.after(PATIENCE, standIn);
    const forget = signal && onAbort(signal, standIn);
    const failed = (error: unknown): void =>
      isMillraceError(error) && error.code !== 'ERR_MILLRACE_STREAM_NOT_FOUND' ? standIn() : reject(error);
    void context.coordinator
      .findRuns(streamId, 0, ONE_RUN)
      .then(({ nextOffset }) => resolve(Math.max(known, nextOffset)), failed)
      .finally(() => {
        cancel();
        forget?.();
      });
  });
}
