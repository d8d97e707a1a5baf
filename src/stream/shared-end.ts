/** Where a stream of a shared store ends, whichever process has appended to it. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { StreamContext } from './context.ts';

/**
 * The answer to an append without records, which has no commit to learn the end from. `known` counts only this
 * process's appends. It stands in if the coordinator does not answer, because such an append needs no database.
 */
export async function sharedEnd({ coordinator }: StreamContext, streamId: number, known: number): Promise<number> {
  try {
    return Math.max(known, (await coordinator.findRuns(streamId, 0, ONE_RUN)).nextOffset);
  } catch (error) {
    if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_STREAM_NOT_FOUND') throw error;
    return known;
  }
}
